//! Elections: campaigns, votes, leases, and responses to stale terms.

use super::{RaftMember, RaftRole};
use crate::etcd::log::{EntryPayload, EntryTree, LogIndex, Term};
use crate::etcd::member_id::{MemberId, MemberSet};
use crate::etcd::message::{RaftMessage, RaftMessageBody};
use crate::etcd::progress::FollowerProgress;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CampaignReason {
    /// A pre-vote.
    Pre,
    /// An election timeout, or a successful pre-vote.
    Election,
    /// A leadership transfer, which bypasses the lease and pre-vote.
    Transfer,
}

impl CampaignReason {
    pub(super) const fn by_timeout(pre_vote: bool) -> Self {
        if pre_vote { Self::Pre } else { Self::Election }
    }
}

impl RaftMember {
    pub(super) fn campaign(
        &mut self,
        reason: CampaignReason,
        entries: &mut EntryTree,
        out: &mut Vec<RaftMessage>,
    ) {
        assert_ne!(self.role, RaftRole::Leader, "a leader does not campaign");
        if self.has_unapplied_change(entries) {
            return;
        }
        let role = if reason == CampaignReason::Pre {
            self.leader = None;
            self.granted = MemberSet::NONE;
            self.refused = MemberSet::NONE;
            RaftRole::PreCandidate
        } else {
            self.reset(self.term + 1);
            self.vote = Some(self.id);
            RaftRole::Candidate
        };
        self.role = role;
        self.count_vote(self.id, true, entries, out);
        if self.role != role {
            return; // a single voter wins by its own vote
        }
        let (last, last_term) = (self.log.last(), self.log.last_term());
        for to in self.config.voters.without(self.id) {
            out.push(match reason {
                CampaignReason::Pre => RaftMessage {
                    term: self.term + 1,
                    ..self.message(to, RaftMessageBody::PreVote { last, last_term })
                },
                CampaignReason::Election | CampaignReason::Transfer => {
                    let force = reason == CampaignReason::Transfer;
                    self.message(
                        to,
                        RaftMessageBody::Vote {
                            last,
                            last_term,
                            force,
                        },
                    )
                }
            });
        }
    }

    /// A member must not campaign before it has applied a committed change of the configuration.
    fn has_unapplied_change(&self, entries: &EntryTree) -> bool {
        (self.applied + 1..=self.committed).any(|index| {
            let id = self.log.id(index).expect("what is committed is in the log");
            matches!(entries.get(id).payload, EntryPayload::Change(_))
        })
    }

    /// Whether the member ignores this message because of the leader's lease: a member that has recently heard from a
    /// leader ignores vote requests.
    pub(super) fn ignores(&self, message: &RaftMessage) -> bool {
        let is_vote_request = match message.body {
            RaftMessageBody::Vote { force, .. } => !force,
            RaftMessageBody::PreVote { .. } => true,
            RaftMessageBody::Heartbeat { .. }
            | RaftMessageBody::HeartbeatResponse
            | RaftMessageBody::Append { .. }
            | RaftMessageBody::AppendResponse { .. }
            | RaftMessageBody::AppendRejection { .. }
            | RaftMessageBody::Snapshot { .. }
            | RaftMessageBody::VoteResponse { .. }
            | RaftMessageBody::PreVoteResponse { .. }
            | RaftMessageBody::TimeoutNow
            | RaftMessageBody::Propose { .. } => false,
        };
        is_vote_request
            && self.settings.check_quorum
            && self.leader.is_some()
            && self.election_elapsed < self.settings.timers.election
    }

    /// Adopts the higher term of a message, unless the message is only a pre-vote.
    pub(super) fn adopt_term(&mut self, message: &RaftMessage) {
        let leader = match message.body {
            RaftMessageBody::PreVote { .. }
            | RaftMessageBody::PreVoteResponse { granted: true } => return,
            RaftMessageBody::Heartbeat { .. }
            | RaftMessageBody::Append { .. }
            | RaftMessageBody::Snapshot { .. } => Some(message.from),
            RaftMessageBody::HeartbeatResponse
            | RaftMessageBody::AppendResponse { .. }
            | RaftMessageBody::AppendRejection { .. }
            | RaftMessageBody::Vote { .. }
            | RaftMessageBody::VoteResponse { .. }
            | RaftMessageBody::PreVoteResponse { granted: false }
            | RaftMessageBody::TimeoutNow
            | RaftMessageBody::Propose { .. } => None,
        };
        match leader {
            Some(_) => self.become_follower(message.term, leader),
            None => self.follow_no_leader(message.term),
        }
    }

