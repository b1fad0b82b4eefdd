"""Two clients of the API server, which they reach through `kubectl proxy`. Both run until they are terminated.

controllers.py reapply CLAIM...    applies the claims again and again, as a GitOps controller does, and prints each status code
controllers.py watch CLAIM...      prints "MILLISECONDS CLAIM PHASE" when a volume move enters a phase, or is `done`
"""

import json
import sys
import time
from http.client import HTTPConnection, HTTPResponse
from typing import Optional

CLAIMS = "/api/v1/namespaces/default/persistentvolumeclaims"
LABEL = "quorate.dev/volume-move"
REAPPLY_SECONDS = 0.5


def request(method: str, path: str, body: Optional[str] = None) -> HTTPResponse:
    connection = HTTPConnection("127.0.0.1:8001")
    connection.request(method, path, body, {"Content-Type": "application/apply-patch+yaml", "Connection": "close"})
    return connection.getresponse()


def reapply(claims: list[str]) -> None:
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "2Gi"}}}
    while True:
        for name in claims:
            claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": spec}
            with request("PATCH", f"{CLAIMS}/{name}?fieldManager=gitops&force=true", json.dumps(claim)) as response:
                response.read()
                print(name, response.status, flush=True)
        time.sleep(REAPPLY_SECONDS)


def watch(claims: list[str]) -> None:
    volumes = {name: json.load(request("GET", f"{CLAIMS}/{name}"))["spec"]["volumeName"] for name in claims}
    phases: dict[str, str] = {}
    for line in request("GET", f"/api/v1/namespaces/kube-system/configmaps?watch=true&timeoutSeconds=86400&labelSelector={LABEL}"):
        event = json.loads(line)
        phase = "done" if event["type"] == "DELETED" else event["object"]["metadata"]["labels"][LABEL]
        for claim, volume in volumes.items():
            if (claim.encode() in line or volume.encode() in line) and phases.get(claim) != phase:
                phases[claim] = phase
                print(time.time_ns() // 1_000_000, claim, phase, flush=True)


if __name__ == "__main__":
    {"reapply": reapply, "watch": watch}[sys.argv[1]](sys.argv[2:])
