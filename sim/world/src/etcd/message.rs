//! Messages between members: small values that are copied and never allocated.
//!
//! The kinds are those of etcd's `raftpb`, each with only the fields that it uses.

use super::log::{EntryId, EntryPayload, LogIndex, Term};
use super::member_id::MemberId;

/// One message between two members.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RaftMessage {
    /// The sender.
    pub from: MemberId,
    /// The receiver.
    pub to: MemberId,
    /// The sender's term, or the term for which it requests votes; unused in [`RaftMessageBody::Propose`].
    pub term: Term,
    /// The content.
    pub body: RaftMessageBody,
}

/// The content of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RaftMessageBody {
    /// The leader's heartbeat (MsgHeartbeat).
    Heartbeat {
        /// The index that the receiver may commit. It never exceeds the entries that the receiver is known to have.
        commit: LogIndex,
    },
    /// The response to a heartbeat (MsgHeartbeatResp).
    HeartbeatResponse,
    /// Entries with a commit index, or the commit index only (MsgApp).
    Append {
        /// The index before the first entry.
        prev: LogIndex,
        /// The term at that index.
        prev_term: Term,
        /// The leader's commit index.
        commit: LogIndex,
        /// The last entry sent, which identifies all entries before it; `None` if there are no entries.
        tip: Option<EntryId>,
    },
    /// The receiver has the leader's log up to `last` (MsgAppResp).
    AppendResponse {
        /// The last matching index; 0 if only the term matters.
        last: LogIndex,
    },
    /// The receiver has no matching entry at `prev` (MsgAppResp with Reject).
    AppendRejection {
        /// The index that was rejected.
        prev: LogIndex,
        /// The index that the leader should try next.
        hint: LogIndex,
        /// The receiver's term at that index.
        hint_term: Term,
    },
    /// A snapshot of the state up to an entry (MsgSnap).
    Snapshot {
        /// The last entry in the snapshot.
        tip: EntryId,
    },
    /// A request for a vote (MsgVote).
    Vote {
        /// The candidate's last log index.
        last: LogIndex,
        /// The term at that index.
        last_term: Term,
        /// Set for a leadership transfer: the receiver must not ignore the request even if it has a live leader.
        force: bool,
    },
    /// The response to a vote request (MsgVoteResp).
    VoteResponse {
        /// Whether the vote was granted.
        granted: bool,
    },
    /// A request for a pre-vote: whether the receiver would vote for the sender in `term`
    /// (MsgPreVote).
    PreVote {
        /// The candidate's last log index.
        last: LogIndex,
        /// The term at that index.
        last_term: Term,
    },
    /// The response to a pre-vote request (MsgPreVoteResp).
    PreVoteResponse {
        /// Whether the vote would be granted.
        granted: bool,
    },
    /// The leader asks the receiver to campaign at once (MsgTimeoutNow).
    TimeoutNow,
    /// A proposal that a follower forwards to the leader (MsgProp).
    Propose {
        /// The proposed content.
        payload: EntryPayload,
        /// The member at which the entry was proposed.
        proposer: MemberId,
    },
}

const _: () = assert!(
    size_of::<RaftMessage>() <= 28,
    "a message fits an event of 32 bytes"
);

impl RaftMessageBody {
    /// Whether it is a response. Responses of non-members are ignored, as in etcd's `node.run`.
    #[must_use]
    pub const fn is_response(&self) -> bool {
        match self {
            Self::HeartbeatResponse
            | Self::AppendResponse { .. }
            | Self::AppendRejection { .. }
            | Self::VoteResponse { .. }
            | Self::PreVoteResponse { .. } => true,
            Self::Heartbeat { .. }
            | Self::Append { .. }
            | Self::Snapshot { .. }
            | Self::Vote { .. }
            | Self::PreVote { .. }
            | Self::TimeoutNow
            | Self::Propose { .. } => false,
        }
    }
}
