//! Persistent outages: one failure domain whose loss the cluster can survive stays down while the rest has to work.
//!
//! If the cluster cannot survive the loss of any domain, it gets no persistent outage, because being unavailable by
//! design is not a bug.

use super::SwarmWorld;
use crate::run::is_valid_with;
use quorate_manifest::manifest::{Domain, Manifest, Resilience, Role};
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use quorate_model::random::SeededRng;
use quorate_model::topology::Node;
use quorate_world::fault::{Fault, FaultVerb, ProviderPlane};
use serde_json::json;

/// The phase in which everything works again.
pub(super) const HEALED: &str = "healed";

/// A persistent outage starts within this time, before the orchestrator has given up on any other machine. Otherwise
/// the etcd members that the orchestrator removed and those lost permanently could together be a majority.
const OUTAGE_START_WINDOW: Span = Span::from_secs(120);

/// Returns the largest kind of failure domain, up to the objectives' `survive`, whose loss the cluster survives.
pub(super) fn survived_domain(manifest: &Manifest) -> Option<Domain> {
    let required = manifest.spec.resilience.survive.unwrap_or(Domain::Node);
    let domains = [Domain::Provider, Domain::Region, Domain::Zone, Domain::Node];
    let mut candidates = domains.into_iter().filter(|domain| *domain <= required);
    candidates.find(|domain| {
        let survive = Resilience {
            survive: Some(*domain),
            ..Resilience::default()
        };
        is_valid_with(manifest, survive)
    })
}

/// Draws an outage of one failure domain that lasts until the `HEALED` phase.
pub(super) fn persistent_outage(world: &SwarmWorld, rng: &mut SeededRng) -> Vec<Fault> {
    let nodes = &world.topology.nodes;
    let random_node = nodes.get(rng.below(nodes.len() as u64) as usize);
    let Some((node, domain)) = random_node.zip(world.survived_domain) else {
        return Vec::new();
    };
    let mut kinds = [domain, Domain::Node].into_iter();
    let Some(lost_kind) = kinds.find(|kind| survives_loss(world, node, *kind)) else {
        return Vec::new();
    };
    let at = Duration(Span::from_secs(rng.below(OUTAGE_START_WINDOW.as_secs())));
    let target = match lost_kind {
        Domain::Provider => json!({"provider": node.provider}),
        Domain::Region => json!({"provider": node.provider, "region": node.region}),
        Domain::Zone => {
            json!({"provider": node.provider, "region": node.region, "zone": node.zone})
        }
        Domain::Node => json!({"name": world.label(node)}),
    };
    let mut verbs = vec!["node.kill", "node.pause", "net.partition"];
    match lost_kind {
        Domain::Node if node.existing.is_none() => verbs.push("node.destroy"),
        Domain::Node => {}
        Domain::Provider | Domain::Region | Domain::Zone => verbs.push("provider.outage"),
    }
    let verb = verbs[rng.below(verbs.len() as u64) as usize];
    let fault = json!({
        "do": verb, "where": target, "at": at, "lastsUntil": HEALED, "optional": true,
    });
    vec![serde_json::from_value(fault).expect("a valid fault")]
}

/// If the faults destroy machines, keeps the provider's API working during a persistent zone or region outage. The
/// orchestrator replaces no machine at a provider whose machines it cannot list completely, so service could otherwise
/// never recover.
pub(super) fn with_api_for_replacements(faults: Vec<&Fault>) -> Vec<Fault> {
    let destroys = faults.iter().any(|it| it.verb == FaultVerb::NodeDestroy);
    let mut faults: Vec<Fault> = faults.into_iter().cloned().collect();
    for fault in faults.iter_mut().filter(|_| destroys) {
        let is_partial = fault.target.iter().any(|it| it.region.is_some());
        if fault.verb == FaultVerb::ProviderOutage && fault.lasts_until.is_some() && is_partial {
            fault.planes = vec![ProviderPlane::Data];
        }
    }
    faults
}

/// Draws a fault for an operation: a control plane node is lost permanently, or the etcd leader receives nothing from
/// its peers until `HEALED`. The latter is drawn only if the operation keeps the etcd members (`members_stay`), because
/// a member that it removes could be needed for the quorum.
pub(super) fn broken_member(
    world: &SwarmWorld,
    members_stay: bool,
    rng: &mut SeededRng,
) -> Option<Fault> {
    if !can_lose_a_member(world) {
        return None;
    }
    let target = |pick: &str| json!({"role": "control-plane", "pick": pick});
    let mut fault = match rng.below(3) {
        0 if members_stay => {
            let between = [target("leader"), target("all")];
            json!({"do": "net.partition", "between": between, "symmetric": false})
        }
        0 | 1 => json!({"do": "node.destroy", "where": target("leader")}),
        _ => json!({"do": "node.destroy", "where": target("one")}),
    };
    fault["at"] = json!(Duration(Span::from_secs(
        rng.below(OUTAGE_START_WINDOW.as_secs())
    )));
    fault["lastsUntil"] = json!(HEALED);
    fault["optional"] = json!(true);
    Some(serde_json::from_value(fault).expect("a valid fault"))
}

/// Whether the cluster has control plane nodes, and can survive the loss of any one until it is replaced.
pub(super) fn can_lose_a_member(world: &SwarmWorld) -> bool {
    let mut members = world.topology.with_role(Role::ControlPlane).peekable();
    members.peek().and(world.survived_domain).is_some()
        && members.all(|node| node.existing.is_none() && survives_loss(world, node, Domain::Node))
}

/// Whether a quorum, half of each load balancer's nodes and a worker remain without the failure domain of `node`.
fn survives_loss(world: &SwarmWorld, node: &Node, kind: Domain) -> bool {
    let lost = node.domain(kind);
    let is_lost = |node: &Node| node.domain(kind) == lost;
    let topology = &world.topology;
    let (members, members_lost) = count(topology.with_role(Role::ControlPlane), is_lost);
    let (workers, workers_lost) = count(topology.with_role(Role::Worker), is_lost);
    let mut balancers = topology.manifest.spec.load_balancers.iter();
    (members == 0 || members_lost * 2 < members)
        && (workers == 0 || workers_lost < workers)
        && balancers.all(|balancer| {
            let (all, lost) = count(topology.load_balancer_nodes(balancer), is_lost);
            lost * 2 <= all && lost < all
        })
}

/// Returns the number of nodes and the number of lost nodes.
fn count<'a>(
    nodes: impl Iterator<Item = &'a Node>,
    is_lost: impl Fn(&Node) -> bool,
) -> (usize, usize) {
    nodes.fold((0, 0), |(all, lost), node| {
        (all + 1, lost + usize::from(is_lost(node)))
    })
}

impl SwarmWorld {
    /// Returns the name of a node in scenarios: `pool/number`.
    pub(super) fn label(&self, node: &Node) -> String {
        format!("{}/{}", self.topology.pool_name(node), node.number)
    }
}
