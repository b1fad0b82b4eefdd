//! The impact of a loss on all parts of a cluster, with its workloads and their volumes.

use super::cluster_dns::cluster_dns_impact;
use super::impact::{self, ImpactLevel};
use super::volume_impact::volume_impacts;
use super::{ClusterImpact, WorkloadImpact};
use crate::design::{Design, LostParts};
use crate::placement::PodPlacement;
use quorate_engine::manifest::{Workload, WorkloadNeed};

/// The impact of a loss, over all orders in which pods may be placed again.
pub(super) fn cluster_impact(
    design: &Design,
    lost: &LostParts,
    before: &PodPlacement,
    afters: &[&PodPlacement],
) -> ClusterImpact {
    let ingress = impact::ingress_impact(design, lost);
    let reacts =
        impact::remaining_quorum(design, lost).is_none_or(|etcd| etcd.level() != ImpactLevel::Down);
    let all = &design.manifest.spec.workloads;
    let workloads = all.iter().enumerate().map(|(at, workload)| {
        let replication = workload.data.and_then(|data| data.replication);
        let nodes = before.pods[at].iter().flatten();
        let hit = nodes.filter(|node| !lost.leaves(**node)).count() as u32;
        let failover = replication.filter(|_| hit > 0);
        let (placed, placed_at_best, moved) = match reacts {
            true => {
                let ways = || {
                    afters.iter().map(|after| {
                        pods_after(
                            before,
                            after,
                            at,
                            design.manifest.spec.evicts_early() && workload.is_evicted_early(),
                        )
                    })
                };
                let (placed, moved) = ways().min().expect("there is a placement after the loss");
                (placed, ways().max().map_or(placed, |(best, _)| best), moved)
            }
            false => {
                // Without writes to etcd no pod moves, and no replica takes the place of a lost primary.
                let stay = before.pods_left(afters[0], lost, at);
                (stay * u32::from(failover.is_none()), stay, 0)
            }
        };
        let through = workload
            .traffic
            .as_ref()
            .map(|traffic| traffic.through.as_str());
        let entry = ingress
            .iter()
            .find(|entry| Some(entry.name.as_str()) == through);
        let needs = workload.needed_pods(all);
        let own = match placed {
            placed if placed < needs => ImpactLevel::Down,
            placed if placed < workload.replicas => ImpactLevel::Degraded,
            _ => ImpactLevel::Unaffected,
        };
        WorkloadImpact {
            workload: workload.name.clone(),
            replicas: workload.replicas,
            needs,
            placed,
            placed_at_best,
            placed_typically: placed,
            moved,
            stuck: hit * u32::from(before.pods_stay(at)),
            reachable: entry.is_none_or(|entry| entry.level != ImpactLevel::Down),
            lacks: Vec::new(),
            failover,
            level: entry.map_or(own, |entry| own.max(entry.level)),
        }
    });
    let (states, ceph_monitors) = before.volumes_after(design, lost);
    ClusterImpact {
        etcd: impact::remaining_quorum(design, lost),
        api: impact::api_impact(design, lost),
        cluster_dns: cluster_dns_impact(design, lost),
        workloads: with_needs(all, workloads.collect(), reacts),
        volumes: volume_impacts(all, &states),
        ceph_monitors,
        ingress,
    }
}

/// Takes down the workloads that lack something that they call. Pods reach each other and the API
/// without an entry point.
fn with_needs(
    all: &[Workload],
    mut impacts: Vec<WorkloadImpact>,
    has_quorum: bool,
) -> Vec<WorkloadImpact> {
    for (at, workload) in all.iter().enumerate() {
        let lacking = |need: WorkloadNeed<'_>| match need {
            WorkloadNeed::Api => (!has_quorum).then(|| "api".to_owned()),
            WorkloadNeed::Etcd => (!has_quorum).then(|| "etcd".to_owned()),
            WorkloadNeed::Workload(name) => {
                let called = impacts.iter().find(|served| served.workload == name)?;
                (called.placed < called.needs).then(|| name.to_owned())
            }
        };
        let needs = workload.all_needs(all).into_iter();
        let lacks: Vec<String> = needs.filter_map(lacking).collect();
        if !lacks.is_empty() {
            impacts[at].level = ImpactLevel::Down;
            impacts[at].lacks = lacks;
        }
    }
    impacts
}

/// The pods of a workload that run, and how many of them had to move. Pods on nodes from which
/// nothing is evicted count as missing, even if there is room for them.
fn pods_after(
    before: &PodPlacement,
    after: &PodPlacement,
    workload: usize,
    is_evicted_early: bool,
) -> (u32, u32) {
    let (mut placed, mut moved) = (0, 0);
    for (number, was) in before.pods[workload].iter().enumerate() {
        if !is_evicted_early && was.is_some_and(|node| after.held_back.contains(&node)) {
            continue;
        }
        if after.is_running(workload, number) {
            placed += 1;
            moved += u32::from(after.pods[workload][number] != *was);
        }
    }
    (placed, moved)
}
