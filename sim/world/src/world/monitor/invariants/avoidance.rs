//! Checks that avoidance (keeping traffic off degraded machines) causes no outage. The rules are based on the injected
//! faults, not on the agents' measurements.
//!
//! At most one provider is avoided, and only while no other is unreachable or loses 25% of its packets; no Service
//! loses its last ready pod. The agents have 30 s to restore these two rules. The avoidance of a machine starts or ends
//! at most three times in ten minutes, unless something else fails too.

use super::{Invariant, Observer};
use crate::failover::{SimAvoidance, SimFailover};
use crate::ids::EndpointId;
use crate::world::shared::SharedState;
use quorate_manifest::time::{Span, Time};
use std::collections::{BTreeMap, BTreeSet};

/// The time that the agents have to end an avoidance that is no longer safe.
const REACTION_TIME: Span = Span::from_secs(30);

/// A fault can explain a new avoidance for this long after its end.
const FAULT_GRACE_PERIOD: Span = Span::from_secs(60);

/// The most times within `SWITCH_WINDOW` that traffic may leave or return to a machine or a direct tunnel.
const MAX_SWITCHES: usize = 3;
const SWITCH_WINDOW: Span = Span::from_secs(600);

/// The packet loss, in permille, from which a path is certainly unhealthy.
const HEAVY_LOSS: u32 = 250;

type Path = (EndpointId, EndpointId);

#[derive(Debug, Clone, Default)]
pub(super) struct AvoidanceMemory {
    /// The rules that are broken now, each with the time at which that becomes a violation.
    pub(super) breaches: BTreeMap<String, Time>,
    /// Whether some paths are worse than others, which justifies an avoidance.
    has_cause: bool,
    /// The last time at which `has_cause` was true.
    last_cause_at: Time,
    /// The tunnels whose traffic is relayed.
    relayed: BTreeSet<Path>,
    /// The dates of each tunnel's recent switches. The switches of a machine's avoidance have the key `(machine,
    /// machine)`.
    switches: BTreeMap<Path, Vec<Time>>,
}

