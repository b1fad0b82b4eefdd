//! A member's state on disk: when the member has to write it, and how the member restarts from it.

use super::{RaftMember, RaftRole};
use crate::etcd::log::{EntryId, EntryTree, GENESIS, LogIndex, RaftLog, Term};
use crate::etcd::member_id::MemberId;
use crate::etcd::message::RaftMessage;

/// The state on disk, which survives a crash.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DurableState {
    /// The term.
    pub term: Term,
    /// The vote cast in that term.
    pub vote: Option<MemberId>,
    /// The commit index.
    pub commit: LogIndex,
    /// The oldest entry of the log.
    pub oldest: EntryId,
    /// The newest entry of the log.
    pub tip: EntryId,
}

impl DurableState {
    /// An empty disk.
    pub const EMPTY: Self = Self {
        term: 0,
        vote: None,
        commit: 0,
        oldest: GENESIS,
        tip: GENESIS,
    };
}

impl RaftMember {
    /// Whether a write must complete before messages may be sent. A leader sends its entries while
    /// it writes them (Raft thesis, 10.2.1).
    #[must_use]
    pub fn needs_sync(&self) -> bool {
        self.persisted_vote != (self.term, self.vote) || self.persisted < self.log.last()
    }

    /// The state to write to disk now.
    #[must_use]
    pub fn state_to_write(&self) -> DurableState {
        DurableState {
            term: self.term,
            vote: self.vote,
            commit: self.committed,
            oldest: self.log.oldest(),
            tip: self.log.tip(),
        }
    }

    /// Records that the state returned by [`Self::state_to_write`] is on disk.
    pub fn mark_persisted(
        &mut self,
        written: &DurableState,
        entries: &mut EntryTree,
        out: &mut Vec<RaftMessage>,
    ) {
        self.persisted_vote = (written.term, written.vote);
        // Entries that were replaced during the write do not count.
        let Some(last) = entries.find(written.tip).map(|entry| entry.index) else {
            return;
        };
        if last <= self.persisted || self.log.id(last) != Some(written.tip) {
            return;
        }
        self.persisted = last;
        if self.role == RaftRole::Leader && self.config.all().contains(self.id) {
            let is_new = self.peers[self.id.index()].record_ack(last);
            if is_new && self.commit_quorum_index() {
                self.broadcast_append(entries, out);
            }
        }
    }

    /// Raises the commit index in `durable` to cover the entries that are both applied and on disk.
    pub fn record_applied(&self, durable: &mut DurableState) {
        durable.commit = durable.commit.max(self.applied.min(self.persisted));
    }

    /// Restarts the member from the state on its disk.
    pub fn restart(&mut self, durable: &DurableState, entries: &EntryTree) {
        self.log = RaftLog::rebuild(entries, durable.oldest, durable.tip);
        self.term = durable.term;
        self.vote = durable.vote;
        self.persisted_vote = (durable.term, durable.vote);
        self.persisted = self.log.last();
        self.committed = durable.commit.max(self.log.base());
        self.applied = self.committed;
        self.config = if self.applied == 0 {
            self.initial_config
        } else {
            let last_applied = self.log.id(self.applied);
            entries.config(last_applied.expect("what is applied is in the log"))
        };
        self.role = RaftRole::Follower;
        self.corrupt_log = None;
        self.reset(durable.term);
    }
}
