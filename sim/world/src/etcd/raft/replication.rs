//! Replication: the leader's appends, the followers' responses, and commits.

use super::{CorruptLog, RaftMember, RaftRole};
use crate::etcd::log::{EntryId, EntryPayload, EntryTree, LogIndex, SpliceError, Term};
use crate::etcd::member_id::MemberId;
use crate::etcd::message::{RaftMessage, RaftMessageBody};
use crate::etcd::progress::ProgressState;

impl RaftMember {
    pub(super) fn append(
        &mut self,
        payload: EntryPayload,
        proposer: MemberId,
        entries: &mut EntryTree,
    ) {
        assert_eq!(self.role, RaftRole::Leader, "only a leader makes entries");
        let id = entries.add_child(self.log.tip(), self.term, payload, proposer);
        self.log.push(id, self.term);
    }

    pub(super) fn broadcast_heartbeat(&self, out: &mut Vec<RaftMessage>) {
        for to in self.config.all().without(self.id) {
            let commit = self.committed.min(self.peers[to.index()].matched);
            out.push(self.message(to, RaftMessageBody::Heartbeat { commit }));
        }
    }

    pub(super) fn broadcast_append(&mut self, entries: &EntryTree, out: &mut Vec<RaftMessage>) {
        for to in self.config.all().without(self.id) {
            self.send_append(to, true, entries, out);
        }
    }

    /// Sends the entries that `to` is missing. With `send_if_empty`, sends the commit index even if there are no
    /// entries. Returns whether a message was sent.
    #[inline(always)]
    pub(super) fn send_append(
        &mut self,
        to: MemberId,
        send_if_empty: bool,
        entries: &EntryTree,
        out: &mut Vec<RaftMessage>,
    ) -> bool {
        let peer = self.peers[to.index()];
        if peer.is_paused() {
            return false;
        }
        let last = self.log.last();
        let prev = peer.next - 1;
        if prev == last && !send_if_empty {
            return false;
        }
        let Some(prev_term) = self.log.term(prev) else {
            return self.send_snapshot(to, entries, out);
        };
        let tip = (prev < last).then(|| self.log.tip());
        if tip.is_some() {
            self.peers[to.index()].record_sent(last);
        }
        let commit = self.committed;
        out.push(self.message(
            to,
            RaftMessageBody::Append {
                prev,
                prev_term,
                commit,
                tip,
            },
        ));
        true
    }

    /// Sends a snapshot, because the entries that `to` is missing are compacted. Does nothing if `to` is not active.
    fn send_snapshot(
        &mut self,
        to: MemberId,
        entries: &EntryTree,
        out: &mut Vec<RaftMessage>,
    ) -> bool {
        if !self.peers[to.index()].active {
            return false;
        }
        let tip = self
            .log
            .id(self.applied)
            .expect("what is applied is in the log");
        let pending = entries.get(tip).index;
        self.peers[to.index()].state = ProgressState::Snapshot { pending };
        out.push(self.message(to, RaftMessageBody::Snapshot { tip }));
        true
    }

    /// Returns to one append at a time, because the transport could not deliver to `to`.
    pub fn report_unreachable(&mut self, to: MemberId) {
        if self.role == RaftRole::Leader && self.config.all().contains(to) {
            let peer = &mut self.peers[to.index()];
            if peer.state == ProgressState::Replicate {
                peer.probe();
            }
        }
    }

    /// Records the transport's report of whether a snapshot arrived at `to`.
    pub fn report_snapshot(&mut self, to: MemberId, delivered: bool) {
        if self.role == RaftRole::Leader && self.config.all().contains(to) {
            self.peers[to.index()].report_snapshot(delivered);
        }
    }