impl Observer<'_> {
    /// Checks the rules after a change. `can_write` is whether a witness can change endpoints.
    pub(in crate::world) fn check_avoidance(
        &mut self,
        agents: &SimFailover,
        previous: &SimAvoidance,
        can_write: bool,
    ) {
        let (shared, avoided) = (self.world.shared, agents.agreed());
        let paths = agents
            .witnesses()
            .flat_map(|witness| agents.peers_of(witness).map(move |it| (witness, it)));
        let paths: Vec<Path> = paths.collect();
        let faulty: Vec<Path> = paths
            .iter()
            .copied()
            .filter(|it| is_faulty(shared, *it))
            .collect();
        // Agents count ticks, so time passes more slowly for them on a busy CPU.
        let is_slow = agents.witnesses().any(|it| shared.has_slow_cpu(it));
        let has_cause = !faulty.is_empty() && !is_loss_everywhere(shared, &paths);
        let memory = &mut self.monitor.memory.avoidance;
        // A machine that joins an avoided provider does not count as a new decision.
        let is_new =
            |it: &&EndpointId| previous.provider.as_deref() != Some(shared.provider_of(**it));
        if !memory.record_cause(shared.now(), has_cause, is_slow)
            && let Some(machine) = avoided.machines.difference(&previous.machines).find(is_new)
        {
            let text = format!(
                "traffic avoids {}, although its network is no worse than that of other machines",
                shared.label(*machine)
            );
            self.violate(Invariant::Avoidance, text);
        }
        let switched = avoided.machines.symmetric_difference(&previous.machines);
        let mut switched: Vec<Path> = switched.map(|it| (*it, *it)).collect();
        if self.world.manifest.spec.avoids_degraded() {
            switched.extend(self.monitor.memory.avoidance.switched_relays(shared));
        }
        self.check_switches(switched, &faulty);
        let mut breaches = Vec::new();
        if !is_slow {
            breaches.extend(second_provider(shared, agents, &paths));
            breaches.extend(unhealthy_provider(shared, avoided, &paths));
            breaches.extend(self.emptied_service(avoided).filter(|_| can_write));
        }
        self.monitor
            .memory
            .avoidance
            .record_breaches(shared.now(), breaches);
    }

    /// Reports the breaches that the agents have not ended in time.
    pub(in crate::world) fn check_reaction_time(&mut self) {
        let breaches = self.monitor.memory.avoidance.breaches.iter();
        let mut overdue = breaches.filter(|(_, due)| **due <= self.world.shared.now());
        if let Some(text) = overdue
            .next()
            .map(|(text, _)| format!("for {REACTION_TIME}, {text}"))
        {
            self.violate(Invariant::Avoidance, text);
        }
    }

    /// Checks for flapping. A fault at another provider can force traffic to return early, so it restarts the count.
    fn check_switches(&mut self, switched: Vec<Path>, faulty: &[Path]) {
        let shared = self.world.shared;
        let switches = &mut self.monitor.memory.avoidance.switches;
        for tunnel in switched {
            switches.entry(tunnel).or_default().push(shared.date());
        }
        let has_all_faults = |machine| {
            let same_provider = |it| shared.provider_of(it) == shared.provider_of(machine);
            let mut paths = faulty.iter();
            paths.all(|(a, b)| (same_provider(*a) || same_provider(*b)) && shared.runs(*b))
        };
        switches.retain(|(one, other), dates| {
            dates.retain(|it| shared.date().since(*it) < SWITCH_WINDOW);
            !dates.is_empty() && (has_all_faults(*one) || has_all_faults(*other))
        });
        if let Some((&(one, other), _)) = switches
            .iter()
            .find(|(_, dates)| dates.len() > MAX_SWITCHES)
        {
            let traffic = if one == other {
                format!("to {}", shared.label(one))
            } else {
                format!("between {} and {}", shared.label(one), shared.label(other))
            };
            let text = format!(
                "traffic {traffic} switched more than {MAX_SWITCHES} times in {SWITCH_WINDOW}"
            );
            self.violate(Invariant::Avoidance, text);
        }
    }

    /// Describes a Service that has no endpoints although it has a ready pod on an avoided node.
    fn emptied_service(&self, avoided: &SimAvoidance) -> Option<String> {
        let (shared, kube) = (self.world.shared, self.world.kube);
        avoided.machines.first()?;
        let is_emptied = |workload| {
            let is_avoided = |it: &EndpointId| avoided.machines.contains(it) && shared.runs(*it);
            kube.ready_nodes(workload).iter().any(is_avoided)
                && kube.published_endpoints(workload).is_empty()
        };
        let mut names = self.world.manifest.spec.workloads.iter().map(|it| &it.name);
        let name = names.find(|it| kube.workload(it).is_some_and(is_emptied))?;
        Some(format!(
            "{name} had no endpoints, although it had a ready pod on an avoided node"
        ))
    }
}

impl AvoidanceMemory {
    /// Returns whether a current or recent fault can explain a new avoidance.
    fn record_cause(&mut self, now: Time, has_cause: bool, is_slow: bool) -> bool {
        if self.has_cause || has_cause {
            self.last_cause_at = now;
        }
        let is_recent = now <= self.last_cause_at + FAULT_GRACE_PERIOD;
        self.has_cause = has_cause || (is_slow && is_recent);
        is_recent
    }

    /// Returns the tunnels whose traffic has moved to or from a relay node since the last call. A relay attempt through
    /// which no packet passes does not count.
    fn switched_relays(&mut self, shared: &SharedState) -> Vec<Path> {
        let net = &shared.net;
        let returned = self
            .relayed
            .extract_if(.., |(a, b)| !net.is_relayed(*a, *b));
        let mut switched: Vec<Path> = returned.collect();
        let working = net
            .agreed_relays()
            .filter(|(a, b)| shared.linked(*a, *b) && shared.reaches(*a, *b));
        switched.extend(working.filter(|it| self.relayed.insert(*it)));
        switched
    }

    fn record_breaches(&mut self, now: Time, breaches: Vec<String>) {
        self.breaches.retain(|text, _| breaches.contains(text));
        for text in breaches {
            self.breaches.entry(text).or_insert(now + REACTION_TIME);
        }
    }
}

