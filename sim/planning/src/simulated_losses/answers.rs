//! What clients of a workload should see in the simulated world, by a row of the failure table.

use crate::failures::ClusterImpact;
use crate::failures::impact::ImpactLevel;
use quorate_engine::manifest::{Workload, WorkloadNeed};

/// Whether a workload answers, and the share of good requests that shows it, in millionths.
pub(super) fn expected_answers(all: &[Workload], impact: &ClusterImpact, at: usize) -> (bool, u64) {
    let needs = all[at].all_needs(all);
    let called = |other: &usize| needs.iter().any(|need| all[*other].is(*need));
    let on_the_way: Vec<usize> = (0..all.len()).filter(called).chain([at]).collect();
    // With fewer pods than it needs a workload may still answer all requests.
    let is_answered = |at: &usize| {
        let pods = impact.workloads[*at].placed;
        let traffic = all[*at].limited_traffic(all);
        traffic.map_or(pods > 0, |traffic| traffic.is_answered_by(pods))
    };
    let reads = |need: &WorkloadNeed<'_>| matches!(need, WorkloadNeed::Api | WorkloadNeed::Etcd);
    let can_read = impact.has_quorum() || !needs.iter().any(reads);
    let served = &impact.workloads[at];
    let answers = served.level != ImpactLevel::Down
        || served.reachable && can_read && on_the_way.iter().all(is_answered);
    // Without writes to etcd Kubernetes does not notice dead pods: their requests fail, and of each
    // workload on the way the share of living pods remains.
    let living = |share: u64, at: &usize| share / u64::from(all[*at].replicas.max(1));
    let enough = match impact.has_quorum() {
        true => 500_000,
        false => on_the_way.iter().fold(500_000, living),
    };
    (answers, enough)
}
