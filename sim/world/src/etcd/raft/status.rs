//! What others may know of a member.

use super::{CorruptLog, RaftMember, RaftRole};
use crate::etcd::log::{LogIndex, RaftLog, Term};
use crate::etcd::member_id::{MemberConfig, MemberId};
use crate::etcd::progress::FollowerProgress;

impl RaftMember {
    /// Its id.
    #[must_use]
    pub fn id(&self) -> MemberId {
        self.id
    }

    /// Its role.
    #[must_use]
    pub fn role(&self) -> RaftRole {
        self.role
    }

    /// Its term.
    #[must_use]
    pub fn term(&self) -> Term {
        self.term
    }

    /// The leader it knows.
    #[must_use]
    pub fn leader(&self) -> Option<MemberId> {
        self.leader
    }

    /// The vote it gave in its term.
    #[must_use]
    pub fn vote(&self) -> Option<MemberId> {
        self.vote
    }

    /// Its commit index.
    #[must_use]
    pub fn committed(&self) -> LogIndex {
        self.committed
    }

    /// The last position that it has applied.
    #[must_use]
    pub fn applied(&self) -> LogIndex {
        self.applied
    }

    /// Whether an entry is committed and on disk, but not applied.
    #[must_use]
    pub fn has_unapplied(&self) -> bool {
        self.applied < self.committed.min(self.persisted)
    }

    /// Its log.
    #[must_use]
    pub fn log(&self) -> &RaftLog {
        &self.log
    }

    /// The configuration it has applied.
    #[must_use]
    pub fn config(&self) -> MemberConfig {
        self.config
    }

    /// The current election timeout in ticks.
    #[must_use]
    pub fn timeout(&self) -> u32 {
        self.timeout
    }

    /// Ticks until it campaigns if it receives nothing; 0 for a leader.
    #[must_use]
    pub fn ticks_to_campaign(&self) -> u32 {
        match self.role {
            RaftRole::Leader => 0,
            RaftRole::Follower | RaftRole::PreCandidate | RaftRole::Candidate => {
                self.timeout.saturating_sub(self.elapsed)
            }
        }
    }

    /// The leader's view of another member; `None` unless this member leads and knows it.
    #[must_use]
    pub fn progress(&self, of: MemberId) -> Option<&FollowerProgress> {
        (self.role == RaftRole::Leader && self.config.all().contains(of))
            .then(|| &self.peers[of.index()])
    }

    /// Set if its log has lost committed entries: the caller must stop it.
    #[must_use]
    pub fn corrupt_log(&self) -> Option<CorruptLog> {
        self.corrupt_log
    }
}
