//! Selects the nodes whose loss is worth simulating. A *stake* is something that the loss of a node interrupts, such as
//! a workload. For each stake, the selection includes a node whose loss has the worst impact on it.

use crate::run::forecast::{LossForecast, WorkloadImpact, machine_name};
use quorate_manifest::manifest::{Manifest, Workload};
use quorate_model::domains::mesh_relay_nodes;
use quorate_model::topology::Topology;
use quorate_reconcile::engine::settled_inputs;
use quorate_world::recording::{ClusterFact, MemberState};
use quorate_world::world::SimWorld;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Something that the loss of a node can interrupt. [`LossForecast`] predicts impacts only for `Workload`.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Stake {
    /// The volumes of one workload or of Ceph, if they have no spare replica.
    Volumes(String),
    /// The primary of this database.
    Primary(String),
    /// The traffic that this node relays.
    Relay(String),
    EtcdLeader,
    /// The workload at this index, if it goes down or its clients are affected.
    Workload(usize),
}

/// Returns the nodes to simulate, worst first, each with the greatest impact for which it was selected.
pub(super) fn worst_nodes(
    world: &SimWorld,
    manifest: &Arc<Manifest>,
    candidates: &BTreeSet<String>,
    forecast: &mut LossForecast<'_>,
) -> Vec<(String, WorkloadImpact)> {
    let workloads = &manifest.spec.workloads;
    let serves_users = |workload: &Workload| {
        let mut frontends = workloads.iter().filter(|it| it.traffic.is_some());
        frontends.any(|frontend| frontend.reaches(workloads, |it| it.name == workload.name))
    };
    let has_users: Vec<bool> = workloads.iter().map(serves_users).collect();
    let mut impacts = BTreeMap::<Stake, BTreeMap<&str, WorkloadImpact>>::new();
    for node in candidates {
        for (at, impact) in forecast.impacts(node) {
            if impact.outage.is_some() || has_users[at] {
                let by_node = impacts.entry(Stake::Workload(at)).or_default();
                by_node.insert(node, impact);
            }
        }
    }
    for (stake, node) in critical_machines(world).into_iter().chain(relays(manifest)) {
        if let Some(node) = candidates.get(&node) {
            let by_node = impacts.entry(stake).or_default();
            by_node.insert(node, WorkloadImpact::default());
        }
    }
    cover(impacts.into_values())
}

/// Returns the machines that host the etcd leader, a database primary, or a replica that its volume cannot spare.
fn critical_machines(world: &SimWorld) -> Vec<(Stake, String)> {
    let facts = world.facts(&[], None).into_iter();
    let leaders = facts.filter_map(|fact| match fact {
        ClusterFact::Member(machine, MemberState::Leader) => Some((Stake::EtcdLeader, machine)),
        ClusterFact::Pods(pod, _) if pod.is_primary => {
            Some((Stake::Primary(pod.workload), pod.machine?))
        }
        _ => None,
    });
    let leaders = leaders.map(|(stake, machine)| (stake, world.machine_label(machine).to_owned()));
    let mut stakes: Vec<(Stake, String)> = leaders.collect();
    for volume in world.data_view().volumes {
        if volume.replicas.len() <= volume.needed.max(1) as usize {
            // The claims of a workload differ only in their last number.
            let owner = volume.claims.first().and_then(|it| it.rsplit_once('-'));
            let owner = owner.map_or(volume.name.as_str(), |(owner, _)| owner);
            stakes.extend(volume.replicas.iter().map(|replica| {
                let machine = machine_name(replica.machine.as_str());
                (Stake::Volumes(owner.to_owned()), machine.to_owned())
            }));
        }
    }
    stakes
}

fn relays(manifest: &Arc<Manifest>) -> Vec<(Stake, String)> {
    let Ok(topology) = Topology::resolve(manifest, &settled_inputs(manifest)) else {
        return Vec::new();
    };
    let pairs = mesh_relay_nodes(&topology).into_iter();
    let names = pairs.map(|it| machine_name(topology.nodes[it.relay_node].id.as_str()));
    let relays = names.map(|name| (Stake::Relay(name.to_owned()), name.to_owned()));
    relays.collect()
}

/// A greedy set cover: takes the remaining stake with the worst impact and, among the nodes that cause this impact,
/// selects the one that also covers the most other stakes.
fn cover<'a>(
    stakes: impl Iterator<Item = BTreeMap<&'a str, WorkloadImpact>>,
) -> Vec<(String, WorkloadImpact)> {
    let remaining = stakes.filter_map(|mut impacts| {
        let worst = impacts.values().max()?.clone();
        impacts.retain(|_, impact| *impact == worst);
        Some((worst, BTreeSet::from_iter(impacts.into_keys())))
    });
    let mut remaining: Vec<(WorkloadImpact, BTreeSet<&str>)> = remaining.collect();
    remaining.sort_by(|one, other| other.0.cmp(&one.0));
    let mut chosen = Vec::new();
    while let Some((impact, nodes)) = remaining.first() {
        let covered = |node: &&str| remaining.iter().filter(|it| it.1.contains(node)).count();
        let best = nodes.iter().copied().min_by_key(|it| Reverse(covered(it)));
        let best = best.expect("some node has the worst harm");
        chosen.push((best.to_owned(), impact.clone()));
        remaining.retain(|(_, nodes)| !nodes.contains(best));
    }
    chosen
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_impact::evaluator::PodOutcome;
    use quorate_manifest::time::Span;

    #[test]
    fn each_stake_gets_one_of_its_worst_nodes_and_the_longest_outage_comes_first() {
        let stake = |outages: &[(&'static str, u64)]| {
            let impact = |seconds| WorkloadImpact {
                outage: Some(PodOutcome::Recovers(Span::from_secs(seconds))),
                pods: 1,
            };
            BTreeMap::from_iter(outages.iter().map(|(node, it)| (*node, impact(*it))))
        };
        let stakes = [
            stake(&[("a/1", 10), ("a/2", 20)]),
            stake(&[("a/1", 90), ("a/3", 90)]),
            stake(&[("a/3", 5), ("a/4", 5)]),
        ];
        let chosen = cover(stakes.into_iter());
        let names: Vec<&str> = chosen.iter().map(|it| it.0.as_str()).collect();
        assert_eq!(names, ["a/3", "a/2"]);
    }
}
