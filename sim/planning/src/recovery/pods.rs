//! The distribution of the time until lost pods are ready again. `quorate_impact` determines what each pod waits for;
//! this module adds the random parts: the phase of leases, the order of taints, and container start times.

use super::{DisplacedPod, InterruptedWorkload, LOSS_SAMPLES, RecoveryTimes};
use crate::design::{Design, LostParts};
use crate::failures::impact::{ImpactLevel, remaining_quorum};
use crate::placement::TaintOrder;
use quorate_impact::evaluator::PodOutcome;
use quorate_manifest::manifest::Role;
use quorate_manifest::time::Span;
use quorate_model::random::Seed;
use quorate_world::failover::DETECTION;
use quorate_world::kube::KubeSettings;
use std::collections::BTreeMap;

/// The time until the witnesses consider an unreachable machine lost.
const NODE_LOST_AFTER: Span = Span::from_secs(3);

/// An upper bound on a standard normal variate that is generated from 53 random bits.
const MAX_DEVIATIONS: f64 = 8.6;

/// Returns, for each simulated loss, when the last lost node is NotReady and its pods get no traffic. Returns `None` if
/// no lost node has pods, or if there is no quorum to detect the loss.
pub(super) fn detection_times(
    design: &Design,
    lost: &LostParts,
    p_controller_lost: f64,
    seed: Seed,
    name: &str,
) -> Option<Vec<Span>> {
    let lost_workers = design
        .nodes_with_role(Role::Worker)
        .filter(|at| !lost.spares(*at))
        .count();
    let quorum = remaining_quorum(design, lost)?;
    if lost_workers == 0 || quorum.level() == ImpactLevel::Down {
        return None;
    }
    let settings = KubeSettings::of(&design.manifest);
    let mut rng = seed.stream(name, "leases of nodes");
    let samples = (0..LOSS_SAMPLES).map(|_| {
        // The node controller may be lost as well. Another instance takes over when the leader lease has expired, and
        // then waits the whole grace period for every node.
        let controller_lost = rng.chance(p_controller_lost);
        let takeover = if controller_lost {
            let since_renewal = Span(rng.below(settings.timers.leader_retry.0));
            let retry = Span(rng.below(settings.timers.leader_retry.0));
            (settings.timers.leader_lease - since_renewal) + retry
        } else {
            Span::ZERO
        };
        let lease_age = (0..lost_workers)
            .map(|_| Span(rng.below(settings.lease.0)))
            .min();
        let lease_age = if controller_lost {
            Span::ZERO
        } else {
            lease_age.unwrap_or(Span::ZERO)
        };
        let monitor_wait = Span(rng.below(settings.timers.monitor.0));
        takeover + (settings.timers.grace - lease_age) + monitor_wait + settings.proxy_lag
    });
    Some(samples.collect())
}

/// Returns, for each simulated loss, when the first write of the failover agents has taken effect. `leaderless` has
/// etcd's time without a leader in each loss. Returns `None` without such agents.
fn first_write_times(
    design: &Design,
    leaderless: &[Option<Span>],
) -> Option<impl Iterator<Item = Span>> {
    design.manifest.spec.failover.filter(|it| it.endpoints)?;
    let lag = KubeSettings::of(&design.manifest).endpoint_removal_lag;
    let written = move |it: &Option<Span>| it.unwrap_or_default().max(DETECTION) + lag;
    Some(leaderless.iter().map(written))
}

/// Like `first_write_times`, but returns when kube-proxy has removed the lost pods from all Services.
pub(super) fn endpoint_removal_times(
    design: &Design,
    leaderless: &[Option<Span>],
) -> Option<Vec<Span>> {
    let first_writes = first_write_times(design, leaderless)?;
    let period = KubeSettings::of(&design.manifest).proxy_min_sync_period;
    Some(first_writes.map(|at| at + period).collect())
}

