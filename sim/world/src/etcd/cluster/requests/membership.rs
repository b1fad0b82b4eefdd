//! Membership requests, their results, and the rules that they are checked against.

use crate::etcd::member_id::{ConfigChange, MemberConfig, MemberId, MemberSet};
use crate::etcd::version::EtcdRelease;

/// A request to change the membership or the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MembershipRequest {
    /// Change the configuration.
    Change(ConfigChange),
    /// Transfer leadership to this voter. Only the leader accepts this request.
    MoveLeader(MemberId),
}

/// Why a request was refused, or failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum MembershipError {
    /// The member is stopped or paused.
    #[error("the member does not respond")]
    NoResponse,
    /// `ErrIDExists`.
    #[error("it is a member already")]
    Exists,
    /// `ErrIDNotFound`.
    #[error("it is not a member")]
    NotFound,
    /// `ErrMemberNotLearner`.
    #[error("it is not a learner")]
    NotLearner,
    /// `ErrLearnerNotReady`: the learner has less than 90 % of the leader's log.
    #[error("the learner has not caught up with the leader")]
    LearnerNotReady,
    /// `ErrTooManyLearners`.
    #[error("there is a learner already")]
    TooManyLearners,
    /// `ErrUnhealthy`: not enough members are connected.
    #[error("the cluster is not healthy enough")]
    Unhealthy,
    /// `ErrNotEnoughStartedMembers`.
    #[error("too few members are started")]
    NotEnoughStarted,
    /// `ErrNotLeader`.
    #[error("it is not the leader")]
    NotLeader,
    /// `ErrBadLeaderTransferee`.
    #[error("it cannot become leader")]
    BadTransferee,
    /// Forbidden by our own policy, which is stricter than etcd's.
    #[error("forbidden by policy")]
    Policy,
    /// `ErrTimeout`: it is unknown whether the change will take effect. Also returned if the member died.
    #[error("timed out")]
    TimedOut,
}

/// The result of a membership request.
pub type MembershipResult = Result<(), MembershipError>;

/// The state that a member checks a change of membership against.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MembershipView {
    /// The etcd release of the member.
    pub version: EtcdRelease,
    /// The member that checks the change.
    pub member: MemberId,
    /// The member's last applied configuration.
    pub config: MemberConfig,
    /// The member itself and the voters that it has been connected to for at least 5 s.
    pub connected: MemberSet,
    /// Voters that were ever up ("started"), as far as the cluster knows.
    pub started: MemberSet,
    /// Whether the member is the target of the change, or is connected to the target.
    pub target_connected: bool,
}

/// The rules by which etcd accepts a change of membership; they depend on the version.
pub trait MembershipRules {
    /// Whether the change may be proposed.
    ///
    /// # Errors
    /// The reason, as one of etcd's errors.
    fn check(&self, change: ConfigChange, view: &MembershipView) -> MembershipResult;
}

impl<F: Fn(ConfigChange, &MembershipView) -> MembershipResult> MembershipRules for F {
    fn check(&self, change: ConfigChange, view: &MembershipView) -> MembershipResult {
        self(change, view)
    }
}
