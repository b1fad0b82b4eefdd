"""A cluster for bench/endpoints: a real control plane, kube-proxy and three witnesses, and nodes that are only addresses.

The network namespace of this process is the first control plane node, with the only API server and with kube-proxy.
The other two witnesses have a namespace each, and one more has the addresses of all workers and pods.
"""

import concurrent.futures
import json
import pathlib
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from typing import Any

from control_plane import Api, ControlPlane

WITNESSES = ["10.88.0.1", "10.88.0.2", "10.88.0.3"]
PODS_OF_A_NODE, PODS_OF_A_SERVICE, POD_PORT = 50, 9, 8080
SLICES = "/apis/discovery.k8s.io/v1/endpointslices"

# Every pod answers with its own address, also one of a lost node: so a client knows at once where it has arrived.
SERVER = f"""
import socket
server = socket.create_server(("", {POD_PORT}), backlog=1024)
while True:
    with server.accept()[0] as connection:
        try:
            connection.send(connection.getsockname()[0].encode())
        except OSError:
            pass
"""


def shell(script: str) -> None:
    subprocess.run(["sh", "-euc", script], check=True)


def make_network() -> None:
    shell("""
        mount -t tmpfs tmpfs /run
        mkdir /run/quorate-failover
        ip link set lo up
        ip link add quorate0 type bridge
        ip address add 10.88.0.1/16 dev quorate0
        ip link set quorate0 up
        for host in 2 3 4; do
          ip netns add $host
          ip link add to-$host type veth peer name quorate0 netns $host
          ip link set to-$host master quorate0 up
          ip -n $host link set lo up
          ip -n $host address add 10.88.0.$host/16 dev quorate0
          ip -n $host link set quorate0 up
        done
        ip -n 4 route add local 10.88.1.0/24 dev lo
        ip -n 4 route add local 10.244.0.0/16 dev lo
        ip route add default via 10.88.0.4
        for host in 2 3; do
          ip netns exec $host nft 'table ip api {
            chain out { type nat hook output priority -100; tcp dport 6443 dnat to 10.88.0.1; }
            chain back { type nat hook postrouting priority 100; tcp dport 6443 masquerade; }; }'
        done""")


def list_digest(text: str) -> int:
    """That of the stored links: FNV-1a, mixed as SplitMix64 does."""
    value, mask = 0xCBF29CE484222325, (1 << 64) - 1
    for byte in text.encode():
        value = (value ^ byte) * 0x100000001B3 & mask
    for shift, factor in ((30, 0xBF58476D1CE4E5B9), (27, 0x94D049BB133111EB)):
        value = (value ^ value >> shift) * factor & mask
    return value ^ value >> 31


def is_affected(node: int) -> bool:
    """Whether the node is at the third provider."""
    return node % 3 == 2


def is_affected_pod(address: str) -> bool:
    return is_affected(int(address.split(".")[2]))


def wait_for(what: str, test: Callable[[], bool], seconds: float = 600) -> None:
    end = time.monotonic() + seconds
    while not test():
        if time.monotonic() > end:
            raise TimeoutError(what)
        time.sleep(1)


