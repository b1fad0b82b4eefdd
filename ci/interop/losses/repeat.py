"""Records copies of recorded clusters, with each pod on the same node as in the dump. It does not run Quorate.

Usage: repeat.py PROGRAMS FOLDER COPIES DUMP... The copies of s21 are named s21r0, s21r1 and so on.
"""

import collections
import json
import pathlib
import sys

from clusters import Cluster, generate
from machines import Machines
from manifests import Json, collection, path_of
from plane import CLIENT, running
from record import cluster_of, record, start


def identity(pod: Json) -> str:
    """The pods of a Deployment are interchangeable, and those of a StatefulSet are not."""
    labels = pod["metadata"]["labels"]
    return f"{pod['metadata']['namespace']}/{labels.get('statefulset.kubernetes.io/pod-name', labels['app'])}"


class Placement:
    """Binds pods until the scheduler starts, because the scheduler breaks ties at random."""

    def __init__(self, machines: Machines) -> None:
        self.machines = machines
        self.nodes: dict[str, list[str]] = collections.defaultdict(list)

    def copy(self, dump: pathlib.Path, number: int) -> Cluster:
        original = dump.name.split(".")[0]
        cluster = generate(int(original[1:]), f"r{number}")
        for it in json.loads(dump.read_text().replace(f"{original}-", f"{cluster.name}-"))["items"]:
            if it["kind"] == "Pod" and cluster_of(it) and "nodeName" in it["spec"]:
                self.nodes[identity(it)].append(it["spec"]["nodeName"])
        return cluster

    def observe(self, pod: Json) -> None:
        if cluster_of(pod) and self.machines.is_first("bind", pod) and self.nodes[identity(pod)]:
            self.machines.after(0, self.bind, pod, self.nodes[identity(pod)].pop())

    def bind(self, pod: Json, node: str) -> None:
        claims = collection("PersistentVolumeClaim", pod["metadata"]["namespace"])
        for volume in pod["spec"].get("volumes", []):
            self.machines.call("PATCH", f"{claims}/{volume['persistentVolumeClaim']['claimName']}",
                               {"metadata": {"annotations": {"volume.kubernetes.io/selected-node": node}}})
        self.machines.call("POST", f"{path_of(pod)}/binding", {
            "apiVersion": "v1", "kind": "Binding", "metadata": {"name": pod["metadata"]["name"]}, "target": {"name": node}})


def main(programs: str, folder: str, copies: str, *dumps: str) -> None:
    with running(pathlib.Path(programs), has_scheduler=False) as machines:
        placement = Placement(machines)
        clusters = [placement.copy(pathlib.Path(it), number) for number in range(int(copies)) for it in dumps]
        machines.observe = placement.observe
        start(machines, clusters)
        machines.plane.start("kube-scheduler", *CLIENT)
        machines.settle(35)
        record(machines, clusters, pathlib.Path(folder))


if __name__ == "__main__":
    main(*sys.argv[1:])
