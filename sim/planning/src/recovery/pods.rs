//! How long Kubernetes needs to replace the pods of lost nodes: leases, tolerations, new pods.

use super::{DisplacedPod, InterruptedWorkload, LOSSES, RecoveryTimes};
use crate::design::{Design, LostParts};
use crate::failures::impact::{ImpactLevel, remaining_quorum};
use crate::placement::held_back;
use quorate_engine::manifest::Role;
use quorate_engine::random::Seed;
use quorate_engine::time::Span;
use quorate_sim::failover::DETECTION;
use quorate_sim::kube::KubeSettings;
use std::collections::BTreeMap;

/// Until the witnesses count a silent machine as gone.
const UNTIL_GONE: Span = Span::from_secs(3);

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
        let takeover = match lost {
            true => {
                let since = Span(rng.below(times.leader_retry.0));
                let retry = Span(rng.below(times.leader_retry.0));
                (times.leader_lease - since) + retry
            }
            false => Span::ZERO,
        };
        let renewed = (0..workers).map(|_| Span(rng.below(times.lease.0))).min();
        let renewed = match lost {
            true => Span::ZERO,
            false => renewed.unwrap_or(Span::ZERO),
        };
        let look = Span(rng.below(times.monitor.0));
        takeover + (times.grace - renewed) + look + times.proxy_lag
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
    lost: &LostParts,
    gone: Option<&[Span]>,
    displaced: &[DisplacedPod],
    seed: Seed,
    name: &str,
) -> Option<RecoveryTimes> {
    let gone = gone.filter(|_| !displaced.is_empty())?;
    let times = KubeSettings::of(&design.manifest);
    let waits = eviction_delays(design, lost, &times);
    let mut rng = seed.stream(name, "pods start");
    // Of pods that start at the same time only the slowest counts, so one exponential is enough for
    // all of them.
    let mut begins: Vec<Span> = Vec::new();
    let mut known = BTreeMap::new();
    let group = |pod: &DisplacedPod| {
        let begin = start_delay(pod, &waits, &times);
        *known.entry(begin).or_insert_with(|| {
            begins.push(begin);
            begins.len() - 1
        })
    };
    let groups: Vec<usize> = displaced.iter().map(group).collect();
    let samples = gone.iter().map(|gone| {
        let mut slowest = vec![f64::NEG_INFINITY; begins.len()];
        for group in &groups {
            slowest[*group] = rng.normal().max(slowest[*group]);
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
    lost: &LostParts,
    gone: Option<&[Span]>,
    interrupted: &[InterruptedWorkload],
    seed: Seed,
    name: &str,
) -> Option<RecoveryTimes> {
    if interrupted.is_empty() {
        return RecoveryTimes::of(vec![Span::ZERO; LOSSES]);
    }
    let recovers = |workload: &InterruptedWorkload| workload.missing <= workload.pods.len();
    let gone = gone.filter(|_| interrupted.iter().all(recovers))?;
    let times = KubeSettings::of(&design.manifest);
    let waits = eviction_delays(design, lost, &times);
    let mut rng = seed.stream(name, "workloads recover");
    let samples = gone.iter().map(|gone| {
        let mut last = Span::ZERO;
        for workload in interrupted {
            let pods = workload.pods.iter();
            let ready = pods.map(|pod| {
                let begin = pod.lease_expires.map_or(*gone, |it| it.min(*gone));
                begin + start_delay(pod, &waits, &times) + start_time(rng.normal(), &times)
            });
            let mut ready: Vec<Span> = ready.collect();
            ready.sort_unstable();
            last = last.max(ready[workload.missing - 1]);
        }
        times.sync + last
    });
    RecoveryTimes::of(samples.collect())
}

/// How long a pod's new one waits for the taint of the lost node, the eviction, and its volume.
fn start_delay(pod: &DisplacedPod, waits: &BTreeMap<usize, Span>, times: &KubeSettings) -> Span {
    if pod.is_evicted_early {
        return Span::ZERO;
    }
    let detach = match pod.volume {
        true => times.force_detach + times.attach,
        false => Span::ZERO,
    };
    let toleration = pod.toleration.unwrap_or(times.toleration);
    waits.get(&pod.from).copied().unwrap_or(Span::ZERO) + toleration + detach
}

/// How long a pod takes to start, at this number of standard deviations from the median.
fn start_time(deviations: f64, times: &KubeSettings) -> Span {
    let factor = libm::exp(times.start_sigma * deviations);
    Span((factor * times.start.0 as f64) as u64)
}

/// How long each lost node waits for its NoExecute taint: a zone evicts one node after the other,
/// and more slowly if only some of its nodes are lost.
fn eviction_delays(
    design: &Design,
    lost: &LostParts,
    times: &KubeSettings,
) -> BTreeMap<usize, Span> {
    let mut zones = BTreeMap::<(&str, &str), Vec<usize>>::new();
    for (at, node) in design.nodes().iter().enumerate() {
        if node.has_role(Role::Worker) || node.has_role(Role::ControlPlane) {
            let zone = zones.entry((&node.region, &node.zone)).or_default();
            zone.push(at);
        }
    }
    let held = held_back(design, lost);
    let mut waits = BTreeMap::new();
    for nodes in zones.values() {
        let gone = || nodes.iter().filter(|at| !lost.leaves(**at));
        let count = gone().count();
        let partly = count < nodes.len()
            && count >= times.unhealthy_min
            && count * 100 >= nodes.len() * times.unhealthy_percent;
        let pace = if partly {
            times.secondary_eviction
        } else {
            times.eviction
        };
        let evicted = gone().filter(|at| !held.contains(at)).enumerate();
        waits.extend(evicted.map(|(turn, at)| (*at, pace.times(turn as u64))));
    }
    waits
}
