"""The format of a result, and how results are stored: one JSON file for each lane, step and selection of cases."""

from __future__ import annotations

import json
import re
import subprocess
from dataclasses import asdict, dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# Runs write here, so they leave the working tree clean.
RUNS = "target/results"
RECORDS = "ci/results/records"
PAGE = "docs/testing/results.md"


@dataclass
class Check:
    name: str
    verdict: str
    seconds: float | None = None
    # What the check has measured.
    note: str = ""


@dataclass
class Record:
    """`None` means that the value is unknown or does not apply."""

    lane: str
    step: str
    # The arguments and variables that have selected cases or changed limits. It is empty for the lane's defaults.
    selection: str
    command: str
    # "passed", "failed" or "skipped". An imported record may also be "partial".
    verdict: str
    commit: str
    # When the run began, in UTC.
    date: str
    reason: str = ""
    dirty: bool | None = None
    seconds: float | None = None
    kubernetes: str | None = None
    host: dict[str, str | int] | None = None
    # The figures were copied from a document, and `commit` and `date` say when they were written there.
    imported: bool = False
    checks: list[Check] = field(default_factory=list)
    figures: list[str] = field(default_factory=list)

    def file_name(self) -> str:
        parts = [re.sub(r"[^a-z0-9]+", "-", part.lower()).strip("-") for part in (self.lane, self.step, self.selection)]
        return ".".join(filter(None, parts))[:200] + ".json"


def git(*arguments: str) -> str:
    # Lanes run as root, often in the checkout of another user.
    return subprocess.check_output(["git", "-c", f"safe.directory={ROOT}", "--no-optional-locks", "-C", str(ROOT), *arguments],
                                   text=True, stderr=subprocess.DEVNULL).strip()


def read(file: Path) -> Record:
    fields = json.loads(file.read_text())
    fields["checks"] = [Check(**check) for check in fields["checks"]]
    return Record(**fields)


def read_all(directory: Path) -> list[Record]:
    return [read(file) for file in sorted(directory.glob("*.json"))]


def precedence(record: Record) -> tuple[bool, bool, str]:
    """A skip replaces no result, and a run replaces an imported record."""
    return record.verdict != "skipped", not record.imported, record.date


def save(record: Record, directory: Path) -> None:
    file = directory / record.file_name()
    if file.exists() and precedence(read(file)) > precedence(record):
        return
    # One line for each check keeps the files short.
    fields = asdict(record)
    checks = ",".join(f"\n    {json.dumps(check)}" for check in fields.pop("checks"))
    directory.mkdir(parents=True, exist_ok=True)
    file.write_text(json.dumps(fields, indent=2).removesuffix("\n}") + f',\n  "checks": [{checks}\n  ]\n}}\n')