    /// Tells the sender of a message with a lower term about the current term. Otherwise a member that raised its term
    /// while isolated could never rejoin, because followers with a lease ignore its requests.
    pub(super) fn respond_to_stale_term(&self, message: &RaftMessage, out: &mut Vec<RaftMessage>) {
        let from_leader = matches!(
            message.body,
            RaftMessageBody::Heartbeat { .. } | RaftMessageBody::Append { .. }
        );
        if from_leader && (self.settings.check_quorum || self.settings.pre_vote) {
            out.push(self.message(message.from, RaftMessageBody::AppendResponse { last: 0 }));
        } else if matches!(message.body, RaftMessageBody::PreVote { .. }) {
            out.push(self.message(
                message.from,
                RaftMessageBody::PreVoteResponse { granted: false },
            ));
        }
    }

    /// Grants or refuses a vote. A member votes once per term, and only for a log that is at least as up to date.
    pub(super) fn respond_to_candidate(
        &mut self,
        message: &RaftMessage,
        (last, last_term): (LogIndex, Term),
        out: &mut Vec<RaftMessage>,
    ) {
        let is_pre_vote = matches!(message.body, RaftMessageBody::PreVote { .. });
        let can_vote = self.vote == Some(message.from)
            || (self.vote.is_none() && self.leader.is_none())
            || (is_pre_vote && message.term > self.term);
        let granted = can_vote && self.log.is_matched_by(last, last_term);
        let body = if is_pre_vote {
            RaftMessageBody::PreVoteResponse { granted }
        } else {
            RaftMessageBody::VoteResponse { granted }
        };
        out.push(RaftMessage {
            // A granted pre-vote has the requested term, a refusal the member's own term.
            term: if granted { message.term } else { self.term },
            ..self.message(message.from, body)
        });
        if granted && !is_pre_vote {
            self.election_elapsed = 0;
            self.vote = Some(message.from);
        }
    }

    /// Counts a vote, and becomes leader or follower once the votes decide.
    pub(super) fn count_vote(
        &mut self,
        from: MemberId,
        granted: bool,
        entries: &mut EntryTree,
        out: &mut Vec<RaftMessage>,
    ) {
        if !self.granted.union(self.refused).contains(from) {
            let tally = if granted {
                &mut self.granted
            } else {
                &mut self.refused
            };
            *tally = tally.with(from);
        }
        let voters = self.config.voters;
        let won = self.granted.intersection(voters).len() >= self.config.quorum();
        let lost = voters.len() - self.refused.intersection(voters).len() < self.config.quorum();
        match self.role {
            RaftRole::PreCandidate if won => {
                self.campaign(CampaignReason::Election, entries, out);
            }
            RaftRole::Candidate if won => {
                self.become_leader(entries);
                self.broadcast_append(entries, out);
            }
            RaftRole::PreCandidate | RaftRole::Candidate if lost => {
                self.follow_no_leader(self.term)
            }
            RaftRole::PreCandidate | RaftRole::Candidate => {}
            RaftRole::Follower | RaftRole::Leader => panic!("votes are counted by candidates only"),
        }
    }

    fn become_leader(&mut self, entries: &mut EntryTree) {
        assert_eq!(self.role, RaftRole::Candidate, "only a candidate can win");
        self.reset(self.term);
        self.role = RaftRole::Leader;
        self.leader = Some(self.id);
        let last = self.log.last();
        self.peers.clear();
        let slots = 1 + self
            .config
            .all()
            .union(MemberSet::NONE.with(self.id))
            .last()
            .map_or(0, MemberId::index);
        self.peers.resize(slots, FollowerProgress::new(last + 1));
        let me = &mut self.peers[self.id.index()];
        me.matched = self.persisted;
        me.replicate();
        // The end of the log may contain a configuration change, so no further change is accepted until the whole log
        // is applied.
        self.pending_change = last;
        self.append(EntryPayload::Empty, self.id, entries);
    }

    /// CheckQuorum: whether a majority has responded since the last call.
    pub(super) fn quorum_was_active(&mut self) -> bool {
        let mut active = MemberSet::NONE.with(self.id);
        for member in self.config.all().without(self.id) {
            if std::mem::take(&mut self.peers[member.index()].active) {
                active = active.with(member);
            }
        }
        active.intersection(self.config.voters).len() >= self.config.quorum()
    }
}
