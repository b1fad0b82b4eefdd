"""Tests verdicts, the page, the choice of lanes, and the download of release files."""

from __future__ import annotations

import hashlib
import os
import runpy
import subprocess
import tempfile
import threading
import unittest
from dataclasses import replace
from functools import partial
from http.server import HTTPServer, SimpleHTTPRequestHandler
from pathlib import Path
from unittest.mock import patch

from catalogue import ENTRIES, verdict_of
from changes import script_files, why_due
from page import render
from store import RECORDS, ROOT, Check, Record, read_all

NAMED = {entry.name: entry for entry in ENTRIES}
COMMANDS = runpy.run_path(str(Path(__file__).with_name("lanes")))


def result(step: str, verdict: str = "passed", day: int = 1, selection: str = "", lane: str = "cluster") -> Record:
    return Record(lane, step, selection, "command", verdict, "0" * 40, f"2027-01-{day:02}T00:00:00Z", dirty=False)


class Verdicts(unittest.TestCase):
    def test_only_all_steps_pass_an_entry(self) -> None:
        entry = NAMED["cluster-locality"]
        self.assertEqual(verdict_of(entry, [result("baseline"), result("locality")]), "passed")
        self.assertEqual(verdict_of(entry, [result("baseline")]), "partial")
        self.assertEqual(verdict_of(entry, [result("baseline"), result("locality", "skipped")]), "partial")
        self.assertEqual(verdict_of(entry, [result("baseline", "skipped")]), "not tested")

    def test_selected_cases_can_fail_a_step_but_not_pass_it(self) -> None:
        entry, failed = NAMED["cluster-degraded"], result("degraded", "failed", 2, "CASES=slow")
        self.assertEqual(verdict_of(entry, [result("degraded", selection="CASES=slow")]), "partial")
        self.assertEqual(verdict_of(entry, [result("degraded", day=1), failed]), "failed")
        self.assertEqual(verdict_of(entry, [result("degraded", day=3), failed]), "passed")

    def test_another_plugin_does_not_count_for_the_default(self) -> None:
        self.assertEqual(verdict_of(NAMED["cluster-network"], [result("pods", "failed", selection="CNI=cilium")]), "not tested")

    def test_the_page_shows_failures_and_notes(self) -> None:
        checks = [Check("a", "failed"), Check("b", "passed", 1, "12 ms"), Check("silent", "passed")]
        page = render([replace(result("respread", "failed"), checks=checks)])
        self.assertIn("- **Failed:** a\n- b: 12 ms\n\n", page + "\n")
        self.assertNotIn("silent", page)
        self.assertIn("| cluster-degraded |", page.partition("## Not tested")[2])

    def test_the_page_shows_an_interruption_after_a_failed_check(self) -> None:
        failed = replace(result("baseline", "failed"), checks=[Check("a", "failed")], reason="The check “a” failed.")
        interrupted = replace(result("locality", "failed"), command=failed.command, reason="The run ended early.")
        self.assertIn("- **Failed:** a\n- **Failed:** The run ended early.\n", render([failed, interrupted]) + "\n")


class Choice(unittest.TestCase):
    def test_only_exercised_code_makes_a_lane_due(self) -> None:
        files = {"engine/reconcile/src/lib.rs": True, "ci/lab/steps/cluster/respread.sh": True, "ci/lab/workloads/shop/server.c": True,
                 "sim/planning/src/lib.rs": False, "ci/lab/lanes/storage": False, "engine/reconcile/src/quorum/tests.rs": False,
                 "README.md": False}
        for file, is_due in files.items():
            with self.subTest(file), patch("changes.changed_since", return_value=[file]):
                self.assertEqual(bool(why_due(NAMED["cluster-respread"], [result("respread")])), is_due)

    def test_an_uncertain_pass_stays_due(self) -> None:
        entry = NAMED["cluster-respread"]
        self.assertEqual(why_due(entry, [result("respread")]), "its commit is unknown")
        with patch("changes.changed_since", return_value=[]):
            self.assertTrue(why_due(entry, [replace(result("respread"), dirty=True)]))
            self.assertTrue(why_due(entry, [replace(result("respread"), imported=True)]))

    def test_the_oldest_pass_comes_first(self) -> None:
        order = [entry.name for entry in COMMANDS["due"]([result("failover", day=2), result("respread", day=1)])]
        self.assertEqual(order[-2:], ["cluster-respread", "cluster-failover"])

    def test_the_budget_leaves_out_what_does_not_fit(self) -> None:
        run, entry = COMMANDS["run"], NAMED["dns"]
        failing, skipping = replace(entry, script="exit 1", minutes=9), replace(entry, script="exit 77", minutes=1)
        self.assertEqual([run([failing, skipping], minutes) for minutes in (0, 5, 10)], [0, 77, 1])

    def test_the_catalogue_has_every_script_and_record(self) -> None:
        scripts = set().union(*map(script_files, ENTRIES))
        self.assertEqual([lane for lane in (ROOT / "ci/lab/lanes").iterdir() if str(lane.relative_to(ROOT)) not in scripts], [])
        benchmarks = subprocess.check_output([ROOT / "bench/run"], text=True).splitlines()
        self.assertEqual({f"bench-{line.split()[0]}" for line in benchmarks}, {entry.name for entry in ENTRIES if entry.is_benchmark})
        self.assertEqual([it.file_name() for it in read_all(ROOT / RECORDS) if not any(entry.covers(it) for entry in ENTRIES)], [])


class Downloads(unittest.TestCase):
    def setUp(self) -> None:
        temporary = tempfile.TemporaryDirectory()
        self.addCleanup(temporary.cleanup)
        self.directory = Path(temporary.name)
        server = HTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=temporary.name))
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        (self.directory / "served").write_text("objects")
        url, checksum = f"http://127.0.0.1:{server.server_port}", hashlib.sha256(b"objects").hexdigest()
        (self.directory / "ci/lab").mkdir(parents=True)
        (self.directory / "ci/lab/downloads.txt").write_text(
            f"good-1.0/a.yaml {checksum} {url}/served\nchanged-1.0/a.yaml {'0' * 64} {url}/served\nabsent-1.0/a.yaml - {url}/absent\n")

    def release_file(self, project: str, **variables: str) -> tuple[int, list[str]]:
        """Returns the exit code, and the contents of all files in the folder of archives."""
        command = ["bash", "-euo", "pipefail", "-c", f'. "$0"; release_file {project} 1.0 a.yaml', str(ROOT / "ci/lab/lib/archives.sh")]
        code = subprocess.run(command, cwd=self.directory, env={"PATH": os.environ["PATH"], **variables}, capture_output=True,
                              timeout=60, check=False).returncode
        return code, [file.read_text() for file in self.directory.glob("target/**/*") if file.is_file()]

    def test_a_file_is_downloaded_once(self) -> None:
        self.assertEqual(self.release_file("good"), (0, ["objects"]))
        (self.directory / "served").write_text("others")
        self.assertEqual(self.release_file("good"), (0, ["objects"]))

    def test_a_wrong_checksum_fails_and_an_unreachable_file_skips(self) -> None:
        self.assertEqual([self.release_file("changed"), self.release_file("absent")], [(1, []), (77, [])])

    def test_nothing_is_downloaded_with_lab_archives(self) -> None:
        self.assertEqual(self.release_file("good", LAB_ARCHIVES="ci"), (77, []))
