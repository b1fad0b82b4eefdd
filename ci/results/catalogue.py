"""All lanes and benchmarks: how each runs, what it proves, and which code it exercises."""

from __future__ import annotations

import re
from dataclasses import dataclass

from store import Record

# The code that lanes exercise. A crate stands for its dependencies, too.
PROVISIONING = ("backends/service/run", "backends/agents/node", "backends/agents/name-server", "engine/validate", "cli/src")
CLOUDS = (*PROVISIONING, "backends/testing/fake-clouds")
SIMULATION = ("sim/chaos", "cli/src")
PREDICTIONS = (*PROVISIONING, "backends/testing/drill")
PLANNING = ("sim/planning", "cli/src")
CLAUDIE = (*CLOUDS, "engine/claudie")

# The release that `quorate init` writes, for the scripts whose default is one that needs less building.
INIT_RELEASE = "KUBERNETES=1.36"


@dataclass(frozen=True)
class Entry:
    """One row of the results page, and one job of the scheduled workflow."""

    name: str
    # The name under which the script records.
    lane: str
    script: str
    proves: str
    # An estimate for two cores, once Quorate and the machines' images are built.
    minutes: int
    code: tuple[str, ...]
    steps: tuple[str, ...] = ("",)
    # The `selection` of the records that count for it.
    selection: str = ""
    # Only these checks have their notes on the page.
    key_checks: str = ""
    # It costs money or needs files that only its user has, so it runs only if it is named.
    manual: bool = False

    @property
    def command(self) -> str:
        return self.script.replace("{steps}", " ".join(self.steps))

    @property
    def needs(self) -> list[str]:
        """The environment variables that its user has to set."""
        return re.findall(r"\$([A-Z_]+)", self.script)

    @property
    def is_benchmark(self) -> bool:
        return self.lane.startswith("bench-")

    def covers(self, record: Record) -> bool:
        return record.lane == self.lane and record.step in self.steps


def lab(name: str, steps: str, minutes: int, proves: str, *, arguments: str = "", variables: str = "", selection: str = "",
        code: tuple[str, ...] = PROVISIONING, before: str = "", key_checks: str = "") -> Entry:
    """The first word of the name is the lane's. The steps `before` only prepare the others."""
    lane = name.split("-")[0]
    chosen = f'STEPS="{before} {{steps}}"' if before else 'STEPS="{steps}"' if steps else ""
    script = " ".join(filter(None, [variables, chosen, "ci/lab/lanes/" + lane, arguments]))
    return Entry(name, lane, script, proves, minutes, code, tuple(steps.split()) or ("",), selection, key_checks)


def cluster(name: str, steps: str, minutes: int, proves: str, *, variables: str = "", code: tuple[str, ...] = PROVISIONING,
            before: str = "", key_checks: str = "") -> Entry:
    return lab(f"cluster-{name}", steps, minutes, proves, arguments="1.36", variables=variables, code=code, before=before,
               key_checks=key_checks)


def plugin(name: str) -> Entry:
    return lab(f"cluster-{name}", "pods losses upgrade", 25, f"{name.title()} works through outages and an upgrade to 1.37",
               arguments="1.36 1.37", variables=f"CNI={name}", selection=f"CNI={name}")


def script(name: str, command: str, minutes: int, code: tuple[str, ...], proves: str, *, manual: bool = False) -> Entry:
    return Entry(name, name, command, proves, minutes, code, manual=manual)


def bench(name: str, minutes: int, code: tuple[str, ...], measures: str, *, variables: str = "") -> Entry:
    return Entry(f"bench-{name}", f"bench-{name}", f"{variables} bench/run {name}".lstrip(), measures, minutes, code)


