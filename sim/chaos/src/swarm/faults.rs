//! Random faults. Each run uses only some kinds of faults, because all kinds at once would mask each other's effects
//! (Groce et al., "Swarm Testing", ISSTA 2012).

mod operator;
mod workers;

use super::{SwarmWorld, has_operator, is_changing, targets_storage};
use operator::{broken_login, command, credentials, wrong_manifest};
use quorate_manifest::manifest::{ProviderKind, Role};
use quorate_manifest::time::Span;
use quorate_manifest::units::{Duration, Percent};
use quorate_model::random::SeededRng;
use quorate_model::topology::Node;
use quorate_world::fault::Fault;
use serde_json::{Value, json};
use workers::{degraded_worker, lost_worker, unreachable_workers};

/// Draws (picks at random) a fault without its times. Returns `None` if the cluster has no target for it.
type FaultKind = fn(&mut FaultDraws<'_>) -> Option<Value>;

const KINDS: [FaultKind; 7] = [
    machine,
    process,
    network,
    provider_api,
    dns_outage,
    orchestrator,
    lost_machine,
];

/// The fault kinds in worlds with an operation in every run.
const KINDS_IN_OPERATIONS: [FaultKind; 7] = [
    control_plane,
    network,
    provider_api,
    slowness,
    orchestrator,
    repeated,
    lost_machine,
];

/// The fault kinds in worlds whose faults target workers.
const KINDS_FOR_STORAGE: [FaultKind; 7] = [
    unreachable_workers,
    unreachable_workers,
    lost_worker,
    degraded_worker,
    control_plane,
    provider_api,
    repeated,
];

const KINDS_WITH_OPERATOR: [FaultKind; 7] = [
    wrong_manifest,
    command,
    command,
    credentials,
    broken_login,
    needs_repair,
    orchestrator,
];

/// Processes, each with the role of the machines that run it. etcd is hit most often.
const PROCESSES: [(&str, Role); 6] = [
    ("etcd", Role::ControlPlane),
    ("etcd", Role::ControlPlane),
    ("kube-apiserver", Role::ControlPlane),
    ("kubelet", Role::ControlPlane),
    ("kubelet", Role::Worker),
    ("haproxy", Role::LoadBalancer),
];

/// One-off faults, which have no duration.
const ONE_OFF_VERBS: [&str; 6] = [
    "operator.apply",
    "operator.old-state",
    "node.reboot",
    "node.destroy",
    "process.kill",
    "orchestrator.crash",
];

/// Typical fault durations in seconds: shorter and longer than an election, a health check and the orchestrator's
/// repair timeout.
const DURATIONS: [u64; 6] = [2, 8, 25, 70, 150, 300];

/// The conditions that faults wait for: the moments in which they have the greatest impact.
const CONDITIONS: [&str; 4] = [
    "changing",
    "learner-in-flight",
    "learner-in-flight",
    "leaderless",
];

/// Draws faults for one run.
pub(super) struct FaultDraws<'a> {
    pub(super) world: &'a SwarmWorld,
    pub(super) rng: SeededRng,
    /// The random subset of fault kinds that this run uses.
    kinds: Vec<FaultKind>,
    /// Faults start within this time.
    start_window: Span,
}

impl<'a> FaultDraws<'a> {
    pub(super) fn new(world: &'a SwarmWorld, mut rng: SeededRng, start_window: Span) -> Self {
        let mut kinds: Vec<FaultKind> = Vec::new();
        let available = if !is_changing(world.number) {
            KINDS
        } else if has_operator(world.number) {
            KINDS_WITH_OPERATOR
        } else if targets_storage(world.number) {
            KINDS_FOR_STORAGE
        } else {
            KINDS_IN_OPERATIONS
        };
        for kind in available {
            if rng.chance(0.5) {
                kinds.push(kind);
            }
        }
        if kinds.is_empty() {
            kinds.extend(available);
        }
        Self {
            world,
            rng,
            kinds,
            start_window,
        }
    }

