//! What clients of a workload should see in the simulated world, by a row of the failure table.

use crate::failures::impact::ImpactLevel;
use crate::failures::{ClusterImpact, WorkloadImpact};
use quorate_manifest::manifest::{Workload, WorkloadNeed};

/// Whether a workload answers, and the share of good requests that shows it, in millionths. `None` if
/// that depends on the order in which nodes are found dead.
pub(super) fn expected_answers(
    all: &[Workload],
    impact: &ClusterImpact,
    at: usize,
) -> Option<(bool, u64)> {
    let needs = all[at].all_needs(all);
    let called = |other: &usize| needs.iter().any(|need| all[*other].is(*need));
    let on_the_way: Vec<usize> = (0..all.len()).filter(called).chain([at]).collect();
    // With fewer pods than it needs a workload may still answer all requests.
    let all_answer = |placed: fn(&WorkloadImpact) -> u32| {
        on_the_way.iter().all(|at| {
            let pods = placed(&impact.workloads[*at]);
            let traffic = all[*at].limited_traffic(all);
            pods >= all[*at].quorum().unwrap_or(0)
                && traffic.map_or(pods > 0, |traffic| traffic.is_answered_by(pods))
        })
    };
    let reads = |need: &WorkloadNeed<'_>| matches!(need, WorkloadNeed::Api | WorkloadNeed::Etcd);
    let can_read = impact.has_quorum() || !needs.iter().any(reads);
    let served = &impact.workloads[at];
    let answers = |placed| {
        served.level != ImpactLevel::Down || served.reachable && can_read && all_answer(placed)
    };
    let at_worst = answers(|served| served.placed);
    let at_best = answers(|served| served.placed_at_best);
    // Without writes to etcd Kubernetes does not notice dead pods: their requests fail, and of each
    // workload on the way the share of living pods remains.
    let living = |share: u64, at: &usize| share / u64::from(all[*at].replicas.max(1));
    let enough = if impact.has_quorum() {
        500_000
    } else {
        on_the_way.iter().fold(500_000, living)
    };
    (at_worst == at_best).then_some((at_worst, enough))
}