ENTRIES = [
    lab("machines", "lifecycle", 4, "Machines and their mesh are created, changed, repaired and destroyed"),
    lab("machines-faults", "faults", 20, "`apply` reports hanging providers, dying machines and full disks, and does the rest"),
    lab("machines-crash", "crash", 60, "A killed `apply` or `destroy` duplicates nothing and leaves nothing", key_checks="before"),
    lab("virtual", "", 6, "Virtual machines work with cloud-init and the kernel's WireGuard"),
    lab("starter", "", 55, "The manifest of `init` works on virtual machines, with a proxy and mirrors", arguments="1.36"),
    lab("wireguard", "", 4, "Relays and failure detection work with the kernel's WireGuard"),
    cluster("network", "account pods users losses", 10, "Pods, DNS and the API keep working when a provider is isolated"),
    cluster("failover", "failover", 20, "Traffic leaves a failed provider, node or path"),
    cluster("calm", "calm", 65, "Load and packet loss cause no false alarm"),
    cluster("locality", "baseline locality", 25, "Requests stay at their provider", code=PREDICTIONS,
            key_checks="ms|delay|Traefik|requests fail|twice|simulator"),
    cluster("degraded", "degraded", 30, "Traffic avoids a provider that loses packets or is slow", code=PREDICTIONS,
            key_checks=r"fail for /none-at-a$|nothing|returns|init-dns: from"),
    cluster("respread", "respread", 12, "Pods spread again after a provider outage"),
    cluster("services", "services", 8, "Services of type LoadBalancer work"),
    cluster("gateway", "gateway", 20, "Traefik keeps serving through outages and updates", before="services"),
    cluster("drills", "drills models", 30, "Real recovery times match the simulator's", code=PREDICTIONS),
    cluster("forecasts", "forecasts", 45, "Real downtime matches the simulator's", code=PREDICTIONS),
    cluster("autoscaling", "burst", 20, "A node pool grows and shrinks with its pods"),
    cluster("changes", "move replace certificates rollback settings", 45, "The control plane changes while clients write",
            before="users", code=PREDICTIONS),
    cluster("recovery", "restore recover kills", 25, "A cluster is restored from a backup, and created despite kills"),
    lab("cluster-upgrade", "upgrade", 15, "Kubernetes is upgraded while clients write", arguments="1.35 1.36", before="users"),
    cluster("takeover", "takeover", 6, "Quorate takes over a cluster of an earlier build", variables='EARLIER="$EARLIER"'),
    cluster("agents", "agents", 10, "Agents are updated under load, and rolled back if they fail", variables='EARLIER="$EARLIER"'),
    plugin("flannel"),
    plugin("cilium"),
    lab("addons", "takeover kubelet builtin addons hosts rollback", 35, "A running cluster gets add-ons and node settings",
        arguments="1.36"),
    lab("storage-local", "local moved", 15, "Local volumes are protected, and attached volumes fail over", arguments="1.36"),
    lab("storage-ceph", "ceph-types ceph-stopped ceph-power ceph-lost ceph-provider", 25,
        "Ceph loses no write when worker nodes change or fail", arguments="1.36"),
    lab("storage-longhorn", "longhorn", 6, "Quorate waits for Longhorn's replicas before it removes a node", arguments="1.36"),
    lab("volumes-moves", "calibration blocked leave kills back", 20, "Local volumes move with their pods, and lose no write",
        arguments="1.36", key_checks="rsync|pause|quorum|killed"),
    lab("volumes-retirement", "retirement", 8, "A retired replica's volume stays until its successor is ready", arguments="1.36"),
    lab("volumes-backups", "cnpg backups lost recovery", 25, "Applications return from a bucket after all machines are lost",
        arguments="1.36"),
    lab("operators-failover", "avoid failover", 30, "PostgreSQL fails over in time, and loses no write", arguments="1.36 1.36"),
    lab("operators-degraded", "degraded", 10, "PostgreSQL's primary leaves a degraded provider", arguments="1.36 1.36",
        variables="COMPACT=yes"),
    lab("operators-changes", "taint back types upgrade leave rejoin", 50, "PostgreSQL keeps writing while its nodes change",
        arguments="1.35 1.36"),
    lab("clouds", "", 8, "A cluster at three simulated clouds survives the loss of one", variables=INIT_RELEASE, code=CLOUDS),
    lab("clouds-standbys", "", 12, "Standbys take over from each other", arguments="standbys", variables=INIT_RELEASE,
        selection="standbys", code=CLOUDS),
    lab("clouds-private", "", 12, "A cluster of private nodes survives the loss of a provider or a jump node", arguments="private",
        variables=INIT_RELEASE, selection="private", code=CLOUDS),
    lab("vendors", "", 12, "A cluster works at the simulated Exoscale, OCI, Verda and CloudRift", variables=INIT_RELEASE, code=CLOUDS),
    lab("conformance", "", 85, "Kubernetes' own end-to-end tests pass", variables=INIT_RELEASE, code=CLOUDS),
    lab("tutorial", "", 10, "The tutorial's commands work", selection="full fast", code=(*CLOUDS, *PLANNING)),
    lab("tutorial-short", "", 5, "The tutorial's short path works", arguments="short", selection="short fast",
        code=(*CLOUDS, *PLANNING)),
    lab("tutorial-slow", "", 22, "The tutorial takes at most 1.5 times as long over 5 Mbit/s", arguments="full compare",
        selection="full compare", code=(*CLOUDS, *PLANNING)),
    lab("migration", "", 30, "A shop moves in and back under load, and loses no write", variables=INIT_RELEASE,
        code=(*CLOUDS, *PLANNING)),
    lab("claudie", "", 10, "An example of Claudie becomes a working cluster", arguments='"$CLAUDIE"', variables=INIT_RELEASE,
        code=CLAUDIE),
    script("claudie-examples", 'ci/interop/claudie/run --quorate "$QUORATE" "$CLAUDIE/docs"', 15, CLAUDIE,
           "Claudie's examples apply at the simulated clouds"),
    script("losses", f"{INIT_RELEASE} ci/interop/losses/run", 50, ("sim/impact", "cli/src"),
           "The analysis of dumps agrees with a real control plane"),
    script("scheduler", f"{INIT_RELEASE} ci/interop/scheduler/run", 15, ("engine/placement",),
           "Quorate's scheduler agrees with kube-scheduler"),
    script("helm", f"{INIT_RELEASE} ci/interop/helm/run", 20, PROVISIONING, "Charts apply with Helm 3 and Helm 4"),
    script("postgres", "ci/interop/postgres", 3, ("docs/guides/migration",), "The migration's switchover keeps the last write"),
    script("dns", "ci/interop/dns", 2, ("backends/agents/name-server", "backends/adapters/dns"),
           "The name server and RFC 2136 updates work with other DNS software"),
    script("mesh", "ci/interop/mesh/run", 4, ("backends/agents/mesh",), "The mesh agent works with other WireGuard implementations"),
    script("object-store", "ci/interop/object-store", 5, ("backends/service/run",), "Two processes share a state in SeaweedFS"),
    script("releases", "ci/interop/releases $RELEASES", 5, ("backends/adapters/cluster", "backends/adapters/hosts"),
           "Other releases of etcd, containerd and HAProxy work", manual=True),
    script("cloud-contract", "ci/vendors/cloud-contract", 20, ("backends/testing/fake-clouds", "backends/adapters/providers",
           "backends/adapters/dns", "ci/vendors/contract"),
           "The simulated clouds and the adapters match the vendors' clients and specifications"),
    script("openstack", "ci/vendors/openstack", 7, ("backends/adapters/providers",), "The adapter works with real OpenStack services"),
    Entry("real-accounts", "real-accounts", 'PROVIDERS="$PROVIDERS" ci/vendors/real-accounts test', "A cluster works at real clouds",
          60, PROVISIONING, selection="test", manual=True),
    Entry("searches", "searches", "ci/searches/run", "Random faults break no safety rule in the simulator", 90, SIMULATION,
          ("operator-mistakes", "moving-database", "one-writer", "three-clouds", "ceph-zones")),
    bench("create", 20, PROVISIONING, "The time to create a cluster, compared with a kubeadm script"),
    bench("clouds", 6, CLOUDS, "The time to create 100 machines, compared with the vendors' limits"),
    bench("failover", 30, PROVISIONING, "Failed requests in a provider outage, with and without failover"),
    bench("endpoints", 20, ("backends/agents/node",), "The time to remove a third of 900 and 5,000 pods from their Services",
          variables=INIT_RELEASE),
    bench("mesh", 6, ("backends/agents/mesh",), "The mesh agent's throughput, compared with wireguard-go"),
    bench("dns", 2, ("backends/agents/name-server",), "The name server's query rate, compared with Knot and NSD"),
    bench("plan", 1, ("engine/reconcile",), "The time to plan 100 to 10,000 nodes"),
    bench("executor", 1, ("engine/reconcile",), "The time to execute a plan of 1,005 steps"),
    bench("report", 4, ("sim/planning",), "The time of a report for up to 3,000 nodes"),
    bench("existing", 5, PLANNING, "The time to analyze dumps of up to 1,000 nodes"),
    bench("model", 1, ("sim/chaos",), "The simulator's speed without faults"),
    bench("outage", 1, ("sim/chaos",), "The simulator's speed with 100 and 1,000 nodes"),
    bench("seeds", 1, SIMULATION, "The time for 1,000 seeds of a provider outage"),
    bench("suite", 15, SIMULATION, "The time of the standard suite for 32 machines, compared with all seeds"),
    bench("etcd", 2, ("sim/world",), "Simulated elections, compared with the Raft paper and etcd"),
    bench("slow-disk", 5, ("sim/world",), "Simulated writes on slow disks, compared with etcd"),
    bench("load", 17, ("sim/chaos",), "Simulated overload, compared with servers behind HAProxy"),
    bench("build", 30, ("cli",), "The CPU time to build and install Quorate"),
    bench("edits", 15, ("cli",), "The time from an edit to its tests"),
]


def records_of(entry: Entry, records: list[Record]) -> tuple[list[Record], list[Record]]:
    """Returns the records of whole steps, and those of selected cases that no later run of the whole step has replaced."""
    covered = sorted(filter(entry.covers, records), key=lambda record: entry.steps.index(record.step))
    whole = [record for record in covered if record.selection == entry.selection]
    # Other selections belong to the first entry that has their step.
    others = [record for record in covered if not any(it.covers(record) and it.selection == record.selection for it in ENTRIES)
              and entry == next((it for it in ENTRIES if it.covers(record)), entry)]
    dates = {record.step: record.date for record in whole if record.verdict != "skipped" and not record.imported}
    return whole, [record for record in others if record.date > dates.get(record.step, "")]


def verdict_of(entry: Entry, records: list[Record]) -> str:
    whole, selected = records_of(entry, records)
    verdicts = {record.verdict for record in whole + selected}
    if "failed" in verdicts:
        return "failed"
    if [record.verdict for record in whole] == ["passed"] * len(entry.steps):
        return "passed"
    return "partial" if verdicts - {"skipped"} else "not tested"
