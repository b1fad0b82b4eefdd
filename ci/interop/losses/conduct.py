"""Records what one control plane does in its experiments. It does not run Quorate.

Usage: conduct.py PROGRAMS FOLDER PLANE. Writes NAME.dump.json and NAME.observed.json for each cluster to FOLDER/PLANE.
"""

import dataclasses
import http.client
import json
import pathlib
import subprocess
import sys
import threading
import time
from collections.abc import Callable

from clusters import Cluster, Node
from control_plane import ControlPlane
from experiments import PLANES, Experiment, Plane
from machines import Machines, is_ready
from manifests import DRIVER, Json, cluster_objects, collection, new, node_object
from plane import CLIENT, CONNECTION, MANAGER, add_webhooks, api_server, ca_bundle, start_machines
from record import begin_recordings, cluster_of, save_dumps, wait

# The kubelet's first back-off. Its later ones are longer.
RESTART_SECONDS = 10
# At a higher rate, the pods of the setup delay the heartbeats of the nodes.
PODS_PER_SECOND = 10


class StaticPod:
    """A component of the control plane, which starts again after it exits."""

    def __init__(self, plane: ControlPlane, command: list[str]) -> None:
        self.plane, self.command, self.name = plane, command, command[0]
        self.process = plane.start(*command)
        self.exits: list[tuple[float, str]] = []
        self.is_down = False

    def supervise(self) -> None:
        if not self.is_down and self.process.poll() is not None:
            self.exits.append((time.monotonic(), (self.plane.folder / f"{self.name}.log").read_text().splitlines()[-1]))
            self.is_down = True
        elif self.is_down and time.monotonic() > self.exits[-1][0] + RESTART_SECONDS:
            self.process, self.is_down = self.plane.start(*self.command), False


def wait_until(machines: Machines, what: str, is_true: Callable[[], object]) -> None:
    deadline = time.monotonic() + 600
    while not is_true():
        wait(machines, 1)
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited in vain until {what}")


def is_healthy(plane: ControlPlane) -> bool:
    try:
        return plane.api().open("GET", "/healthz").read() == b"ok"
    except http.client.HTTPException:
        return False


def add_nodes(machines: Machines, nodes: list[Node], it: Experiment) -> None:
    version = machines.call("GET", "/version")["gitVersion"]
    for node in nodes:
        if it.volume_limit:
            driver = {"name": DRIVER, "nodeID": node.name, "allocatable": {"count": it.volume_limit}}
            machines.create(new("CSINode", node.name, spec={"drivers": [driver]}))
        machines.add_node(node_object(node, it.cluster.name, version))
    wait_until(machines, "the new nodes have no taint", lambda: all(
        node.name in machines.nodes and not machines.nodes[node.name]["spec"].get("taints") for node in nodes))


def all_pods(machines: Machines, clusters: list[Cluster], is_such: Callable[[Json], bool]) -> bool:
    pods = (it for uid, it in list(machines.pods.items()) if cluster_of(it) and machines.is_alive(uid))
    return sum(map(is_such, pods)) == sum(it.replicas for cluster in clusters for it in cluster.workloads)


def populate(machines: Machines, experiments: list[Experiment]) -> None:
    """The nodes that will be lost come first, so that they get all pods that fit there."""
    clusters = [it.cluster for it in experiments]
    for it in experiments:
        add_nodes(machines, [node for node in it.cluster.nodes if node.name in it.cluster.lost], it)
        for each in cluster_objects(it.cluster):
            machines.create(each)
            wait(machines, each.get("spec", {}).get("replicas", 0) / PODS_PER_SECOND)
    wait_until(machines, "the scheduler has tried all pods",
               lambda: all_pods(machines, clusters, lambda pod: "conditions" in pod["status"]))
    for it in experiments:
        add_nodes(machines, [node for node in it.cluster.nodes if node.name not in it.cluster.lost], it)
    wait_until(machines, "all pods are ready", lambda: all_pods(machines, clusters, is_ready))
    wait_until(machines, "the Deployments show their pods", lambda: all(
        it["status"].get("availableReplicas") == it["spec"]["replicas"]
        for it in machines.call("GET", collection("Deployment"))["items"]))


