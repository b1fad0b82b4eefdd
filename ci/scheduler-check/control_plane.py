"""etcd, kube-apiserver and kube-scheduler on loopback, with their files in a temporary folder."""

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


class Api:
    """One connection to the API server."""

    def __init__(self, port: int, token: str, certificate: pathlib.Path) -> None:
        context = ssl.create_default_context(cafile=certificate)
        self.connection = http.client.HTTPSConnection("127.0.0.1", port, context=context, timeout=120)
        self.headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}

    def call(self, method: str, path: str, body: Any = None) -> Any:
        self.connection.request(method, f"/api/v1/{path}", body and json.dumps(body), self.headers)
        answer = self.connection.getresponse()
        text = answer.read()
        if answer.status >= 300:
            raise http.client.HTTPException(f"{method} {path}: {text[:600]!r}")
        return json.loads(text)


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return int(server.getsockname()[1])


@contextlib.contextmanager
def control_plane(programs: pathlib.Path) -> Iterator[Api]:
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))

        def start(name: str, *arguments: str) -> None:
            log = stack.enter_context((folder / f"{name}.log").open("w"))
            process = subprocess.Popen([programs / name, *arguments], cwd=folder, stdout=log, stderr=log)
            stack.callback(process.wait)
            stack.callback(process.kill)

        port, token = free_port(), secrets.token_hex()
        client, peer = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "key", "-out", "crt",
                        "-subj", "/CN=api", "-addext", "subjectAltName=IP:127.0.0.1"],
                       cwd=folder, check=True, capture_output=True)
        (folder / "tokens").write_text(f"{token},admin,1,system:masters\n")
        start("etcd", "--data-dir=etcd", "--unsafe-no-fsync", f"--listen-client-urls={client}",
              f"--advertise-client-urls={client}", f"--listen-peer-urls={peer}",
              f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}")
        start("kube-apiserver", f"--etcd-servers={client}", "--bind-address=127.0.0.1", f"--secure-port={port}",
              "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", "--tls-cert-file=crt",
              "--tls-private-key-file=key", "--token-auth-file=tokens", "--service-account-issuer=test",
              "--service-account-key-file=crt", "--service-account-signing-key-file=key",
              "--service-cluster-ip-range=10.96.0.0/24", "--enable-priority-and-fairness=false",
              f"--disable-admission-plugins={PLUGINS_OFF}")
        for _ in range(120):
            api = Api(port, token, folder / "crt")
            with contextlib.suppress(OSError, http.client.HTTPException):
                api.call("GET", "namespaces/default")
                break
            time.sleep(0.5)
        else:
            raise TimeoutError((folder / "kube-apiserver.log").read_text()[-2000:])
        server = {"server": f"https://127.0.0.1:{port}", "certificate-authority": "crt"}
        (folder / "kubeconfig").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "it",
            "clusters": [{"name": "it", "cluster": server}], "users": [{"name": "it", "user": {"token": token}}],
            "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}]}))
        (folder / "settings").write_text(json.dumps({
            "apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration",
            "clientConnection": {"kubeconfig": "kubeconfig", "qps": 5000, "burst": 5000},
            "leaderElection": {"leaderElect": False}, "podMaxBackoffSeconds": 1, "parallelism": 1}))
        start("kube-scheduler", "--config=settings", "--secure-port=0")
        yield api
