//! A whole etcd cluster in virtual time: member processes with clocks, disks and connections.
//!
//! It reacts to [`EtcdEvent`]s and asks an [`EtcdEnv`] for the time and for the delays of messages and disks. This
//! module does not depend on regions, faults or scenarios. The caller supplies the rules by which etcd checks a change
//! of membership ([`MembershipRules`]).

mod disk;
mod env;
mod lifecycle;
mod notes;
mod process;
mod requests;
mod streams;
#[cfg(test)]
mod tests;

pub use env::{EtcdEnv, EtcdEvent, EtcdNote, MemberLife};
pub use requests::{
    MembershipError, MembershipRequest, MembershipResult, MembershipRules, MembershipView,
};

use super::log::{EntryTree, LogIndex, Term};
use super::member_id::{MEMBER_LIMIT, MemberConfig, MemberId, MemberSet};
use super::raft::{RaftMember, RaftRole, RaftSettings};
use super::safety::{SafetyObserver, SafetyViolation};
use super::version::EtcdOptions;
use process::{MemberProcess, MemberRunState};
use quorate_manifest::time::Time;
use quorate_model::random::Seed;
use streams::PeerStreams;

/// The state of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RaftStatus {
    /// Whether the process is running (it may be paused).
    pub running: bool,
    /// Whether the process is paused.
    pub paused: bool,
    /// The member's raft role.
    pub role: RaftRole,
    /// The member's current term.
    pub term: Term,
    /// The leader that the member knows.
    pub leader: Option<MemberId>,
    /// The member's commit index.
    pub committed: LogIndex,
    /// The index of the last applied entry.
    pub applied: LogIndex,
    /// The last applied configuration.
    pub config: MemberConfig,
    /// Whether the member would pass a health check: it is running, is not paused, and knows a leader.
    pub healthy: bool,
}

/// A simulated etcd cluster.
#[derive(Debug, Clone)]
pub struct SimEtcd {
    options: EtcdOptions,
    seed: Seed,
    entries: EntryTree,
    processes: Vec<MemberProcess>,
    streams: PeerStreams,
    safety: SafetyObserver,
    /// Members that have run and known a leader at some time: etcd's "started" members.
    started: MemberSet,
    config: MemberConfig,
    /// The log index at which `config`, the latest configuration that any member has applied, took effect.
    config_index: LogIndex,
}

impl SimEtcd {
    /// A new cluster of `voters` members, all stopped, with empty disks.
    ///
    /// # Panics
    /// If `voters` is 0 or exceeds [`MEMBER_LIMIT`].
    #[must_use]
    pub fn new(options: EtcdOptions, seed: Seed, voters: usize) -> Self {
        assert!(voters > 0, "a cluster has a member");
        let config = MemberConfig {
            voters: MemberSet::first(voters),
            learners: MemberSet::NONE,
        };
        let mut etcd = Self {
            options,
            seed,
            entries: EntryTree::new(config),
            processes: Vec::new(),
            streams: PeerStreams::default(),
            safety: SafetyObserver::default(),
            started: MemberSet::NONE,
            config,
            config_index: 0,
        };
        for _ in 0..voters {
            etcd.add_process(config);
        }
        etcd
    }

    /// Adds a process for a member that will join. It is stopped, has an empty disk, and belongs to no cluster. Returns
    /// `None` once a run has used [`MEMBER_LIMIT`] members.
    pub fn provision(&mut self) -> Option<MemberId> {
        (self.processes.len() < MEMBER_LIMIT).then(|| self.add_process(MemberConfig::default()))
    }

    fn add_process(&mut self, config: MemberConfig) -> MemberId {
        let id = MemberId(self.processes.len() as u8);
        let settings = RaftSettings {
            timers: self.options.timers(),
            pre_vote: self.options.pre_vote,
            check_quorum: self.options.check_quorum,
            always_reset_timer: true,
        };
        let timeout_rng = self.seed.stream_of(u64::from(id.0), "etcd time-out");
        let member = RaftMember::new(id, settings, config, timeout_rng);
        let phase_rng = self.seed.stream_of(u64::from(id.0), "etcd clock");
        self.processes.push(MemberProcess::new(member, phase_rng));
        let dial_rng = self.seed.stream_of(u64::from(id.0), "etcd dial");
        self.streams.add(dial_rng);
        id
    }

