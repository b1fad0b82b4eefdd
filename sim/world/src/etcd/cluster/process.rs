//! A member's process: its state, its ticks, and the messages that reach it.

use super::notes::ReportedStatus;
use super::{EtcdEnv, EtcdEvent, MemberLife, SimEtcd};
use crate::etcd::log::{EntryPayload, GENESIS, LogIndex};
use crate::etcd::member_id::{MemberId, MemberSet};
use crate::etcd::message::RaftMessage;
use crate::etcd::raft::{DurableState, RaftMember, RaftRole};
use quorate_manifest::time::{Span, Time};
use quorate_model::random::SeededRng;
use std::collections::VecDeque;

/// Time between checks of idle streams: a third of rafthttp's `ConnReadTimeout` of 5 s.
pub(super) const PROBE_EVERY: Span = Span::from_ms(5_000 / 3);
/// The most messages that wait for a paused process: the buffer of rafthttp's stream writer.
const INBOX_MAX: usize = 4096;

/// Whether a process runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MemberRunState {
    Off,
    On,
    Paused { since: Time },
}

/// A proposal that its member has not applied yet.
#[derive(Debug, Clone, Copy)]
pub(super) struct PendingProposal {
    pub(super) payload: EntryPayload,
    /// The caller's number of a change; a write is known by its own number.
    pub(super) token: Option<u64>,
    pub(super) deadline: Time,
}

/// A member's process and its disk.
#[derive(Debug, Clone)]
pub(super) struct MemberProcess {
    pub(super) member: RaftMember,
    pub(super) power: MemberRunState,
    pub(super) life: u16,
    pub(super) durable: DurableState,
    /// Messages of raft that are not yet passed to disk or network.
    pub(super) outbox: Vec<RaftMessage>,
    /// The write under way; `held_messages` wait for it.
    pub(super) writing: Option<DurableState>,
    /// That write takes longer than a tick. The loop that counts ticks waits for it
    /// (`raftNode.start`), and its timer keeps one of them.
    pub(super) is_stalled: bool,
    pub(super) held_messages: Vec<RaftMessage>,
    /// Messages that arrived while the process was paused.
    pub(super) inbox: Vec<RaftMessage>,
    pub(super) missed_tick: bool,
    pub(super) missed_write: bool,
    pub(super) reported: ReportedStatus,
    /// Proposals that wait for a leader; `waiting` are all that are not applied yet.
    pub(super) parked_proposals: Vec<EntryPayload>,
    pub(super) waiting: VecDeque<PendingProposal>,
    pub(super) transfer: Option<(MemberId, u64, Time)>,
    pub(super) stops_at: Option<Time>,
    /// Members it knows to be removed.
    pub(super) removed: MemberSet,
    pub(super) compacted_at: LogIndex,
    /// It has not found a peer since its start.
    pub(super) no_peer_yet: bool,
    /// The first tick of its clock that has not been counted.
    pub(super) next_tick: Time,
    /// The tick at which it will be woken: the ticks before it only count.
    pub(super) wakes_at: Time,
    pub(super) clock: SeededRng,
}

/// No tick is scheduled.
pub(super) const NEVER: Time = Time(u64::MAX);

impl MemberProcess {
    pub(super) fn new(member: RaftMember, clock: SeededRng) -> Self {
        Self {
            reported: ReportedStatus::of(&member),
            member,
            power: MemberRunState::Off,
            life: 0,
            durable: DurableState::EMPTY,
            outbox: Vec::new(),
            writing: None,
            is_stalled: false,
            held_messages: Vec::new(),
            inbox: Vec::new(),
            missed_tick: false,
            missed_write: false,
            parked_proposals: Vec::new(),
            waiting: VecDeque::new(),
            transfer: None,
            stops_at: None,
            removed: MemberSet::NONE,
            compacted_at: 0,
            no_peer_yet: true,
            next_tick: NEVER,
            wakes_at: NEVER,
            clock,
        }
    }

    pub(super) fn current_life(&self) -> MemberLife {
        MemberLife {
            member: self.member.id(),
            number: self.life,
        }
    }

    /// Counts the ticks that have passed, up to the first that may have another effect.
    #[inline(always)]
    pub(super) fn catch_up(&mut self, now: Time, tick: Span) {
        if self.power != MemberRunState::On || self.next_tick > now {
            return;
        }
        let come = now.since(self.next_tick).0 / tick.0 + 1;
        if self.is_stalled {
            self.missed_tick = true;
            self.next_tick += Span(come * tick.0);
            return;
        }
        let quiet = self.member.ticks_to_campaign().saturating_sub(1);
        self.count(come.min(u64::from(quiet)), tick);
    }

    fn count(&mut self, ticks: u64, tick: Span) {
        self.member.skip_ticks(ticks as u32);
        self.next_tick += Span(ticks * tick.0);
    }

