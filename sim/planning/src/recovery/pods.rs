//! The distribution of the times at which lost pods are back. `quorate_impact` says what each pod waits
//! for; this adds what is random: the phase of leases, the order of taints, and the start of a container.

use super::{DisplacedPod, InterruptedWorkload, LOSSES, RecoveryTimes};
use crate::design::{Design, LostParts};
use crate::failures::impact::{ImpactLevel, remaining_quorum};
use crate::placement::TaintOrder;
use quorate_impact::evaluator::Fate;
use quorate_manifest::manifest::Role;
use quorate_manifest::time::Span;
use quorate_model::random::Seed;
use quorate_world::failover::DETECTION;
use quorate_world::kube::KubeSettings;
use std::collections::BTreeMap;

/// Until the witnesses count a silent machine as gone.
const UNTIL_GONE: Span = Span::from_secs(3);

/// No normal random number that is made from 53 bits is larger.
const MOST_DEVIATIONS: f64 = 8.6;

/// For each simulated loss: when the last lost node is NotReady and its pods get no traffic. None
/// if no lost node has pods, or there is no quorum to notice it.
pub(super) fn detection_times(
    design: &Design,
    lost: &LostParts,
    controllers_lost: f64,
    seed: Seed,
    name: &str,
) -> Option<Vec<Span>> {
    let workers = design
        .nodes_with_role(Role::Worker)
        .filter(|at| !lost.leaves(*at))
        .count();
    let quorum = remaining_quorum(design, lost)?;
    if workers == 0 || quorum.level() == ImpactLevel::Down {
        return None;
    }
    let times = KubeSettings::of(&design.manifest);
    let mut rng = seed.stream(name, "leases of nodes");
    let samples = (0..LOSSES).map(|_| {
        // The controller for nodes may be lost as well: another one takes over when its lease has
        // expired, and then waits the whole grace period for every node.
        let lost = rng.chance(controllers_lost);
        let takeover = if lost {
            let since = Span(rng.below(times.timers.leader_retry.0));
            let retry = Span(rng.below(times.timers.leader_retry.0));
            (times.timers.leader_lease - since) + retry
        } else {
            Span::ZERO
        };
        let renewed = (0..workers).map(|_| Span(rng.below(times.lease.0))).min();
        let renewed = if lost {
            Span::ZERO
        } else {
            renewed.unwrap_or(Span::ZERO)
        };
        let look = Span(rng.below(times.timers.monitor.0));
        takeover + (times.timers.grace - renewed) + look + times.proxy_lag
    });
    Some(samples.collect())
}

/// For each time without a leader of etcd: when failover agents have taken the lost pods out of their Services. None
/// without such agents.
pub(super) fn withdrawal_times(design: &Design, gaps: &[Option<Span>]) -> Option<Vec<Span>> {
    design.manifest.spec.failover.filter(|it| it.endpoints)?;
    let lag = KubeSettings::of(&design.manifest).withdrawal_lag;
    let written = gaps
        .iter()
        .map(|gap| gap.unwrap_or_default().max(DETECTION));
    Some(written.map(|at| at + lag).collect())
}

/// The same until they have marked the lost pods that ask for it as not ready.
pub(super) fn marking_times(design: &Design, gaps: &[Option<Span>]) -> Option<Vec<Span>> {
    let withdrawn = withdrawal_times(design, gaps)?;
    Some(withdrawn.into_iter().map(|at| at.max(UNTIL_GONE)).collect())
}

/// Until all moved pods are ready. None if no pod moves.
pub(super) fn pod_recovery(
    design: &Design,
    gone: Option<&[Span]>,
    displaced: &[DisplacedPod],
    seed: Seed,
    name: &str,
) -> Option<RecoveryTimes> {
    let gone = gone.filter(|_| !displaced.is_empty())?;
    let times = KubeSettings::of(&design.manifest);
    let mut rng = seed.stream(name, "pods start");
    // Of pods that start at the same time only the slowest counts, so one exponential is enough for
    // all of them.
    let mut begins: Vec<Span> = Vec::new();
    let mut known = BTreeMap::new();
    let group = |pod: &DisplacedPod| {
        let begin = pod.delay;
        *known.entry(begin).or_insert_with(|| {
            begins.push(begin);
            begins.len() - 1
        })
    };
    // A pod that begins much earlier than another one is never the last.
    let from = displaced.iter().map(|pod| pod.delay).max()? - start_time(MOST_DEVIATIONS, &times);
    let late = displaced.iter().filter(|pod| pod.delay >= from);
    let groups: Vec<usize> = late.map(group).collect();
    let samples = gone.iter().map(|gone| {
        let mut slowest = vec![f64::NEG_INFINITY; begins.len()];
        for group in &groups {
            slowest[*group] = rng.normal_at_least(slowest[*group]);
        }
        let ready = begins.iter().zip(slowest);
        let ready = ready.map(|(begin, slowest)| *begin + start_time(slowest, &times));
        let last = ready.max().unwrap_or(Span::ZERO);
        *gone + times.sync + last
    });
    RecoveryTimes::of(samples.collect())
}

/// Until every workload has as many ready pods as it needs. None if one never has.
pub(super) fn workload_recovery(
    design: &Design,
    assumed: &TaintOrder,
    gone: Option<&[Span]>,
    interrupted: &[InterruptedWorkload],
    seed: Seed,
    name: &str,
) -> Option<RecoveryTimes> {
    if interrupted.is_empty() {
        return RecoveryTimes::of(vec![Span::ZERO; LOSSES]);
    }
    let times = KubeSettings::of(&design.manifest);
    let mut rng = seed.stream(name, "workloads recover");
    let (mut drawn, mut orders) = (assumed.clone(), seed.stream(name, "order of taints"));
    let samples = gone?.iter().map(|gone| {
        drawn.shuffle(&mut orders);
        let mut last = Span::ZERO;
        for workload in interrupted {
            let pods = workload.pods.iter();
            let ready = pods.map(|pod| {
                let begin = pod.lease_expires.map_or(*gone, |it| it.min(*gone));
                let taint = |order: &TaintOrder| {
                    pod.tainted_node
                        .and_then(|it| order.delay(it))
                        .unwrap_or_default()
                };
                let delay = pod.delay + taint(&drawn) - taint(assumed);
                Fate::Back(begin + delay + start_time(rng.normal(), &times))
            });
            let ready: Vec<Fate> = ready.collect();
            last = last.max(Fate::of_group(ready.iter().map(Some), workload.missing)?.time()?);
        }
        Some(times.sync + last)
    });
    RecoveryTimes::of(samples.collect::<Option<_>>()?)
}

/// How long a pod takes to start, at this number of standard deviations from the median.
fn start_time(deviations: f64, times: &KubeSettings) -> Span {
    let factor = libm::exp(times.start_sigma * deviations);
    Span((factor * times.start.0 as f64) as u64)
}
