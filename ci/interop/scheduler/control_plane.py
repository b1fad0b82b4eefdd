"""etcd, kube-apiserver and other programs of a control plane on loopback, with their files in a temporary folder."""

import contextlib
import http.client
import json
import pathlib
import secrets
import socket
import ssl
import subprocess
import tempfile
import time
from collections.abc import Iterator
from typing import Any

# They need controllers that do not run here, or objects that the clusters do not have.
PLUGINS_OFF = "ServiceAccount,Priority,TaintNodesByCondition,StorageObjectInUseProtection"
# Below the ephemeral ports, which the kernel could give to another socket before the program listens.
UNUSED_PORTS = iter(range(20000, 32768))


class Api:
    """One connection to the API server."""

    def __init__(self, port: int, token: str, certificate: pathlib.Path) -> None:
        context = ssl.create_default_context(cafile=certificate)
        self.connection = http.client.HTTPSConnection("127.0.0.1", port, context=context, timeout=120)
        self.token = token

    def open(self, method: str, path: str, body: Any = None) -> http.client.HTTPResponse:
        """A path without a slash at its start is one of the core API."""
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": kind}
        self.connection.request(method, path if path[0] == "/" else f"/api/v1/{path}", body and json.dumps(body), headers)
        answer = self.connection.getresponse()
        if answer.status >= 300:
            raise http.client.HTTPException(f"{method} {path}: {answer.read()[:600]!r}")
        return answer

    def call(self, method: str, path: str, body: Any = None) -> Any:
        return json.loads(self.open(method, path, body).read())


def free_port() -> int:
    for port in UNUSED_PORTS:
        with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", port)):
            return port
    raise OSError("no port is free")


class ControlPlane(contextlib.ExitStack):
    """Its programs end with it. The user `admin` is exempt from the API server's queues, and `client` is not."""

    def __init__(self, programs: pathlib.Path, port: int, plugins_off: str = PLUGINS_OFF) -> None:
        super().__init__()
        self.programs, self.port, self.plugins_off = programs, port, plugins_off
        self.folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.tokens = {"admin": secrets.token_hex(), "client": secrets.token_hex()}

    def start(self, name: str, *command: str | pathlib.Path) -> subprocess.Popen[bytes]:
        """A command that begins with an option runs the program of this name."""
        log = self.enter_context((self.folder / f"{name}.log").open("w"))
        program = [self.programs / name] if str(command[0]).startswith("-") else []
        process = subprocess.Popen([*program, *command], cwd=self.folder, stdout=log, stderr=log)
        self.callback(process.wait)
        self.callback(process.kill)
        return process

    def api(self) -> Api:
        return Api(self.port, self.tokens["admin"], self.folder / "ca.crt")

    def kubeconfig(self, user: str, file: pathlib.Path) -> None:
        server = {"server": f"https://127.0.0.1:{self.port}", "certificate-authority": str(self.folder / "ca.crt")}
        file.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "it",
            "clusters": [{"name": "it", "cluster": server}],
            "users": [{"name": "it", "user": {"token": self.tokens[user]}}],
            "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}]}))

    def start_api_server(self, addresses: list[str], *arguments: str) -> subprocess.Popen[bytes]:
        """Its certificate is for these addresses. Returns when it answers."""
        names = ",".join(f"IP:{it}" for it in addresses)
        signed = ["-CA", "ca.crt", "-CAkey", "ca.key", "-addext", f"subjectAltName={names}",
                  "-addext", "basicConstraints=CA:FALSE"]
        for name, options in (("ca", list[str]()), ("apiserver", signed)):
            subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", f"{name}.key",
                            "-out", f"{name}.crt", "-subj", f"/CN={name}", *options],
                           cwd=self.folder, check=True, capture_output=True)
        (self.folder / "tokens").write_text(
            f"{self.tokens['admin']},admin,1,system:masters\n{self.tokens['client']},client,2\n")
        self.kubeconfig("admin", self.folder / "kubeconfig")
        client, peer = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
        self.start("etcd", "--data-dir=etcd", "--unsafe-no-fsync", f"--listen-client-urls={client}",
                   f"--advertise-client-urls={client}", f"--listen-peer-urls={peer}",
                   f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}")
        server = self.start(
            "kube-apiserver", f"--etcd-servers={client}", f"--secure-port={self.port}",
            f"--advertise-address={addresses[-1]}", "--endpoint-reconciler-type=none", "--tls-cert-file=apiserver.crt",
            "--tls-private-key-file=apiserver.key", "--token-auth-file=tokens", "--service-account-issuer=test",
            "--service-account-key-file=ca.crt", "--service-account-signing-key-file=ca.key",
            f"--disable-admission-plugins={self.plugins_off}", *arguments)
        for _ in range(240):
            with contextlib.suppress(OSError, http.client.HTTPException):
                self.api().call("GET", "namespaces/default")
                return server
            time.sleep(0.5)
        raise TimeoutError((self.folder / "kube-apiserver.log").read_text()[-2000:])


@contextlib.contextmanager
def control_plane(programs: pathlib.Path) -> Iterator[Api]:
    """One with kube-scheduler."""
    with ControlPlane(programs, free_port()) as plane:
        plane.start_api_server(["127.0.0.1"], "--bind-address=127.0.0.1", "--service-cluster-ip-range=10.96.0.0/24",
                               "--enable-priority-and-fairness=false")
        (plane.folder / "settings").write_text(json.dumps({
            "apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration",
            "clientConnection": {"kubeconfig": "kubeconfig", "qps": 5000, "burst": 5000},
            "leaderElection": {"leaderElect": False}, "podMaxBackoffSeconds": 1, "parallelism": 1}))
        plane.start("kube-scheduler", "--config=settings", "--secure-port=0")
        yield plane.api()
