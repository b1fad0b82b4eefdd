//! What an etcd cluster needs of the rest of the world, and what it reports to it.

use super::MembershipResult;
use crate::etcd::log::{LogIndex, Term};
use crate::etcd::member_id::MemberId;
use crate::etcd::message::RaftMessage;
use quorate_manifest::time::{Span, Time};

/// A timer or a message; the world's queue keeps it and passes it to
/// [`SimEtcd::handle`](super::SimEtcd::handle).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EtcdEvent {
    /// A member's clock ticks.
    Tick(MemberLife),
    /// A message arrives at its receiver.
    Deliver {
        /// The start of the receiver that it was sent to.
        life: u16,
        /// The message.
        message: RaftMessage,
    },
    /// A member's disk has completed a write.
    Written(MemberLife),
    /// A member dials a broken stream again.
    Dial {
        /// Sending end.
        from: MemberId,
        /// Receiving end.
        to: MemberId,
    },
    /// A member checks whether its idle streams still work.
    Probe(MemberLife),
}

const _: () = assert!(size_of::<EtcdEvent>() <= 32, "events are copied a lot");

/// One run of a member's process, from start to stop. Timers of earlier runs are void.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemberLife {
    /// The member.
    pub member: MemberId,
    /// The number of the start.
    pub number: u16,
}

/// What the cluster needs of the rest of the world: time, network and disks.
pub trait EtcdEnv {
    /// The current time.
    fn now(&self) -> Time;

    /// Passes `event` to [`SimEtcd::handle`](super::SimEtcd::handle) after `delay`.
    fn after(&mut self, delay: Span, event: EtcdEvent);

    /// How long a message takes from one member to another if it is sent now; `None` if the path is
    /// cut, which breaks the connection. A lost packet that TCP repeats is only a longer delay.
    fn message_delay(&mut self, from: MemberId, to: MemberId) -> Option<Span>;

    /// Whether two members accept each other's certificates when one dials the other.
    fn trusts(&self, _one: MemberId, _other: MemberId) -> bool {
        true
    }

    /// How long the member's disk takes to make a write durable that begins now.
    fn fsync_delay(&mut self, member: MemberId) -> Span;

    /// Reports an event to the other models.
    fn note(&mut self, note: EtcdNote);
}

/// An event of the cluster for the other models.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EtcdNote {
    /// A member's process has started.
    Started(MemberId),
    /// A member's process has ended, for any reason.
    Stopped(MemberId),
    /// A member's process stands still.
    Paused(MemberId),
    /// A paused process runs again.
    Resumed(MemberId),
    /// A member asks for votes, or with `pre` for pre-votes.
    Campaigns {
        /// The candidate.
        member: MemberId,
        /// The term it campaigns for.
        term: Term,
        /// It is a pre-vote.
        pre: bool,
    },
    /// A member was elected leader.
    Leads {
        /// The leader.
        member: MemberId,
        /// Its term.
        term: Term,
    },
    /// A leader has stepped down.
    SteppedDown {
        /// The former leader.
        member: MemberId,
        /// Its term now.
        term: Term,
    },
    /// A member follows a leader.
    Follows {
        /// The follower.
        member: MemberId,
        /// Its leader.
        leader: MemberId,
        /// The term.
        term: Term,
    },
    /// A member no longer knows a leader.
    LostLeader {
        /// The member.
        member: MemberId,
        /// Its term now.
        term: Term,
    },
    /// A log position was committed for the first time, with all positions before it.
    Committed {
        /// The position.
        index: LogIndex,
        /// The member that committed it first.
        by: MemberId,
    },
    /// The cluster's configuration changed: the first member has applied it.
    Configured {
        /// The number of voters now.
        voters: u8,
        /// The number of learners now.
        learners: u8,
    },
    /// The result of a write, as its client sees it.
    Completed {
        /// The write.
        write: u64,
        /// The member it was proposed at.
        member: MemberId,
        /// It was applied there. If false, it may be applied all the same.
        ok: bool,
    },
    /// The result of a membership request.
    Answered {
        /// The caller's number of the request.
        token: u64,
        /// The result.
        outcome: MembershipResult,
    },
    /// A connection between two members came up or broke in one direction.
    Linked {
        /// Sending end.
        from: MemberId,
        /// Receiving end.
        to: MemberId,
        /// It is up.
        up: bool,
    },
    /// A guarantee of raft is broken: see [`SimEtcd::violations`](super::SimEtcd::violations).
    Violated,
}
