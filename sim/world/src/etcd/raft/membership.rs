//! Proposing and applying entries, configuration changes, and leadership transfer.

use super::{RaftMember, RaftRole};
use crate::etcd::log::{EntryId, EntryPayload, EntryTree, LogIndex};
use crate::etcd::member_id::{MemberConfig, MemberId};
use crate::etcd::message::{RaftMessage, RaftMessageBody};
use crate::etcd::progress::FollowerProgress;

/// Raft dropped a proposal without effect: there is no leader, the leader was removed, or
/// leadership is being transferred.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProposalDropped;

impl RaftMember {
    pub(super) fn propose_for(
        &mut self,
        payload: EntryPayload,
        proposer: MemberId,
        entries: &mut EntryTree,
        out: &mut Vec<RaftMessage>,
    ) -> Result<(), ProposalDropped> {
        match self.role {
            RaftRole::Candidate | RaftRole::PreCandidate => return Err(ProposalDropped),
            RaftRole::Follower => {
                let leader = self.leader.ok_or(ProposalDropped)?;
                out.push(self.message(leader, RaftMessageBody::Propose { payload, proposer }));
                return Ok(());
            }
            RaftRole::Leader => {}
        }
        if !self.config.all().contains(self.id) || self.transferee.is_some() {
            return Err(ProposalDropped);
        }
        let refused =
            matches!(payload, EntryPayload::Change(_)) && self.pending_change > self.applied;
        // One change at a time: a second one becomes an empty entry, and its proposer times out.
        self.append(
            if refused {
                EntryPayload::Empty
            } else {
                payload
            },
            proposer,
            entries,
        );
        if !refused && matches!(payload, EntryPayload::Change(_)) {
            self.pending_change = self.log.last();
        }
        self.broadcast_append(entries, out);
        Ok(())
    }

    /// Applies the next entry that is committed and on disk.
    #[inline(always)]
    pub fn apply_next(
        &mut self,
        entries: &mut EntryTree,
        out: &mut Vec<RaftMessage>,
    ) -> Option<EntryId> {
        if !self.has_unapplied() {
            return None;
        }
        self.applied += 1;
        let id = self
            .log
            .id(self.applied)
            .expect("what is committed is in the log");
        let old_config = std::mem::replace(&mut self.config, entries.config(id));
        if matches!(entries.get(id).payload, EntryPayload::Change(_)) {
            self.on_config_change(old_config, entries, out);
        }
        Some(id)
    }

    fn on_config_change(
        &mut self,
        old_config: MemberConfig,
        entries: &EntryTree,
        out: &mut Vec<RaftMessage>,
    ) {
        if self.role != RaftRole::Leader {
            return;
        }
        for member in self.config.all() {
            if self.peers.len() <= member.index() {
                self.peers
                    .resize(member.index() + 1, FollowerProgress::new(1));
            }
            if !old_config.all().contains(member) {
                // A new member counts as active; otherwise CheckQuorum could depose the leader before the new member
                // responds.
                self.peers[member.index()] = FollowerProgress {
                    active: true,
                    ..FollowerProgress::new(self.log.last())
                };
            }
        }
        if !self.config.voters.contains(self.id) || self.config.voters.is_empty() {
            return;
        }
        if self.commit_quorum_index() {
            self.broadcast_append(entries, out);
        } else {
            for to in self.config.all().without(self.id) {
                self.send_append(to, false, entries, out);
            }
        }
        if self
            .transferee
            .is_some_and(|to| !self.config.voters.contains(to))
        {
            self.transferee = None;
        }
    }

    /// Transfers leadership to the voter `to`. The leader tells `to` to campaign once `to` has the whole log, and gives
    /// up after an election timeout. Does nothing if this member is not the leader.
    pub fn transfer(&mut self, to: MemberId, entries: &EntryTree, out: &mut Vec<RaftMessage>) {
        let is_allowed = self.role == RaftRole::Leader && self.config.voters.contains(to);
        if !is_allowed || self.transferee == Some(to) {
            return;
        }
        self.transferee = None; // a new target cancels the current transfer, even if it is the leader
        if to == self.id {
            return;
        }
        self.election_elapsed = 0;
        self.transferee = Some(to);
        if self.peers[to.index()].matched == self.log.last() {
            out.push(self.message(to, RaftMessageBody::TimeoutNow));
        } else {
            self.send_append(to, true, entries, out);
        }
    }

    /// Compacts the log before `index`, which must be applied. Followers that need those entries
    /// get a snapshot.
    pub fn compact(&mut self, index: LogIndex) {
        assert!(
            index <= self.applied,
            "only what is applied may be compacted"
        );
        self.log.compact(index);
    }
}
