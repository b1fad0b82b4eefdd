#!/usr/bin/env python3
"""Stands in for Rook's operator: runs real Ceph from a CephCluster, and presents it with Rook's names and labels.

Like Rook it makes a Deployment for each monitor, manager and OSD, and a pool for each CephBlockPool. It replaces a
monitor that Ceph has forgotten, whose node is gone, or that is out of quorum for too long. It keeps disruption budgets
if the CephCluster asks for them, writes the status once a minute, and never removes an OSD. It looks for new disks only
at the start of a reconciliation, which lasts until Ceph has said `ok-to-stop` for every OSD. Unlike Rook it knows one
disk on each node, has neither CSI nor cephx, and looks at everything every five seconds instead of watching.
"""

import json
import os
import re
import signal
import ssl
import sys
import time
import urllib.error
import urllib.request
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import Any

import rados

Json = dict[str, Any]

NAMESPACE = "rook-ceph"
ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
CONFIG = Path(f"/var/lib/rook/{NAMESPACE}/{NAMESPACE}.config")
CORE = f"/api/v1/namespaces/{NAMESPACE}"
DEPLOYMENTS = f"/apis/apps/v1/namespaces/{NAMESPACE}/deployments"
BUDGETS = f"/apis/policy/v1/namespaces/{NAMESPACE}/poddisruptionbudgets"
CEPH = f"/apis/ceph.rook.io/v1/namespaces/{NAMESPACE}"
ENDPOINTS = "rook-ceph-mon-endpoints"
HOSTNAME = "kubernetes.io/hostname"
TLS = ssl.create_default_context(cafile=ACCOUNT / "ca.crt")
# Small, and patient with a busy host.
SETTINGS = """
auth_cluster_required = none
auth_service_required = none
auth_client_required = none
auth_allow_insecure_global_id_reclaim = false
ms_bind_msgr1 = false
log_to_file = false
mon_cluster_log_to_file = false
mon_allow_pool_size_one = true
mon_allow_pool_delete = true
mon_data_avail_warn = 1
mon_data_avail_crit = 0
osd_pool_default_pg_autoscale_mode = off
osd_op_queue = wpq
osd_op_num_shards = 1
osd_max_backfills = 8
osd_recovery_sleep_hdd = 0
bluestore_cache_autotune = false
bluestore_cache_size = 67108864
"""


class CephError(Exception):
    """Ceph refused a command, or did not answer."""


def api(method: str, path: str, body: Json | None = None) -> Json:
    """One request to the API server."""
    request = urllib.request.Request(
        f"https://{os.environ['KUBERNETES_SERVICE_HOST']}{path}",
        data=None if body is None else json.dumps(body).encode(),
        headers={"Authorization": f"Bearer {(ACCOUNT / 'token').read_text()}", "Content-Type": "application/json"},
        method=method,
    )
    with urllib.request.urlopen(request, context=TLS, timeout=20) as answer:
        result: Json = json.load(answer)
    if method != "GET" and not path.endswith("/status"):
        print(now(), method, path.rsplit(f"{NAMESPACE}/", 1)[-1], (body or {}).get("metadata", {}).get("name", ""))
    return result


def listed(path: str) -> dict[str, Json]:
    """The objects of a collection, by name."""
    return {item["metadata"]["name"]: item for item in api("GET", path)["items"]}


def now() -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())


def seconds(duration: str) -> int:
    """A duration such as `1m30s`."""
    return sum(int(count) * {"h": 3600, "m": 60, "s": 1}[unit] for count, unit in re.findall(r"(\d+)([hms])", duration))


def ready(node: Json) -> bool:
    return any(one["type"] == "Ready" and one["status"] == "True" for one in node["status"].get("conditions", []))


def takes_pods(node: Json) -> bool:
    return ready(node) and not node["spec"].get("unschedulable") and not node["spec"].get("taints")


