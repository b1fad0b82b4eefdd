//! One member of a raft group, with the semantics of etcd's library.
//!
//! The member is a pure state machine: ticks and messages go in, and messages come out in a vector that the caller
//! reuses. This module does not depend on a clock, a network, a disk or another member's state. The caller is
//! responsible for durability: it holds messages back while [`RaftMember::needs_sync`] is true, and calls
//! [`RaftMember::mark_persisted`] when the write is complete.
//!
//! The model follows etcd's `raft/raft.go` v3.4 to v3.6. It leaves out flow-control windows, read
//! indices, joint configurations and the contents of snapshots, which have no effect here.

mod durability;
mod election;
mod membership;
mod replication;
mod status;
#[cfg(test)]
mod tests;
mod ticks;

pub use durability::DurableState;
pub use membership::ProposalDropped;

use super::log::{EntryPayload, EntryTree, LogIndex, RaftLog, Term};
use super::member_id::{MemberConfig, MemberId, MemberSet};
use super::message::{RaftMessage, RaftMessageBody};
use super::progress::FollowerProgress;
use super::version::RaftTimers;
use election::CampaignReason;
use quorate_model::random::SeededRng;

/// The role of a member in its term.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RaftRole {
    /// Follows a leader, or waits for one.
    Follower,
    /// Requests pre-votes.
    PreCandidate,
    /// Requests votes.
    Candidate,
    /// Leads the cluster.
    Leader,
}

/// The settings of one member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RaftSettings {
    /// The heartbeat and election timers.
    pub timers: RaftTimers,
    /// Request pre-votes before a campaign.
    pub pre_vote: bool,
    /// Leaders step down without a quorum, and followers of a live leader ignore candidates.
    pub check_quorum: bool,
    /// A member that adopts a term or loses an election restarts its election timeout, as in etcd. In the Raft paper,
    /// only a vote or a leader's message restarts the timeout.
    pub always_reset_timer: bool,
}

/// The error of a member whose log lacks committed entries that it had acknowledged. The member must stop. etcd panics
/// here ("tocommit is out of range. Was the raft log corrupted, truncated, or lost?").
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CorruptLog {
    /// The index that the member should have committed.
    pub commit: LogIndex,
    /// The index at which the member's log ends or starts to differ.
    pub last: LogIndex,
}

/// One member of a raft group.
#[derive(Debug, Clone)]
pub struct RaftMember {
    id: MemberId,
    settings: RaftSettings,
    role: RaftRole,
    term: Term,
    vote: Option<MemberId>,
    leader: Option<MemberId>,
    election_elapsed: u32,
    heartbeat_elapsed: u32,
    /// The current randomized election timeout, in ticks.
    timeout: u32,
    log: RaftLog,
    committed: LogIndex,
    applied: LogIndex,
    /// The index of the last entry that is on disk.
    persisted: LogIndex,
    persisted_vote: (Term, Option<MemberId>),
    config: MemberConfig,
    initial_config: MemberConfig,
    /// The members that have granted their vote in the current campaign; `refused` has those that refused it.
    granted: MemberSet,
    refused: MemberSet,
    peers: Vec<FollowerProgress>,
    /// The target of the leadership transfer in progress.
    transferee: Option<MemberId>,
    /// The leader accepts no further configuration change until this index is applied.
    pending_change: LogIndex,
    corrupt_log: Option<CorruptLog>,
    rng: SeededRng,
}

impl RaftMember {
    /// Creates a member with an empty log and the configuration `config`. A joining member starts with
    /// [`MemberConfig::default`]. `rng` generates its election timeouts.
    #[must_use]
    pub fn new(id: MemberId, settings: RaftSettings, config: MemberConfig, rng: SeededRng) -> Self {
        let mut member = Self {
            id,
            settings,
            role: RaftRole::Follower,
            term: 0,
            vote: None,
            leader: None,
            election_elapsed: 0,
            heartbeat_elapsed: 0,
            timeout: 0,
            log: RaftLog::default(),
            committed: 0,
            applied: 0,
            persisted: 0,
            persisted_vote: (0, None),
            config,
            initial_config: config,
            granted: MemberSet::NONE,
            refused: MemberSet::NONE,
            peers: Vec::new(),
            transferee: None,
            pending_change: 0,
            corrupt_log: None,
            rng,
        };
        member.reset(0);
        member
    }