    /// The next tick that may have an effect: an election, a heartbeat, or the end of a request.
    fn next_event(&self, tick: Span) -> Time {
        let each = self.member.role() == RaftRole::Leader
            || self.stops_at.is_some()
            || self.transfer.is_some();
        let ticks = if each {
            0
        } else {
            self.member.ticks_to_campaign()
        };
        let quiet = Span(u64::from(ticks.saturating_sub(1)) * tick.0);
        let expiry = self
            .waiting
            .front()
            .map(|it| it.deadline.since(self.next_tick));
        match expiry.filter(|ahead| *ahead < quiet) {
            Some(ahead) => self.next_tick + Span(ahead.0.div_ceil(tick.0) * tick.0),
            None => self.next_tick + quiet,
        }
    }
}

impl SimEtcd {
    #[inline(never)]
    pub(super) fn tick<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        let (now, tick) = (env.now(), self.options.tick());
        let process = &mut self.processes[member.index()];
        if process.wakes_at != now {
            return; // an earlier one took its place
        }
        process.wakes_at = NEVER;
        if process.power != MemberRunState::On || process.is_stalled {
            process.missed_tick = true;
            process.next_tick = now + tick;
            if process.is_stalled {
                self.end_overdue(env, member);
            }
            self.await_tick(env, member);
            return;
        }
        if process.next_tick < now {
            process.count(now.since(process.next_tick).0 / tick.0, tick);
        }
        assert_eq!(process.next_tick, now, "it wakes at a tick of its clock");
        process.next_tick += tick;
        process.member.tick(&mut self.entries, &mut process.outbox);
        let due = process.stops_at.is_some_and(|at| at <= env.now());
        let handed_over = process.stops_at.is_some() && process.member.role() != RaftRole::Leader;
        let leaves = !process.member.config().all().contains(member);
        if due || (handed_over && !leaves) {
            self.crash(env, member);
            return;
        }
        self.expire_requests(env, member);
        self.settle(env, member);
    }

    /// Timeouts of requests, and of an orderly stop, do not wait for the disk.
    fn end_overdue<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        let process = &self.processes[member.index()];
        if process.power != MemberRunState::On {
            return;
        }
        match process.stops_at {
            Some(at) if at <= env.now() => self.crash(env, member),
            _ => self.expire_requests(env, member),
        }
    }

    /// Schedules the member's next tick that may have an effect.
    #[inline(always)]
    pub(super) fn await_tick<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        let process = &mut self.processes[member.index()];
        if process.power == MemberRunState::Off || process.wakes_at <= process.next_tick {
            return;
        }
        let at = process.next_event(self.options.tick());
        if at < process.wakes_at {
            process.wakes_at = at;
            env.after(at.since(env.now()), EtcdEvent::Tick(process.current_life()));
        }
    }

    #[inline(never)]
    pub(super) fn deliver<G: EtcdEnv>(&mut self, env: &mut G, message: &RaftMessage) {
        let process = &mut self.processes[message.to.index()];
        if process.removed.contains(message.from) {
            // rafthttp answers a removed member with 410 Gone, and its server stops.
            self.crash(env, message.from);
            return;
        }
        if process.power != MemberRunState::On {
            if process.inbox.len() < INBOX_MAX {
                process.inbox.push(*message);
            } else {
                self.lost(message);
            }
            return;
        }
        process.catch_up(env.now(), self.options.tick());
        process
            .member
            .step(message, &mut self.entries, &mut process.outbox);
        if let crate::etcd::message::RaftMessageBody::Snapshot { .. } = message.body {
            self.processes[message.from.index()]
                .member
                .snapshot_ended(message.to, true);
        }
        self.settle(env, message.to);
    }

    /// Frees entries that every log has compacted.
    pub(super) fn release(&mut self) {
        let oldest = |process: &MemberProcess| {
            let live = (process.power != MemberRunState::Off).then(|| process.member.to_write());
            let logs = [Some(process.durable), process.writing, live];
            // An empty log needs no entry.
            let logs = logs.into_iter().flatten().filter(|log| log.tip != GENESIS);
            logs.map(|log| log.oldest).min()
        };
        let Some(oldest) = self.processes.iter().filter_map(oldest).min() else {
            return;
        };
        let index = self.entries.get(oldest).index;
        self.entries.release_before(oldest);
        self.safety.release_before(index);
    }
}

/// The position up to which a log is to be compacted, if it has grown enough.
pub(super) fn compaction(
    member: &RaftMember,
    since: LogIndex,
    count: u32,
    keep: u32,
) -> Option<LogIndex> {
    let due = member.applied().saturating_sub(since) >= count;
    due.then(|| member.applied().saturating_sub(keep))
}
