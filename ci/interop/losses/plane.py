"""Starts a control plane with shortened timers, and the server that plays the pods of all webhooks."""

import base64
import collections
import contextlib
import http.server
import json
import pathlib
import ssl
import subprocess
import threading
import time
from collections.abc import Iterator
from typing import Any

from clusters import Cluster, Node
from control_plane import ControlPlane, free_port
from machines import Machines
from manifests import WEBHOOK_PORT, cluster_objects, mirror_pod, node_object, shared_objects, webhook_object

# No flag shortens the garbage collection of pods or the forced detachment of volumes.
TIMERS = ["--node-monitor-grace-period=30s", "--node-monitor-period=2s", "--node-eviction-rate=0.5",
          "--secondary-node-eviction-rate=0.05", "--large-cluster-size-threshold=6"]
TOLERATIONS = ["--default-unreachable-toleration-seconds=60", "--default-not-ready-toleration-seconds=60"]
CONTROLLERS = ("nodelifecycle,taint-eviction-controller,podgc,deployment,replicaset,statefulset,job,disruption,"
               "endpointslice,attachdetach,persistentvolume-binder")
CONNECTION = ["--kubeconfig=kubeconfig", "--secure-port=0"]
# Many clusters share these clients, so the default rate limits would let one cluster delay another.
UNLIMITED = ["--kube-api-qps=2000", "--kube-api-burst=2000"]
CLIENT = [*CONNECTION, "--leader-elect=false", *UNLIMITED]
MANAGER = [f"--controllers={CONTROLLERS}", *TIMERS]


@contextlib.contextmanager
def api_server(programs: pathlib.Path) -> Iterator[ControlPlane]:
    with ControlPlane(programs, free_port(), "ServiceAccount,StorageObjectInUseProtection") as plane:
        # With aggregator routing, the API server calls a ready endpoint of a webhook's Service, as kube-proxy would.
        plane.start_api_server(["127.0.0.1"], "--bind-address=127.0.0.1", "--service-cluster-ip-range=10.96.0.0/16",
                               "--enable-priority-and-fairness=false", "--enable-aggregator-routing=true",
                               "--authorization-mode=RBAC", "--client-ca-file=ca.crt", *TOLERATIONS)
        yield plane


def start_machines(plane: ControlPlane, *commands: list[str]) -> Machines:
    """Adds the control plane node, whose mirror pods show these commands."""
    # The API server responds before its caches are filled and its own namespaces exist.
    time.sleep(8)
    machines = Machines(plane)
    node = node_object(Node("control", "control", "control"), "control", machines.call("GET", "/version")["gitVersion"])
    node["metadata"]["labels"]["node-role.kubernetes.io/control-plane"] = ""
    node["spec"]["taints"] = [{"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}]
    node = machines.add_node(node)
    for it in (*(mirror_pod(node, command) for command in commands), *shared_objects()):
        machines.create(it)
    return machines


@contextlib.contextmanager
def running(programs: pathlib.Path, has_scheduler: bool = True) -> Iterator[Machines]:
    with api_server(programs) as plane:
        if has_scheduler:
            plane.start("kube-scheduler", *CLIENT)
        plane.start("kube-controller-manager", *CLIENT, *MANAGER)
        yield start_machines(plane, ["kube-controller-manager", *CLIENT, *MANAGER])


def ca_bundle(plane: ControlPlane) -> str:
    return base64.b64encode((plane.folder / "ca.crt").read_bytes()).decode()


def add_cluster(machines: Machines, cluster: Cluster) -> None:
    version = machines.call("GET", "/version")["gitVersion"]
    for node in cluster.nodes:
        machines.add_node(node_object(node, cluster.name, version))
    # A new node has a taint until the controller manager has seen it.
    machines.after(5, lambda: [machines.create(it) for it in cluster_objects(cluster)])


def add_webhooks(machines: Machines, clusters: list[Cluster]) -> collections.Counter[str]:
    """Returns a counter of the pods that each cluster's webhook admits from now on."""
    admitted, folder = collections.Counter[str](), machines.plane.folder

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            if machines.is_alive(machines.pod_at[self.connection.getsockname()[0]]):
                request = review.pop("request")
                admitted[request.get("namespace", "").split("-")[0]] += 1
                body = json.dumps({**review, "response": {"uid": request["uid"], "allowed": True}}).encode()
                self.send_response(200)
                self.send_header("Content-Type", "application/json")
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

        def log_message(self, *_: Any) -> None:
            pass

    names = ",".join(f"DNS:hook.{it.name}-policy.svc" for it in clusters)
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "hook.key", "-out", "hook.crt",
                    "-subj", "/CN=hook", "-CA", "ca.crt", "-CAkey", "ca.key", "-addext", f"subjectAltName={names}"],
                   cwd=folder, check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "hook.crt", folder / "hook.key")
    # The network namespace has only a loopback device, which has the addresses of all pods.
    server = machines.plane.enter_context(http.server.ThreadingHTTPServer(("", WEBHOOK_PORT), Handler))
    server.socket.listen(128)
    server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    machines.plane.callback(server.shutdown)
    for it in clusters:
        if it.webhook:
            machines.create(webhook_object(it.webhook, it.name, ca_bundle(machines.plane)))
    return admitted
