//! The operator that promotes a database's replicas: which of its pods is the leader, and what it knows of the primary.

use crate::database::operator_takeover;
use crate::kube::PodId;
use quorate_manifest::manifest::Replication;
use quorate_manifest::time::{Span, Time};

#[derive(Debug, Clone)]
pub(super) struct DatabaseOperator {
    /// The name of the operator's workload.
    pub(super) workload: String,
    /// Whether the database's pods let failover agents mark them as not ready.
    pub(super) fast_failover: bool,
    /// Whether the agents have marked the primary as not ready.
    pub(super) is_primary_marked_unready: bool,
    /// The pod that holds the operator's Lease, and when the Lease was last renewed.
    leader: Option<(PodId, Time)>,
    /// How long after the last renewal another pod may become leader.
    takeover_delay: Span,
}

impl DatabaseOperator {
    pub(super) fn new(workload: &str, replication: &Replication) -> Self {
        Self {
            workload: workload.to_owned(),
            fast_failover: replication.fast_failover,
            is_primary_marked_unready: false,
            leader: None,
            takeover_delay: operator_takeover(replication),
        }
    }

    /// The holder of the Lease, if the Lease has expired.
    pub(super) fn expired_leader(&self, now: Time) -> Option<PodId> {
        let (pod, renewed) = self.leader?;
        (now >= renewed + self.takeover_delay).then_some(pod)
    }

    /// Updates the Lease, and returns whether there is a leader. `candidates` are the running pods that reach the API.
    pub(super) fn renew_lease(&mut self, now: Time, candidates: &[PodId]) -> bool {
        let leader = match self.leader {
            Some((pod, _)) if candidates.contains(&pod) => Some(pod),
            Some(_) if self.expired_leader(now).is_none() => None,
            _ => candidates.first().copied(),
        };
        self.leader = leader.map(|pod| (pod, now)).or(self.leader);
        leader.is_some()
    }
}
