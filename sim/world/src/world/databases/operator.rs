//! The operator that promotes the replicas of a database: which of its pods leads, and what it knows of the primary.

use crate::database::operator_takeover;
use crate::kube::PodId;
use quorate_manifest::manifest::Replication;
use quorate_manifest::time::{Span, Time};

#[derive(Debug, Clone)]
pub(super) struct DatabaseOperator {
    /// The name of its workload.
    pub(super) workload: String,
    /// The database's pods let failover agents mark them as not ready.
    pub(super) is_told_early: bool,
    /// The agents have marked the primary.
    pub(super) is_told: bool,
    /// The pod that holds its Lease, and when that was last renewed.
    leader: Option<(PodId, Time)>,
    /// How long after that another pod may lead.
    takeover: Span,
}

impl DatabaseOperator {
    pub(super) fn new(workload: &str, replication: &Replication) -> Self {
        Self {
            workload: workload.to_owned(),
            is_told_early: replication.fast_failover,
            is_told: false,
            leader: None,
            takeover: operator_takeover(replication),
        }
    }

    /// The holder of its Lease, if that has expired.
    pub(super) fn expired_leader(&self, now: Time) -> Option<PodId> {
        let (pod, renewed) = self.leader?;
        (now >= renewed + self.takeover).then_some(pod)
    }

    /// Whether one of its pods leads now. `able` are those that run and reach the API.
    pub(super) fn works(&mut self, now: Time, able: &[PodId]) -> bool {
        let leader = match self.leader {
            Some((pod, _)) if able.contains(&pod) => Some(pod),
            Some(_) if self.expired_leader(now).is_none() => None,
            _ => able.first().copied(),
        };
        self.leader = leader.map(|pod| (pod, now)).or(self.leader);
        leader.is_some()
    }
}
