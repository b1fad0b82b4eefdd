//! How long the cluster needs to recover from a loss, and which data is permanently lost.
//!
//! Each part is simulated thousands of times by the rules of the simulated world: etcd's leader election by the etcd
//! model, the rest by the world's timers (health checks, TTLs, leases, tolerations). That takes milliseconds.
//! Interactions between the parts are not included; `quorate report --simulate` shows the results of a full simulation
//! beside these estimates.

mod client_access;
mod data;
mod leader;
mod pods;

pub use data::{LostEtcdData, RestoreSource};
pub use leader::Elections;

use crate::design::{Design, LostParts};
use crate::placement::TaintOrder;
use quorate_manifest::time::Span;
use quorate_model::random::Seed;
use schemars::JsonSchema;
use serde::Serialize;

/// The number of simulated losses for each table row. With this many, 20 samples are above the 99th percentile.
pub const LOSS_SAMPLES: usize = 2_000;

/// The distribution of a time over all instants at which the loss may happen, in seconds.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Times")]
pub struct RecoveryTimes {
    /// Median.
    pub p50: f64,
    /// 90th percentile.
    pub p90: f64,
    /// 99th percentile.
    pub p99: f64,
}

impl RecoveryTimes {
    /// Computes the percentiles of unsorted samples. Returns `None` if there are no samples.
    #[must_use]
    pub fn of(mut samples: Vec<Span>) -> Option<Self> {
        // The nearest-rank method, so the result is always one of the samples.
        let mut percentile = |share: f64| {
            let rank = libm::ceil(share * samples.len() as f64) as usize;
            let index = rank.saturating_sub(1);
            if index >= samples.len() {
                return None;
            }
            let (_, span, _) = samples.select_nth_unstable(index);
            Some(span.0 as f64 / 1e9)
        };
        Some(Self {
            p50: percentile(0.5)?,
            p90: percentile(0.9)?,
            p99: percentile(0.99)?,
        })
    }

    /// Returns the distribution of the later of two times, assuming that both are long in the same losses.
    fn at_least(self, other: Self) -> Self {
        Self {
            p50: self.p50.max(other.p50),
            p90: self.p90.max(other.p90),
            p99: self.p99.max(other.p99),
        }
    }

    /// Returns the distribution shifted by a fixed delay.
    fn delayed_by(self, delay: Span) -> Self {
        let delay = delay.0 as f64 / 1e9;
        Self {
            p50: self.p50 + delay,
            p90: self.p90 + delay,
            p99: self.p99 + delay,
        }
    }
}

/// Times after a loss. None: it does not happen, or never ends without help.
#[derive(Debug, Clone, Copy, PartialEq, Default, Serialize, JsonSchema)]
#[schemars(rename = "Recovery")]
pub struct LossRecovery {
    /// The share of these losses in which etcd's leader is lost; the others have no election.
    pub leader_lost: f64,
    /// Until etcd commits again, if its leader was lost.
    pub leader: Option<RecoveryTimes>,
    /// Until a write through the API's entry point succeeds, for clients that try the next address.
    pub write: Option<RecoveryTimes>,
    /// Until no request of such clients fails or waits at an ingress.
    pub clean: Option<RecoveryTimes>,
    /// The same for clients that keep the address they were given. Without a health check of the
    /// DNS name it never ends.
    pub names: Option<RecoveryTimes>,
    /// The time until cluster DNS responds; 0 if each node runs its own CoreDNS pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster_dns: Option<RecoveryTimes>,
    /// Until every workload has as many ready pods as it needs, and every database a primary; 0 where
    /// enough are left.
    pub workloads: Option<RecoveryTimes>,
    /// Until all pods with a new node are ready.
    pub pods: Option<RecoveryTimes>,
    /// etcd's data that is lost if the lost members never come back.
    pub etcd_data: Option<LostEtcdData>,
}

/// A pod that moved from a lost node to another one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DisplacedPod {
    /// How long its replacement waits after the loss is detected: for the eviction, its volume, webhooks and probes.
    pub delay: Span,
    /// The node that must be tainted before the pod is evicted.
    pub tainted_node: Option<usize>,
    /// If the pod holds an operator's Lease: the time at which failover agents evict the pod, even from a Ready node.
    pub lease_expires: Option<Span>,
}

