"""Scripts for what runs outside the control plane: kubelets, a CSI driver and the cloud. They evict and place nothing."""

import collections
import concurrent.futures
import contextlib
import datetime
import http.client
import ipaddress
import itertools
import json
import sched
import threading
import time
from collections.abc import Callable
from typing import Any

from control_plane import ControlPlane
from manifests import DRIVER, START_SECONDS, Json, collection, new, path_of, volume_object

HEARTBEAT_SECONDS = 20
FIRST_POD_ADDRESS = ipaddress.ip_address("10.244.0.1")


def timestamp() -> str:
    return datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def is_ready(it: Json) -> bool:
    return any(c["type"] == "Ready" and c["status"] == "True" for c in it["status"].get("conditions", []))


def volumes_of(pod: Json) -> set[str]:
    return {f"{pod['metadata']['namespace']}-{it['persistentVolumeClaim']['claimName']}"
            for it in pod["spec"].get("volumes", []) if "persistentVolumeClaim" in it}


class Machines:
    def __init__(self, plane: ControlPlane) -> None:
        self.plane, self.local = plane, threading.local()
        self.timers, self.workers = sched.scheduler(), concurrent.futures.ThreadPoolExecutor(8)
        self.errors: list[Exception] = []
        self.is_stopped = False
        self.nodes: dict[str, Json] = {}
        self.pods: dict[str, Json] = {}
        # For each lost node, whether the cloud deletes it.
        self.lost: dict[str, bool] = {}
        # Nodes that became NotReady although they are not lost.
        self.late: set[str] = set()
        self.begun: set[tuple[str, str]] = set()
        self.mounted: dict[str, dict[str, set[str]]] = collections.defaultdict(dict)
        self.mount_lock = threading.Lock()
        self.addresses = (str(FIRST_POD_ADDRESS + it) for it in itertools.count())
        self.pod_at: dict[str, str] = {}
        self.last_change = time.monotonic()
        self.observe: Callable[[Json], None] = lambda _: None
        threading.Thread(target=self.run_timers, daemon=True).start()
        for kind, handle in (("Node", self.on_node), ("Pod", self.on_pod), ("VolumeAttachment", self.on_attachment),
                             ("PersistentVolumeClaim", self.on_claim)):
            version = self.call("GET", collection(kind))["metadata"]["resourceVersion"]
            threading.Thread(target=self.guarded, args=(self.watch, kind, version, handle), daemon=True).start()
        plane.callback(setattr, self, "is_stopped", True)

    def call(self, method: str, path: str, body: Any = None) -> Any:
        # The API server closes idle connections.
        if time.monotonic() > getattr(self.local, "expiry", 0):
            self.local.api = self.plane.api()
        self.local.expiry = time.monotonic() + 30
        return self.local.api.call(method, path, body)

    def create(self, it: Json) -> Any:
        return self.call("POST", collection(it["kind"], it["metadata"]["namespace"]), it)

    def guarded(self, action: Callable[..., Any], *arguments: Any) -> None:
        try:
            action(*arguments)
        except Exception as error:
            # The object of a delayed action may be gone or replaced.
            if not any(it in str(error) for it in ('"NotFound"', "Precondition failed", "UID in the precondition")):
                self.errors.append(error)

    def after(self, seconds: float, action: Callable[..., Any], *arguments: Any) -> None:
        self.timers.enter(seconds, 0, self.workers.submit, (self.guarded, action, *arguments))

    def run_timers(self) -> None:
        while not self.is_stopped:
            self.timers.run(blocking=False)
            time.sleep(0.1)

    def sleep(self, seconds: float) -> None:
        """Raises the error of a script, which would make the observations worthless."""
        time.sleep(seconds)
        if self.errors:
            raise self.errors[0]

    def watch(self, kind: str, version: str, handle: Callable[[Json], None]) -> None:
        while not self.is_stopped:
            with contextlib.suppress(TimeoutError, http.client.IncompleteRead):
                query = f"?watch=1&allowWatchBookmarks=1&resourceVersion={version}"
                for event in map(json.loads, self.plane.api().open("GET", collection(kind) + query)):
                    if event["type"] == "ERROR":
                        raise ConnectionError(f"the watch of {kind} ended: {event['object']}")
                    version = event["object"]["metadata"]["resourceVersion"]
                    if event["type"] != "BOOKMARK":
                        handle({**event["object"], "gone": event["type"] == "DELETED"})

    def is_first(self, step: str, it: Json) -> bool:
        key = (step, it["metadata"]["uid"])
        is_new = key not in self.begun
        self.begun.add(key)
        return is_new

    def add_node(self, node: Json) -> Any:
        name = node["metadata"]["name"]
        self.create(new("Lease", name, "kube-node-lease", spec={"renewTime": timestamp()}))
        self.after(hash(name) % 1000 / 1000 * HEARTBEAT_SECONDS, self.beat, name)
        return self.create(node)

    def renew(self, node: str) -> None:
        self.call("PATCH", f"{collection('Lease', 'kube-node-lease')}/{node}", {"spec": {"renewTime": timestamp()}})

    def beat(self, node: str) -> None:
        if node not in self.lost:
            self.after(HEARTBEAT_SECONDS, self.beat, node)
            self.renew(node)

    def lose(self, nodes: list[str], deletes_nodes: bool) -> None:
        """The machines stop right after a heartbeat, which is when Kubernetes takes longest to notice."""
        for node in nodes:
            self.renew(node)
        self.lost.update(dict.fromkeys(nodes, deletes_nodes))

    def on_node(self, node: Json) -> None:
        name = node["metadata"]["name"]
        self.nodes[name] = node
        if not is_ready(node) and name not in self.lost:
            self.late.add(name)
        elif not is_ready(node) and self.lost[name] and self.is_first("delete", node):
            self.after(0, self.call, "DELETE", path_of(node))

    def on_claim(self, claim: Json) -> None:
        node = claim["metadata"].get("annotations", {}).get("volume.kubernetes.io/selected-node")
        if node and self.is_first("provision", claim):
            self.after(0, self.create, volume_object(claim, self.nodes[node]["metadata"]["labels"]))

    def on_attachment(self, attachment: Json) -> None:
        if self.is_first("attach", attachment):
            self.after(0, self.call, "PATCH", f"{path_of(attachment)}/status", {"status": {"attached": True}})

    def on_pod(self, pod: Json) -> None:
        uid, node = pod["metadata"]["uid"], pod["spec"].get("nodeName")
        if node or uid not in self.pods:
            self.last_change = time.monotonic()
        self.pods[uid] = pod
        self.observe(pod)
        if node and (pod["gone"] or "deletionTimestamp" in pod["metadata"]):
            if self.is_first("stop", pod):
                self.after(pod["metadata"].get("deletionGracePeriodSeconds", 0), self.stop_pod, pod)
        elif node and self.is_first("start", pod):
            self.after(0, self.start_pod, uid, next(self.addresses))

    def is_alive(self, uid: str) -> bool:
        pod = self.pods[uid]
        return not (pod["gone"] or "deletionTimestamp" in pod["metadata"] or pod["spec"].get("nodeName") in self.lost)

    def start_pod(self, uid: str, address: str) -> None:
        if not self.is_alive(uid):
            return
        pod = self.pods[uid]
        volumes = {f"kubernetes.io/csi/{DRIVER}^{it}" for it in volumes_of(pod)}
        self.report_volumes(pod, volumes)
        if volumes <= {it["name"] for it in self.nodes[pod["spec"]["nodeName"]]["status"].get("volumesAttached", [])}:
            seconds = int(pod["metadata"].get("annotations", {}).get(START_SECONDS, 0))
            self.after(seconds, self.report_ready, uid, address, timestamp())
        else:
            self.after(0.3, self.start_pod, uid, address)

    def report_volumes(self, pod: Json, volumes: set[str]) -> None:
        uid, node = pod["metadata"]["uid"], pod["spec"]["nodeName"]
        if self.mounted[node].get(uid, set()) != volumes:
            with self.mount_lock:
                self.mounted[node][uid] = volumes
                in_use = sorted(set().union(*self.mounted[node].values()))
                self.call("PATCH", f"nodes/{node}/status", {"status": {"volumesInUse": in_use}})

    def report_ready(self, uid: str, address: str, started: str) -> None:
        if not self.is_alive(uid):
            return
        pod, self.pod_at[address] = self.pods[uid], uid
        conditions = [{"type": kind, "status": "True", "lastTransitionTime": at}
                      for kind, at in (("Initialized", started), ("ContainersReady", timestamp()), ("Ready", timestamp()))]
        # Without a running container, the volumes of a terminating pod would be detached.
        containers = [{"name": it["name"], "image": it["image"], "ready": True, "started": True,
                       "state": {"running": {"startedAt": started}}} for it in pod["spec"]["containers"]]
        self.call("PATCH", f"{path_of(pod)}/status", {"status": {
            "phase": "Running", "startTime": started, "podIP": address, "podIPs": [{"ip": address}],
            "conditions": pod["status"].get("conditions", []) + conditions, "containerStatuses": containers}})

    def stop_pod(self, pod: Json) -> None:
        if pod["spec"]["nodeName"] not in self.lost:
            self.report_volumes(pod, set())
            self.call("DELETE", path_of(pod), {"gracePeriodSeconds": 0, "preconditions": {"uid": pod["metadata"]["uid"]}})

    def settle(self, quiet_seconds: int) -> None:
        self.last_change, deadline = time.monotonic(), time.monotonic() + 900
        while time.monotonic() < self.last_change + quiet_seconds:
            self.sleep(1)
            if time.monotonic() > deadline:
                raise TimeoutError("the pods do not settle")
