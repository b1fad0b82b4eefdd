"""Records what a real control plane does when generated clusters lose nodes. It does not run Quorate.

Usage: record.py PROGRAMS FOLDER FIRST_SEED CLUSTERS. Writes NAME.dump.json and NAME.observed.json for each cluster.
"""

import collections
import dataclasses
import http.client
import json
import pathlib
import re
import sys
import time

from clusters import Cluster, Workload, generate
from machines import Machines, is_ready
from manifests import VERSIONS, Json, collection, path_of
from plane import add_cluster, add_webhooks, running

# Longer than every recovery time objective, and than the forced detachment of a volume.
OBSERVED_SECONDS = 570
# Clusters start and fail one after the other, so that no controller builds up a queue.
STAGGER_SECONDS = 0.8


def cluster_of(it: Json) -> str:
    """Empty for an object that all clusters share."""
    found = re.match(r"(s\d+(r\d+)?)-", it["metadata"].get("namespace") or it["metadata"]["name"])
    return found[1] if found else ""


def save_dumps(machines: Machines, clusters: list[Cluster], folder: pathlib.Path) -> None:
    owned = collections.defaultdict(list)
    for kind in sorted(VERSIONS.keys() - {"Lease", "VolumeAttachment"}):
        for it in machines.call("GET", collection(kind))["items"]:
            it["metadata"].pop("managedFields", None)
            owned[cluster_of(it)].append({"apiVersion": VERSIONS[kind], "kind": kind, **it})
    for cluster in clusters:
        dump = {"apiVersion": "v1", "kind": "List", "items": owned[cluster.name] + owned[""]}
        (folder / f"{cluster.name}.dump.json").write_text(json.dumps(dump))


class Recording:
    """A pod counts while the API server shows it as ready and not terminating, and its machine runs."""

    def __init__(self, machines: Machines, cluster: Cluster, seconds: int) -> None:
        self.machines, self.cluster, self.seconds = machines, cluster, seconds
        self.workloads = {it.name: it for it in cluster.workloads}
        self.states: dict[str, dict[str, str]] = {it.name: {} for it in cluster.workloads}
        for uid, pod in list(machines.pods.items()):
            if cluster_of(pod) == cluster.name:
                self.states[pod["metadata"]["labels"]["app"]][uid] = self.state(pod)
        self.before = {it.subject: len(self.ready(it.name)) for it in cluster.workloads}
        self.counts: dict[str, list[tuple[float, int]]] = {it.subject: [] for it in cluster.workloads}
        self.events: list[str] = []
        self.evictions = {f"{it.namespace}/{it.name}": self.may_evict(pod)
                          for it in cluster.workloads if it.budget for pod in self.ready(it.name)[:1]}
        machines.lose(cluster.lost, cluster.deletes_nodes)
        self.began = time.monotonic()
        for it in cluster.workloads:
            self.count(it, 0)

    @staticmethod
    def state(pod: Json) -> str:
        word = ("gone" if pod["gone"] else "terminating" if "deletionTimestamp" in pod["metadata"]
                else "ready" if is_ready(pod) else "unready")
        return f"{pod['metadata']['name']} {word} on {pod['spec'].get('nodeName', 'no node')}"

    def ready(self, workload: str) -> list[Json]:
        pods = (self.machines.pods[uid] for uid in self.states[workload] if self.machines.is_alive(uid))
        return [it for it in pods if is_ready(it)]

    def may_evict(self, pod: Json) -> bool:
        try:
            self.machines.call("POST", f"{path_of(pod)}/eviction?dryRun=All", {
                "apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod["metadata"]["name"]}})
        except http.client.HTTPException as error:
            if "disruption budget" not in str(error):
                raise
            return False
        return True

    def count(self, workload: Workload, seconds: float) -> None:
        counts, pods = self.counts[workload.subject], len(self.ready(workload.name))
        if not counts or counts[-1][1] != pods:
            counts.append((seconds, pods))

    def observe(self, pod: Json) -> None:
        uid, seconds = pod["metadata"]["uid"], round(time.monotonic() - self.began, 1)
        workload = self.workloads[pod["metadata"]["labels"]["app"]]
        states = self.states[workload.name]
        if seconds <= self.seconds and states.get(uid) != self.state(pod):
            states[uid] = self.state(pod)
            self.events.append(f"{seconds} {states[uid]}")
            self.count(workload, seconds)

    def result(self, admitted: int) -> Json:
        return {"cluster": dataclasses.asdict(self.cluster), "observed_seconds": self.seconds,
                "ready_before": self.before, "ready": self.counts, "eviction_allowed": self.evictions,
                "admitted_by_webhook": admitted, "events": self.events}


def wait(machines: Machines, seconds: float) -> None:
    machines.sleep(seconds)
    if machines.late:
        raise TimeoutError(f"this computer is too busy: {len(machines.late)} healthy nodes missed their heartbeats")


def begin_recordings(machines: Machines, clusters: list[Cluster], seconds: int) -> dict[str, Recording]:
    """Stops the machines that each cluster loses."""
    recordings: dict[str, Recording] = {}
    machines.observe = lambda pod: recordings[cluster_of(pod)].observe(pod) if cluster_of(pod) in recordings else None
    for cluster in clusters:
        recordings[cluster.name] = Recording(machines, cluster, seconds)
        wait(machines, STAGGER_SECONDS)
    return recordings


def start(machines: Machines, clusters: list[Cluster]) -> None:
    for cluster in clusters:
        add_cluster(machines, cluster)
        wait(machines, STAGGER_SECONDS)
    machines.settle(35)


def record(machines: Machines, clusters: list[Cluster], folder: pathlib.Path) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    admitted = add_webhooks(machines, clusters)
    save_dumps(machines, clusters, folder)
    print(f"{len(clusters)} clusters are running, with {len(machines.nodes)} nodes.", flush=True)
    recordings = begin_recordings(machines, clusters, OBSERVED_SECONDS)
    for _ in range(OBSERVED_SECONDS):
        wait(machines, 1)
    for name, it in recordings.items():
        (folder / f"{name}.observed.json").write_text(json.dumps(it.result(admitted[name]), indent=1))


def main(programs: str, folder: str, first: str, count: str) -> None:
    clusters = [generate(int(first) + at) for at in range(int(count))]
    with running(pathlib.Path(programs)) as machines:
        start(machines, clusters)
        record(machines, clusters, pathlib.Path(folder))


if __name__ == "__main__":
    main(*sys.argv[1:])
