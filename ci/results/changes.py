"""Which code a lane exercises, and whether that code has changed since the lane's last pass."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Iterator
from functools import cache
from pathlib import Path

from catalogue import Entry, records_of, verdict_of
from store import ROOT, Record, git

MENTIONED_PATH = re.compile(r"(?<![\w.-])(?:ci|bench|docs|scenarios)/[\w./-]*[\w/]")
# They change no result of a lane.
IGNORED = re.compile(r"^ci/results/|^docs/testing/|README\.md$|/tests/|/tests\.rs$|\.snap$")


@cache
def crate_files(directory: str) -> frozenset[str]:
    """Returns the directory, and for a crate those of its dependencies."""
    manifest = ROOT / directory / "Cargo.toml"
    if not manifest.exists():
        return frozenset([directory])
    places = dict(re.findall(r'^(quorate\S*) = \{ path = "(.*?)"', (ROOT / "Cargo.toml").read_text(), re.MULTILINE))
    names = re.findall(r"^(quorate[\w-]*)", manifest.read_text().partition("[dev-dependencies]")[0], re.MULTILINE)
    return frozenset([directory, "Cargo.toml", "Cargo.lock"]).union(*(crate_files(places[name]) for name in names if name in places))


def mentioned(text: str) -> Iterator[str]:
    for path in MENTIONED_PATH.findall(re.sub(r"(?m)^\s*(?:#(?! shellcheck source)|//).*|(?s:\"\"\".*?\"\"\")", "", text)):
        if (ROOT / path).exists() and not IGNORED.search(path):
            yield path.rstrip("/")


def script_files(entry: Entry) -> set[str]:
    """Returns the lane's script, and all paths that it names in its code, also through other scripts."""
    pending = list(mentioned(entry.command))
    if entry.is_benchmark:
        name = entry.lane.removeprefix("bench-")
        pending = [str(file.relative_to(ROOT)) for file in (ROOT / "bench").glob(name)] + ["bench/src", "bench/lib/programs.sh"]
    # These scripts import the files beside them.
    pending += [str(Path(path).parent) for path in pending if path.startswith("ci/") and path.endswith("/run")]
    found: set[str] = set()
    while pending:
        path = pending.pop()
        if path not in found:
            found.add(path)
            pending += paths_in(path)
    return found


@cache
def paths_in(path: str) -> list[str]:
    if not path.startswith(("ci/", "bench/")):
        return []
    files = filter(Path.is_file, [ROOT / path, *(ROOT / path).rglob("*")])
    return [one for file in files for one in mentioned(file.read_text(errors="replace"))]


@cache
def changed_since(commit: str) -> list[str] | None:
    """Compares the commit with the working tree. Returns `None` if the repository does not have the commit."""
    try:
        return git("diff", "--name-only", "--no-renames", f"{commit}^{{commit}}", "--").splitlines()
    except subprocess.CalledProcessError:
        return None


def why_due(entry: Entry, records: list[Record]) -> str:
    """Returns an empty string if the entry has passed with the current code."""
    verdict, (whole, _) = verdict_of(entry, records), records_of(entry, records)
    if verdict != "passed":
        return verdict
    if any(record.imported for record in whole):
        return "imported"
    if any(record.dirty for record in whole):
        return "passed with uncommitted changes"
    exercised = tuple(f"{path}/" for path in script_files(entry).union(*map(crate_files, entry.code)))
    changed: set[str] = set()
    for record in whole:
        files = changed_since(record.commit)
        if files is None:
            return "its commit is unknown"
        changed.update(file for file in files if f"{file}/".startswith(exercised) and not IGNORED.search(file))
    return f"changed: {min(changed)}" + (f" and {len(changed) - 1} more" if len(changed) > 1 else "") if changed else ""


def last_pass(entry: Entry, records: list[Record]) -> str:
    """Returns the date of the step that passed longest ago, or an empty string if the latest run of a step was no pass."""
    dates = {record.step: record.date for record in records_of(entry, records)[0] if record.verdict == "passed"}
    return min(dates.get(step, "") for step in entry.steps)
