//! `sometimes` assertions: states that some run of a search has to reach. Where none did, the search says
//! little about them.
//!
//! Must not know how a world notices them: `world/monitor/sometimes.rs` does.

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
    /// The guard or etcd refuses a change of membership.
    MembershipChangeRefused,
    /// A learner becomes a voter.
    VoterAdded,
    /// A member is removed.
    MemberRemoved,
    /// The orchestrator is killed between the intent of a change and its answer.
    OrchestratorKilledBeforeAnswer,
    /// A change gets no answer: it may be made or not.
    ChangeWithoutAnswer,
    /// A provider has no machines left while a lost one is replaced.
    StockOutInReplacement,
    /// A node is lost while its pods are led away.
    NodeLostInDrain,
    /// A load balancer has no backend left.
    NoBackendLeft,
    /// A volume takes no writes.
    VolumeUnwritable,
    /// A machine is lost while the storage copies data.
    MachineLostInRebuild,
    /// The orchestrator dies or a node reboots right before a change of a procedure.
    ProcedureInterrupted,
}

impl Sometimes {
    /// All of them.
    pub const ALL: [Self; 14] = [
        Self::LeaderLostInMembershipChange,
        Self::LearnerLost,
        Self::QuorumLost,
        Self::MembershipChangeRefused,
        Self::VoterAdded,
        Self::MemberRemoved,
        Self::OrchestratorKilledBeforeAnswer,
        Self::ChangeWithoutAnswer,
        Self::StockOutInReplacement,
        Self::NodeLostInDrain,
        Self::NoBackendLeft,
        Self::VolumeUnwritable,
        Self::MachineLostInRebuild,
        Self::ProcedureInterrupted,
    ];

    /// What happens, for people.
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
            Self::OrchestratorKilledBeforeAnswer => {
                "Quorate is killed after it records a change and before the response arrives"
            }
            Self::ChangeWithoutAnswer => "a change gets no response, so its outcome is unknown",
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
