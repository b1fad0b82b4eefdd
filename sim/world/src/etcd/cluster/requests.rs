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
        at: MemberId,
        write: u64,
    ) -> MembershipResult {
        if self.processes[at.index()].run_state != MemberRunState::On {
            return Err(MembershipError::NoResponse);
        }
        self.submit(env, at, EntryPayload::Write(WriteId::new(write)), None);
        Ok(())
    }

    /// Requests a membership change or a leadership transfer at a member. The result is an [`EtcdNote::Responded`] with
    /// `token`, at the latest after the request timeout.
    pub fn request<G: EtcdEnv>(
        &mut self,
        env: &mut G,
        at: MemberId,
        token: u64,
        request: MembershipRequest,
        rules: &impl MembershipRules,
    ) {
        let checked = match request {
            MembershipRequest::Change(change) => self.check_change(env.now(), at, change, rules),
            MembershipRequest::MoveLeader(to) => self.check_transfer(at, to),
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
                self.submit(env, at, EntryPayload::Change(change), Some(token));
            }
            MembershipRequest::MoveLeader(to) => {
                let deadline = env.now() + self.options.request_timeout();
                let process = &mut self.processes[at.index()];
                process.catch_up(env.now(), self.options.tick());
                process.transfer = Some((to, token, deadline));
                process
                    .member
                    .transfer(to, &self.entries, &mut process.outbox);
                self.finish_step(env, at);
            }
        }
    }

    /// Makes a member start the election that completes a leadership transfer, without a message from the leader.
    pub fn finish_transfer<G: EtcdEnv>(&mut self, env: &mut G, at: MemberId) {
        let process = &mut self.processes[at.index()];
        if process.run_state == MemberRunState::On {
            process.catch_up(env.now(), self.options.tick());
            process
                .member
                .finish_transfer(&mut self.entries, &mut process.outbox);
            self.finish_step(env, at);
        }
    }

    /// The current state against which member `at` would check a change that concerns `target`.
    #[must_use]
    pub fn view(&self, at: MemberId, target: MemberId, now: Time) -> MembershipView {
        let config = self.processes[at.index()].member.config();
        let is_connected = |peer: &MemberId| *peer == at || self.streams.healthy(at, *peer, now);
        MembershipView {
            version: self.options.version,
            at,
            config,
            connected: config.voters.filter(is_connected).collect(),
            started: self.started.intersection(config.voters),
            target_connected: target == at || self.streams.both_up(at, target, now),
        }
    }

    fn check_change(
        &self,
        now: Time,
        at: MemberId,
        change: ConfigChange,
        rules: &impl MembershipRules,
    ) -> MembershipResult {
        let process = &self.processes[at.index()];
        if process.run_state != MemberRunState::On {
            return Err(MembershipError::NoResponse);
        }
        let config = process.member.config();
        let target = change.member();
        let known = config.all().contains(target);
        match change {
            ConfigChange::AddLearner(_) | ConfigChange::AddVoter(_) if known => {
                return Err(MembershipError::Exists);
            }
            ConfigChange::Promote(_) | ConfigChange::Remove(_) if !known => {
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
        rules.check(change, &self.view(at, target, now))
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

    fn check_transfer(&self, at: MemberId, to: MemberId) -> MembershipResult {
        let process = &self.processes[at.index()];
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
        at: MemberId,
        payload: EntryPayload,
        token: Option<u64>,
    ) {
        let deadline = env.now() + self.options.request_timeout();
        let process = &mut self.processes[at.index()];
        process.catch_up(env.now(), self.options.tick());
        process.pending_proposals.push_back(PendingProposal {
            payload,
            token,
            deadline,
        });
        if process.member.leader().is_none() {
            process.parked_proposals.push(payload);
            self.schedule_tick(env, at);
            return;
        }
        // Raft drops proposals during a leadership transfer; the proposer times out, as in etcd.
        let _: Result<(), _> =
            process
                .member
                .propose(payload, &mut self.entries, &mut process.outbox);
        self.finish_step(env, at);
    }

    /// Submits the parked proposals once a leader is known.
    #[inline(always)]
    pub(super) fn propose_parked(&mut self, at: MemberId) {
        let process = &self.processes[at.index()];
        if !process.parked_proposals.is_empty() && process.member.leader().is_some() {
            self.propose_all_parked(at);
        }
    }

    #[cold]
    fn propose_all_parked(&mut self, at: MemberId) {
        let process = &mut self.processes[at.index()];
        for payload in process.parked_proposals.drain(..) {
            let _: Result<(), _> =
                process
                    .member
                    .propose(payload, &mut self.entries, &mut process.outbox);
        }
    }
}
