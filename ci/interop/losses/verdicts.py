"""Compares Quorate's answer for each recorded dump with what the control plane did.

Usage: verdicts.py QUORATE FOLDER

- A workload has *recovered* at the time from which it has the ready pods that it needs until the recording ends.
  A workload that lacked them before the failure is left out on both sides.
- A workload *survived* if it recovered within the objective, and a cluster survived if all its workloads did.
- *False pass*: Quorate says `holds`, and it did not survive. *False alarm*: `does-not-hold`, and it survived.
  *Unknown*: `not-judged`, whatever happened.
- *Time error*: (predicted - observed) / observed, for each workload that has a recovery time on both sides.

The check passes if no cluster or workload is a false pass, at most 2% of all clusters are false alarms, at most 5% are unknown,
95% of the times are within 20%, no time is more than 20% too short, and all budgets agree with the Eviction API.
"""

import collections
import dataclasses
import json
import math
import pathlib
import statistics
import subprocess
import sys

from manifests import Json

OUTCOMES = {("holds", True): "right pass", ("does-not-hold", False): "right alarm", ("holds", False): "false pass",
            ("does-not-hold", True): "false alarm", ("not-judged", True): "unknown, survived",
            ("not-judged", False): "unknown, did not survive"}


@dataclasses.dataclass
class Figures:
    clusters: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    workloads: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    budgets: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    coverage: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    time_errors: list[float] = dataclasses.field(default_factory=list)


def recovery(counts: list[tuple[float, int]], needed: int) -> float:
    since = math.inf
    for seconds, pods in counts:
        since = min(since, seconds) if pods >= needed else math.inf
    return since


def predict(quorate: str, folder: pathlib.Path, cluster: Json, ignored: list[str]) -> Json:
    command = [quorate, "chaos", str(folder / f"{cluster['name']}.dump.json"), f"--failure={cluster['failure']}",
               f"--rto={cluster['rto_seconds']}s", f"--lost-nodes={'deleted' if cluster['deletes_nodes'] else 'kept'}",
               *(f"--ignore={it.split()[1]}" for it in ignored), "--json", "-"]
    run = subprocess.run(command, capture_output=True, text=True)
    if not run.stdout:
        sys.exit(f"{' '.join(command)}: {run.stderr}")
    return json.loads(run.stdout)["cluster"]


def features(observed: Json) -> list[str]:
    cluster = observed["cluster"]
    found = {f"{cluster['failure'].split('-')[0]} lost": True, "Nodes deleted": cluster["deletes_nodes"],
             "little room": cluster["is_tight"], "webhook": cluster["webhook"],
             "webhook admitted a pod": observed["admitted_by_webhook"],
             "webhook lost": observed["ready"].get(f"Deployment {cluster['name']}-policy/hook", [[0, 1]])[0][1] == 0,
             "budget": observed["eviction_allowed"],
             "StatefulSet": any(it["kind"] == "StatefulSet" for it in cluster["workloads"]),
             "zonal volume": any(it["volume"] == "zonal" for it in cluster["workloads"])}
    return [name for name, is_there in found.items() if is_there]


def recoveries(observed: Json) -> tuple[dict[str, float], list[str]]:
    """The observed time of each workload, and the workloads that are left out."""
    needs = {f"{it['kind']} {it['namespace']}/{it['name']}": it["needed"] for it in observed["cluster"]["workloads"]}
    ignored = [it for it in needs if observed["ready_before"][it] < needs[it]]
    return {it: recovery(observed["ready"][it], needs[it]) for it in needs if it not in ignored}, ignored


def predicted_seconds(loss: Json, subject: str) -> float:
    seconds = next((it.get("back_after_seconds") for it in loss["hits"] if it["subject"] == subject), 0)
    return math.inf if seconds is None else seconds


def is_too_short(predicted: float, observed: float, recorded_seconds: float) -> bool:
    """Also true for an outage that was not predicted, and for a recovery that never came."""
    return predicted < 0.8 * min(observed, recorded_seconds)


def compare(quorate: str, file: pathlib.Path, figures: Figures) -> None:
    observed = json.loads(file.read_text())
    cluster = observed["cluster"]
    times, ignored = recoveries(observed)
    answer = predict(quorate, file.parent, cluster, ignored)
    (loss,) = answer["losses"]
    outcome = OUTCOMES[loss["verdict"], max(times.values(), default=0) <= cluster["rto_seconds"]]
    figures.clusters[outcome] += 1
    figures.coverage.update(features(observed))
    figures.workloads["left out"] += len(ignored)
    where = f"{cluster['failure']} ({'deleted' if cluster['deletes_nodes'] else 'kept'}, {cluster['rto_seconds']}s)"
    if not outcome.startswith("right"):
        print(f"{where}: CLUSTER: {outcome}")
    for subject, seconds in times.items():
        hit: Json = next((it for it in loss["hits"] if it["subject"] == subject), {"verdict": "holds"})
        outcome, error = OUTCOMES[hit["verdict"], seconds <= cluster["rto_seconds"]], 0.0
        figures.workloads[outcome] += 1
        figures.workloads["too short"] += is_too_short(predicted_seconds(loss, subject), seconds, observed["observed_seconds"])
        has_time, recovered = bool(hit.get("back_after_seconds")), 0 < seconds < math.inf
        if has_time and recovered:
            error = hit["back_after_seconds"] / seconds - 1
            figures.time_errors.append(error)
        figures.workloads["with a time on one side only"] += has_time != recovered
        if not outcome.startswith("right") or abs(error) > 0.2 or has_time != recovered:
            print(f"{where}: {outcome}, {error:+.0%}, observed {seconds}s: {hit.get('cause', f'{subject} is not affected')}")
    blocking = {it["budget"] for it in answer["blocked_drains"]}
    for budget, is_allowed in observed["eviction_allowed"].items():
        figures.budgets["differ" if is_allowed == (budget in blocking) else "agree"] += 1
        if is_allowed == (budget in blocking):
            print(f"{where}: the Eviction API {'allows' if is_allowed else 'refuses'} an eviction under {budget}")


def report(figures: Figures) -> bool:
    for name in ("coverage", "clusters", "workloads", "budgets"):
        print(f"{name}: {'; '.join(f'{count} {what}' for what, count in sorted(getattr(figures, name).items()))}")
    clusters, errors = figures.clusters, figures.time_errors
    close = sum(abs(it) <= 0.2 for it in errors)
    print(f"times: {close} of {len(errors)} within 20%; median {statistics.median(errors):+.1%}, "
          f"from {min(errors):+.1%} to {max(errors):+.1%}")
    unknown = clusters["unknown, survived"] + clusters["unknown, did not survive"]
    goals = {"no false pass": clusters["false pass"] + figures.workloads["false pass"] == 0,
             "at most 2% false alarms": clusters["false alarm"] <= 0.02 * clusters.total(),
             "at most 5% unknown": unknown <= 0.05 * clusters.total(),
             "95% of the times within 20%": close >= 0.95 * len(errors),
             "no time more than 20% too short": figures.workloads["too short"] == 0,
             "all budgets agree": figures.budgets["differ"] == 0}
    for goal, is_met in goals.items():
        print(f"{'ok' if is_met else 'FAILED'}: {goal}")
    return all(goals.values())


def main(quorate: str, folder: str) -> int:
    figures, files = Figures(), sorted(pathlib.Path(folder).glob("*.observed.json"))
    if not files:
        sys.exit(f"{folder} has no recording; run `ci/interop/losses/run record`")
    for file in files:
        compare(quorate, file, figures)
    return 0 if report(figures) else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