    pub(super) fn fault(&mut self) -> Option<Fault> {
        let kind_index = self.below(self.kinds.len());
        let mut fault = self.kinds[kind_index](self)?;
        fault["optional"] = json!(true);
        let verb = fault["do"].as_str().unwrap_or_default();
        // Some faults last until the end of their phase, and so outlast the deadline of a step.
        let is_persistent = is_changing(self.world.number) && self.rng.chance(0.3);
        if !ONE_OFF_VERBS.contains(&verb) && !is_persistent {
            fault["for"] = json!(self.duration());
        }
        fault["at"] = json!(self.start_time());
        if fault.get("every").is_none() && self.rng.chance(0.3) {
            self.add_condition(&mut fault);
        }
        Some(serde_json::from_value(fault).expect("a valid fault"))
    }

    /// Makes a fault start shortly after a random condition is met.
    fn add_condition(&mut self, fault: &mut Value) {
        fault["when"] = json!(CONDITIONS[self.below(CONDITIONS.len())]);
        fault["at"] = json!(Duration(Span::from_secs(self.rng.below(15))));
    }

    pub(super) fn start_time(&mut self) -> Duration {
        Duration(Span::from_secs(self.rng.below(self.start_window.as_secs())))
    }

    pub(super) fn duration(&mut self) -> Duration {
        let typical = DURATIONS[self.below(DURATIONS.len())];
        Duration(Span::from_secs(typical / 2 + 1 + self.rng.below(typical)))
    }

    fn below(&mut self, count: usize) -> usize {
        self.rng.below(count as u64) as usize
    }

    pub(super) fn pick<T: Copy>(&mut self, from: &[T]) -> Option<T> {
        let at = self.below(from.len());
        from.get(at).copied()
    }

    fn share(&mut self) -> Percent {
        Percent((1 + self.rng.below(8)) * 100_000)
    }

    /// Draws a provider that creates machines.
    pub(super) fn cloud_target(&mut self) -> Option<Value> {
        let providers = self.world.topology.manifest.spec.providers.iter();
        let clouds =
            providers.filter(|one| one.kind.has_machines() && one.kind != ProviderKind::Static);
        let names: Vec<&str> = clouds.map(|provider| provider.name.as_str()).collect();
        Some(json!({"provider": self.pick(&names)?}))
    }

    /// Draws a target: a machine by name, or the current etcd leader.
    pub(super) fn target(&mut self, role: Option<Role>) -> Option<Value> {
        let nodes = self.world.topology.nodes.iter();
        let nodes = nodes.filter(|node| role.is_none_or(|role| node.has_role(role)));
        let node = self.pick(&nodes.collect::<Vec<&Node>>())?;
        if node.has_role(Role::ControlPlane) && self.rng.chance(0.4) {
            return Some(json!({"role": "control-plane", "pick": "leader"}));
        }
        Some(json!({"name": self.world.label(node)}))
    }
}

fn machine(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let verb = draws.pick(&["node.kill", "node.kill", "node.pause", "node.reboot"])?;
    Some(json!({"do": verb, "where": draws.target(None)?}))
}

/// Draws a fault that gives Quorate repair work while the operator makes mistakes.
fn needs_repair(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let kinds: [FaultKind; 4] = [machine, lost_machine, provider_api, network];
    draws.pick(&kinds)?(draws)
}

/// Draws a fault for any control plane node, including one that the operation adds.
fn control_plane(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let target = json!({"role": "control-plane", "pick": draws.pick(&["one", "one", "leader"])?});
    Some(
        match draws.pick(&["node.kill", "node.pause", "process.pause"])? {
            "process.pause" => json!({"do": "process.pause", "process": "etcd", "where": target}),
            verb => json!({"do": verb, "where": target}),
        },
    )
}

