"""Prints the predicted recovery time of each workload beside the times of all copies of its cluster.

Usage: ranges.py QUORATE FOLDER. Fails if a prediction is more than 20% too short for any copy.
"""

import collections
import json
import pathlib
import re
import sys

from verdicts import is_too_short, predict, predicted_seconds, recoveries


def main(quorate: str, folder: str) -> int:
    predictions, observations = collections.defaultdict(set), collections.defaultdict(list)
    too_short = []
    for file in sorted(pathlib.Path(folder).glob("*.observed.json")):
        observed = json.loads(file.read_text())
        times, ignored = recoveries(observed)
        (loss,) = predict(quorate, file.parent, observed["cluster"], ignored)["losses"]
        for subject, seconds in times.items():
            original, predicted = re.sub(r"r\d+-", "-", subject), predicted_seconds(loss, subject)
            predictions[original].add(predicted)
            observations[original].append(seconds)
            if is_too_short(predicted, seconds, observed["observed_seconds"]):
                too_short.append(subject)
    for subject, seen in observations.items():
        if any(seen) or any(predictions[subject]):
            print(f"{subject}: predicted {sorted(predictions[subject])}, observed {sorted(seen)}")
    print(f"{len(observations)} workloads; more than 20% too short: {', '.join(too_short) or 'none'}")
    return 0 if observations and not too_short else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
