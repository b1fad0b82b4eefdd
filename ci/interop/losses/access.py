"""Tries the ways to read a cluster, and the suggested patches, against a real API server with RBAC.

Usage: access.py PROGRAMS QUORATE. It needs the namespaces of `ci/interop/losses/run`, where /run is its own.
"""

import json
import os
import pathlib
import shutil
import subprocess
import sys
import traceback
import urllib.request

from clusters import Cluster, Node, Workload
from machines import Machines, is_ready
from manifests import ZONE, Json
from plane import add_cluster, running
from proxy import proxy_to

PACKAGED = pathlib.Path("packaging/kubernetes").resolve()
NODES = [Node(f"s0-{zone}{at}", f"s0-{zone}", "s0-main") for zone in "abc" for at in range(2)]
WORKLOADS = [Workload("s0-shop", "pinned", "Deployment", 2, 1, selector={ZONE: "s0-a"}),
             Workload("s0-shop", "single", "Deployment", 1, 1, rule="together", toleration="forever"),
             Workload("s0-shop", "crowded", "Deployment", 3, 1, rule="together", toleration="900"),
             Workload("s0-data", "store", "StatefulSet", 3, 1, needed=2, rule="spread", volume="zonal",
                      budget={"maxUnavailable": 1})]
FLAGS = "--lost-nodes kept --failure zone-s0-a --json -"
BROKEN = {it.subject for it in WORKLOADS[:3]}


def sh(command: str, code: int = 0) -> str:
    run = subprocess.run(command, shell=True, text=True, capture_output=True, input="", timeout=300)
    assert run.returncode == code, f"`{command}` ended with {run.returncode}:\n{run.stderr}{run.stdout[:2000]}"
    return run.stdout


def analyze(command: str, code: int = 1) -> Json:
    return json.loads(sh(f"{command} {FLAGS}", code))


def broken(command: str) -> set[str]:
    return {it["subject"] for it in analyze(command)["cluster"]["losses"][0]["hits"] if it["verdict"] == "does-not-hold"}


def write_kubeconfig(name: str, user: Json, **cluster: str) -> None:
    config = json.loads(pathlib.Path("kubeconfig").read_text())
    config["users"][0]["user"] = user
    config["clusters"][0]["cluster"].update(cluster)
    pathlib.Path(name).write_text(json.dumps(config))


def set_up(machines: Machines) -> None:
    add_cluster(machines, Cluster("s0", NODES, WORKLOADS, None, "", [], False, False, 600))
    # Quorate reads the first kind. The second shares its group with a kind that Quorate reads.
    for group, kind in (("keda.sh", "ScaledObject"), ("argoproj.io", "Widget")):
        version = {"name": "v1alpha1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
        machines.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
            "metadata": {"name": f"{kind.lower()}s.{group}"},
            "spec": {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": f"{kind.lower()}s"},
                     "versions": [version]}})
    sh(f"kubectl apply --warnings-as-errors --filename '{PACKAGED}'")
    machines.settle(10)
    owner = {"apiVersion": "argoproj.io/v1alpha1", "kind": "Widget", "name": "store", "uid": "1", "controller": True}
    machines.call("PATCH", "/apis/apps/v1/namespaces/s0-data/statefulsets/store", {"metadata": {"ownerReferences": [owner]}})
    sh("kubectl create token quorate --namespace quorate >token")
    write_kubeconfig("reader", {"tokenFile": "token"})
    pathlib.Path("hosts").write_text("127.0.0.1 localhost api.example.com prometheus-pushgateway.monitoring\n")
    sh("mount --bind hosts /etc/hosts")
    machines.plane.start("pushgateway", "prometheus-pushgateway", "--web.listen-address=127.0.0.1:9091", "--persistence.file=")


def role_shows_what_an_administrator_sees(_: Machines) -> None:
    answer = analyze("quorate chaos --kubeconfig reader")
    assert answer == analyze("quorate chaos --live")
    assert "Widget.argoproj.io" in json.dumps(answer) and "denied-list" not in json.dumps(answer), answer
    sh("kubectl create configmap cluster-autoscaler-status -n kube-system --from-literal 'status=- name: big\n  maxSize: 7'")
    analyze("quorate chaos --kubeconfig reader --save-dump groups.json")
    assert '"big":7' in sh("cat groups.json")
    sh("kubectl delete configmap cluster-autoscaler-status -n kube-system")
    for request in ("list secrets", "get secrets", "patch configmaps", "delete pods"):
        sh(f"kubectl --kubeconfig reader auth can-i {request}", 1)


def plugin_reads_the_current_cluster(_: Machines) -> None:
    assert broken("kubectl quorate") == broken("KUBECONFIG=missing:reader kubectl quorate --context it") == BROKEN


def partial_access_is_unknown(machines: Machines) -> None:
    write_kubeconfig("team", {"token": machines.plane.tokens["client"]})
    sh("kubectl create clusterrole nodes --verb list --resource nodes")
    sh("kubectl create clusterrolebinding nodes --clusterrole nodes --user client")
    sh("kubectl create rolebinding team --clusterrole quorate --user client --namespace s0-data")
    assert "--namespace" in sh("quorate chaos --kubeconfig team 2>&1", 3)
    assert analyze("quorate chaos --kubeconfig team --namespace s0-data", 3)["cluster"]["pods"] == 3