fn has_working_ends(shared: &SharedState, (a, b): Path) -> bool {
    shared.runs(a) && shared.runs(b) && shared.linked(a, b) && shared.reaches_pod(a, b)
}

fn is_faulty(shared: &SharedState, path @ (a, b): Path) -> bool {
    !has_working_ends(shared, path) || shared.net.is_faulty(a, b) || shared.net.is_faulty(b, a)
}

/// Whether all paths between providers lose the same share of packets, and there is no other fault.
fn is_loss_everywhere(shared: &SharedState, paths: &[Path]) -> bool {
    let mut shares = BTreeSet::new();
    for &path @ (a, b) in paths {
        if shared.provider_of(a) != shared.provider_of(b) {
            shares.extend([
                shared.net.loss_permille(a, b),
                shared.net.loss_permille(b, a),
            ]);
        } else if is_faulty(shared, path) {
            return false;
        }
    }
    shares.len() == 1
        && shared.net.has_only_random_loss()
        && paths.iter().all(|it| has_working_ends(shared, *it))
}

/// Reports two providers that are avoided at once: named by any agent, or with all of their machines avoided.
fn second_provider(shared: &SharedState, agents: &SimFailover, paths: &[Path]) -> Option<String> {
    let avoided = &agents.agreed().machines;
    let mut providers: BTreeSet<_> = avoided.iter().map(|it| shared.provider_of(*it)).collect();
    providers.retain(|name| {
        paths
            .iter()
            .all(|(_, it)| avoided.contains(it) || shared.provider_of(*it) != *name)
    });
    let named = agents
        .avoided_providers()
        .filter(|it| shared.runs(it.0) && !shared.has_slow_cpu(it.0));
    providers.extend(named.map(|it| it.1));
    Some(format!(
        "traffic avoided both {} and {}",
        providers.pop_first()?,
        providers.pop_first()?
    ))
}

/// Finds a provider that is not avoided, and that no witness at a third provider reaches well.
fn unhealthy_provider(
    shared: &SharedState,
    avoided: &SimAvoidance,
    paths: &[Path],
) -> Option<String> {
    let avoided = avoided.provider.as_deref()?;
    let mut is_healthy = BTreeMap::new();
    for &(a, b) in paths {
        let [from, to] = [a, b].map(|it| shared.provider_of(it));
        if from != to && from != avoided && to != avoided && shared.runs(a) {
            let loses = (HEAVY_LOSS..1_000).contains(&shared.net.loss_permille(a, b));
            *is_healthy.entry(to).or_insert(false) |= shared.reaches(a, b) && !loses;
        }
    }
    let (other, _) = is_healthy.into_iter().find(|(_, is_healthy)| !is_healthy)?;
    Some(format!(
        "traffic avoided {avoided}, although {other} was not healthy"
    ))
}

#[cfg(test)]
mod tests {
    use crate::world::shared::mesh::tests::built;
    use quorate_model::resource::ResourceId;
    use std::sync::Arc;

    #[test]
    fn fourth_switch_of_a_relay_within_the_window_is_a_violation() {
        let mut world = built();
        Arc::make_mut(&mut world.manifest).spec.failover = serde_json::from_str("{}").unwrap();
        let [a, b, relay] = ["htz", "aws", "gcp"].map(|provider| {
            let machine = ResourceId::new(format!("shop/control-{provider}/1"));
            world.shared.find(&machine).unwrap()
        });
        let agents = world.failover.clone();
        for is_relayed in [true, false, true, false] {
            assert!(world.monitor().violations().is_empty());
            for (from, to) in [(a, b), (b, a)] {
                world
                    .shared
                    .net
                    .set_relays(from, is_relayed.then_some((to, relay)));
            }
            world
                .observer()
                .check_avoidance(&agents, agents.agreed(), true);
        }
        let [violation] = world.monitor().violations() else {
            panic!("{:?}", world.monitor().violations());
        };
        assert!(
            violation.text.starts_with("traffic between "),
            "{violation:?}"
        );
    }
}