class Stage:
    """Each Service has three pods at each of three providers."""

    def __init__(self, plane: ControlPlane, quorate: str, pods: int) -> None:
        self.plane = plane
        self.services = -(-pods // PODS_OF_A_SERVICE)
        self.pods = self.services * PODS_OF_A_SERVICE
        self.nodes = 3 * -(-self.pods // (3 * PODS_OF_A_NODE))
        self.affected = [self.node_address(n) for n in range(self.nodes) if is_affected(n)]
        (plane.folder / "audit.json").write_text(json.dumps({
            "apiVersion": "audit.k8s.io/v1", "kind": "Policy", "omitStages": ["RequestReceived"],
            "rules": [{"level": "Metadata", "users": ["system:serviceaccount:kube-system:quorate-failover"]}]}))
        self.server = plane.start_api_server(
            ["127.0.0.1", *WITNESSES], "--service-cluster-ip-range=10.96.0.0/16", "--audit-policy-file=audit.json",
            "--audit-log-path=audit.log", "--authorization-mode=RBAC")
        self.for_each(self.nodes, self.create_node)
        self.for_each(self.pods, self.create_pod)
        self.for_each(self.services, self.create_service)
        plane.start("kube-controller-manager", "--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0",
                    "--controllers=endpointslice-controller,endpoints-controller")
        wait_for("the controller makes the slices", self.is_at_rest)
        plane.start("kube-proxy", "--kubeconfig=kubeconfig", "--hostname-override=node-0", "--proxy-mode=iptables",
                    "--conntrack-max-per-core=0", "--conntrack-tcp-timeout-established=0s",
                    "--conntrack-tcp-timeout-close-wait=0s", "--iptables-localhost-nodeports=false")
        plane.start("pods", "ip", "netns", "exec", "4", sys.executable, "-c", SERVER)
        for number in range(1, 4):
            self.start_witness(quorate, number)

    @staticmethod
    def node_address(node: int) -> str:
        return f"10.88.1.{node + 1}"

    @staticmethod
    def service_address(service: int) -> str:
        return f"10.96.{1 + service // 250}.{1 + service % 250}"

    def for_each(self, count: int, work: Callable[[Api, int], None]) -> None:
        def part(first: int) -> None:
            api = self.plane.api()
            for number in range(first, count, 4):
                work(api, number)
        with concurrent.futures.ThreadPoolExecutor() as threads:
            list(threads.map(part, range(4)))

    def create_node(self, api: Api, node: int) -> None:
        api.call("POST", "nodes", {
            "metadata": {"name": f"node-{node}"},
            "status": {"addresses": [{"type": "InternalIP", "address": self.node_address(node)}],
                       "conditions": [{"type": "Ready", "status": "True"}]}})

    def create_service(self, api: Api, service: int) -> None:
        api.call("POST", "namespaces/default/services", {
            "metadata": {"name": f"app-{service}"},
            "spec": {"selector": {"app": str(service)}, "clusterIP": self.service_address(service),
                     "ports": [{"port": 80, "targetPort": POD_PORT}]}})

    def create_pod(self, api: Api, pod: int) -> None:
        api.call("POST", "namespaces/default/pods", {
            "metadata": {"name": f"pod-{pod}", "labels": {"app": str(pod // PODS_OF_A_SERVICE)}},
            "spec": {"nodeName": f"node-{pod % self.nodes}", "containers": [{"name": "app", "image": "app"}]}})
        self.report_ready(api, pod)

    def report_ready(self, api: Api, pod: int) -> None:
        """What the pod's kubelet would write."""
        address = f"10.244.{pod % self.nodes}.{2 + pod // self.nodes}"
        conditions = [{"type": it, "status": "True"} for it in ("Ready", "ContainersReady")]
        api.call("PATCH", f"namespaces/default/pods/pod-{pod}/status", {"status": {
            "phase": "Running", "podIP": address, "podIPs": [{"ip": address}], "conditions": conditions}})

    def unready_pods(self) -> list[int]:
        pods = self.plane.api().call("GET", "pods?resourceVersion=0")["items"]
        return [int(pod["metadata"]["name"][4:]) for pod in pods
                if any(it["status"] != "True" for it in pod["status"]["conditions"])]

    def is_at_rest(self) -> bool:
        slices = self.plane.api().call("GET", f"{SLICES}?resourceVersion=0")["items"]
        return sum(it["conditions"]["ready"] for one in slices for it in one["endpoints"] or []) == self.pods

    def start_witness(self, quorate: str, number: int) -> None:
        home = self.plane.folder / f"witness-{number}"
        for folder in ("var/quorate/mesh", "var/quorate-failover", "run", "kubernetes/pki"):
            (home / folder).mkdir(parents=True)
        for name in ("ca.crt", "apiserver.crt", "apiserver.key"):
            shutil.copy(self.plane.folder / name, home / "kubernetes/pki")
        self.plane.kubeconfig("admin", home / "kubernetes/admin.conf")
        peers = [it for it in WITNESSES if it != WITNESSES[number - 1]] + list(map(self.node_address, range(self.nodes)))
        links = "".join(f"\nkey-{it} - off {it}/32" for it in peers)
        (home / "var/quorate/mesh/links").write_text(f"# {0:016x} {list_digest(links):016x}{links}")
        self.write_settings(number, [])
        network = ["ip", "netns", "exec", str(number)] if number > 1 else []
        mounts = (f"mount --bind {home}/var /var/lib; mount --bind {home}/run /run/quorate-failover; "
                  f"mount -t tmpfs tmpfs /etc; ln -s {home}/kubernetes /etc")
        for part in ("identity", "run"):
            self.plane.start(f"{home.name}-{part}", *network, "unshare", "--mount", "sh", "-euc",
                             f'{mounts}; echo haproxy:x:99:99::/: >/etc/passwd; exec "$0" failover {part}', quorate)
        wait_for("the witness has its token", (home / "var/quorate/failover-identity.json").exists)

    def write_settings(self, number: int, avoided: list[str]) -> None:
        settings = {"address": WITNESSES[number - 1], "witnesses": WITNESSES, "hubs": [], "duties": {"avoided": avoided}}
        new = self.plane.folder / "settings.new"
        new.write_text(json.dumps(settings))
        new.rename(self.plane.folder / f"witness-{number}/var/quorate/failover.json")

    def avoid(self, avoided: list[str]) -> None:
        for number in range(1, 4):
            self.write_settings(number, avoided)

    def lose(self) -> None:
        shell(f"""ip netns exec 4 nft 'table ip lost {{ chain lost {{ type filter hook input priority 0;
                  ip daddr {{ {",".join(self.affected)} }} drop; }}; }}'""")

    def restore(self) -> None:
        """The provider is back, and is not avoided. Its kubelets make their pods ready again."""
        shell("ip netns exec 4 nft flush ruleset")
        self.avoid([])
        time.sleep(3)
        pods = self.unready_pods()
        self.for_each(len(pods), lambda api, at: self.report_ready(api, pods[at]))
        wait_for("all endpoints return", self.is_at_rest)

    def audit_log(self) -> list[dict[str, Any]]:
        """All requests of the witnesses."""
        return [json.loads(line) for line in pathlib.Path(self.plane.folder / "audit.log").read_text().splitlines()]