    /// The options of the cluster.
    #[must_use]
    pub fn options(&self) -> &EtcdOptions {
        &self.options
    }

    /// All members of the run, in order.
    pub fn members(&self) -> impl Iterator<Item = MemberId> + use<> {
        MemberSet::first(self.processes.len())
    }

    /// A member's state.
    #[must_use]
    pub fn status(&self, member: MemberId) -> RaftStatus {
        let process = &self.processes[member.index()];
        let raft = &process.member;
        let running = process.run_state != MemberRunState::Off;
        let paused = matches!(process.run_state, MemberRunState::Paused { .. });
        RaftStatus {
            running,
            paused,
            role: raft.role(),
            term: raft.term(),
            leader: raft.leader().filter(|_| running),
            committed: raft.committed(),
            applied: raft.applied(),
            config: raft.config(),
            healthy: running && !paused && raft.leader().is_some(),
        }
    }

    /// The running leader with the highest term.
    #[must_use]
    pub fn leader(&self) -> Option<MemberId> {
        let is_leader = |process: &&MemberProcess| {
            process.run_state == MemberRunState::On && process.member.role() == RaftRole::Leader
        };
        let leader = self
            .processes
            .iter()
            .filter(is_leader)
            .max_by_key(|process| process.member.term());
        leader.map(|process| process.member.id())
    }

    /// The latest configuration that any member has applied.
    #[must_use]
    pub fn config(&self) -> MemberConfig {
        self.config
    }

    /// Members that have run and known a leader at some time.
    #[must_use]
    pub fn started(&self) -> MemberSet {
        self.started
    }

    /// Violations of raft's safety guarantees, in chronological order.
    #[must_use]
    pub fn violations(&self) -> &[SafetyViolation] {
        self.safety.violations()
    }

    /// The number of writes that were acknowledged to clients.
    #[must_use]
    pub fn acknowledged_writes(&self) -> u64 {
        self.safety.acknowledged_writes()
    }

    /// The number of acknowledged writes that `member` has not applied.
    #[must_use]
    pub fn acknowledged_writes_missing_at(&self, member: MemberId) -> u64 {
        let applied = self.processes[member.index()].member.applied();
        self.safety.acknowledged_writes_after(applied)
    }

    #[cfg(test)]
    pub(crate) fn entries_in_memory(&self) -> usize {
        self.entries.count()
    }

    /// Counts the voters that `member` considers healthy: itself, and those that it has been connected to in both
    /// directions for at least 5 s (etcd's `HealthInterval`).
    #[must_use]
    pub fn connected_voters(&self, member: MemberId, now: Time) -> usize {
        let voters = self.processes[member.index()].member.config().voters;
        let is_healthy =
            |peer: &MemberId| *peer == member || self.streams.healthy(member, *peer, now);
        voters.filter(is_healthy).count()
    }

    /// Whether two members are connected in both directions.
    #[must_use]
    pub fn are_connected(&self, one: MemberId, other: MemberId, now: Time) -> bool {
        self.streams.both_up(one, other, now)
    }

    /// Handles a timer or a message.
    #[inline(always)]
    pub fn handle<G: EtcdEnv>(&mut self, env: &mut G, event: &EtcdEvent) {
        match *event {
            EtcdEvent::Tick(life) => {
                if self.is_current_life(life) {
                    self.tick(env, life.member);
                }
            }
            EtcdEvent::Deliver { life, ref message } => {
                let life = MemberLife {
                    member: message.to,
                    number: life,
                };
                if self.is_current_life(life) {
                    self.deliver(env, message);
                } else {
                    self.report_lost(message);
                }
            }
            EtcdEvent::Written(life) => {
                if self.is_current_life(life) {
                    self.finish_write(env, life.member);
                }
            }
            EtcdEvent::Dial { from, to } => self.dial(env, from, to),
            EtcdEvent::Probe(life) => {
                if self.is_current_life(life) {
                    self.probe(env, life);
                }
            }
        }
    }

    /// Whether a timer or message belongs to the member's current process, and not to one from before a restart.
    #[inline(always)]
    fn is_current_life(&self, life: MemberLife) -> bool {
        let process = &self.processes[life.member.index()];
        process.run_state != MemberRunState::Off && process.life == life.number
    }
}