def admits(placement: Json, node: Json) -> bool:
    """Whether a node fits the required node affinity of a placement."""
    labels = node["metadata"]["labels"]

    def holds(rule: Json) -> bool:
        found = labels.get(rule["key"]) in rule["values"] if "values" in rule else rule["key"] in labels
        return found == (rule["operator"] in ("In", "Exists"))

    required = placement.get("nodeAffinity", {}).get("requiredDuringSchedulingIgnoredDuringExecution")
    return not required or any(all(map(holds, term["matchExpressions"])) for term in required["nodeSelectorTerms"])


def location(node: Json) -> dict[str, str]:
    """The place of a node in the CRUSH map. Of two levels with one name, only the lower one counts."""
    labels = node["metadata"]["labels"]
    levels = {"host": labels[HOSTNAME]}
    for level in ("zone", "region"):
        name = labels.get(f"topology.kubernetes.io/{level}")
        if name and name not in levels.values():
            levels[level] = name
    return {"root": "default"} | {level: name.replace(".", "-") for level, name in levels.items()}


def selector(kind: str, name: str) -> dict[str, str]:
    return {"app": f"rook-ceph-{kind}", "rook_cluster": NAMESPACE, "ceph_daemon_id": name, kind: name}


def deployment(kind: str, name: str, node: str | None, labels: dict[str, str], variables: dict[str, str]) -> Json:
    """The Deployment of a daemon, which is bound to the node if there is one."""
    labels = labels | selector(kind, name) | {"ceph_daemon_type": kind}
    environment: list[Json] = [{"name": key, "value": value} for key, value in variables.items()]
    environment.append({"name": "POD_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}})
    for variable, key in (("CEPH_CONFIG", "config"), ("MONITORS", "data")):
        environment.append({"name": variable, "valueFrom": {"configMapKeyRef": {"name": ENDPOINTS, "key": key}}})
    paths = {"/var/lib/rook": "/var/lib/rook"} if node else {}
    if kind == "osd":
        paths |= {"/dev": "/dev", "/host/machine-id": "/etc/machine-id"}
    container = {
        "name": kind,
        "image": os.environ["LAB_IMAGE"],
        "command": ["daemon", kind, name],
        "env": environment,
        "securityContext": {"privileged": kind == "osd"},
        "volumeMounts": [{"name": f"host-{index}", "mountPath": path} for index, path in enumerate(paths)],
    }
    pod: Json = {
        "containers": [container],
        "volumes": [{"name": f"host-{index}", "hostPath": {"path": path}} for index, path in enumerate(paths.values())],
    }
    if node:
        pod["nodeSelector"] = {HOSTNAME: node}
    else:
        pod["tolerations"] = [{"key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute",
                               "tolerationSeconds": 5}]
    return {
        "metadata": {"name": f"rook-ceph-{kind}-{name}", "labels": labels},
        "spec": {
            "selector": {"matchLabels": selector(kind, name)},
            "strategy": {"type": "Recreate"},
            "template": {"metadata": {"labels": labels}, "spec": pod},
        },
    }


class Operator:
    """What has to outlive the pod is in the ConfigMap of the monitors."""

    def __init__(self) -> None:
        self.connection: rados.Rados | None = None
        self.cluster: Json = {}
        self.nodes: dict[str, Json] = {}
        self.deployments: dict[str, Json] = {}
        self.state: Json = {}
        self.out_since: dict[str, float] = {}
        self.seen: set[str] = set()
        # The OSDs at the start of the last reconciliation, and those that it has not updated yet.
        self.reconciled: set[str] | None = None
        self.queue: list[str] = []
        self.reported = 0.0

    def ceph(self, prefix: str, *, to_manager: bool = False, **arguments: Any) -> Any:
        """Runs a command of Ceph, and returns its answer."""
        if self.connection is None:
            patience = {"client_mount_timeout": "10", "rados_mon_op_timeout": "15"}
            connection = rados.Rados(conffile=str(CONFIG), conf=patience)
            connection.connect()
            self.connection = connection
        command = json.dumps({"prefix": prefix, "format": "json"} | arguments)
        send = self.connection.mgr_command if to_manager else self.connection.mon_command
        code, output, text = send(command, b"")
        if code != 0:
            raise CephError(f"{prefix}: {code} {text}")
        return json.loads(output) if output.strip() else None

    def health_setting(self, daemon: str, key: str, default: str) -> int:
        settings = self.cluster["spec"].get("healthCheck", {}).get("daemonHealth", {})
        return seconds(settings.get(daemon, {}).get(key, default))

    def ensure(self, wanted: Json) -> None:
        if wanted["metadata"]["name"] not in self.deployments:
            api("POST", DEPLOYMENTS, wanted)

    def observe(self) -> bool:
        """Reads the objects. False if there is no CephCluster."""
        self.cluster = listed(f"{CEPH}/cephclusters").get(NAMESPACE, {})
        if not self.cluster:
            return False
        self.nodes = listed("/api/v1/nodes")
        self.deployments = listed(DEPLOYMENTS)
        own = self.deployments["rook-ceph-operator"]["spec"]["template"]["spec"]["containers"][0]
        os.environ["LAB_IMAGE"] = own["image"]
        stored = listed(f"{CORE}/configmaps?fieldSelector=metadata.name={ENDPOINTS}").get(ENDPOINTS)
        if stored is None:
            first = {"monitors": {}, "made": 0, "disks": [], "draining": ""}
            data = {"lab": json.dumps(first)}
            stored = api("POST", f"{CORE}/configmaps", {"metadata": {"name": ENDPOINTS}, "data": data})
        self.state = json.loads(stored["data"]["lab"])
        CONFIG.parent.mkdir(exist_ok=True)
        self.write_config()
        return True

    def write_config(self) -> str:
        hosts = ",".join(f"[v2:{one['address']}:3300]" for one in self.state["monitors"].values())
        text = f"[global]\nfsid = {self.cluster['metadata']['uid']}\nmon_host = {hosts}{SETTINGS}"
        CONFIG.with_suffix(".new").write_text(text)
        CONFIG.with_suffix(".new").replace(CONFIG)
        return text

    def save(self) -> None:
        monitors = self.state["monitors"]
        nodes = {name: {"Name": one["node"], "Hostname": one["node"]} for name, one in monitors.items()}
        data = {
            "data": ",".join(f"{name}={one['address']}:3300" for name, one in monitors.items()),
            "mapping": json.dumps({"node": nodes}),
            "maxMonId": str(self.state["made"] - 1),
            "config": self.write_config(),
            "lab": json.dumps(self.state),
        }
        api("PUT", f"{CORE}/configmaps/{ENDPOINTS}", {"metadata": {"name": ENDPOINTS}, "data": data})

    def free_nodes(self, leaving: str | None = None) -> list[str]:
        """Nodes that can take a monitor, first those in regions with the fewest."""
        taken = [one["node"] for name, one in self.state["monitors"].items() if name != leaving]
        regions = [location(self.nodes[node]).get("region") for node in taken if node in self.nodes]
        placement = self.cluster["spec"].get("placement", {}).get("mon", {})
        free = [name for name, node in self.nodes.items()
                if takes_pods(node) and admits(placement, node) and name not in taken]
        return sorted(free, key=lambda name: regions.count(location(self.nodes[name]).get("region")))

    def add_monitor(self, node: str) -> None:
        name = chr(ord("a") + self.state["made"])
        service = listed(f"{CORE}/services").get(f"rook-ceph-mon-{name}") or api("POST", f"{CORE}/services", {
            "metadata": {"name": f"rook-ceph-mon-{name}", "labels": selector("mon", name)},
            "spec": {"selector": selector("mon", name), "ports": [{"name": "tcp-msgr2", "port": 3300}]},
        })
        self.state["made"] += 1
        self.state["monitors"][name] = {"node": node, "address": service["spec"]["clusterIP"]}

    def remove_monitor(self, name: str) -> None:
        if f"rook-ceph-mon-{name}" in self.deployments:
            api("DELETE", f"{DEPLOYMENTS}/rook-ceph-mon-{name}")
        self.ceph("mon remove", name=name)
        del self.state["monitors"][name]
        self.save()
        api("DELETE", f"{CORE}/services/rook-ceph-mon-{name}")

    def monitors(self) -> None:
        count, monitors = self.cluster["spec"]["mon"]["count"], self.state["monitors"]
        if not monitors:
            if len(self.free_nodes()) < count:
                raise CephError(f"{count} monitors need as many nodes")
            for _ in range(count):
                self.add_monitor(self.free_nodes()[0])
            self.save()
        for name, one in monitors.items():
            labels = {"mon_cluster": NAMESPACE, "mon_daemon": "true"}
            self.ensure(deployment("mon", name, one["node"], labels, {"SERVICE_IP": one["address"]}))
        said = self.ceph("quorum_status")
        quorum, members = said["quorum_names"], [one["name"] for one in said["monmap"]["mons"]]
        for name in quorum:
            if name in monitors and not monitors[name].get("joined"):
                monitors[name]["joined"] = True
                self.save()
        # A monitor that was replaced starts again on a new machine with the name of its node.
        if len(monitors) > count and all(name in quorum for name in monitors):
            nodes = [one["node"] for one in monitors.values()]
            self.remove_monitor(max(monitors, key=lambda name: nodes.count(monitors[name]["node"])))
            return
        self.out_since = {name: self.out_since.get(name, time.monotonic()) for name in monitors if name not in quorum}
        timeout = self.health_setting("mon", "timeout", "10m")
        for name, since in self.out_since.items():
            forgotten = monitors[name].get("joined") and name not in members
            if not forgotten and monitors[name]["node"] in self.nodes and time.monotonic() - since < timeout:
                continue
            if len(monitors) > count:
                if len(quorum) >= count or not monitors[name].get("joined"):
                    self.remove_monitor(name)
            elif free := self.free_nodes(leaving=name):
                self.add_monitor(free[0])
                self.save()
            break

    def managers(self) -> None:
        for name in "ab"[: self.cluster["spec"].get("mgr", {}).get("count", 1)]:
            self.ensure(deployment("mgr", name, None, {"instance": name}, {}))

    def ok_to_stop(self, osd: str) -> bool:
        """Rook does not ask in a cluster with fewer than three OSDs, and takes any error for a refusal."""
        try:
            if len(self.ceph("osd ls")) >= 3:
                self.ceph("osd ok-to-stop", to_manager=True, ids=[osd])
        except (CephError, rados.Error) as error:
            print(now(), f"osd.{osd} is not ok-to-stop: {error}")
            return False
        return True

    def osds(self) -> None:
        """A reconciliation begins with the operator, for a node of a new name, and when an OSD's Deployment is deleted.

        Like Rook 1.15 it waits for `ok-to-stop` without a limit. Rook 1.20 begins again after 20 minutes.
        """
        labels = (one["metadata"]["labels"] for one in self.deployments.values())
        deployed = {one["ceph-osd-id"] for one in labels if "ceph-osd-id" in one}
        self.queue = [osd for osd in self.queue if osd in deployed and not self.ok_to_stop(osd)]
        names = {name for name, node in self.nodes.items() if takes_pods(node)}
        if self.queue or (self.reconciled is not None and self.reconciled <= deployed and names <= self.seen):
            return
        self.reconciled = deployed | self.provision(sorted(names))
        self.queue = sorted(deployed)
        self.seen |= names

    def provision(self, names: list[str]) -> set[str]:
        """Makes the OSDs of these nodes, and returns their numbers.

        A disk that was used once is not empty, so it gets no second OSD after the first one is purged.
        """
        known = {osd["uuid"]: osd["osd"] for osd in self.ceph("osd dump")["osds"]}
        made = set()
        for name in names:
            node = self.nodes[name]
            machine = node["status"]["nodeInfo"]["machineID"]
            disk = str(uuid.uuid5(uuid.NAMESPACE_OID, machine))
            if disk not in self.state["disks"]:
                known[disk] = self.ceph("osd new", uuid=disk)["osdid"]
                self.state["disks"].append(disk)
                self.save()
            if disk in known:
                place, number = location(node), str(known[disk])
                labels = {"ceph-osd-id": number, "failure-domain": name, "portable": "false", "osd-store": "bluestore"}
                labels |= {f"topology-location-{level}": value for level, value in place.items()}
                crush = " ".join(f"{level}={value}" for level, value in place.items())
                variables = {"MACHINE_ID": machine, "OSD_UUID": disk, "CRUSH_LOCATION": crush}
                self.ensure(deployment("osd", number, name, labels, variables))
                made.add(number)
        return made

    def pools(self) -> None:
        sizes = {pool["pool_name"]: pool["size"] for pool in self.ceph("osd dump")["pools"]}
        buckets = {one["name"] for one in self.ceph("osd tree")["nodes"]}
        pools = listed(f"{CEPH}/cephblockpools")
        for pool in self.ceph("df")["pools"]:
            if pool["name"] not in pools and not pool["name"].startswith(".") and pool["stats"]["objects"] == 0:
                self.ceph("osd pool rm", pool=pool["name"], pool2=pool["name"], yes_i_really_really_mean_it=True)
                self.ceph("osd crush rule rm", name=pool["name"])
        for object_name, pool in pools.items():
            spec = pool["spec"]
            name = spec.get("name", object_name)
            is_builtin = name == ".mgr"
            root, size = spec.get("crushRoot", "default"), spec["replicated"]["size"]
            if root not in buckets:
                continue
            if name not in sizes or (spec.get("enableCrushUpdates") and "status" not in pool):
                self.ceph("osd crush rule create-replicated", name=object_name, root=root, type=spec["failureDomain"])
                if name in sizes:
                    self.ceph("osd pool set", pool=name, var="crush_rule", val=object_name)
                else:
                    groups = 8 if root == "default" and not is_builtin else 1
                    self.ceph("osd pool create", pool=name, pg_num=groups, rule=object_name, yes_i_really_mean_it=True)
            if sizes.get(name) != size or "status" not in pool:
                self.ceph("osd pool set", pool=name, var="size", val=str(size), yes_i_really_mean_it=True)
                self.ceph("osd pool application enable", pool=name, app="mgr" if is_builtin else "rbd")
                status = {"phase": "Ready", "observedGeneration": pool["metadata"]["generation"]}
                api("PUT", f"{CEPH}/cephblockpools/{object_name}/status", pool | {"status": status})

    def osd_budgets(self) -> dict[str, Json]:
        """One OSD may go. While one is down and Ceph is not clean, only others of its failure domain may."""
        levels = {pool["spec"]["failureDomain"] for pool in listed(f"{CEPH}/cephblockpools").values()}
        level = next((one for one in ("host", "zone", "region") if one in levels), "host")
        label = f"topology-location-{level}"
        osds = [one for one in self.deployments.values() if one["metadata"]["labels"].get("app") == "rook-ceph-osd"]
        down = [one["metadata"]["labels"] for one in osds if not one["status"].get("readyReplicas")]
        groups = self.ceph("status")["pgmap"].get("pgs_by_state", [])
        clean = all(re.fullmatch(r"active\+clean(\+scrubbing)?(\+deep)?", one["state_name"]) for one in groups)
        draining = "" if clean else self.state["draining"]
        if down and not clean and draining not in [one[label] for one in down]:
            draining = down[0][label]
        if draining != self.state["draining"]:
            self.state["draining"] = draining
            self.save()
        if draining:
            others = {one["metadata"]["labels"][label] for one in osds} - {draining}
            return {f"rook-ceph-osd-{level}-{name}": {"maxUnavailable": 0, "selector": {"matchLabels": {label: name}}}
                    for name in others}
        terms = [{"key": "app", "operator": "In", "values": ["rook-ceph-osd"]}]
        if down:
            terms.append({"key": "osd", "operator": "NotIn", "values": [one["osd"] for one in down]})
        return {"rook-ceph-osd": {"maxUnavailable": 1, "selector": {"matchExpressions": terms}}}

    def budgets(self) -> None:
        if not self.cluster["spec"].get("disruptionManagement", {}).get("managePodBudgets"):
            return
        wanted = self.osd_budgets()
        monitors = {"matchLabels": {"app": "rook-ceph-mon"}}
        wanted["rook-ceph-mon-pdb"] = {"maxUnavailable": 0 if self.out_since else 1, "selector": monitors}
        there = listed(BUDGETS)
        for name, spec in wanted.items():
            if name not in there:
                api("POST", BUDGETS, {"metadata": {"name": name}, "spec": spec})
            elif there[name]["spec"] != spec:
                api("PUT", f"{BUDGETS}/{name}", there[name] | {"spec": spec})
        for name in there.keys() - wanted.keys():
            api("DELETE", f"{BUDGETS}/{name}")

    def stuck_pods(self) -> None:
        """Pods that are deleted on a node that is not ready would never end."""
        for name, pod in listed(f"{CORE}/pods?labelSelector=rook_cluster").items():
            node = self.nodes.get(pod["spec"].get("nodeName"))
            if "deletionTimestamp" in pod["metadata"] and node and not ready(node):
                api("DELETE", f"{CORE}/pods/{name}?gracePeriodSeconds=0")

    def status(self) -> None:
        created = self.cluster.get("status", {}).get("phase") == "Ready"
        if created and time.monotonic() - self.reported < self.health_setting("status", "interval", "60s"):
            return
        ceph: Json = {"lastChecked": now()}
        try:
            said = self.ceph("status")
        except (CephError, rados.Error) as error:
            ceph |= {"health": "HEALTH_ERR", "details": {"error": {"severity": "Urgent", "message": str(error)}}}
        else:
            details = {name: {"severity": one["severity"], "message": one["summary"]["message"]}
                       for name, one in said["health"]["checks"].items()}
            space = {"bytesTotal": "bytes_total", "bytesUsed": "bytes_used", "bytesAvailable": "bytes_avail"}
            ceph |= {"health": said["health"]["status"], "details": details, "fsid": said["fsid"],
                     "capacity": {key: said["pgmap"].get(field, 0) for key, field in space.items()},
                     "versions": self.ceph("versions")}
            created = created or said["osdmap"]["num_up_osds"] >= len(self.state["disks"]) > 0
        status = {"ceph": ceph, "observedGeneration": self.cluster["metadata"]["generation"]}
        if created:
            status |= {"phase": "Ready", "state": "Created", "message": "Cluster created successfully"}
        else:
            status |= {"phase": "Progressing", "state": "Creating", "message": "Configuring the Ceph cluster"}
        api("PUT", f"{CEPH}/cephclusters/{NAMESPACE}/status", self.cluster | {"status": status})
        self.reported = time.monotonic()


def succeeds(step: Callable[[], bool | None]) -> bool:
    try:
        return step() is not False
    except (CephError, rados.Error, urllib.error.URLError, OSError) as error:
        print(now(), f"{step.__name__}: {error}")
        return False


def main() -> None:
    operator = Operator()
    while True:
        if succeeds(operator.observe):
            if succeeds(operator.monitors):
                for step in (operator.managers, operator.osds, operator.pools, operator.budgets):
                    succeeds(step)
            succeeds(operator.stuck_pods)
            succeeds(operator.status)
        time.sleep(5)


if __name__ == "__main__":
    sys.stdout = open(1, "w", buffering=1)
    # Process 1 ignores signals for which it has no handler.
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    main()