/// Draws a slowdown of the network between etcd members, of a disk, or of a provider's API.
fn slowness(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let members = json!({"role": "control-plane"});
    let delay = |ms: u64| Duration(Span::from_ms(ms));
    Some(match draws.below(3) {
        0 => json!({"do": "net.delay", "where": members, "add": delay(100 << draws.below(3))}),
        1 => {
            let target = draws.target(Some(Role::ControlPlane))?;
            json!({"do": "disk.slow", "where": target, "factor": 20 << draws.below(6)})
        }
        _ => {
            let delay = delay(5_000 << draws.below(7));
            json!({"do": "provider.api-slow", "where": draws.cloud_target()?, "add": delay})
        }
    })
}

/// Draws a recurring crash, which hits moments that a single crash would miss.
fn repeated(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let leader = json!({"role": "control-plane", "pick": "leader"});
    let mut fault = if draws.rng.chance(0.6) {
        json!({"do": "orchestrator.crash"})
    } else {
        json!({"do": "process.kill", "process": "etcd", "where": leader})
    };
    fault["every"] = json!(draws.pick(&["20s", "60s"])?);
    fault["poisson"] = json!(true);
    Some(fault)
}

fn process(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let (process, role) = draws.pick(&PROCESSES)?;
    let verb = draws.pick(&["process.kill", "process.pause"])?;
    Some(json!({"do": verb, "process": process, "where": draws.target(Some(role))?}))
}

fn network(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let among_etcd_members = draws.rng.chance(0.6);
    let mut fault = if among_etcd_members {
        let member = draws.target(Some(Role::ControlPlane))?;
        let both_ways = draws.rng.chance(0.5);
        json!({"between": [member, {"role": "control-plane"}], "symmetric": both_ways})
    } else {
        json!({"where": draws.target(None)?})
    };
    fault["do"] =
        json!(draws.pick(&["net.partition", "net.partition", "net.delay", "net.loss"])?);
    match fault["do"].as_str() {
        Some("net.delay") => {
            fault["add"] = json!(Duration(Span::from_ms(50 << draws.rng.below(6))));
        }
        Some("net.loss") => fault["share"] = json!(draws.share()),
        _ => {}
    }
    Some(fault)
}

/// Draws a fault of the API of a provider that creates machines.
fn provider_api(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let target = draws.cloud_target()?;
    Some(match draws.below(6) {
        0 => json!({"do": "provider.outage", "where": target, "planes": ["control"]}),
        1 => json!({"do": "provider.api-throttle", "where": target, "rate": "20/m"}),
        2 => json!({"do": "provider.api-error", "where": target, "share": draws.share()}),
        3 => json!({"do": "provider.stock-out", "where": target}),
        _ => json!({"do": "provider.lost-reply", "where": target, "share": draws.share()}),
    })
}

fn dns_outage(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let records = draws.world.topology.manifest.spec.dns.iter();
    let providers: Vec<&str> = records.map(|dns| dns.provider.as_str()).collect();
    Some(json!({"do": "dns.outage", "where": {"provider": draws.pick(&providers)?}}))
}

fn orchestrator(draws: &mut FaultDraws<'_>) -> Option<Value> {
    Some(if draws.world.is_built {
        json!({"do": "orchestrator.crash"})
    } else {
        // Crash repeatedly: while a cluster is built from nothing, a change is in progress all the time.
        json!({"do": "orchestrator.crash", "every": "90s", "poisson": true})
    })
}

/// Draws the loss of a machine with its disk. Control plane nodes are excluded, to protect the quorum. Only the modules
/// `rest` and `moments` destroy them.
fn lost_machine(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let role = draws.pick(&[Role::Worker, Role::Worker, Role::LoadBalancer])?;
    let nodes = draws.world.topology.with_role(role);
    let nodes = nodes.filter(|node| node.existing.is_none() && !node.has_role(Role::ControlPlane));
    let node = draws.pick(&nodes.collect::<Vec<&Node>>())?;
    Some(json!({"do": "node.destroy", "where": {"name": draws.world.label(node)}}))
}