    pub(super) fn on_leader_message(
        &mut self,
        message: &RaftMessage,
        entries: &mut EntryTree,
        out: &mut Vec<RaftMessage>,
    ) {
        match self.role {
            RaftRole::Leader => return, // a term has one leader only, so etcd ignores these
            RaftRole::Candidate | RaftRole::PreCandidate => {
                self.become_follower(message.term, Some(message.from));
            }
            RaftRole::Follower => {
                self.reset_election_timer();
                self.leader = Some(message.from);
            }
        }
        let response = match message.body {
            RaftMessageBody::Heartbeat { commit } => {
                self.commit_to(commit);
                Some(RaftMessageBody::HeartbeatResponse)
            }
            RaftMessageBody::Append {
                prev,
                prev_term,
                commit,
                tip,
            } => self.handle_append((prev, prev_term), commit, tip, entries),
            RaftMessageBody::Snapshot { tip } => {
                let last = self.handle_snapshot(tip, entries);
                Some(RaftMessageBody::AppendResponse { last })
            }
            RaftMessageBody::HeartbeatResponse
            | RaftMessageBody::AppendResponse { .. }
            | RaftMessageBody::AppendRejection { .. }
            | RaftMessageBody::Vote { .. }
            | RaftMessageBody::VoteResponse { .. }
            | RaftMessageBody::PreVote { .. }
            | RaftMessageBody::PreVoteResponse { .. }
            | RaftMessageBody::TimeoutNow
            | RaftMessageBody::Propose { .. } => unreachable!("only a leader's messages come here"),
        };
        if let Some(response) = response.filter(|_| self.corrupt_log.is_none()) {
            out.push(self.message(message.from, response));
        }
    }

    fn handle_append(
        &mut self,
        (prev, prev_term): (LogIndex, Term),
        commit: LogIndex,
        tip: Option<EntryId>,
        entries: &EntryTree,
    ) -> Option<RaftMessageBody> {
        if prev < self.committed {
            let last = self.committed;
            return Some(RaftMessageBody::AppendResponse { last });
        }
        if self.log.term(prev) != Some(prev_term) {
            let (hint, hint_term) = self.log.last_at_most(prev, prev_term);
            return Some(RaftMessageBody::AppendRejection {
                prev,
                hint,
                hint_term,
            });
        }
        let mut last = prev;
        if let Some(tip) = tip {
            let last_unchanged = match self.log.splice(entries, prev, tip, self.committed) {
                Ok(last_unchanged) => last_unchanged,
                Err(SpliceError::Released) => return None,
                Err(SpliceError::Conflict) => {
                    self.set_corrupt_log(commit);
                    return None;
                }
            };
            self.persisted = self.persisted.min(last_unchanged);
            last = entries.get(tip).index;
        }
        self.commit_to(commit.min(last));
        Some(RaftMessageBody::AppendResponse { last })
    }

    /// Installs a snapshot that is newer than the commit index. Returns the last index that matches the leader's log.
    fn handle_snapshot(&mut self, tip: EntryId, entries: &EntryTree) -> LogIndex {
        let Some(index) = entries.find(tip).map(|entry| entry.index) else {
            return self.committed;
        };
        let config = entries.config(tip);
        if index <= self.committed || !config.all().contains(self.id) {
            return self.committed;
        }
        if self.log.id(index) == Some(tip) {
            self.commit_to(index);
            return self.committed;
        }
        self.log.restore(entries, tip);
        self.config = config;
        self.committed = index;
        self.applied = index;
        self.persisted = 0;
        index
    }

    pub(super) fn on_follower_response(
        &mut self,
        message: &RaftMessage,
        entries: &mut EntryTree,
        out: &mut Vec<RaftMessage>,
    ) {
        let from = message.from;
        let last = self.log.last();
        let peer = &mut self.peers[from.index()];
        peer.active = true;
        match message.body {
            RaftMessageBody::HeartbeatResponse => {
                peer.resume();
                if peer.matched < last {
                    self.send_append(from, true, entries, out);
                }
            }
            RaftMessageBody::AppendRejection {
                prev,
                hint,
                hint_term,
            } => {
                let hint = if hint_term > 0 {
                    self.log.last_at_most(hint, hint_term).0
                } else {
                    hint
                };
                if self.peers[from.index()].record_rejection(prev, hint) {
                    self.send_append(from, true, entries, out);
                }
            }
            RaftMessageBody::AppendResponse { last } => {
                self.on_acknowledgement(from, last, entries, out)
            }
            RaftMessageBody::Heartbeat { .. }
            | RaftMessageBody::Append { .. }
            | RaftMessageBody::Snapshot { .. }
            | RaftMessageBody::Vote { .. }
            | RaftMessageBody::VoteResponse { .. }
            | RaftMessageBody::PreVote { .. }
            | RaftMessageBody::PreVoteResponse { .. }
            | RaftMessageBody::TimeoutNow
            | RaftMessageBody::Propose { .. } => {
                unreachable!("only a follower's messages come here")
            }
        }
    }

