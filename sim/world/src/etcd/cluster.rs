//! A whole etcd cluster in virtual time: member processes with clocks, disks and connections.
//!
//! It reacts to [`EtcdEvent`]s and asks an [`EtcdEnv`] for the time and for the delays of messages
//! and disks. Must not know regions, faults or scenarios, nor the rules by which etcd checks a
//! change of membership ([`MembershipRules`]).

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
    /// The process runs (it may be paused).
    pub running: bool,
    /// The process is paused.
    pub paused: bool,
    /// Its role.
    pub role: RaftRole,
    /// Its term.
    pub term: Term,
    /// The leader it knows.
    pub leader: Option<MemberId>,
    /// What it knows to be committed.
    pub committed: LogIndex,
    /// What it has applied.
    pub applied: LogIndex,
    /// The configuration it has applied.
    pub config: MemberConfig,
    /// It runs and knows a leader: it would answer a health check.
    pub healthy: bool,
}

/// The cluster.
#[derive(Debug, Clone)]
pub struct SimEtcd {
    options: EtcdOptions,
    seed: Seed,
    entries: EntryTree,
    processes: Vec<MemberProcess>,
    streams: PeerStreams,
    safety: SafetyObserver,
    /// Members that have ever run and known a leader: etcd's "started" members.
    started: MemberSet,
    config: MemberConfig,
    config_at: LogIndex,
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
            config_at: 0,
        };
        for _ in 0..voters {
            etcd.add_process(config);
        }
        etcd
    }

    /// Adds a process for a member that will join: stopped, with an empty disk, in no cluster.
    /// `None` once a run has used [`MEMBER_LIMIT`] members.
    pub fn provision(&mut self) -> Option<MemberId> {
        (self.processes.len() < MEMBER_LIMIT).then(|| self.add_process(MemberConfig::default()))
    }

    fn add_process(&mut self, known: MemberConfig) -> MemberId {
        let id = MemberId(self.processes.len() as u8);
        let tuning = RaftSettings {
            timers: self.options.timers(),
            pre_vote: self.options.pre_vote,
            check_quorum: self.options.check_quorum,
            fresh_wait: true,
        };
        let draws = self.seed.stream_of(u64::from(id.0), "etcd time-out");
        let member = RaftMember::new(id, tuning, known, draws);
        let clock = self.seed.stream_of(u64::from(id.0), "etcd clock");
        self.processes.push(MemberProcess::new(member, clock));
        let dials = self.seed.stream_of(u64::from(id.0), "etcd dial");
        self.streams.add(dials);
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
        let running = process.power != MemberRunState::Off;
        let paused = matches!(process.power, MemberRunState::Paused { .. });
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

    /// The leader of the highest term whose process runs.
    #[must_use]
    pub fn leader(&self) -> Option<MemberId> {
        let leads = |process: &&MemberProcess| {
            process.power == MemberRunState::On && process.member.role() == RaftRole::Leader
        };
        let leader = self
            .processes
            .iter()
            .filter(leads)
            .max_by_key(|process| process.member.term());
        leader.map(|process| process.member.id())
    }

    /// The latest configuration that any member has applied.
    #[must_use]
    pub fn config(&self) -> MemberConfig {
        self.config
    }

    /// Members that have ever run and known a leader.
    #[must_use]
    pub fn started(&self) -> MemberSet {
        self.started
    }

    /// Broken guarantees of raft, in order of time.
    #[must_use]
    pub fn violations(&self) -> &[SafetyViolation] {
        self.safety.violations()
    }

    /// The number of writes that clients know to be complete.
    #[must_use]
    pub fn acknowledged_writes(&self) -> u64 {
        self.safety.acknowledged_writes()
    }

    /// How many of these writes are not in a member's data.
    #[must_use]
    pub fn acknowledged_writes_missing_at(&self, member: MemberId) -> u64 {
        let applied = self.processes[member.index()].member.applied();
        self.safety.acknowledged_writes_after(applied)
    }

    /// The number of log entries in memory.
    #[cfg(test)]
    pub(crate) fn entries_held(&self) -> usize {
        self.entries.held()
    }

    /// Voters that `of` has been connected with in both directions for at least 5 s
    /// (`HealthInterval`), itself included: the members that etcd counts as healthy there.
    #[must_use]
    pub fn connected(&self, of: MemberId, now: Time) -> usize {
        let voters = self.processes[of.index()].member.config().voters;
        let counts = |peer: &MemberId| *peer == of || self.streams.healthy(of, *peer, now);
        voters.filter(counts).count()
    }

    /// Whether two members are connected in both directions.
    #[must_use]
    pub fn linked(&self, one: MemberId, other: MemberId, now: Time) -> bool {
        self.streams.both_up(one, other, now)
    }

    /// Handles a timer or a message.
    #[inline(always)]
    pub fn handle<G: EtcdEnv>(&mut self, env: &mut G, event: &EtcdEvent) {
        match *event {
            EtcdEvent::Tick(life) => {
                if self.lives(life) {
                    self.tick(env, life.member);
                }
            }
            EtcdEvent::Deliver { life, ref message } => {
                let life = MemberLife {
                    member: message.to,
                    number: life,
                };
                if self.lives(life) {
                    self.deliver(env, message);
                } else {
                    self.lost(message);
                }
            }
            EtcdEvent::Written(life) => {
                if self.lives(life) {
                    self.written(env, life.member);
                }
            }
            EtcdEvent::Dial { from, to } => self.dial(env, from, to),
            EtcdEvent::Probe(life) => {
                if self.lives(life) {
                    self.probe(env, life);
                }
            }
        }
    }

    #[inline(always)]
    fn lives(&self, life: MemberLife) -> bool {
        let process = &self.processes[life.member.index()];
        process.power != MemberRunState::Off && process.life == life.number
    }
}
