//! How long the cluster needs to recover from a loss, and which data is lost for good.
//!
//! Each part is simulated thousands of times by the rules of the simulated world: etcd's leader by
//! the etcd model itself, the rest by its timers (health checks, TTLs, leases, tolerations). That
//! takes milliseconds. Effects of the parts on each other are not included; `quorate report
//! --simulate` shows the whole simulated world beside these results.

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

/// Simulated losses for each row of the table. 20 of them are above the 99th percentile.
pub const LOSSES: usize = 2_000;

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
    /// From samples in any order; none without samples.
    #[must_use]
    pub fn of(mut samples: Vec<Span>) -> Option<Self> {
        // The nearest rank: always one of the samples.
        let mut at = |share: f64| {
            let rank = libm::ceil(share * samples.len() as f64) as usize;
            let below = rank.saturating_sub(1);
            if below >= samples.len() {
                return None;
            }
            let (_, span, _) = samples.select_nth_unstable(below);
            Some(span.0 as f64 / 1e9)
        };
        Some(Self {
            p50: at(0.5)?,
            p90: at(0.9)?,
            p99: at(0.99)?,
        })
    }

    /// The distribution of whichever ends later, for times that are long in the same losses.
    fn at_least(self, other: Self) -> Self {
        Self {
            p50: self.p50.max(other.p50),
            p90: self.p90.max(other.p90),
            p99: self.p99.max(other.p99),
        }
    }

    /// The distribution if this time follows.
    fn and_then(self, more: Span) -> Self {
        let more = more.0 as f64 / 1e9;
        Self {
            p50: self.p50 + more,
            p90: self.p90 + more,
            p99: self.p99 + more,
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
    /// How long its replacement waits once the loss is noticed: for the eviction, its volume,
    /// webhooks and probes.
    pub delay: Span,
    /// The node whose taint it waits for.
    pub tainted_node: Option<usize>,
    /// When failover agents evict it if it holds an operator's Lease, even if its node is still Ready.
    pub lease_expires: Option<Span>,
}

/// A workload that the loss leaves fewer pods than it needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InterruptedWorkload {
    /// How many of `pods` have to be ready until it works again.
    pub missing: usize,
    /// Its pods that move.
    pub pods: Vec<DisplacedPod>,
}

/// A database in which a replica has to take over.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostPrimary {
    /// The time that this takes.
    pub failover: Span,
    /// If an operator does it, that time begins when the operator works and knows of the loss.
    pub operator: Option<PromotingOperator>,
}

/// The operator of a database in a loss.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PromotingOperator {
    /// Failover agents tell it of the loss, and not only Kubernetes.
    pub is_told_early: bool,
    /// Until its Lease is free again. Zero unless one of its pods is lost, which may have been its leader.
    pub takeover: Span,
    /// Its workload, if too few pods are left.
    pub interrupted: Option<InterruptedWorkload>,
}

/// What a loss does to pods.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PodLosses {
    /// The order of taints that the delays of pods assume.
    pub taints: TaintOrder,
    /// All pods that move; empty if their recovery time is not asked for.
    pub displaced: Vec<DisplacedPod>,
    /// Workloads with too few pods.
    pub interrupted: Vec<InterruptedWorkload>,
    /// The databases that lost a pod, which may have been the primary.
    pub failovers: Vec<LostPrimary>,
    /// CoreDNS, if it has too few pods. None: it does not come back, or there is none.
    pub cluster_dns: Option<Vec<InterruptedWorkload>>,
}

/// Simulates the loss of `lost` at random instants. The random events depend only on `seed` and
/// `name`, so the same loss in another design has the same ones.
#[must_use]
pub fn recovery(
    design: &Design,
    elections: &mut Elections,
    lost: &LostParts,
    losses: &PodLosses,
    name: &str,
    seed: Seed,
) -> LossRecovery {
    let leader = elections.leader_loss(design, lost, seed);
    let leader_lost = leader.share;
    let mut rng = seed.stream(name, "leader is lost");
    let gaps: Vec<_> = (0..LOSSES).map(|_| leader.draw(&mut rng)).collect();
    let gone = pods::detection_times(design, lost, leader_lost, seed, name);
    let gone = gone.as_deref();
    // The last pods of a Service stay in it.
    let withdrawn = gone.filter(|_| losses.interrupted.is_empty());
    let withdrawn = withdrawn.and_then(|_| pods::withdrawal_times(design, &gaps));
    let avoided = withdrawn.as_deref().or(gone);
    let until_ready = |interrupted: &[InterruptedWorkload]| {
        pods::workload_recovery(design, &losses.taints, gone, interrupted, seed, name)
    };
    let until_primary = |database: &LostPrimary| {
        let begin = match &database.operator {
            Some(operator) => {
                let early = pods::marking_times(design, &gaps).filter(|_| operator.is_told_early);
                let known = RecoveryTimes::of(early.or(gone.map(<[Span]>::to_vec))?)?;
                known
                    .at_least(RecoveryTimes::of(vec![operator.takeover])?)
                    .at_least(until_ready(operator.interrupted.as_slice())?)
            }
            None => RecoveryTimes::of(vec![Span::ZERO])?,
        };
        Some(begin.and_then(database.failover))
    };
    LossRecovery {
        leader_lost,
        leader: RecoveryTimes::of(gaps.iter().copied().flatten().collect()),
        write: client_access::first_write(design, lost, &gaps, seed, name),
        clean: client_access::ingress_recovery(design, lost, avoided, seed, name),
        names: client_access::name_recovery(design, lost, seed, name),
        cluster_dns: losses.cluster_dns.as_deref().and_then(until_ready),
        workloads: until_ready(&losses.interrupted).and_then(|ready| {
            let mut databases = losses.failovers.iter();
            databases.try_fold(ready, |times, it| Some(times.at_least(until_primary(it)?)))
        }),
        pods: pods::pod_recovery(design, gone, &losses.displaced, seed, name),
        etcd_data: data::lost_etcd_data(design, lost, name, seed),
    }
}
