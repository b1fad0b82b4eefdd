"""The Kubernetes objects of a generated cluster. A node selector keeps its pods in its own region."""

from collections.abc import Iterator
from typing import Any

from clusters import NODE_MILLICORES, Cluster, Node, Webhook, Workload

Json = dict[str, Any]
REGION, ZONE, HOST = "topology.kubernetes.io/region", "topology.kubernetes.io/zone", "kubernetes.io/hostname"
DRIVER, WEBHOOK_PORT = "pd.csi.storage.gke.io", 8443
START_SECONDS = "lab.example.com/start-seconds"
VERSIONS = {
    **dict.fromkeys(["Node", "Namespace", "Pod", "Service", "PersistentVolume", "PersistentVolumeClaim"], "v1"),
    **dict.fromkeys(["Deployment", "ReplicaSet", "StatefulSet"], "apps/v1"),
    **dict.fromkeys(["MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"], "admissionregistration.k8s.io/v1"),
    **dict.fromkeys(["CSINode", "StorageClass", "VolumeAttachment"], "storage.k8s.io/v1"),
    "PodDisruptionBudget": "policy/v1", "PriorityClass": "scheduling.k8s.io/v1",
    "APIService": "apiregistration.k8s.io/v1", "Lease": "coordination.k8s.io/v1"}


def collection(kind: str, namespace: str = "") -> str:
    root = "/api/v1" if VERSIONS[kind] == "v1" else f"/apis/{VERSIONS[kind]}"
    return f"{root}{namespace and '/namespaces/' + namespace}/{kind.lower()}{'es' if kind[-1] == 's' else 's'}"


def path_of(it: Json) -> str:
    return f"{collection(it['kind'], it['metadata'].get('namespace', ''))}/{it['metadata']['name']}"


def new(kind: str, name: str, namespace: str = "", metadata: Json | None = None, **fields: Any) -> Json:
    return {"apiVersion": VERSIONS[kind], "kind": kind,
            "metadata": {"name": name, "namespace": namespace, **(metadata or {})}, **fields}


def node_object(node: Node, region: str, version: str) -> Json:
    room = {"cpu": f"{NODE_MILLICORES}m", "memory": "16Gi", "pods": "110"}
    labels = {HOST: node.name, ZONE: node.zone, REGION: region, "quorate.dev/pool": node.pool,
              "kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"}
    annotations = {"volumes.kubernetes.io/controller-managed-attach-detach": "true"}
    return new("Node", node.name, metadata={"labels": labels, "annotations": annotations},
               spec={"providerID": f"gce://lab/{node.zone}/{node.name}"},
               status={"capacity": room, "allocatable": room, "nodeInfo": {"kubeletVersion": version},
                       "conditions": [{"type": "Ready", "status": "True"}]})


def mirror_pod(node: Json, command: list[str]) -> Json:
    name, uid = node["metadata"]["name"], node["metadata"]["uid"]
    metadata = {"labels": {"component": command[0], "tier": "control-plane"},
                "annotations": {"kubernetes.io/config.mirror": "lab"},
                "ownerReferences": [{"apiVersion": "v1", "kind": "Node", "name": name, "uid": uid, "controller": True}]}
    return new("Pod", f"{command[0]}-{name}", "kube-system", metadata,
               spec={"nodeName": name, "containers": [{"name": command[0], "image": command[0], "command": command}]})


def shared_objects() -> Iterator[Json]:
    yield new("PriorityClass", "high", value=1000)
    for name in ("zonal", "regional"):
        yield new("StorageClass", name, provisioner=DRIVER, volumeBindingMode="WaitForFirstConsumer")