    /// The response to `message`, if it is a heartbeat whose only effect is [`Self::reset_election_timer`].
    #[inline(always)]
    pub fn idle_response(&self, message: &RaftMessage) -> Option<RaftMessage> {
        let RaftMessageBody::Heartbeat { commit } = message.body else {
            return None;
        };
        let is_follower = self.role == RaftRole::Follower
            && (self.term, self.leader) == (message.term, Some(message.from));
        (is_follower && commit <= self.committed)
            .then(|| self.message(message.from, RaftMessageBody::HeartbeatResponse))
    }

    /// Restarts the election timeout, because the member has heard from its leader.
    pub fn reset_election_timer(&mut self) {
        self.election_elapsed = 0;
    }

    /// For how many whole ticks this response would be redundant: until the next quorum check, which resets the
    /// followers' `active` flags. Returns 0 if the response carries new information.
    #[inline(always)]
    pub fn redundant_for_ticks(&self, message: &RaftMessage) -> u32 {
        let is_leader = self.role == RaftRole::Leader && self.term == message.term;
        if !is_leader || !self.config.all().contains(message.from) {
            return 0;
        }
        let peer = &self.peers[message.from.index()];
        let is_redundant = match message.body {
            RaftMessageBody::HeartbeatResponse => peer.matched == self.log.last(),
            RaftMessageBody::AppendResponse { last } => last <= peer.matched,
            _ => false,
        };
        if !(is_redundant && peer.active && peer.state == ProgressState::Replicate) {
            return 0;
        }
        (self.settings.timers.election).saturating_sub(self.election_elapsed + 1)
    }

    fn on_acknowledgement(
        &mut self,
        from: MemberId,
        last: LogIndex,
        entries: &EntryTree,
        out: &mut Vec<RaftMessage>,
    ) {
        let peer = &mut self.peers[from.index()];
        let was_paused = peer.is_paused();
        if !peer.record_ack(last) {
            return;
        }
        if self.commit_quorum_index() {
            self.broadcast_append(entries, out);
        } else if was_paused {
            self.send_append(from, true, entries, out);
        }
        self.send_append(from, false, entries, out);
        if self.transferee == Some(from) && self.peers[from.index()].matched == self.log.last() {
            out.push(self.message(from, RaftMessageBody::TimeoutNow));
        }
    }

    /// Commits up to the highest index that a majority of voters has, if its entry is from this term (Raft paper,
    /// 5.4.2). Returns whether it committed an entry.
    pub(super) fn commit_quorum_index(&mut self) -> bool {
        if self.committed == self.log.last() {
            return false;
        }
        // Each round finds the lowest matched index above `best`, and counts the voters that have reached it.
        let (mut best, quorum) = (self.committed, self.config.quorum());
        loop {
            let matched = self.config.voters.map(|m| self.peers[m.index()].matched);
            let beyond = matched.filter(|&index| index > best);
            let (lowest, holders) = beyond.fold((LogIndex::MAX, 0), |(lowest, holders), index| {
                (lowest.min(index), holders + 1)
            });
            if holders < quorum {
                break;
            }
            best = lowest;
        }
        let is_new = best > self.committed && self.log.term(best) == Some(self.term);
        if is_new {
            self.committed = best;
        }
        is_new
    }

    /// Advances the commit index to the leader's `commit`, or marks the log as corrupt if it is too short.
    fn commit_to(&mut self, commit: LogIndex) {
        if commit > self.log.last() {
            self.set_corrupt_log(commit);
        } else {
            self.committed = self.committed.max(commit);
        }
    }

    fn set_corrupt_log(&mut self, commit: LogIndex) {
        self.corrupt_log = Some(CorruptLog {
            commit,
            last: self.log.last(),
        });
    }
}
