//! Reports changes to a member's role, leader and configuration after a raft step.

use super::{EtcdEnv, EtcdNote, SimEtcd};
use crate::etcd::log::{LogIndex, Term};
use crate::etcd::member_id::{MemberConfig, MemberId, MemberSet};
use crate::etcd::raft::{RaftMember, RaftRole};
use quorate_manifest::time::Span;

/// A removed member's server exits a second after it has applied its removal (`stopWithDelay` in etcd's
/// `applyConfChange`).
const REMOVED_STOPS_AFTER: Span = Span::from_secs(1);

/// The state of a member as last reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ReportedStatus {
    role: RaftRole,
    term: Term,
    leader: Option<MemberId>,
    committed: LogIndex,
}

impl ReportedStatus {
    pub(super) fn of(member: &RaftMember) -> Self {
        Self {
            role: member.role(),
            term: member.term(),
            leader: member.leader(),
            committed: member.committed(),
        }
    }
}

impl SimEtcd {
    /// Reports what a member's last step changed, and checks raft's guarantees.
    #[inline(always)]
    pub(super) fn observe<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        let process = &self.processes[member.index()];
        if ReportedStatus::of(&process.member) != process.reported {
            self.report(env, member);
        }
    }

    #[inline(never)]
    fn report<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        let process = &mut self.processes[member.index()];
        let current = ReportedStatus::of(&process.member);
        let previous = std::mem::replace(&mut process.reported, current);
        if current.leader.is_some() {
            self.started = self.started.with(member);
        }
        report_change(env, member, previous, current);
        let old_violations = self.safety.violations().len();
        let process = &self.processes[member.index()];
        if current.role == RaftRole::Leader
            && (previous.role, previous.term) != (current.role, current.term)
        {
            self.safety
                .record_leader(env.now(), &process.member, &self.entries);
        }
        if current.committed > previous.committed
            && self
                .safety
                .record_commit(env.now(), &process.member, &self.entries)
        {
            let index = current.committed;
            env.note(EtcdNote::Committed { index, by: member });
        }
        if self.safety.violations().len() > old_violations {
            env.note(EtcdNote::Violated);
        }
    }

    /// Reports the configuration that a member has just applied, if it is new.
    pub(super) fn report_config<G: EtcdEnv>(
        &mut self,
        env: &mut G,
        member: MemberId,
        old_config: MemberConfig,
    ) {
        let process = &mut self.processes[member.index()];
        let config = process.member.config();
        if config == old_config {
            return;
        }
        // etcd persists its members when it applies a change. Otherwise the model would write the commit index only
        // with the next entry, and without clients there may be none.
        for state in [&mut process.durable]
            .into_iter()
            .chain(&mut process.writing)
        {
            process.member.record_applied(state);
        }
        process.removed = old_config
            .all()
            .filter(|m| !config.all().contains(*m))
            .fold(process.removed, MemberSet::with);
        process.removed = config.all().fold(process.removed, MemberSet::without);
        if process.removed.contains(member) {
            process.stops_at = Some(env.now() + REMOVED_STOPS_AFTER);
        }
        if process.member.applied() > self.config_index {
            self.config_index = process.member.applied();
            self.config = config;
            env.note(EtcdNote::Configured {
                voters: config.voters.len() as u8,
                learners: config.learners.len() as u8,
            });
        }
    }
}

fn report_change<G: EtcdEnv>(
    env: &mut G,
    member: MemberId,
    previous: ReportedStatus,
    current: ReportedStatus,
) {
    let term = current.term;
    let changed = (previous.role, previous.term) != (current.role, current.term);
    if previous.role == RaftRole::Leader && (current.role != RaftRole::Leader || changed) {
        env.note(EtcdNote::SteppedDown { member, term });
    }
    match current.role {
        RaftRole::Leader if changed => env.note(EtcdNote::Leads { member, term }),
        RaftRole::Candidate | RaftRole::PreCandidate if changed => {
            let pre = current.role == RaftRole::PreCandidate;
            let term = term + Term::from(pre);
            env.note(EtcdNote::Campaigns { member, term, pre });
        }
        RaftRole::Leader | RaftRole::Candidate | RaftRole::PreCandidate | RaftRole::Follower => {}
    }
    match (previous.leader, current.leader) {
        (Some(_), None) => env.note(EtcdNote::LostLeader { member, term }),
        (old, Some(leader)) if leader != member && (old != Some(leader) || changed) => {
            env.note(EtcdNote::Follows {
                member,
                leader,
                term,
            });
        }
        (None, None) | (_, Some(_)) => {}
    }
}