def pod_template(it: Workload, region: str) -> Json:
    own = {"labelSelector": {"matchLabels": {"app": it.name}}}
    spread = {**own, "topologyKey": ZONE, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}
    rules: dict[str, Json] = {
        "": {},
        "apart": {"affinity": {"podAntiAffinity": {
            "requiredDuringSchedulingIgnoredDuringExecution": [{**own, "topologyKey": HOST}]}}},
        "together": {"affinity": {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [
            {"weight": 100, "preference": {"matchExpressions": [{"key": ZONE, "operator": "In", "values": [f"{region}-a"]}]}}]}}},
        "spread": {"topologySpreadConstraints": [spread]},
        "spread-honor": {"topologySpreadConstraints": [{**spread, "nodeTaintsPolicy": "Honor"}]}}
    container: Json = {"name": "app", "image": "example.com/app:1", "resources": {"requests": {"cpu": f"{it.millicores}m"}}}
    spec = {"containers": [container], "nodeSelector": {REGION: region, **it.selector}, "priorityClassName": it.priority,
            "terminationGracePeriodSeconds": 6, **rules[it.rule]}
    if it.toleration != "default":
        spec["tolerations"] = [{"key": f"node.kubernetes.io/{key}", "operator": "Exists", "effect": "NoExecute",
                                "tolerationSeconds": None if it.toleration == "forever" else int(it.toleration)}
                               for key in ("unreachable", "not-ready")]
    if it.volume:
        container["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
    if it.volume and it.kind == "Deployment":
        spec["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": it.name}}]
    return {"metadata": {"labels": {"app": it.name}, "annotations": {START_SECONDS: str(it.start_seconds)}}, "spec": spec}


def workload_objects(it: Workload, region: str) -> Iterator[Json]:
    selector = {"matchLabels": {"app": it.name}}
    spec = {"replicas": it.replicas, "selector": selector, "template": pod_template(it, region)}
    claim = {"accessModes": ["ReadWriteOnce"], "storageClassName": it.volume, "resources": {"requests": {"storage": "1Gi"}}}
    if it.kind == "StatefulSet":
        spec["podManagementPolicy"] = "Parallel" if it.is_parallel else "OrderedReady"
        spec["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": claim}] if it.volume else []
    elif it.volume:
        yield new("PersistentVolumeClaim", it.name, it.namespace, spec=claim)
    yield new(it.kind, it.name, it.namespace, {"annotations": {"quorate.dev/needs": str(it.needed)}}, spec=spec)
    if it.has_service:
        yield new("Service", it.name, it.namespace,
                  spec={"selector": {"app": it.name}, "ports": [{"port": 443, "targetPort": WEBHOOK_PORT}]})
    if it.budget:
        yield new("PodDisruptionBudget", it.name, it.namespace, spec={"selector": selector, **it.budget})


def cluster_objects(cluster: Cluster) -> Iterator[Json]:
    for namespace in sorted({it.namespace for it in cluster.workloads}):
        yield new("Namespace", namespace, metadata={"labels": {"cluster": cluster.name}})
    for it in cluster.workloads:
        yield from workload_objects(it, cluster.name)


def webhook_object(webhook: Webhook, cluster: str, ca_bundle: str) -> Json:
    others = {"key": "kubernetes.io/metadata.name", "operator": "NotIn", "values": [f"{cluster}-policy"]}
    return new(f"{webhook.kind}WebhookConfiguration", f"{cluster}-policy", webhooks=[{
        "name": "pods.example.com", "admissionReviewVersions": ["v1"], "sideEffects": "None",
        "failurePolicy": webhook.failure_policy,
        "clientConfig": {"caBundle": ca_bundle, "service": {"namespace": f"{cluster}-policy", "name": "hook"}},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}],
        "namespaceSelector": {"matchLabels": {"cluster": cluster},
                              "matchExpressions": [others] if webhook.scope == "others" else []},
        "objectSelector": {"matchLabels": {"app": "w0"}} if webhook.scope == "one-workload" else {}}])


def volume_object(claim: Json, node_labels: dict[str, str]) -> Json:
    reference = {key: claim["metadata"][key] for key in ("namespace", "name", "uid")}
    name, storage_class = f"{reference['namespace']}-{reference['name']}", claim["spec"]["storageClassName"]
    key = ZONE if storage_class == "zonal" else REGION
    term = {"matchExpressions": [{"key": key, "operator": "In", "values": [node_labels[key]]}]}
    return new("PersistentVolume", name, spec={
        "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "storageClassName": storage_class,
        "claimRef": reference, "csi": {"driver": DRIVER, "volumeHandle": name},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}})
