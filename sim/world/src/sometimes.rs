//! `sometimes` assertions: states that some run of a search has to reach. If no run reaches a state, the search has not
//! tested how Quorate behaves in that state.
//!
//! This module only lists the states; `world/monitor/sometimes.rs` detects them.

use serde::{Deserialize, Serialize};

/// A state that some run has to reach.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Sometimes {
    /// etcd loses its leader while its membership changes.
    LeaderLostInMembershipChange,
    /// A learner is lost before it becomes a voter.
    LearnerLost,
    /// Too few voters are healthy for a quorum.
    QuorumLost,
    /// The quorum guard or etcd refuses a change of membership.
    MembershipChangeRefused,
    /// A learner becomes a voter.
    VoterAdded,
    /// A member is removed.
    MemberRemoved,
    /// The orchestrator is killed after it has recorded a change in its journal, and before the response arrives.
    #[serde(rename = "orchestrator-killed-before-answer")]
    OrchestratorKilledBeforeResponse,
    /// A change gets no response, so it may or may not have been made.
    #[serde(rename = "change-without-answer")]
    ChangeWithoutResponse,
    /// A provider is out of capacity while a lost machine is replaced.
    StockOutInReplacement,
    /// A node is lost while it is drained.
    NodeLostInDrain,
    /// A load balancer has no backend left.
    NoBackendLeft,
    /// A volume is not writable.
    VolumeUnwritable,
    /// A machine is lost while the storage copies data.
    MachineLostInRebuild,
    /// The orchestrator dies or a node reboots just before a procedure makes a change.
    ProcedureInterrupted,
}

impl Sometimes {
    /// All states.
    pub const ALL: [Self; 14] = [
        Self::LeaderLostInMembershipChange,
        Self::LearnerLost,
        Self::QuorumLost,
        Self::MembershipChangeRefused,
        Self::VoterAdded,
        Self::MemberRemoved,
        Self::OrchestratorKilledBeforeResponse,
        Self::ChangeWithoutResponse,
        Self::StockOutInReplacement,
        Self::NodeLostInDrain,
        Self::NoBackendLeft,
        Self::VolumeUnwritable,
        Self::MachineLostInRebuild,
        Self::ProcedureInterrupted,
    ];

    /// A human-readable description of the state.
    #[must_use]
    pub fn text(self) -> &'static str {
        match self {
            Self::LeaderLostInMembershipChange => {
                "etcd loses its leader in the middle of a membership change"
            }
            Self::LearnerLost => "an etcd learner is lost before it becomes a voter",
            Self::QuorumLost => "etcd loses its quorum",
            Self::MembershipChangeRefused => "a membership change is refused as unsafe",
            Self::VoterAdded => "a new etcd member becomes a voter",
            Self::MemberRemoved => "an etcd member is removed",
            Self::OrchestratorKilledBeforeResponse => {
                "Quorate is killed after it records a change and before the response arrives"
            }
            Self::ChangeWithoutResponse => "a change gets no response, so its outcome is unknown",
            Self::StockOutInReplacement => {
                "a provider is out of capacity while a lost machine is replaced"
            }
            Self::NodeLostInDrain => "a node is lost while it is drained",
            Self::NoBackendLeft => "a load balancer has no backend left",
            Self::VolumeUnwritable => "a volume is not writable",
            Self::MachineLostInRebuild => "a machine is lost while the storage copies data",
            Self::ProcedureInterrupted => "the work on a node is interrupted between two changes",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn states_are_listed_once_and_keep_their_names() {
        let all = BTreeSet::from(Sometimes::ALL);
        assert_eq!(all.len(), Sometimes::ALL.len());
        let texts: BTreeSet<&str> = Sometimes::ALL.map(Sometimes::text).into();
        assert_eq!(texts.len(), Sometimes::ALL.len());
        let name = serde_json::to_value(Sometimes::StockOutInReplacement).unwrap();
        assert_eq!(
            name, "stock-out-in-replacement",
            "reports and corpora have it"
        );
    }
}
