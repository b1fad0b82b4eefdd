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
/// The maximum number of messages queued for a paused process: the buffer size of rafthttp's stream writer.
const INBOX_MAX: usize = 4096;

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
    /// The caller's token for a membership change. A write is identified by its own number.
    pub(super) token: Option<u64>,
    pub(super) deadline: Time,
}

/// A member's process and its disk.
#[derive(Debug, Clone)]
pub(super) struct MemberProcess {
    pub(super) member: RaftMember,
    pub(super) run_state: MemberRunState,
    /// The current [`MemberLife::number`].
    pub(super) life: u16,
    /// The raft state on the member's disk.
    pub(super) durable: DurableState,
    /// Raft messages that have not been passed to the disk or the network yet.
    pub(super) outbox: Vec<RaftMessage>,
    /// The disk write in progress. `deferred_messages` wait for it.
    pub(super) writing: Option<DurableState>,
    /// Whether the write in progress takes longer than a tick. The tick loop blocks on the write (`raftNode.start`),
    /// and its ticker buffers one tick.
    pub(super) is_stalled: bool,
    pub(super) deferred_messages: Vec<RaftMessage>,
    /// Messages that arrived while the process was paused.
    pub(super) inbox: Vec<RaftMessage>,
    /// Whether a tick fell due while the process was paused or stalled.
    pub(super) missed_tick: bool,
    /// Whether a disk write completed while the process was paused.
    pub(super) missed_write: bool,
    pub(super) reported: ReportedStatus,
    /// Proposals that wait for a leader. They are also in `pending_proposals`, like all unapplied proposals.
    pub(super) proposals_awaiting_leader: Vec<EntryPayload>,
    pub(super) pending_proposals: VecDeque<PendingProposal>,
    /// The leadership transfer in progress: its target, the caller's token and its deadline.
    pub(super) transfer: Option<(MemberId, u64, Time)>,
    /// When the process exits at the latest, after SIGTERM or after its removal from the cluster.
    pub(super) stops_at: Option<Time>,
    /// Members that this member knows to be removed.
    pub(super) removed: MemberSet,
    /// The applied index at the last compaction of the log.
    pub(super) compacted_at: LogIndex,
    /// Whether the process has not connected to any peer since it started.
    pub(super) no_peer_yet: bool,
    /// The time of the first tick that has not been counted yet.
    pub(super) next_tick: Time,
    /// The tick for which an event is scheduled. Earlier ticks only advance counters.
    pub(super) wakes_at: Time,
    /// Draws the offset of the first tick after each start.
    pub(super) phase_rng: SeededRng,
}

/// The time that stands for "no tick is scheduled".
pub(super) const NEVER: Time = Time(u64::MAX);

impl MemberProcess {
    pub(super) fn new(member: RaftMember, phase_rng: SeededRng) -> Self {
        Self {
            reported: ReportedStatus::of(&member),
            member,
            run_state: MemberRunState::Off,
            life: 0,
            durable: DurableState::EMPTY,
            outbox: Vec::new(),
            writing: None,
            is_stalled: false,
            deferred_messages: Vec::new(),
            inbox: Vec::new(),
            missed_tick: false,
            missed_write: false,
            proposals_awaiting_leader: Vec::new(),
            pending_proposals: VecDeque::new(),
            transfer: None,
            stops_at: None,
            removed: MemberSet::NONE,
            compacted_at: 0,
            no_peer_yet: true,
            next_tick: NEVER,
            wakes_at: NEVER,
            phase_rng,
        }
    }

    pub(super) fn current_life(&self) -> MemberLife {
        MemberLife {
            member: self.member.id(),
            number: self.life,
        }
    }

    /// Counts the elapsed ticks, but stops before the first tick that may do more than advance counters.
    #[inline(always)]
    pub(super) fn catch_up(&mut self, now: Time, tick: Span) {
        if self.run_state != MemberRunState::On || self.next_tick > now {
            return;
        }
        let elapsed_ticks = now.since(self.next_tick).0 / tick.0 + 1;
        if self.is_stalled {
            self.missed_tick = true;
            self.next_tick += Span(elapsed_ticks * tick.0);
            return;
        }
        let idle_ticks = self.member.ticks_to_campaign().saturating_sub(1);
        self.skip_ticks(elapsed_ticks.min(u64::from(idle_ticks)), tick);
    }

