"""Clusters that each have one weakness, and their healthy twins. Prints the names of the control planes that run them.

Every cluster loses its zone `a`, or has its pool upgraded. Clusters share a control plane unless they would disturb each other.
"""

import dataclasses

from clusters import Cluster, Node, Workload
from manifests import Json, new
from plane import UNLIMITED

START_SECONDS = 10


@dataclasses.dataclass
class LeaseWebhook:
    kind: str
    failure_policy: str
    timeout_seconds: int
    resource: str = "*"

    def object(self, cluster: str, ca_bundle: str) -> Json:
        # The kubelets are scripts, so their Leases are left out.
        others = {"key": "kubernetes.io/metadata.name", "operator": "NotIn", "values": [f"{cluster}-policy", "kube-node-lease"]}
        return new(f"{self.kind}WebhookConfiguration", f"{cluster}-policy", webhooks=[{
            "name": f"{self.kind.lower()}.example.com", "admissionReviewVersions": ["v1"], "sideEffects": "None",
            "failurePolicy": self.failure_policy, "timeoutSeconds": self.timeout_seconds,
            "clientConfig": {"caBundle": ca_bundle, "service": {"namespace": f"{cluster}-policy", "name": "hook"}},
            "rules": [{"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["CREATE", "UPDATE"], "resources": [self.resource]}],
            "namespaceSelector": {"matchExpressions": [others]}}])


@dataclasses.dataclass
class Experiment:
    title: str
    cluster: Cluster
    # If the control plane does the opposite, the experiment does not test what its title says.
    is_healthy: bool
    webhooks: list[LeaseWebhook] = dataclasses.field(default_factory=list)
    volume_limit: int | None = None


@dataclasses.dataclass
class Plane:
    experiments: list[Experiment]
    # The recording ends earlier if all pods are ready again.
    seconds: int
    manager_flags: list[str] = dataclasses.field(default_factory=list)
    scheduler_flags: list[str] = dataclasses.field(default_factory=list)


def zone_loss(name: str, size: int, workloads: list[Workload], deletes_nodes: bool, rto_seconds: int) -> Cluster:
    nodes = [Node(f"{name}-{zone}{at}", f"{name}-{zone}", f"{name}-main") for zone in "ab" for at in range(size)]
    lost = [it.name for it in nodes[:size]]
    return Cluster(name, nodes, workloads, None, f"zone-{name}-a", lost, deletes_nodes, False, rto_seconds)


def leases(title: str, is_healthy: bool, *webhooks: LeaseWebhook) -> Plane:
    workloads = [Workload("s1-shop", "web", "Deployment", 1, START_SECONDS),
                 Workload("s1-policy", "hook", "Deployment", 1, START_SECONDS, has_service=True)]
    cluster = zone_loss("s1", 1, workloads, deletes_nodes=False, rto_seconds=180)
    return Plane([Experiment(f"a lost webhook on Leases, {title}", cluster, is_healthy, list(webhooks))], 240)


def volumes(name: str, limit: int, is_healthy: bool) -> Experiment:
    database = Workload(f"{name}-data", "db", "StatefulSet", 6, START_SECONDS, needed=6, volume="regional", is_parallel=True)
    cluster = zone_loss(name, 1, [database], deletes_nodes=True, rto_seconds=510)
    return Experiment(f"6 volumes, and a limit of {limit} on the remaining node", cluster, is_healthy, volume_limit=limit)


def upgrade(name: str, has_budget: bool) -> Experiment:
    web = Workload(f"{name}-shop", "web", "Deployment", 2, 90, rule="apart", budget={"minAvailable": 1} if has_budget else {})
    cluster = dataclasses.replace(zone_loss(name, 1, [web], False, 10), failure=f"upgrade-{name}-main", lost=[])
    return Experiment(f"an upgrade {'with' if has_budget else 'without'} a PodDisruptionBudget", cluster, has_budget)


def crowd(name: str, limit: str, deployments: int, replicas: int, deletes_nodes: bool, is_healthy: bool = False) -> Experiment:
    """Twelve nodes are lost, which is more than the node lifecycle controller handles at once."""
    workloads = [Workload(f"{name}-shop", f"w{at}", "Deployment", replicas, START_SECONDS, needed=replicas, millicores=20)
                 for at in range(deployments)]
    title = f"{deployments * replicas} pods of {deployments} Deployments, Nodes {'deleted' if deletes_nodes else 'kept'}, {limit}"
    return Experiment(title, zone_loss(name, 12, workloads, deletes_nodes, 135), is_healthy)


SLOW = ["--kube-api-qps=5", "--kube-api-burst=8"]
PLANES = {
    "shared": Plane([volumes("s1", 4, False), volumes("s2", 6, True), upgrade("s3", False), upgrade("s4", True),
                     crowd("s5", "no rate limit", 6, 20, True, is_healthy=True)], 540, UNLIMITED, UNLIMITED),
    "default-rate": Plane([crowd("s1", "the default rate limits", 36, 20, True)], 540),
    "slow-eviction": Plane([crowd("s1", "5 requests per second", 12, 20, False)], 540, SLOW),
    "slow-replica-sets": Plane([crowd("s1", "5 requests per second", 180, 1, True)], 540, SLOW),
    "slow-scheduler": Plane([crowd("s1", "1 binding per second", 6, 20, True)], 540, UNLIMITED,
                            ["--kube-api-qps=1", "--kube-api-burst=5"]),
    "ignore-10s": leases("Ignore after 10 s", False, LeaseWebhook("Validating", "Ignore", 10)),
    "ignore-4s": leases("Ignore after 4 s", True, LeaseWebhook("Validating", "Ignore", 4)),
    "ignore-twice": leases("Ignore after 2 s and after 3 s", False,
                           LeaseWebhook("Mutating", "Ignore", 2), LeaseWebhook("Validating", "Ignore", 3)),
    "fail-1s": leases("Fail after 1 s", False, LeaseWebhook("Validating", "Fail", 1, "leases")),
}

if __name__ == "__main__":
    print(*PLANES)
