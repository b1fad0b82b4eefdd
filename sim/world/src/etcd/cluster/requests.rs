//! Client requests to a member: writes and membership changes.
//!
//! Each request has one result. The caller passes the [`MembershipRules`] of the etcd version; this file only performs
//! the checks that depend on raft's own state.

mod membership;
mod responses;

pub use membership::{
    MembershipError, MembershipRequest, MembershipResult, MembershipRules, MembershipView,
};

use super::process::{MemberRunState, PendingProposal};
use super::{EtcdEnv, EtcdNote, SimEtcd};
use crate::etcd::log::{EntryPayload, WriteId};
use crate::etcd::member_id::{ConfigChange, MemberId};
use crate::etcd::raft::RaftRole;
use quorate_manifest::time::Time;

impl SimEtcd {
    /// Proposes a write at a member. The result is an [`EtcdNote::Completed`], at the latest after
    /// [`EtcdOptions::request_timeout`](crate::etcd::EtcdOptions::request_timeout). Without a
    /// leader the member waits for one.
    ///
    /// # Errors
    /// [`MembershipError::NoResponse`]: the write will never be applied.
    pub fn propose<G: EtcdEnv>(
        &mut self,
        env: &mut G,
        member: MemberId,
        write: u64,
    ) -> MembershipResult {
        if self.processes[member.index()].run_state != MemberRunState::On {
            return Err(MembershipError::NoResponse);
        }
        self.submit(env, member, EntryPayload::Write(WriteId::new(write)), None);
        Ok(())
    }

    /// Requests a membership change or a leadership transfer at a member. The result is an [`EtcdNote::Responded`] with
    /// `token`, at the latest after the request timeout.
    pub fn request<G: EtcdEnv>(
        &mut self,
        env: &mut G,
        member: MemberId,
        token: u64,
        request: MembershipRequest,
        rules: &impl MembershipRules,
    ) {
        let checked = match request {
            MembershipRequest::Change(change) => {
                self.check_change(env.now(), member, change, rules)
            }
            MembershipRequest::MoveLeader(to) => self.check_transfer(member, to),
        };
        if checked.is_err() {
            env.note(EtcdNote::Responded {
                token,
                outcome: checked,
            });
            return;
        }
        match request {
            MembershipRequest::Change(change) => {
                self.submit(env, member, EntryPayload::Change(change), Some(token));
            }
            MembershipRequest::MoveLeader(to) => {
                let deadline = env.now() + self.options.request_timeout();
                let process = &mut self.processes[member.index()];
                process.catch_up(env.now(), self.options.tick());
                process.transfer = Some((to, token, deadline));
                process
                    .member
                    .transfer(to, &self.entries, &mut process.outbox);
                self.finish_step(env, member);
            }
        }
    }

    /// Makes a member start the election that completes a leadership transfer, without a message from the leader.
    pub fn finish_transfer<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        let process = &mut self.processes[member.index()];
        if process.run_state == MemberRunState::On {
            process.catch_up(env.now(), self.options.tick());
            process
                .member
                .finish_transfer(&mut self.entries, &mut process.outbox);
            self.finish_step(env, member);
        }
    }

    /// The current state against which `member` would check a change that concerns `target`.
    #[must_use]
    pub fn view(&self, member: MemberId, target: MemberId, now: Time) -> MembershipView {
        let config = self.processes[member.index()].member.config();
        let is_connected =
            |peer: &MemberId| *peer == member || self.streams.healthy(member, *peer, now);
        MembershipView {
            version: self.options.version,
            member,
            config,
            connected: config.voters.filter(is_connected).collect(),
            started: self.started.intersection(config.voters),
            target_connected: target == member || self.streams.both_up(member, target, now),
        }
    }

    fn check_change(
        &self,
        now: Time,
        member: MemberId,
        change: ConfigChange,
        rules: &impl MembershipRules,
    ) -> MembershipResult {
        let process = &self.processes[member.index()];
        if process.run_state != MemberRunState::On {
            return Err(MembershipError::NoResponse);
        }
        let config = process.member.config();
        let target = change.member();
        let is_member = config.all().contains(target);
        match change {
            ConfigChange::AddLearner(_) | ConfigChange::AddVoter(_) if is_member => {
                return Err(MembershipError::Exists);
            }
            ConfigChange::Promote(_) | ConfigChange::Remove(_) if !is_member => {
                return Err(MembershipError::NotFound);
            }
            ConfigChange::Promote(_) if !config.learners.contains(target) => {
                return Err(MembershipError::NotLearner);
            }
            ConfigChange::Promote(_) if !self.has_caught_up(target) => {
                return Err(MembershipError::LearnerNotReady);
            }
            ConfigChange::AddLearner(_) | ConfigChange::AddVoter(_) | ConfigChange::Promote(_) => {}
            ConfigChange::Remove(_) => {}
        }
        rules.check(change, &self.view(member, target, now))
    }

    /// Whether a learner has 90 % of the leader's log (`readyPercentThreshold` in etcd).
    fn has_caught_up(&self, learner: MemberId) -> bool {
        let Some(leader) = self.leader() else {
            return false;
        };
        let raft = &self.processes[leader.index()].member;
        let matched = raft
            .progress(learner)
            .map_or(0, |progress| progress.matched);
        u64::from(matched) * 10 >= u64::from(raft.log().last()) * 9
    }

    fn check_transfer(&self, member: MemberId, to: MemberId) -> MembershipResult {
        let process = &self.processes[member.index()];
        if process.run_state != MemberRunState::On {
            Err(MembershipError::NoResponse)
        } else if process.member.role() != RaftRole::Leader {
            Err(MembershipError::NotLeader)
        } else if !process.member.config().voters.contains(to) {
            Err(MembershipError::BadTransferee)
        } else {
            Ok(())
        }
    }

    fn submit<G: EtcdEnv>(
        &mut self,
        env: &mut G,
        member: MemberId,
        payload: EntryPayload,
        token: Option<u64>,
    ) {
        let deadline = env.now() + self.options.request_timeout();
        let process = &mut self.processes[member.index()];
        process.catch_up(env.now(), self.options.tick());
        process.pending_proposals.push_back(PendingProposal {
            payload,
            token,
            deadline,
        });
        if process.member.leader().is_none() {
            process.proposals_awaiting_leader.push(payload);
            self.schedule_tick(env, member);
            return;
        }
        // Raft drops proposals during a leadership transfer; the proposer times out, as in etcd.
        let _: Result<(), _> =
            process
                .member
                .propose(payload, &mut self.entries, &mut process.outbox);
        self.finish_step(env, member);
    }

    /// Submits the proposals that were waiting for a leader, once a leader is known.
    #[inline(always)]
    pub(super) fn submit_waiting_proposals(&mut self, member: MemberId) {
        let process = &self.processes[member.index()];
        if !process.proposals_awaiting_leader.is_empty() && process.member.leader().is_some() {
            self.submit_all_waiting_proposals(member);
        }
    }

    #[cold]
    fn submit_all_waiting_proposals(&mut self, member: MemberId) {
        let process = &mut self.processes[member.index()];
        for payload in process.proposals_awaiting_leader.drain(..) {
            let _: Result<(), _> =
                process
                    .member
                    .propose(payload, &mut self.entries, &mut process.outbox);
        }
    }
}
