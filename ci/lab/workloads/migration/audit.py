"""Checks a log of shoppers.py against the databases, and prints the measurements. Exit code 1 if a limit is exceeded.

The lane adds a `command` line to the log, with the start and the end of the step that it measures.
"""

import argparse
import os
import sys
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from libpq import Server

MIN_RATE, MAX_PAUSE_SECONDS, MAX_WAY_BACK_SECONDS = 95, 5, 2
# Each measurement says whether it is within its limit, and has a text.
Measurements = Iterator[tuple[bool, str]]


class Result(NamedTuple):
    kind: str
    start: float
    end: float
    side: str
    detail: str


def read(log: Path) -> list[Result]:
    lines = (line.split(" ", 4) for line in log.read_text().splitlines())
    return [Result(kind, float(start), float(end), side, detail) for kind, start, end, side, detail in lines]


def succeeded(results: list[Result], *kinds: str) -> list[Result]:
    return [result for result in results if result.kind in kinds and result.side != "failed"]


def failed(results: list[Result], kind: str) -> list[Result]:
    return [result for result in results if result.kind == kind and result.side == "failed"]


def availability(results: list[Result]) -> Measurements:
    starts = sorted(result.start for result in results if result.kind in ("read", "write"))
    rate = len(starts) / (starts[-1] - starts[0])
    yield rate >= MIN_RATE, f"{rate:.0f} requests/s"
    errors = Counter(result.detail for result in failed(results, "read"))
    reads = sum(result.kind == "read" for result in results)
    yield not errors, f"{sum(errors.values())} of {reads} reads failed" + (f" {errors.most_common(3)}" if errors else "")
    times = sorted([starts[0], starts[-1], *(result.end for result in succeeded(results, "write"))])
    pause = max(later - earlier for earlier, later in zip(times, times[1:]))
    yield pause < MAX_PAUSE_SECONDS, f"longest write pause {pause:.1f} s"


def durability(logs: list[Path], sides: list[str]) -> Measurements:
    acknowledged = {result.detail.split()[0] for log in logs for result in succeeded(read(log), "write", "probe")}
    lost: set[str] = set()
    for side in sides:
        server, deadline = Server(os.environ[f"{side.upper()}_DATABASE"]), time.monotonic() + 5
        # The standby may still be replaying the last writes.
        while (missing := acknowledged.difference(server.query("SELECT id FROM orders"))) and time.monotonic() < deadline:
            time.sleep(1)
        lost |= missing
    yield bool(acknowledged) and not lost, f"{len(lost)} of {len(acknowledged)} writes lost"


def writers(results: list[Result], expected: str, sides: list[str]) -> Measurements:
    """Each promotion starts a higher timeline, so a change of sides without one shows two writers."""
    probes = [(result.side, result.detail.split()[1]) for result in succeeded(results, "probe")]
    overlaps = sum(earlier[0] != later[0] and later[1] <= earlier[1] for earlier, later in zip(probes, probes[1:]))
    yield overlaps == 0, f"two writers {overlaps} times"
    if not probes or probes[-1][0] != expected:
        yield False, f"the last writer is not the {expected} database"
    refused = {result.detail.split()[0] for result in failed(results, "probe") if "during recovery" in result.detail}
    for side in set(sides) - refused - {expected}:
        yield False, f"the probe never found the {side} database read-only"


def traffic(results: list[Result], arguments: argparse.Namespace) -> Measurements:
    [command] = succeeded(results, "command")
    for kind in ("read", "write") if arguments.rolled_back else ("read", "write", "kept"):
        sides = {result.side for result in succeeded(results, kind) if result.start > command.end}
        if sides != {arguments.traffic}:
            yield False, f"after the step, {kind} requests were served by {sorted(sides)}"
    elsewhere = [result for result in succeeded(results, "read", "write", "kept") if result.side != arguments.traffic]
    last_new = max((result.start for result in elsewhere if result.kind != "kept"), default=0)
    last_kept = max((result.start for result in elsewhere if result.kind == "kept"), default=0)
    if bool(last_new) != (arguments.shifted or arguments.rolled_back):
        yield False, f"the other side served {len(elsewhere)} requests"
    elif arguments.shifted:
        ended = len(failed(results, "kept"))
        yield ended > 0 and last_kept > last_new, f"{ended} kept-alive connections ended after {last_kept - last_new:.1f} s"
        if arguments.traffic == "old":
            yield last_new - command.start < MAX_WAY_BACK_SECONDS, f"way back {last_new - command.start:.1f} s"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("log", type=Path, help="the writes of all logs in its directory have to exist")
    parser.add_argument("traffic", choices=["old", "new"], help="the side that serves requests after the step")
    parser.add_argument("writer", choices=["old", "new"], help="the side that is writable after the step")
    parser.add_argument("--shifted", action="store_true", help="the other side had the traffic before the step")
    parser.add_argument("--rolled-back", action="store_true", help="the other side had some traffic during the step")
    parser.add_argument("--one-database", action="store_true", help="only the writable database runs")
    arguments = parser.parse_args()
    results = read(arguments.log)
    sides = [arguments.writer] if arguments.one_database else ["old", "new"]
    measurements = [*availability(results), *durability(list(arguments.log.parent.glob("*.log")), sides),
                    *writers(results, arguments.writer, sides), *traffic(results, arguments)]
    print(", ".join(text if passed else f"FAILED: {text}" for passed, text in measurements))
    return 0 if all(passed for passed, _ in measurements) else 1


if __name__ == "__main__":
    sys.exit(main())