def drop_packets(machines: Machines, nodes: list[str]) -> None:
    """The pods of these nodes respond to nothing, not even with a reset."""
    addresses = ", ".join(address for address, uid in machines.pod_at.items() if machines.pods[uid]["spec"]["nodeName"] in nodes)
    rules = f"table ip lab {{\n chain lost {{\n type filter hook input priority 0\n ip daddr {{ {addresses} }} drop\n }}\n}}\n"
    subprocess.run(["nft", "--file", "-"], input=rules, text=True, check=True)


def upgrade(machines: Machines, it: Experiment) -> None:
    """Adds a node, drains an old one and deletes it, for each node in turn. A new node is ready at once."""
    for node in it.cluster.nodes:
        add_nodes(machines, [dataclasses.replace(node, name=f"{node.name}-new")], it)
        subprocess.run([machines.plane.programs / "kubectl", "--kubeconfig=kubeconfig", "--cache-dir=cache", "drain", node.name],
                       cwd=machines.plane.folder, check=True, capture_output=True)
        machines.lose([node.name], deletes_nodes=False)
        machines.call("DELETE", f"nodes/{node.name}")


def conduct(machines: Machines, setup: Plane, components: list[StaticPod], folder: pathlib.Path) -> None:
    clusters = [it.cluster for it in setup.experiments]
    admitted = add_webhooks(machines, clusters)
    for it in setup.experiments:
        for webhook in it.webhooks:
            machines.create(webhook.object(it.cluster.name, ca_bundle(machines.plane)))
            wait_until(machines, "the webhook admits Leases in kube-system", lambda: admitted["kube"])
    # The components fill their caches.
    wait(machines, 20)
    save_dumps(machines, clusters, folder)
    for it in setup.experiments:
        if it.webhooks:
            drop_packets(machines, it.cluster.lost)
    began, recordings = time.monotonic(), begin_recordings(machines, clusters, setup.seconds)
    upgrades = [threading.Thread(target=machines.guarded, args=(upgrade, machines, it), daemon=True)
                for it in setup.experiments if not it.cluster.lost]
    for thread in upgrades:
        thread.start()
    while time.monotonic() < began + setup.seconds and (
            any(it.is_alive() for it in upgrades) or not all_pods(machines, clusters, is_ready)):
        for component in components:
            component.supervise()
        wait(machines, 1)
    wait(machines, 1)
    if any(it.is_alive() for it in upgrades):
        raise TimeoutError("an upgrade does not end")
    exits = [f"{it.name} exited after {at - began:.0f} s: {why}" for it in components for at, why in it.exits]
    if exits and not any(it.webhooks for it in setup.experiments):
        raise TimeoutError(f"this computer is too busy: {exits[0]}")
    for name, recording in recordings.items():
        observed = {**recording.result(admitted[name]), "exits": exits}
        (folder / f"{name}.observed.json").write_text(json.dumps(observed, indent=1))


def main(programs: str, folder: str, name: str) -> None:
    setup, own = PLANES[name], pathlib.Path(folder, name)
    own.mkdir(parents=True)
    commands = (["kube-controller-manager", *CONNECTION, *MANAGER, *setup.manager_flags],
                ["kube-scheduler", *CONNECTION, *setup.scheduler_flags])
    with api_server(pathlib.Path(programs)) as plane:
        machines = start_machines(plane, *commands)
        # The controller manager exits if it waits ten seconds for this.
        wait_until(machines, "the API server is healthy", lambda: is_healthy(plane))
        # Components without a rate limit create the pods. Those of the experiment then take over, with leader election.
        builders = [plane.start("kube-controller-manager", *CLIENT, *MANAGER), plane.start("kube-scheduler", *CLIENT)]
        populate(machines, setup.experiments)
        for it in builders:
            it.kill()
        conduct(machines, setup, [StaticPod(plane, it) for it in commands], own)


if __name__ == "__main__":
    main(*sys.argv[1:])
