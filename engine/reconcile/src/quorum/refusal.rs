//! Why a membership change is refused, with the numbers and a remedy.

use quorate_model::etcd_version::EtcdVersion;
use quorate_model::resource::ResourceId;

/// Why a change of etcd's membership must not be made now.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MembershipRefusal {
    /// Quorum is lost, so no change is possible.
    #[error(
        "{healthy} of {voters} voters are healthy and a quorum is {needed}, so etcd cannot \
         commit any change: bring members back, or restore from a snapshot"
    )]
    NoQuorum {
        /// All voters.
        voters: u32,
        /// Healthy voters.
        healthy: u32,
        /// Voters in a quorum.
        needed: u32,
    },
    /// Only a learner can be promoted.
    #[error("{machine} is not a member: add it as a learner first")]
    NotAMember {
        /// The machine.
        machine: ResourceId,
    },
    /// etcd accepts only one learner at a time (`DefaultMaxLearners` = 1).
    #[error(
        "{learner} is still a learner, and etcd {version} allows only one: promote or remove it \
         first"
    )]
    LearnerInFlight {
        /// The existing learner.
        learner: ResourceId,
        /// The version of etcd.
        version: EtcdVersion,
    },
    /// This version of etcd adds a member only while every voter is connected.
    #[error(
        "etcd {version} adds a member only while every voter is connected, and {healthy} of \
         {voters} are: wait for the others, or remove a failed member first"
    )]
    VoterDisconnected {
        /// Voters.
        voters: u32,
        /// Voters that have been connected for at least 5 s.
        healthy: u32,
        /// The version of etcd.
        version: EtcdVersion,
    },
    /// The healthy voters would be no quorum while the new member counts as a voter but has not joined yet.
    #[error(
        "with the new member there are {voters_after} voters and a quorum is {needed}, but only \
         {healthy} are healthy until it has joined: wait for the others, or remove a failed \
         member first"
    )]
    NoQuorumDuringJoin {
        /// Voters with the new member.
        voters_after: u32,
        /// The quorum size after the change.
        needed: u32,
        /// Healthy voters without the new member.
        healthy: u32,
    },
    /// Too many members have never started.
    #[error(
        "{started} of {voters_after} voters would be started and a quorum is {needed}: start the \
         members that were added, or remove them"
    )]
    TooFewStarted {
        /// Voters after the change.
        voters_after: u32,
        /// Voters that have started at least once.
        started: u32,
        /// The quorum size after the change.
        needed: u32,
    },
    /// Too few healthy voters would remain.
    #[error(
        "without {machine}, {healthy_after} of {voters_after} voters would be healthy and a \
         quorum is {needed}: bring another member back first"
    )]
    QuorumWouldBreak {
        /// The machine of the member.
        machine: ResourceId,
        /// Voters after the change.
        voters_after: u32,
        /// Healthy voters after the change.
        healthy_after: u32,
        /// The quorum size after the change.
        needed: u32,
    },
    /// The last voter cannot be removed.
    #[error("{machine} is the last voter: removing it destroys the data; add another one first")]
    LastVoter {
        /// The machine.
        machine: ResourceId,
    },
    /// An unhealthy learner would become an unhealthy voter.
    #[error(
        "{machine} is not healthy: after its promotion, {healthy} of {voters_after} voters would \
         be healthy and a quorum is {needed}; wait until it has caught up, or remove it"
    )]
    LearnerUnhealthy {
        /// The machine.
        machine: ResourceId,
        /// Voters after the change.
        voters_after: u32,
        /// Healthy voters after the change.
        healthy: u32,
        /// The quorum size after the change.
        needed: u32,
    },
    /// Removing the leader causes an election.
    #[error(
        "{machine} is the etcd leader: move leadership to another voter first, or writes stop \
         for a while"
    )]
    IsLeader {
        /// The machine.
        machine: ResourceId,
    },
    /// No other voter can take over leadership.
    #[error(
        "no healthy voter besides {machine} can become the leader ({healthy} of {voters} \
         healthy): add one"
    )]
    NoSuccessor {
        /// The machine of the leader.
        machine: ResourceId,
        /// Voters.
        voters: u32,
        /// Healthy voters.
        healthy: u32,
    },
    /// The removal would leave the cluster at least two voters short of the number that the manifest declares. Being
    /// one voter short is allowed, because that is normal during a replacement.
    #[error(
        "removing {machine} leaves {voters_after} of the {declared} voters that the manifest \
         declares: add a member first, or ask for a scale-down"
    )]
    BelowDeclared {
        /// The machine of the member.
        machine: ResourceId,
        /// Voters after the change.
        voters_after: u32,
        /// Voters that the manifest declares.
        declared: u32,
    },
}
