//! Read-only accessors for a member's state.

use super::{CorruptLog, RaftMember, RaftRole};
use crate::etcd::log::{LogIndex, RaftLog, Term};
use crate::etcd::member_id::{MemberConfig, MemberId};
use crate::etcd::progress::FollowerProgress;

impl RaftMember {
    /// The member's ID.
    #[must_use]
    pub fn id(&self) -> MemberId {
        self.id
    }

    /// The member's role.
    #[must_use]
    pub fn role(&self) -> RaftRole {
        self.role
    }

    /// The current term.
    #[must_use]
    pub fn term(&self) -> Term {
        self.term
    }

    /// The leader that the member knows.
    #[must_use]
    pub fn leader(&self) -> Option<MemberId> {
        self.leader
    }

    /// The vote cast in the current term.
    #[must_use]
    pub fn vote(&self) -> Option<MemberId> {
        self.vote
    }

    /// The commit index.
    #[must_use]
    pub fn committed(&self) -> LogIndex {
        self.committed
    }

    /// The index of the last applied entry.
    #[must_use]
    pub fn applied(&self) -> LogIndex {
        self.applied
    }

    /// Whether an entry is committed and on disk, but not applied.
    #[must_use]
    pub fn has_unapplied(&self) -> bool {
        self.applied < self.committed.min(self.persisted)
    }

    /// The member's log.
    #[must_use]
    pub fn log(&self) -> &RaftLog {
        &self.log
    }

    /// The last applied configuration.
    #[must_use]
    pub fn config(&self) -> MemberConfig {
        self.config
    }

    /// The current election timeout in ticks.
    #[must_use]
    pub fn timeout(&self) -> u32 {
        self.timeout
    }

    /// The ticks until the member campaigns if it receives nothing; 0 for a leader.
    #[must_use]
    pub fn ticks_to_campaign(&self) -> u32 {
        match self.role {
            RaftRole::Leader => 0,
            RaftRole::Follower | RaftRole::PreCandidate | RaftRole::Candidate => {
                self.timeout.saturating_sub(self.election_elapsed)
            }
        }
    }

    /// The leader's view of `peer`; `None` unless this member is the leader and `peer` is in its configuration.
    #[must_use]
    pub fn progress(&self, peer: MemberId) -> Option<&FollowerProgress> {
        (self.role == RaftRole::Leader && self.config.all().contains(peer))
            .then(|| &self.peers[peer.index()])
    }

    /// Set if the log has lost committed entries. The caller must then stop the member.
    #[must_use]
    pub fn corrupt_log(&self) -> Option<CorruptLog> {
        self.corrupt_log
    }
}
