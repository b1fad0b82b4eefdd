"""Gives each cluster to quorate-placement and to kube-scheduler, and compares which pods wait after its loss.

Usage: compare.py PROGRAMS OURS CLUSTERS: the folder with Kubernetes' programs, and the example `after_loss`.
"""

import collections
import itertools
import json
import pathlib
import subprocess
import sys
import time

from cases import Json, case, node_object, pod_object, volume_objects
from control_plane import Api, control_plane

# Clusters at a time. The scheduler looks at all nodes for a victim only if at most 100 could have one.
BATCH = 25
# No pod has changed for longer than the scheduler's backoff, in seconds.
QUIET = 2.0
FIRST_START = 1_000_000_000
NUMBERS = itertools.count()


def create_pod(api: Api, template: Json, node: str = "", is_terminating: bool = False) -> None:
    number = next(NUMBERS)
    pod, path = pod_object(template, f"p{number}"), f"namespaces/{template['namespace']}/pods"
    pod["spec"]["nodeName"] = node
    created = api.call("POST", path, pod)
    if is_terminating:
        api.call("DELETE", f"{path}/p{number}", {"gracePeriodSeconds": 3600})
    elif node:
        # A kubelet would note this. Of pods with equal priority, preemption takes the youngest.
        created["status"]["startTime"] = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(FIRST_START + number))
        api.call("PUT", f"{path}/p{number}/status", created)


def set_up(api: Api, cluster: Json) -> None:
    """The cluster right after the loss, when the pods of the lost nodes have been evicted."""
    for namespace in {template["namespace"] for template, _ in cluster["workloads"]}:
        api.call("POST", "namespaces", {"metadata": {"name": namespace}})
    gone = cluster["lost"] if cluster["deleted"] else []
    for at, node in enumerate(cluster["nodes"]):
        if at not in gone:
            api.call("POST", "nodes", node_object(node, at in cluster["lost"]))
    for template, _ in cluster["workloads"]:
        if template["volumeAffinity"]:
            volume, claim = volume_objects(template)
            api.call("POST", "persistentvolumes", volume)
            api.call("POST", f"namespaces/{template['namespace']}/persistentvolumeclaims", claim)
    for workload, at in cluster["bound"]:
        if at not in gone:
            create_pod(api, cluster["workloads"][workload][0], cluster["nodes"][at]["name"], at in cluster["lost"])


def settle(api: Api, batch: list[Json]) -> None:
    """Replaces preempted pods until nothing changes, and notes how many pods of each workload wait."""
    before, deadline = None, time.monotonic() + 300
    while time.monotonic() < deadline:
        time.sleep(QUIET)
        pods = [pod for pod in api.call("GET", "pods")["items"] if "deletionTimestamp" not in pod["metadata"]]
        owned = collections.defaultdict(list)
        for pod in pods:
            owned[pod["metadata"]["namespace"], pod["metadata"]["labels"]["app"]].append("nodeName" not in pod["spec"])
        for cluster in batch:
            cluster["real"] = []
            for template, replicas in cluster["workloads"]:
                waits = owned[template["namespace"], template["labels"]["app"]]
                cluster["real"].append(sum(waits))
                for _ in range(replicas - len(waits)):
                    create_pod(api, template)
        now = {pod["metadata"]["name"]: pod["spec"].get("nodeName") for pod in pods}
        if now == before and all("nodeName" in pod["spec"] or "conditions" in pod["status"] for pod in pods):
            return
        before = now
    raise TimeoutError("the scheduler does not come to rest")


def run(api: Api, batch: list[Json]) -> None:
    for cluster in batch:
        set_up(api, cluster)
    time.sleep(0.5)
    # One pod of each cluster in turn: its pods reach the scheduler in their order, and not all at once.
    for turn in range(max(len(cluster["queue"]) for cluster in batch)):
        for cluster in batch:
            for workload in cluster["queue"][turn:turn + 1]:
                create_pod(api, cluster["workloads"][workload][0])
    settle(api, batch)
    for namespace in {template["namespace"] for cluster in batch for template, _ in cluster["workloads"]}:
        api.call("DELETE", f"namespaces/{namespace}/pods", {"gracePeriodSeconds": 0})
    api.call("DELETE", "nodes")


def judge(clusters: list[Json]) -> bool:
    """Prints the figures. A result agrees if the crate has it for some seed: both break ties at random."""
    def which(waiting: list[int]) -> list[bool]:
        return [pods > 0 for pods in waiting]

    for it in clusters:
        if it["real"] not in it["waiting"]:
            print(f"{it['name']}: kube-scheduler {it['real']}, ours {sorted(set(map(tuple, it['waiting'])))}")
    same_workloads = sum(which(it["real"]) in map(which, it["waiting"]) for it in clusters)
    same_pods = sum(it["real"] in it["waiting"] for it in clusters)
    print(f"{len(clusters)} clusters, pods wait in {sum(any(it['real']) for it in clusters)}, "
          f"the seed changes the result in {sum(len(set(map(tuple, it['waiting']))) > 1 for it in clusters)}")
    print(f"which workloads wait: {same_workloads} agree, "
          f"{sum(which(it['real']) == which(it['waiting'][0]) for it in clusters)} with the first seed")
    print(f"how many pods wait: {same_pods} agree, "
          f"{sum(it['real'] == it['waiting'][0] for it in clusters)} with the first seed")
    return same_workloads == len(clusters) and same_pods * 100 >= 99 * len(clusters)


def main(programs: str, ours: str, count: str) -> int:
    clusters = [case(seed) for seed in range(int(count))]
    answers = subprocess.run([ours], input="\n".join(map(json.dumps, clusters)), text=True, check=True,
                             stdout=subprocess.PIPE)
    for cluster, answer in zip(clusters, answers.stdout.splitlines(), strict=True):
        cluster.update(json.loads(answer))
    with control_plane(pathlib.Path(programs).resolve()) as api:
        for first in range(0, len(clusters), BATCH):
            run(api, clusters[first:first + BATCH])
    return 0 if judge(clusters) else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
