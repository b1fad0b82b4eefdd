//! The impact of a loss on all parts of a cluster, with its workloads and their volumes.

use super::builtin_addons::builtin_impacts;
use super::cluster_dns::cluster_dns_impact;
use super::impact::{self, ImpactLevel};
use super::volume_impact::volume_impacts;
use super::{ClusterImpact, WorkloadImpact};
use crate::design::{Design, LostParts};
use crate::placement::{Aftermath, PodPlacement};
use quorate_manifest::manifest::{Workload, WorkloadNeed};

/// The impact of a loss. `aftermaths` has the outcome for each order in which the lost nodes may be detected.
pub(super) fn cluster_impact(
    design: &Design,
    lost: &LostParts,
    before: &PodPlacement,
    aftermaths: &[Aftermath],
) -> ClusterImpact {
    let ingress = impact::ingress_impact(design, lost);
    let (has_quorum, lost_pods) = (impact::can_replace_pods(design, lost), before.pods_on(lost));
    let specs = &design.manifest.spec.workloads;
    let workloads = specs.iter().enumerate().map(|(at, workload)| {
        let replication = workload.data.and_then(|data| data.replication);
        let lost_count = lost_pods[at] as u32;
        let failover = replication.filter(|_| lost_count > 0);
        let mut outcomes: Vec<_> = aftermaths
            .iter()
            .map(|it| pods_after(before, &it.placement, at))
            .collect();
        outcomes.sort_unstable();
        let ((running, moved), (placed_at_best, _)) = (outcomes[0], outcomes[outcomes.len() - 1]);
        // Without an etcd quorum, no replica can be promoted, so a database that may have lost its primary counts as
        // having no pods.
        let placed = running * u32::from(has_quorum || failover.is_none());
        let entry_name = workload
            .traffic
            .as_ref()
            .map(|traffic| traffic.through.as_str());
        let entry = ingress
            .iter()
            .find(|entry| Some(entry.name.as_str()) == entry_name);
        let needs = workload.needed_pods(specs);
        let pod_level = match placed {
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
            stuck: lost_count * u32::from(before.input.pods_stay(at)),
            refusal: aftermaths.iter().find_map(|it| it.refusal(at)),
            reachable: entry.is_none_or(|entry| entry.level != ImpactLevel::Down),
            missing_needs: Vec::new(),
            failover,
            level: entry.map_or(pod_level, |entry| pod_level.max(entry.level)),
        }
    });
    let after = &aftermaths[0].placement;
    let states: Vec<_> = before.volumes.iter().map(|it| after.state(it)).collect();
    ClusterImpact {
        etcd: impact::remaining_quorum(design, lost),
        api: impact::api_impact(design, lost),
        cluster_dns: cluster_dns_impact(design, lost, before),
        builtin_addons: builtin_impacts(design, lost),
        workloads: propagate_outages(specs, workloads.collect(), has_quorum),
        volumes: volume_impacts(specs, &states),
        ceph_monitors: after.ceph_monitors(),
        ingress,
    }
}

/// Marks a workload as down if a dependency is down. Pods need no entry point to reach each other or the API.
fn propagate_outages(
    workloads: &[Workload],
    mut impacts: Vec<WorkloadImpact>,
    has_quorum: bool,
) -> Vec<WorkloadImpact> {
    for (at, workload) in workloads.iter().enumerate() {
        let name_if_down = |need: WorkloadNeed<'_>| match need {
            WorkloadNeed::Api => (!has_quorum).then(|| "api".to_owned()),
            WorkloadNeed::Etcd => (!has_quorum).then(|| "etcd".to_owned()),
            WorkloadNeed::Workload(name) => {
                let dependency = impacts.iter().find(|impact| impact.workload == name)?;
                (dependency.placed < dependency.needs).then(|| name.to_owned())
            }
        };
        let needs = workload.all_needs(workloads).into_iter();
        let missing_needs: Vec<String> = needs.filter_map(name_if_down).collect();
        if !missing_needs.is_empty() {
            impacts[at].level = ImpactLevel::Down;
            impacts[at].missing_needs = missing_needs;
        }
    }
    impacts
}

/// The number of a workload's pods that run after the loss, and how many of them had to move.
fn pods_after(before: &PodPlacement, after: &PodPlacement, workload: usize) -> (u32, u32) {
    let (old_nodes, new_nodes) = (&before.pods[workload], &after.pods[workload]);
    after
        .running_pods(workload)
        .fold((0, 0), |(placed, moved), pod| {
            (
                placed + 1,
                moved + u32::from(old_nodes[pod.id] != new_nodes[pod.id]),
            )
        })
}