    /// Handles a message from another member.
    #[inline(always)]
    pub fn step(
        &mut self,
        message: &RaftMessage,
        entries: &mut EntryTree,
        out: &mut Vec<RaftMessage>,
    ) {
        if let RaftMessageBody::Propose { payload, proposer } = message.body {
            // A dropped proposal gets no response: its proposer times out.
            let _: Result<(), ProposalDropped> = self.propose_for(payload, proposer, entries, out);
            return;
        }
        if message.body.is_response() && !self.config.all().contains(message.from) {
            return;
        }
        if message.term > self.term {
            if self.ignores(message) {
                return;
            }
            self.adopt_term(message);
        } else if message.term < self.term {
            self.respond_to_stale_term(message, out);
            return;
        }
        match message.body {
            RaftMessageBody::Vote {
                last, last_term, ..
            }
            | RaftMessageBody::PreVote { last, last_term } => {
                self.respond_to_candidate(message, (last, last_term), out);
            }
            RaftMessageBody::VoteResponse { granted } => {
                if self.role == RaftRole::Candidate {
                    self.count_vote(message.from, granted, entries, out);
                }
            }
            RaftMessageBody::PreVoteResponse { granted } => {
                if self.role == RaftRole::PreCandidate {
                    self.count_vote(message.from, granted, entries, out);
                }
            }
            RaftMessageBody::Heartbeat { .. }
            | RaftMessageBody::Append { .. }
            | RaftMessageBody::Snapshot { .. } => {
                self.on_leader_message(message, entries, out);
            }
            RaftMessageBody::HeartbeatResponse
            | RaftMessageBody::AppendResponse { .. }
            | RaftMessageBody::AppendRejection { .. } => {
                if self.role == RaftRole::Leader {
                    self.on_follower_response(message, entries, out);
                }
            }
            RaftMessageBody::TimeoutNow => self.finish_transfer(entries, out),
            RaftMessageBody::Propose { .. } => unreachable!("proposals carry no term"),
        }
    }

    /// Starts the election that completes a leadership transfer to this member.
    pub fn finish_transfer(&mut self, entries: &mut EntryTree, out: &mut Vec<RaftMessage>) {
        if self.role == RaftRole::Follower && self.is_promotable() {
            self.campaign(CampaignReason::Transfer, entries, out);
        }
    }

    fn is_promotable(&self) -> bool {
        self.config.voters.contains(self.id)
    }

    /// Enters a term without a leader, with a new election timeout.
    fn reset(&mut self, term: Term) {
        if self.term != term {
            assert!(term > self.term, "terms never fall");
            self.term = term;
            self.vote = None;
        }
        self.leader = None;
        self.election_elapsed = 0;
        self.heartbeat_elapsed = 0;
        let RaftTimers {
            shortest, longest, ..
        } = self.settings.timers;
        self.timeout = shortest + self.rng.below(u64::from(longest - shortest) + 1) as u32;
        self.transferee = None;
        self.pending_change = 0;
        self.granted = MemberSet::NONE;
        self.refused = MemberSet::NONE;
    }

    /// Becomes a follower in `term` without a known leader.
    fn follow_no_leader(&mut self, term: Term) {
        let timer = (self.election_elapsed, self.timeout);
        self.become_follower(term, None);
        if !self.settings.always_reset_timer {
            (self.election_elapsed, self.timeout) = timer;
        }
    }

    fn become_follower(&mut self, term: Term, leader: Option<MemberId>) {
        self.reset(term);
        self.role = RaftRole::Follower;
        self.leader = leader;
    }

    fn message(&self, to: MemberId, body: RaftMessageBody) -> RaftMessage {
        RaftMessage {
            from: self.id,
            to,
            term: self.term,
            body,
        }
    }

    /// Proposes an entry; a follower forwards it to its leader.
    ///
    /// # Errors
    /// [`ProposalDropped`] if no leader is known or leadership is being transferred, as in etcd's
    /// raft.
    pub fn propose(
        &mut self,
        payload: EntryPayload,
        entries: &mut EntryTree,
        out: &mut Vec<RaftMessage>,
    ) -> Result<(), ProposalDropped> {
        self.propose_for(payload, self.id, entries, out)
    }
}