/// A workload that has fewer pods than it needs after the loss.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InterruptedWorkload {
    /// How many of `pods` must be ready before the workload is available again.
    pub missing: usize,
    /// The workload's pods that move to other nodes.
    pub pods: Vec<DisplacedPod>,
}

/// A database in which a replica has to take over.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostPrimary {
    /// The duration of the failover.
    pub failover: Span,
    /// The operator that promotes the replica, if any. The failover starts once the operator runs and knows of the
    /// loss.
    pub operator: Option<PromotingOperator>,
}

/// A database's operator during a loss.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PromotingOperator {
    /// Whether the operator learns of the loss from failover agents, and not only from Kubernetes.
    pub is_notified_early: bool,
    /// The time until another pod can take the operator's leader election Lease. Zero if the operator has lost no pod;
    /// any lost pod may have been its leader.
    pub takeover: Span,
    /// The operator's own workload, if too few of its pods are left.
    pub interrupted: Option<InterruptedWorkload>,
}

/// The impact of a loss on pods.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PodLosses {
    /// The order of node taints on which the `delay` of each displaced pod is based.
    pub taints: TaintOrder,
    /// All pods that move; empty if their recovery time is not requested.
    pub displaced: Vec<DisplacedPod>,
    /// Workloads with too few pods.
    pub interrupted: Vec<InterruptedWorkload>,
    /// The databases that lost a pod, which may have been the primary.
    pub failovers: Vec<LostPrimary>,
    /// CoreDNS, if it has too few pods. `None` if it does not recover or does not exist.
    pub cluster_dns: Option<Vec<InterruptedWorkload>>,
}

/// Simulates the loss of `lost` at random instants. The random draws depend only on `seed` and `loss_name`, so they are
/// the same for the same loss in another design.
#[must_use]
pub fn recovery(
    design: &Design,
    elections: &mut Elections,
    lost: &LostParts,
    losses: &PodLosses,
    loss_name: &str,
    seed: Seed,
) -> LossRecovery {
    let leader = elections.leader_loss(design, lost, seed);
    let leader_lost = leader.share;
    let mut rng = seed.stream(loss_name, "leader is lost");
    let leaderless: Vec<_> = (0..LOSS_SAMPLES).map(|_| leader.draw(&mut rng)).collect();
    let detected = pods::detection_times(design, lost, leader_lost, seed, loss_name);
    let detected = detected.as_deref();
    // Failover agents do not remove the last pods of a Service from its endpoints, so their faster reaction counts only
    // if no workload is interrupted.
    let endpoints_removed = detected.filter(|_| losses.interrupted.is_empty());
    let endpoints_removed =
        endpoints_removed.and_then(|_| pods::endpoint_removal_times(design, &leaderless));
    let traffic_stopped = endpoints_removed.as_deref().or(detected);
    let until_ready = |interrupted: &[InterruptedWorkload]| {
        pods::workload_recovery(
            design,
            &losses.taints,
            detected,
            interrupted,
            seed,
            loss_name,
        )
    };
    let until_primary = |database: &LostPrimary| {
        let start = match &database.operator {
            Some(operator) => {
                let marked_not_ready =
                    pods::marking_times(design, &leaderless).filter(|_| operator.is_notified_early);
                let notified =
                    RecoveryTimes::of(marked_not_ready.or(detected.map(<[Span]>::to_vec))?)?;
                notified
                    .at_least(RecoveryTimes::of(vec![operator.takeover])?)
                    .at_least(until_ready(operator.interrupted.as_slice())?)
            }
            None => RecoveryTimes::of(vec![Span::ZERO])?,
        };
        Some(start.delayed_by(database.failover))
    };
    LossRecovery {
        leader_lost,
        leader: RecoveryTimes::of(leaderless.iter().copied().flatten().collect()),
        write: client_access::first_write(design, lost, &leaderless, seed, loss_name),
        clean: client_access::ingress_recovery(design, lost, traffic_stopped, seed, loss_name),
        names: client_access::dns_recovery(design, lost, seed, loss_name),
        cluster_dns: losses.cluster_dns.as_deref().and_then(until_ready),
        workloads: until_ready(&losses.interrupted).and_then(|ready| {
            let mut databases = losses.failovers.iter();
            databases.try_fold(ready, |times, it| Some(times.at_least(until_primary(it)?)))
        }),
        pods: pods::pod_recovery(design, detected, &losses.displaced, seed, loss_name),
        etcd_data: data::lost_etcd_data(design, lost, loss_name, seed),
    }
}
