"""Provisions `local` volumes on one node, in place of local-path-provisioner. It runs in a DaemonSet.

A claim of the class `local` gets a folder and a PersistentVolume when the scheduler has selected this node for it.
Both are deleted when the claim is gone.
"""

import http.client
import json
import os
import shutil
import ssl
import time
from pathlib import Path
from typing import Any

NAME = "lab.quorate.dev/local"
NODE = os.environ["NODE"]
FOLDER = Path("/var/lib/lab-volumes")
ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
VOLUMES = "/api/v1/persistentvolumes"
API = http.client.HTTPSConnection(
    os.environ["KUBERNETES_SERVICE_HOST"], timeout=5, context=ssl.create_default_context(cafile=ACCOUNT / "ca.crt")
)


def request(method: str, path: str, body: Any = None) -> Any:
    headers = {"Authorization": f"Bearer {(ACCOUNT / 'token').read_text()}", "Content-Type": "application/json"}
    API.request(method, path, body and json.dumps(body), headers)
    answer = API.getresponse()
    text = answer.read()
    if answer.status >= 300 and answer.status not in (404, 409):
        raise OSError(f"{method} {path}: {text!r}")
    return json.loads(text)


def provision(claim: dict[str, Any]) -> None:
    name = f"pvc-{claim['metadata']['uid']}"
    (FOLDER / name).mkdir(exist_ok=True)
    (FOLDER / name).chmod(0o777)
    here = {"key": "kubernetes.io/hostname", "operator": "In", "values": [NODE]}
    metadata = {"name": name, "labels": {NAME: NODE}, "annotations": {"pv.kubernetes.io/provisioned-by": NAME}}
    spec = {
        "capacity": claim["spec"]["resources"]["requests"],
        "accessModes": claim["spec"]["accessModes"],
        "claimRef": {key: claim["metadata"][key] for key in ("namespace", "name", "uid")},
        "storageClassName": "local",
        "persistentVolumeReclaimPolicy": "Delete",
        "local": {"path": str(FOLDER / name)},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [here]}]}},
    }
    request("POST", VOLUMES, {"metadata": metadata, "spec": spec})


def reconcile() -> None:
    for claim in request("GET", "/api/v1/persistentvolumeclaims")["items"]:
        selected = claim["metadata"].get("annotations", {}).get("volume.kubernetes.io/selected-node")
        if selected == NODE and claim["spec"].get("storageClassName") == "local" and "volumeName" not in claim["spec"]:
            provision(claim)
    for volume in request("GET", f"{VOLUMES}?labelSelector={NAME}%3D{NODE}")["items"]:
        if volume["status"].get("phase") == "Released" and volume["spec"]["persistentVolumeReclaimPolicy"] == "Delete":
            shutil.rmtree(FOLDER / volume["metadata"]["name"], ignore_errors=True)
            request("DELETE", f"{VOLUMES}/{volume['metadata']['name']}")


while True:
    try:
        reconcile()
    except (OSError, http.client.HTTPException) as error:
        print(error, flush=True)
        API.close()
    time.sleep(3)