    fn skip_ticks(&mut self, ticks: u64, tick: Span) {
        self.member.skip_ticks(ticks as u32);
        self.next_tick += Span(ticks * tick.0);
    }

    /// The next tick that may have an effect: an election, a heartbeat, or a request timeout.
    fn next_event(&self, tick: Span) -> Time {
        let needs_every_tick = self.member.role() == RaftRole::Leader
            || self.stops_at.is_some()
            || self.transfer.is_some();
        let ticks = if needs_every_tick {
            0
        } else {
            self.member.ticks_to_campaign()
        };
        let idle_time = Span(u64::from(ticks.saturating_sub(1)) * tick.0);
        let expiry = self
            .pending_proposals
            .front()
            .map(|it| it.deadline.since(self.next_tick));
        match expiry.filter(|ahead| *ahead < idle_time) {
            Some(ahead) => self.next_tick + Span(ahead.0.div_ceil(tick.0) * tick.0),
            None => self.next_tick + idle_time,
        }
    }
}

impl SimEtcd {
    #[inline(never)]
    pub(super) fn tick<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        let (now, tick) = (env.now(), self.options.tick());
        let process = &mut self.processes[member.index()];
        if process.wakes_at != now {
            return; // superseded by an earlier tick
        }
        process.wakes_at = NEVER;
        if process.run_state != MemberRunState::On || process.is_stalled {
            process.missed_tick = true;
            process.next_tick = now + tick;
            if process.is_stalled {
                self.enforce_timeouts(env, member);
            }
            self.schedule_tick(env, member);
            return;
        }
        if process.next_tick < now {
            process.skip_ticks(now.since(process.next_tick).0 / tick.0, tick);
        }
        assert_eq!(process.next_tick, now, "it wakes at a tick of its clock");
        process.next_tick += tick;
        process.member.tick(&mut self.entries, &mut process.outbox);
        let must_stop = process.stops_at.is_some_and(|at| at <= env.now());
        let handed_over = process.stops_at.is_some() && process.member.role() != RaftRole::Leader;
        let is_removed = !process.member.config().all().contains(member);
        if must_stop || (handed_over && !is_removed) {
            self.crash(env, member);
            return;
        }
        self.expire_requests(env, member);
        self.finish_step(env, member);
    }

    /// Enforces the timeouts of requests and of a graceful stop, which do not wait for the disk.
    fn enforce_timeouts<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        let process = &self.processes[member.index()];
        if process.run_state != MemberRunState::On {
            return;
        }
        match process.stops_at {
            Some(at) if at <= env.now() => self.crash(env, member),
            _ => self.expire_requests(env, member),
        }
    }

    /// Schedules the member's next tick that may have an effect.
    #[inline(always)]
    pub(super) fn schedule_tick<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        let process = &mut self.processes[member.index()];
        if process.run_state == MemberRunState::Off || process.wakes_at <= process.next_tick {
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
            // rafthttp responds to a removed member with 410 Gone, which stops that member's server.
            self.crash(env, message.from);
            return;
        }
        if process.run_state != MemberRunState::On {
            if process.inbox.len() < INBOX_MAX {
                process.inbox.push(*message);
            } else {
                self.report_lost(message);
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
                .report_snapshot(message.to, true);
        }
        self.finish_step(env, message.to);
    }

    /// Frees entries that every log has compacted.
    pub(super) fn release_entries(&mut self) {
        let oldest = |process: &MemberProcess| {
            let live =
                (process.run_state != MemberRunState::Off).then(|| process.member.state_to_write());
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

/// The index up to which to compact the log, if `snapshot_count` entries were applied since the last compaction.
pub(super) fn compaction_index(
    member: &RaftMember,
    compacted_at: LogIndex,
    snapshot_count: u32,
    catch_up_entries: u32,
) -> Option<LogIndex> {
    let due = member.applied().saturating_sub(compacted_at) >= snapshot_count;
    due.then(|| member.applied().saturating_sub(catch_up_entries))
}
