"""Random clusters with a loss, in the form of quorate-placement, and the same as Kubernetes' objects.

Each cluster has namespaces and topology keys of its own, so that many can share one API server.
"""

import random
from typing import Any

Json = dict[str, Any]
EFFECTS = ["NoSchedule", "NoExecute", "PreferNoSchedule"]
GPU = "example.com/gpu"


def node(rng: random.Random, name: str, number: int, zones: int) -> Json:
    labels = {"cluster": name, f"{name}-host": str(number), "size": str(rng.randint(1, 4)),
              "kubernetes.io/arch": rng.choice(["amd64", "amd64", "arm64"])}
    if rng.random() < 0.95:
        labels[f"{name}-zone"] = str(number % zones)
    taints = [{"key": "own", "value": rng.choice("ab"), "effect": rng.choice(EFFECTS)}]
    return {"name": f"{name}-{number}", "labels": labels, "unschedulable": rng.random() < 0.05,
            "taints": taints if rng.random() < 0.2 else [],
            "allocatable": {"cpu": rng.choice([2000, 4000, 8000]), "memory": rng.choice([4, 8, 16]) << 30,
                            "pods": rng.choice([3, 6, 110, 110]), GPU: rng.choice([0, 0, 2])}}


def node_term(rng: random.Random) -> Json:
    operator = rng.choice(["In", "NotIn", "Gt", "Lt"])
    return {"matchExpressions": [{"key": "size", "operator": operator, "values": [rng.choice("23")]}]}


def workload(rng: random.Random, name: str, number: int, count: int) -> Json:
    def sometimes(share: float, *items: Any) -> list[Any]:
        return list(items) if rng.random() < share else []

    def key() -> str:
        return f"{name}-{rng.choice(['host', 'zone'])}"

    def selector() -> Json:
        other = {"app": f"w{rng.randrange(count)}"}
        return {"matchLabels": rng.choice([{"app": f"w{number}"}] * 3 + [other, {"tier": "a"}])}

    def term() -> Json:
        both = {"named": [f"{name}-a", f"{name}-b"]}
        return {"selector": selector(), "topologyKey": key(), "namespaces": rng.choice(["own", "own", both])}

    def affinity(share: float) -> Json:
        return {"required": sometimes(share, term()),
                "preferred": sometimes(0.15, {"weight": rng.randint(1, 100), "term": term()})}

    def spread(topology: str) -> Json:
        strict = rng.random() < 0.7
        return {"maxSkew": rng.randint(1, 2), "topologyKey": f"{name}-{topology}", "selector": selector(),
                "whenUnsatisfiable": "DoNotSchedule" if strict else "ScheduleAnyway",
                "minDomains": rng.choice([1, 1, 1, 3]) if strict else 1, "matchLabelKeys": sometimes(0.2, "hash"),
                "nodeAffinityPolicy": rng.choice(["Honor", "Ignore"]),
                "nodeTaintsPolicy": rng.choice(["Honor", "Ignore"])}

    in_zone = {"matchExpressions": [{"key": f"{name}-zone", "operator": "In", "values": [rng.choice("01")]}]}
    tolerations = [{}, {"key": "own"}, {"key": "own", "value": "a", "effect": rng.choice(EFFECTS)}]
    return {
        "namespace": f"{name}-{rng.choice('aaab')}",
        "labels": {"app": f"w{number}", "tier": rng.choice("ab"), "hash": rng.choice("xy")},
        "requests": {"cpu": rng.choice([0, 100, 500, 1000, 1500]), "memory": rng.choice([0, 256, 1024, 3072]) << 20,
                     GPU: int(rng.random() < 0.1)},
        "nodeSelector": {"cluster": name} | dict(sometimes(0.15, ("kubernetes.io/arch", "amd64"))),
        "nodeAffinity": {"nodeSelectorTerms": [node_term(rng)]} if rng.random() < 0.15 else None,
        "preferredNodes": sometimes(0.2, {"weight": rng.randint(1, 100), "term": node_term(rng)}),
        "podAffinity": affinity(0.1), "podAntiAffinity": affinity(0.2),
        "tolerations": sometimes(0.3, rng.choice(tolerations)),
        "spread": sometimes(0.3, spread("zone")) + sometimes(0.15, spread("host")),
        "hostPorts": sometimes(0.1, {"port": 80, "protocol": rng.choice(["TCP", "TCP", "UDP"])}),
        "priority": rng.choice([0, 0, 0, 10, 20]), "neverPreempts": rng.random() < 0.1,
        "volumeAffinity": sometimes(0.1, {"nodeSelectorTerms": [in_zone]}),
    }