/// Like `first_write_times`, but returns when the agents have set the lost pods to not ready. They do that only for
/// pods that opt in.
pub(super) fn marking_times(design: &Design, leaderless: &[Option<Span>]) -> Option<Vec<Span>> {
    let first_writes = first_write_times(design, leaderless)?;
    Some(first_writes.map(|at| at.max(NODE_LOST_AFTER)).collect())
}

/// Returns the time until all moved pods are ready, or `None` if no pod moves.
pub(super) fn pod_recovery(
    design: &Design,
    detected: Option<&[Span]>,
    displaced: &[DisplacedPod],
    seed: Seed,
    name: &str,
) -> Option<RecoveryTimes> {
    let detected = detected.filter(|_| !displaced.is_empty())?;
    let settings = KubeSettings::of(&design.manifest);
    let mut rng = seed.stream(name, "pods start");
    // Among pods that start at the same time only the slowest counts, so one `exp` call is enough for all of them.
    let mut starts: Vec<Span> = Vec::new();
    let mut group_by_start = BTreeMap::new();
    let group = |pod: &DisplacedPod| {
        let start = pod.delay;
        *group_by_start.entry(start).or_insert_with(|| {
            starts.push(start);
            starts.len() - 1
        })
    };
    // A pod that starts much earlier than another is never the last to be ready.
    let cutoff =
        displaced.iter().map(|pod| pod.delay).max()? - start_time(MAX_DEVIATIONS, &settings);
    let late = displaced.iter().filter(|pod| pod.delay >= cutoff);
    let groups: Vec<usize> = late.map(group).collect();
    let samples = detected.iter().map(|detected| {
        let mut slowest = vec![f64::NEG_INFINITY; starts.len()];
        for group in &groups {
            slowest[*group] = rng.normal_at_least(slowest[*group]);
        }
        let ready = starts.iter().zip(slowest);
        let ready = ready.map(|(start, slowest)| *start + start_time(slowest, &settings));
        let last = ready.max().unwrap_or(Span::ZERO);
        *detected + settings.sync_lag + last
    });
    RecoveryTimes::of(samples.collect())
}

/// Returns the time until every workload has as many ready pods as it needs, or `None` if one never does.
pub(super) fn workload_recovery(
    design: &Design,
    base_order: &TaintOrder,
    detected: Option<&[Span]>,
    interrupted: &[InterruptedWorkload],
    seed: Seed,
    name: &str,
) -> Option<RecoveryTimes> {
    if interrupted.is_empty() {
        return RecoveryTimes::of(vec![Span::ZERO; LOSS_SAMPLES]);
    }
    let settings = KubeSettings::of(&design.manifest);
    let mut rng = seed.stream(name, "workloads recover");
    let (mut drawn_order, mut order_rng) =
        (base_order.clone(), seed.stream(name, "order of taints"));
    let samples = detected?.iter().map(|detected| {
        drawn_order.shuffle(&mut order_rng);
        let mut last = Span::ZERO;
        for workload in interrupted {
            let pods = workload.pods.iter();
            let ready = pods.map(|pod| {
                let start = pod.lease_expires.map_or(*detected, |it| it.min(*detected));
                let taint = |order: &TaintOrder| {
                    pod.tainted_node
                        .and_then(|it| order.delay(it))
                        .unwrap_or_default()
                };
                let delay = pod.delay + taint(&drawn_order) - taint(base_order);
                PodOutcome::Recovers(start + delay + start_time(rng.normal(), &settings))
            });
            let ready: Vec<PodOutcome> = ready.collect();
            last =
                last.max(PodOutcome::of_group(ready.iter().map(Some), workload.missing)?.time()?);
        }
        Some(settings.sync_lag + last)
    });
    RecoveryTimes::of(samples.collect::<Option<_>>()?)
}

/// How long a pod takes to start, at this number of standard deviations from the median.
fn start_time(deviations: f64, settings: &KubeSettings) -> Span {
    let factor = libm::exp(settings.start_sigma * deviations);
    Span((factor * settings.pod_start.0 as f64) as u64)
}