def credential_plugin_may_return_a_certificate(_: Machines) -> None:
    sh("openssl req -x509 -newkey rsa:2048 -nodes -keyout me.key -out me.crt -CA ca.crt -CAkey ca.key "
       "-subj /CN=system:serviceaccount:quorate:quorate")
    status = {"clientCertificateData": sh("cat me.crt"), "clientKeyData": sh("cat me.key")}
    write_kubeconfig("exec", {"exec": {"command": "echo", "args": [json.dumps({"status": status})]}})
    assert broken("quorate chaos --kubeconfig exec") == BROKEN


def proxy_is_chosen_as_by_kubectl(machines: Machines) -> None:
    port, used = machines.plane.port, set[str]()
    write_kubeconfig("named", {"tokenFile": "token"}, server=f"https://api.example.com:{port}", **{"tls-server-name": "127.0.0.1"})
    with proxy_to(port, used) as address:
        for scheme, no_proxy, is_used in (("http", "", True), ("socks5", "", True), ("http", "*.example.com", False),
                                          ("http", f"example.com:{port}", False), ("http", "example.com:1", True),
                                          ("http", ".api.example.com,127.0.0.1", True), ("http", "*", False)):
            for command, code in (("get nodes", 0), ("quorate", 1)):
                used.clear()
                sh(f"KUBECONFIG=named HTTPS_PROXY={scheme}://{address} NO_PROXY='{no_proxy}' kubectl {command}", code)
                assert used == ({scheme} if is_used else set()), (command, scheme, no_proxy, used)


def dumps_give_the_same_answer(_: Machines) -> None:
    page = (PACKAGED.parents[1] / "docs/getting-started/existing-clusters.md").read_text()
    sh(next(it for it in page.splitlines() if it.startswith("kubectl get nodes,")))
    analyze("kubectl quorate --save-dump saved.json")
    dump = "kubectl cluster-info dump --all-namespaces"
    sh(f"{dump} >info.txt && {dump} --output yaml >info.yaml && {dump} --output-directory info && tar -czf info.tar.gz info")
    for name in ("cluster.json", "saved.json", "info.txt", "info.yaml", "info", "info.tar.gz"):
        assert broken(f"quorate chaos {name}") == BROKEN, name


def cron_job_pushes_metrics(machines: Machines) -> None:
    """No container runs. The pod's arguments run as its user, with the files and variables that a kubelet provides."""
    sh("kubectl create job first --from cronjob/quorate --namespace quorate")
    machines.settle(3)
    pod = machines.call("GET", "namespaces/quorate/pods")["items"][0]
    assert is_ready(pod), pod
    spec, mount = pod["spec"], "/var/run/secrets/kubernetes.io/serviceaccount"
    sh(f"mkdir -p {mount} && cp ca.crt {mount} && printf quorate >{mount}/namespace && kubectl create token "
       f"{spec['serviceAccountName']} --namespace quorate >{mount}/token")
    variables = {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(machines.plane.port)}
    run = subprocess.run(["/run/bin/quorate", *spec["containers"][0]["args"]], env=variables, cwd="/", text=True,
                         user=spec["securityContext"]["runAsUser"], capture_output=True)
    assert (run.returncode, run.stderr) == (1, ""), run
    print(run.stdout)
    with urllib.request.urlopen("http://127.0.0.1:9091/metrics") as response:
        metrics = response.read().decode()
    assert 'quorate_check_passed{instance="",job="quorate"} 0' in metrics and "s0-shop/pinned" in metrics, metrics
    assert "quorate/first" not in metrics, "the check reports its own pod"


def patches_keep_the_workloads_available(machines: Machines) -> None:
    fixes = [it["fix"] for it in analyze("kubectl quorate --rto 2m")["workloads"] if it.get("fix")]
    assert {it["subject"] for it in fixes if it["patches"]} == BROKEN, fixes
    for patch in (patch for fix in fixes for patch in fix["patches"]):
        print(patch["command"])
        sh(patch["command"])
    machines.settle(10)
    analyze("kubectl quorate --rto 2m", 0)
    machines.lose([it.name for it in NODES if it.zone == "s0-a"], False)
    for _ in range(120):
        ready = [pod["metadata"]["labels"].get("app") for uid, pod in list(machines.pods.items())
                 if machines.is_alive(uid) and is_ready(pod)]
        if all(ready.count(it.name) >= it.needed for it in WORKLOADS):
            return
        machines.sleep(1)
    raise AssertionError(f"only these pods are ready after the loss of the zone: {ready}")


def main(programs: str, quorate: str) -> int:
    os.mkdir("/run/bin")
    shutil.copy(quorate, "/run/bin/quorate")
    os.symlink("quorate", "/run/bin/kubectl-quorate")
    code = 0
    with running(pathlib.Path(programs)) as machines:
        os.chdir(machines.plane.folder)
        os.environ.update(PATH=f"/run/bin:{os.environ['PATH']}", HOME=os.getcwd())
        sh("mkdir .kube && cp kubeconfig .kube/config")
        set_up(machines)
        for step in (role_shows_what_an_administrator_sees, plugin_reads_the_current_cluster, partial_access_is_unknown,
                     credential_plugin_may_return_a_certificate, proxy_is_chosen_as_by_kubectl, dumps_give_the_same_answer,
                     cron_job_pushes_metrics, patches_keep_the_workloads_available):
            try:
                step(machines)
                print(f"ok: {step.__name__}", flush=True)
            except AssertionError:
                print(f"FAILED: {step.__name__}\n{traceback.format_exc()}", flush=True)
                code = 1
    return code


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