def case(seed: int) -> Json:
    rng, name = random.Random(seed), f"c{seed}"
    size, zones, count = rng.randint(3, 9), rng.randint(2, 3), rng.randint(2, 6)
    lost = rng.choice([[rng.randrange(size)], list(range(rng.randrange(zones), size, zones))])
    return {"name": name, "nodes": [node(rng, name, at, zones) for at in range(size)],
            "workloads": [[workload(rng, name, at, count), rng.randint(1, 6)] for at in range(count)],
            "lost": lost, "deleted": rng.random() < 0.3}


def quantities(amounts: dict[str, int]) -> dict[str, str]:
    return {key: f"{amount}m" if key == "cpu" else str(amount) for key, amount in amounts.items() if amount}


def node_object(source: Json, is_lost: bool) -> Json:
    """With the taints that the node-lifecycle controller would set."""
    own = [("unreachable", "NoSchedule"), ("unreachable", "NoExecute")] * is_lost
    own += [("unschedulable", "NoSchedule")] * source["unschedulable"]
    taints = source["taints"] + [{"key": f"node.kubernetes.io/{key}", "effect": effect} for key, effect in own]
    room = quantities(source["allocatable"])
    return {"metadata": {"name": source["name"], "labels": source["labels"]},
            "spec": {"taints": taints, "unschedulable": source["unschedulable"]},
            "status": {"capacity": room, "allocatable": room}}


def pod_object(template: Json, name: str) -> Json:
    required, preferred = (f"{how}DuringSchedulingIgnoredDuringExecution" for how in ("required", "preferred"))

    def term(source: Json) -> Json:
        named = [] if source["namespaces"] == "own" else source["namespaces"]["named"]
        return {"labelSelector": source["selector"], "topologyKey": source["topologyKey"], "namespaces": named}

    def terms(source: Json) -> Json:
        return {required: [term(it) for it in source["required"]],
                preferred: [{"weight": it["weight"], "podAffinityTerm": term(it["term"])} for it in source["preferred"]]}

    def spread(source: Json) -> Json:
        fields = {key: value for key, value in source.items() if key != "selector" and (key, value) != ("minDomains", 1)}
        return fields | {"labelSelector": source["selector"]}

    requests = quantities(template["requests"])
    nodes = [{"weight": it["weight"], "preference": it["term"]} for it in template["preferredNodes"]]
    ports = [{"containerPort": 80, "hostPort": it["port"], "protocol": it["protocol"]} for it in template["hostPorts"]]
    claim = {"name": "data", "persistentVolumeClaim": {"claimName": template["labels"]["app"]}}
    return {"metadata": {"name": name, "labels": template["labels"]}, "spec": {
        "containers": [{"name": "main", "image": "none", "ports": ports,
                        "resources": {"requests": requests, "limits": requests}}],
        "nodeSelector": template["nodeSelector"], "priority": template["priority"],
        "preemptionPolicy": "Never" if template["neverPreempts"] else "PreemptLowerPriority",
        "affinity": {"nodeAffinity": {required: template["nodeAffinity"], preferred: nodes},
                     "podAffinity": terms(template["podAffinity"]),
                     "podAntiAffinity": terms(template["podAntiAffinity"])},
        "tolerations": [it | {"operator": "Equal" if "value" in it else "Exists"} for it in template["tolerations"]],
        "topologySpreadConstraints": [spread(it) for it in template["spread"]],
        "volumes": [claim] * len(template["volumeAffinity"]), "terminationGracePeriodSeconds": 0,
    }}


def volume_objects(template: Json) -> tuple[Json, Json]:
    """A volume, and the claim that is bound to it."""
    claim, namespace = template["labels"]["app"], template["namespace"]
    name, size, modes = f"{namespace}-{claim}", {"storage": "1Gi"}, ["ReadWriteMany"]
    return ({"metadata": {"name": name},
             "spec": {"capacity": size, "accessModes": modes, "local": {"path": "/data"},
                      "nodeAffinity": {"required": template["volumeAffinity"][0]}}},
            {"metadata": {"name": claim, "annotations": {"pv.kubernetes.io/bind-completed": "yes"}},
             "spec": {"volumeName": name, "accessModes": modes, "resources": {"requests": size}}})
