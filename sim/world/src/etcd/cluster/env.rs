//! The interface between an etcd cluster and the other models: its env, its events, and the notes that it reports.

use super::MembershipResult;
use crate::etcd::log::{LogIndex, Term};
use crate::etcd::member_id::MemberId;
use crate::etcd::message::RaftMessage;
use quorate_manifest::time::{Span, Time};

/// A timer or a message. The world queues it and passes it to [`SimEtcd::handle`](super::SimEtcd::handle).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EtcdEvent {
    /// A member's clock ticks.
    Tick(MemberLife),
    /// A message arrives at its receiver.
    Deliver {
        /// The receiver's [`MemberLife::number`] when the message was sent.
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

/// One run of a member's process, from start to stop. Timers from earlier runs are ignored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemberLife {
    /// The member.
    pub member: MemberId,
    /// A counter that increases each time the process starts.
    pub number: u16,
}

/// The services that the cluster needs from the rest of the world: time, network and disks.
pub trait EtcdEnv {
    /// The current time.
    fn now(&self) -> Time;

    /// Passes `event` to [`SimEtcd::handle`](super::SimEtcd::handle) after `delay`.
    fn after(&mut self, delay: Span, event: EtcdEvent);

    /// The latency of a message that is sent now. `None` means that the path is cut, which breaks the connection. A
    /// lost packet that TCP retransmits only adds latency.
    fn message_delay(&mut self, from: MemberId, to: MemberId) -> Option<Span>;

    /// Whether two members accept each other's certificates when one dials the other.
    fn trusts(&self, _one: MemberId, _other: MemberId) -> bool {
        true
    }

    /// How long the member's disk takes to sync a write that starts now.
    fn fsync_delay(&mut self, member: MemberId) -> Span;

    /// Reports an event to the other models.
    fn note(&mut self, note: EtcdNote);
}

/// An event that the cluster reports to the other models.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EtcdNote {
    /// A member's process has started.
    Started(MemberId),
    /// A member's process has exited, for any reason.
    Stopped(MemberId),
    /// A member's process was paused.
    Paused(MemberId),
    /// A paused process runs again.
    Resumed(MemberId),
    /// A member requests votes or pre-votes.
    Campaigns {
        /// The candidate.
        member: MemberId,
        /// The term it campaigns for.
        term: Term,
        /// Whether the member requests pre-votes rather than votes.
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
    /// A log entry was committed for the first time, along with all entries before it.
    Committed {
        /// The entry's index.
        index: LogIndex,
        /// The member that committed it first.
        by: MemberId,
    },
    /// The cluster's configuration changed: the first member has applied the change.
    Configured {
        /// The number of voters now.
        voters: u8,
        /// The number of learners now.
        learners: u8,
    },
    /// The result of a write, as its client sees it.
    Completed {
        /// The number of the write.
        write: u64,
        /// The member at which the write was proposed.
        member: MemberId,
        /// Whether that member applied the write. If false, the write may still be applied.
        ok: bool,
    },
    /// The result of a membership request.
    Responded {
        /// The token that the caller passed with the request.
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
        /// Whether the connection is up.
        up: bool,
    },
    /// A safety guarantee of raft was violated: see [`SimEtcd::violations`](super::SimEtcd::violations).
    Violated,
}
