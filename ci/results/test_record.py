"""Runs small lanes under the recorder."""

from __future__ import annotations

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from store import ROOT, Record, read_all

PROLOGUE = """#!/usr/bin/env bash
set -uo pipefail
. ci/results/record.sh
record_as cluster "$0" "$@"
. ci/lab/lib/checks.sh
measure() { note="12 ms"; }
skip() { echo "SKIPPED: no root"; return 77; }
"""


class Recording(unittest.TestCase):
    def setUp(self) -> None:
        temporary = tempfile.TemporaryDirectory()
        self.addCleanup(temporary.cleanup)
        self.directory = Path(temporary.name)

    def lane(self, script: str, code: int, **variables: str) -> dict[str, Record]:
        """Returns all records so far, by their step and selection."""
        file = self.directory / "lane"
        file.write_text(PROLOGUE + script)
        file.chmod(0o755)
        environment = {"PATH": os.environ["PATH"], "LAB": str(self.directory), "RECORD_DIRECTORY": str(self.directory), **variables}
        run = subprocess.run([file], cwd=ROOT, env=environment, capture_output=True, timeout=60, check=False)
        self.assertEqual(run.returncode, code, run.stderr)
        return {f"{record.step} {record.selection}".strip(): record for record in read_all(self.directory)}

    def verdicts(self, script: str, code: int, **variables: str) -> dict[str, str]:
        return {key: record.verdict for key, record in self.lane(script, code, **variables).items()}

    def test_a_pass_has_notes_figures_and_the_version(self) -> None:
        record = self.lane("check 'a: b' measure; record_figures 'x 1'; summary", 0, VARIANT="kubernetes", KUBERNETES="1.36.8")[""]
        self.assertEqual((record.verdict, record.kubernetes, record.figures), ("passed", "1.36.8", ["x 1"]))
        self.assertEqual([(check.name, check.note) for check in record.checks], [("a: b", "12 ms")])

    def test_a_record_omits_the_paths_of_the_repository_and_the_release_files(self) -> None:
        script = 'check a true; record_figures "$LAB_ARCHIVES/a $PWD/b $PWD: c"; summary'
        record = self.lane(script, 0, LAB_ARCHIVES=str(self.directory.resolve()))[""]
        self.assertEqual(record.figures, ["$LAB_ARCHIVES/a b .: c"])

    def test_a_failed_check_omits_the_paths_that_its_user_has_chosen(self) -> None:
        paths = {"QUORATE": "/opt/q/quorate", "EARLIER": "/opt/q/quorate-old", "CLAUDIE": "/srv/claudie/", "HOME": "/srv"}
        script = 'fail() { note="$QUORATE $EARLIER ${CLAUDIE}docs $HOME/.ssh /var/srv/a"; false; }; check a fail; summary'
        record = self.lane(script, 1, **paths)[""]
        self.assertEqual(record.checks[0].note, "$QUORATE $EARLIER $CLAUDIE/docs $HOME/.ssh /var/srv/a")

    def test_an_early_end_is_a_failure(self) -> None:
        self.assertEqual(self.verdicts("check a true; kill -KILL $$", 137), {"": "failed"})

    def test_an_early_end_fails_all_steps_even_with_code_0(self) -> None:
        self.assertEqual(self.verdicts("record_steps a b; record_step a check a true", 0), {"a": "failed", "b": "failed"})

    def test_sigterm_reaches_the_lane(self) -> None:
        # Bash 5.2 can fail to parse a trap if its signal arrives during a command substitution, so the loop has none.
        script = "trap 'exit 130' TERM; kill $PPID; for _ in {1..200}; do sleep 0.1; done"
        self.assertEqual(self.verdicts(script, 130), {"": "failed"})

    def test_a_skip_is_no_pass_and_replaces_no_result(self) -> None:
        self.assertEqual(self.verdicts("skip; exit 0", 0), {"": "skipped"})
        self.lane("check a false; summary", 1)
        self.assertEqual(self.verdicts("check a true; check b skip", 77), {"": "failed"})

    def test_each_step_has_its_own_verdict(self) -> None:
        script = "record_steps a b; record_step a check a true; record_step b check b false; summary"
        self.assertEqual(self.verdicts(script, 1), {"a": "passed", "b": "failed"})
        script = "record_steps b; record_step b check b true; check destroyed false; summary"
        self.assertEqual(self.verdicts(script, 1), {"a": "passed", "b": "failed"})

    def test_selected_cases_do_not_count_for_the_step(self) -> None:
        script = "record_steps locality degraded; record_step locality check a true; record_step degraded check a true; summary"
        self.assertEqual(self.verdicts(script, 0, CASES="slow"), {"locality": "passed", "degraded CASES=slow": "passed"})

    def test_printed_checks_count(self) -> None:
        self.assertEqual(self.verdicts("echo 'ok      a'; echo 'FAILED: b'", 0), {"": "failed"})

    def test_a_usage_error_is_no_result(self) -> None:
        self.assertEqual(self.verdicts("exit 2", 2), {})
