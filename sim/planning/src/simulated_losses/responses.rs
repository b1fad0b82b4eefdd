//! The responses that a workload's clients should get in simulation, according to a row of the failure table.

use crate::failures::impact::ImpactLevel;
use crate::failures::{ClusterImpact, WorkloadImpact};
use quorate_manifest::manifest::{Workload, WorkloadNeed};

/// Returns whether a workload responds, and the share of successful requests (in millionths) above which it counts as
/// responding. Returns `None` if that depends on the order in which dead nodes are detected.
pub(super) fn expected_responses(
    workloads: &[Workload],
    impact: &ClusterImpact,
    at: usize,
) -> Option<(bool, u64)> {
    let needs = workloads[at].all_needs(workloads);
    let is_called = |other: &usize| needs.iter().any(|need| workloads[*other].satisfies(*need));
    let call_chain: Vec<usize> = (0..workloads.len()).filter(is_called).chain([at]).collect();
    // A workload may still serve all requests with fewer pods than it needs.
    let all_respond = |placed: fn(&WorkloadImpact) -> u32| {
        call_chain.iter().all(|at| {
            let pods = placed(&impact.workloads[*at]);
            let traffic = workloads[*at].limited_traffic(workloads);
            pods >= workloads[*at].quorum().unwrap_or(0)
                && traffic.map_or(pods > 0, |traffic| traffic.is_served_by(pods))
        })
    };
    let is_control_plane =
        |need: &WorkloadNeed<'_>| matches!(need, WorkloadNeed::Api | WorkloadNeed::Etcd);
    let can_read = impact.has_quorum() || !needs.iter().any(is_control_plane);
    let predicted = &impact.workloads[at];
    let responds = |placed| {
        predicted.level != ImpactLevel::Down
            || predicted.reachable && can_read && all_respond(placed)
    };
    let responds_at_worst = responds(|predicted| predicted.placed);
    let responds_at_best = responds(|predicted| predicted.placed_at_best);
    // Without writes to etcd, Kubernetes does not detect dead pods and requests to them fail. Each workload in the call
    // chain then passes on only the share of its running pods.
    let surviving_share =
        |share: u64, at: &usize| share / u64::from(workloads[*at].replicas.max(1));
    let threshold = if impact.has_quorum() {
        500_000
    } else {
        call_chain.iter().fold(500_000, surviving_share)
    };
    (responds_at_worst == responds_at_best).then_some((responds_at_worst, threshold))
}
