"""Compares Quorate's answer for the dump of each experiment with what the control plane did.

Usage: outcomes.py QUORATE FOLDER

The *outage* of a cluster is the longest time for which one of its workloads lacked the ready pods that it needs.
An experiment passes if the control plane did what the experiment is meant to show, Quorate's verdict is right, the predicted
outage is within 20% of the observed one, and the prediction for no workload is more than 20% too short.
"""

import json
import math
import pathlib
import sys

from experiments import PLANES, Experiment
from verdicts import OUTCOMES, is_too_short, predict, predicted_seconds


def outage(counts: list[tuple[float, int]], needed: int) -> float:
    longest, since = 0.0, None
    for seconds, pods in counts:
        if pods >= needed and since is not None:
            longest, since = max(longest, seconds - since), None
        elif pods < needed and since is None:
            since = seconds
    return longest if since is None else math.inf


def in_words(seconds: float) -> str:
    return "no recovery" if seconds == math.inf else f"an outage of {seconds:.0f} s" if seconds else "no outage"


def compare(quorate: str, folder: pathlib.Path, experiment: Experiment) -> bool:
    file = folder / f"{experiment.cluster.name}.observed.json"
    if not file.exists():
        sys.exit(f"{file} is missing; run `ci/interop/losses/run record-experiments`")
    observed = json.loads(file.read_text())
    (loss,) = predict(quorate, folder, observed["cluster"], [])["losses"]
    times = [(predicted_seconds(loss, it.subject), outage(observed["ready"][it.subject], it.needed))
             for it in experiment.cluster.workloads]
    predicted, seen = (max(it) for it in zip(*times, strict=True))
    has_survived = seen <= experiment.cluster.rto_seconds
    outcome = OUTCOMES[loss["verdict"], has_survived]
    faults = {"the experiment does not show what it is meant to": has_survived != experiment.is_healthy,
              outcome: not outcome.startswith("right"),
              "more than 20% too long": predicted > 1.2 * seen,
              "more than 20% too short": any(is_too_short(*it, observed["observed_seconds"]) for it in times)}
    found = [what for what, is_there in faults.items() if is_there]
    print(f"{'FAILED' if found else 'ok'}: {experiment.title}")
    print("; ".join([f"  observed {in_words(seen)}, predicted {in_words(predicted)}", *found, *observed["exits"][:1]]))
    return not found


def main(quorate: str, folder: str) -> int:
    results = [compare(quorate, pathlib.Path(folder, name), it) for name, plane in PLANES.items() for it in plane.experiments]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
