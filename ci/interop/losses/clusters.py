"""Generates a cluster and its failure from a seed. It does not know what the failure will do."""

import dataclasses
import random

NODE_MILLICORES = 4000


@dataclasses.dataclass
class Node:
    name: str
    zone: str
    pool: str


@dataclasses.dataclass
class Workload:
    namespace: str
    name: str
    kind: str
    replicas: int
    start_seconds: int
    needed: int = 1
    millicores: int = 100
    rule: str = ""
    selector: dict[str, str] = dataclasses.field(default_factory=dict)
    toleration: str = "default"
    priority: str = ""
    volume: str = ""
    is_parallel: bool = False
    has_service: bool = False
    budget: dict[str, int | str] = dataclasses.field(default_factory=dict)

    @property
    def subject(self) -> str:
        return f"{self.kind} {self.namespace}/{self.name}"


@dataclasses.dataclass
class Webhook:
    kind: str
    failure_policy: str
    scope: str


@dataclasses.dataclass
class Cluster:
    """The names of its nodes, zones, pools and namespaces begin with its own name."""

    name: str
    nodes: list[Node]
    workloads: list[Workload]
    webhook: Webhook | None
    failure: str
    lost: list[str]
    deletes_nodes: bool
    is_tight: bool
    rto_seconds: int


def draw_nodes(draw: random.Random, name: str, loss: str) -> list[Node]:
    """The pool `extra` is a part of the first zone, so that its loss leaves that zone partly lost."""
    sizes = [draw.randint(1, 3) for _ in range(draw.choice([2, 3, 3]))]
    extra = 0
    if loss == "pool":
        sizes[0] = draw.randint(4, 7)
        extra = draw.randint(2, min(sizes[0] - 1, 4))
    return [Node(f"{name}-{zone}{at}", f"{name}-{zone}", f"{name}-{'extra' if zone == 'a' and at < extra else 'main'}")
            for zone, size in zip("abc", sizes, strict=False) for at in range(size)]


def draw_workload(draw: random.Random, namespace: str, name: str, nodes: list[Node]) -> Workload:
    kind = draw.choice(["Deployment", "Deployment", "StatefulSet"])
    it = Workload(namespace, name, kind, draw.choice([1, 1, 2, 3, 3, 4]), draw.randint(10, 30))
    it.rule = draw.choice(["", "", "", "apart", "spread", "spread-honor", "together"])
    if draw.random() < 0.12:
        node = draw.choice(nodes)
        it.selector = draw.choice([{"topology.kubernetes.io/zone": node.zone}, {"quorate.dev/pool": node.pool}])
    if it.rule == "apart":
        it.replicas = min(it.replicas, len(nodes))
    it.needed = draw.choice([1, it.replicas // 2 + 1, it.replicas if kind == "Deployment" else 1])
    it.toleration = draw.choices(["default", "20", "120", "forever"], [20, 5, 3, 1])[0]
    it.priority = draw.choice(["", "", "", "high"])
    if draw.random() < (0.6 if kind == "StatefulSet" else 0.2 * (it.replicas == 1)):
        it.volume = draw.choice(["zonal", "zonal", "regional"])
    it.is_parallel, it.has_service = draw.random() < 0.5, draw.random() < 0.2
    if draw.random() < 0.35:
        # A budget never demands more than the workload needs, so there is one meaning of "available".
        budgets: list[dict[str, int | str]] = [{"minAvailable": it.needed}, {"maxUnavailable": it.replicas - it.needed},
                                               {"minAvailable": f"{100 * it.needed // it.replicas}%"}]
        it.budget = draw.choice(budgets)
    return it


def generate(seed: int, suffix: str = "") -> Cluster:
    draw, name = random.Random(seed), f"s{seed}{suffix}"
    loss = draw.choice(["node", "zone", "zone", "pool"])
    nodes = draw_nodes(draw, name, loss)
    workloads = [draw_workload(draw, f"{name}-{('shop', 'data')[at % 2]}", f"w{at}", nodes)
                 for at in range(draw.randint(3, 5))]
    is_tight = draw.random() < 0.35
    share = (0.75 if is_tight else 0.25) * NODE_MILLICORES * len(nodes) / sum(it.replicas for it in workloads)
    for it in workloads:
        it.millicores = min(3500, round(share * draw.uniform(0.6, 1.4) / 50) * 50)
    node = draw.choice(nodes)
    domain = {"node": node.name, "zone": node.zone, "pool": f"{name}-extra"}[loss]
    webhook = None
    if draw.random() < 0.4:
        webhook = Webhook(draw.choice(["Mutating", "Validating"]), draw.choice(["Fail", "Fail", "Fail", "Ignore"]),
                          draw.choice(["all", "others", "others", "one-workload"]))
        workloads.append(Workload(f"{name}-policy", "hook", "Deployment", draw.choice([1, 1, 2]), draw.randint(10, 30),
                                  rule=draw.choice(["", "together"]), has_service=True))
    lost = [it.name for it in nodes if domain in (it.name, it.zone, it.pool)]
    return Cluster(name, nodes, workloads, webhook, f"{loss}-{domain}", lost, draw.random() < 0.4, is_tight,
                   draw.choice([180, 300, 510]))
