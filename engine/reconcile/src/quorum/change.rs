//! Changes of etcd's membership, and how many failures a membership tolerates.
//!
//! This module only counts. [`super::allow_change`] decides whether a change may be made.

use quorate_model::call::MemberView;
use quorate_model::resource::ResourceId;
use serde::{Deserialize, Serialize};
use std::fmt;

/// A change of etcd's membership. Members are identified by their machines.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MemberChange {
    /// A learner joins.
    AddLearner(ResourceId),
    /// A learner becomes a voter.
    Promote(ResourceId),
    /// The member transfers its leadership to another member.
    MoveLeader(ResourceId),
    /// A member is removed.
    Remove(ResourceId),
    /// A member restarts, and is briefly unavailable.
    Restart(ResourceId),
}

impl MemberChange {
    /// The machine whose member changes.
    #[must_use]
    pub fn machine(&self) -> &ResourceId {
        match self {
            Self::AddLearner(id)
            | Self::Promote(id)
            | Self::MoveLeader(id)
            | Self::Remove(id)
            | Self::Restart(id) => id,
        }
    }

    /// Whether the membership already reflects this change. A learner that was added but has never started still needs
    /// the change.
    #[must_use]
    pub fn is_applied(&self, members: &[MemberView]) -> bool {
        let member = self.member(members);
        match self {
            Self::AddLearner(_) => member.is_some_and(|m| m.started),
            Self::Promote(_) => member.is_some_and(|m| !m.learner),
            Self::MoveLeader(_) => !member.is_some_and(|m| m.leader),
            Self::Remove(_) => member.is_none(),
            Self::Restart(_) => false,
        }
    }

    /// Whether the change reduces the number of voters that may fail.
    #[must_use]
    pub fn lowers_tolerance(&self, members: &[MemberView]) -> bool {
        let after = FailureTolerance::after(self, members);
        after.spare_voters() < FailureTolerance::of(members).spare_voters()
    }

    pub(super) fn member<'a>(&self, members: &'a [MemberView]) -> Option<&'a MemberView> {
        let machine = self.machine();
        members.iter().find(|member| member.machine == *machine)
    }
}

/// How many voters may fail before quorum is lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailureTolerance {
    /// The number of voters.
    pub voters: u32,
    /// The number of healthy voters.
    pub healthy: u32,
}

impl FailureTolerance {
    /// The failure tolerance of a membership.
    #[must_use]
    pub fn of(members: &[MemberView]) -> Self {
        let voters = members.iter().filter(|member| !member.learner);
        Self {
            voters: voters.clone().count() as u32,
            healthy: voters.filter(|member| member.healthy).count() as u32,
        }
    }

    /// The failure tolerance of a membership once a change is made.
    #[must_use]
    pub fn after(change: &MemberChange, members: &[MemberView]) -> Self {
        let current = Self::of(members);
        let Some(member) = change.member(members) else {
            return current;
        };
        let healthy = u32::from(member.healthy);
        match change {
            MemberChange::Promote(_) if member.learner => Self {
                voters: current.voters + 1,
                healthy: current.healthy + healthy,
            },
            MemberChange::Remove(_) if !member.learner => Self {
                voters: current.voters - 1,
                healthy: current.healthy - healthy,
            },
            MemberChange::Promote(_)
            | MemberChange::Remove(_)
            | MemberChange::AddLearner(_)
            | MemberChange::MoveLeader(_)
            | MemberChange::Restart(_) => current,
        }
    }

    /// Returns the number of healthy voters beyond a quorum. It is negative if the quorum is lost.
    #[must_use]
    pub fn spare_voters(self) -> i64 {
        i64::from(self.healthy) - i64::from(super::quorum(self.voters))
    }
}

/// Formats as `2/3, tolerates 0`.
impl fmt::Display for FailureTolerance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { voters, healthy } = self;
        match self.spare_voters() {
            spare if spare < 0 => write!(f, "{healthy}/{voters}, no quorum"),
            spare => write!(f, "{healthy}/{voters}, tolerates {spare}"),
        }
    }
}
