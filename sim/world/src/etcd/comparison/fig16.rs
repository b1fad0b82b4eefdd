//! Measures the time to detect and replace a crashed leader, as in Fig. 16 of the Raft paper (Ongaro and Ousterhout,
//! 2014). There are five servers, and two of the four survivors have the newest entry.
//!
//! Round trips are uniform in [0.5, 1] x 15 ms for each pair. A request takes a quarter of the round trip, and its
//! response takes the rest. This split was chosen because it best reproduces all rows of the figure.

use super::election::SampleSummary;
use crate::etcd::log::{EntryPayload, EntryTree, GENESIS, LogIndex, Term, WriteId};
use crate::etcd::member_id::{MemberConfig, MemberId, MemberSet};
use crate::etcd::message::{RaftMessage, RaftMessageBody};
use crate::etcd::raft::{RaftMember, RaftRole, RaftSettings};
use crate::etcd::version::RaftTimers;
use crate::kernel::SimQueue;
use quorate_manifest::time::{Span, Time};
use quorate_model::random::Seed;

const SERVERS: usize = 5;
const BROADCAST_TIME: Span = Span::from_ms(15);
const TICK: Span = Span::from_us(100);
const TERM: Term = 1;

/// One row of the figure: election timeouts are uniform in this range, in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimeoutRange {
    /// The shortest timeout.
    pub low_ms: u32,
    /// The longest timeout.
    pub high_ms: u32,
}

/// Returns the times in milliseconds until there is a new leader, for trials that elect one within `timeout`, and the
/// number of trials that do not.
#[must_use]
pub fn fig16(
    range: TimeoutRange,
    seed: u64,
    trials: usize,
    timeout: Span,
) -> (SampleSummary, usize) {
    let run_trial = |trial| {
        let seed = Seed(Seed(seed).stream_of(trial, "trial").bits());
        ElectionTrial::new(range, seed).run(timeout)
    };
    let results: Vec<Option<Span>> = (0..trials as u64).map(run_trial).collect();
    let mut times: Vec<f64> = results
        .iter()
        .flatten()
        .map(|span| span.0 as f64 / 1e6)
        .collect();
    times.sort_by(f64::total_cmp);
    (SampleSummary::of(&times), trials - times.len())
}

#[derive(Clone, Copy)]
enum TrialEvent {
    /// The server may have reached its election timeout.
    Wake(usize),
    Arrives(RaftMessage),
}

struct TrialServer {
    member: RaftMember,
    /// The time of the server's first tick.
    phase: Span,
    counted_ticks: u64,
}

struct ElectionTrial {
    queue: SimQueue<TrialEvent>,
    entries: EntryTree,
    servers: Vec<TrialServer>,
    round_trips: Vec<Span>,
    crash_at: Time,
    outbox: Vec<RaftMessage>,
}

impl ElectionTrial {
    fn new(range: TimeoutRange, seed: Seed) -> Self {
        let per_ms = (Span::from_ms(1).0 / TICK.0) as u32;
        let settings = RaftSettings {
            timers: RaftTimers {
                heartbeat: range.low_ms * per_ms / 2,
                election: range.low_ms * per_ms,
                shortest: range.low_ms * per_ms,
                longest: range.high_ms * per_ms,
            },
            pre_vote: false,
            check_quorum: false,
            always_reset_timer: false,
        };
        let config = MemberConfig {
            voters: MemberSet::first(SERVERS),
            learners: MemberSet::NONE,
        };
        let server = |id: usize| TrialServer {
            member: RaftMember::new(
                MemberId(id as u8),
                settings,
                config,
                seed.stream_of(id as u64, "time-out"),
            ),
            phase: Span(seed.stream_of(id as u64, "phase").below(TICK.0)),
            counted_ticks: 0,
        };
        let mut rng = seed.stream("pairs", "round trip");
        let half = Span(BROADCAST_TIME.0 / 2);
        let pairs = SERVERS * SERVERS;
        let pair_round_trips = (0..pairs)
            .map(|_| rng.between(half, BROADCAST_TIME))
            .collect();
        let interval = Span::from_ms(u64::from(range.low_ms)).0 / 2;
        let crash_at = Time::ZERO + Span(seed.stream("leader", "crash").below(interval));
        let mut trial = Self {
            queue: SimQueue::default(),
            entries: EntryTree::new(config),
            servers: (0..SERVERS).map(server).collect(),
            round_trips: pair_round_trips,
            crash_at,
            outbox: Vec::new(),
        };
        trial.send_last_heartbeat();
        trial
    }

    /// At time zero the leader, server 0, sends its last heartbeat. Servers 1 and 2 then have its whole log; servers 3
    /// and 4 are missing the last entry.
    fn send_last_heartbeat(&mut self) {
        let old = self
            .entries
            .add_child(GENESIS, TERM, EntryPayload::Empty, MemberId(0));
        let write = EntryPayload::Write(WriteId::new(1));
        let new = self.entries.add_child(old, TERM, write, MemberId(0));
        for to in 1..SERVERS {
            let (tip, prev, prev_term): (_, LogIndex, Term) =
                (if to < 3 { new } else { old }, 0, 0);
            let body = RaftMessageBody::Append {
                prev,
                prev_term,
                commit: 0,
                tip: Some(tip),
            };
            let (from, to) = (MemberId(0), MemberId(to as u8));
            let message = RaftMessage {
                from,
                to,
                term: TERM,
                body,
            };
            self.queue
                .after(self.delay(&message), TrialEvent::Arrives(message));
        }
    }

    fn delay(&self, message: &RaftMessage) -> Span {
        let (from, to) = (message.from.index(), message.to.index());
        let pair = from.min(to) * SERVERS + from.max(to);
        let quarter = Span(self.round_trips[pair].0 / 4);
        if message.body.is_response() {
            quarter.times(3)
        } else {
            quarter
        }
    }

    /// Counts the ticks that have passed on a server's clock by now.
    fn catch_up(&mut self, index: usize) {
        let now = self.queue.now().0;
        let server = &mut self.servers[index];
        let due = now.saturating_sub(server.phase.0) / TICK.0;
        let passed = due.saturating_sub(server.counted_ticks);
        server.counted_ticks += passed;
        if passed > 0 && u64::from(server.member.ticks_to_campaign()) <= passed {
            server.member.advance(u32::MAX / 2);
            server.member.tick(&mut self.entries, &mut self.outbox);
        } else {
            server.member.advance(passed as u32);
        }
    }

    /// Sends the server's messages, and schedules the check of its election timeout.
    fn send_messages(&mut self, index: usize) {
        let server = &mut self.servers[index];
        let written = server.member.state_to_write();
        server
            .member
            .mark_persisted(&written, &mut self.entries, &mut self.outbox);
        let wake = (server.counted_ticks + u64::from(server.member.ticks_to_campaign())) * TICK.0
            + server.phase.0;
        let wait = Span(wake.saturating_sub(self.queue.now().0));
        self.queue.after(wait, TrialEvent::Wake(index));
        for message in std::mem::take(&mut self.outbox) {
            if message.to != MemberId(0) {
                self.queue
                    .after(self.delay(&message), TrialEvent::Arrives(message));
            }
        }
    }

    fn run(mut self, timeout: Span) -> Option<Span> {
        let until = self.crash_at + timeout;
        while let Some(due) = self.queue.pop_until(until) {
            let index = match due {
                TrialEvent::Wake(index) => {
                    self.catch_up(index);
                    if self.outbox.is_empty() {
                        continue;
                    }
                    index
                }
                TrialEvent::Arrives(message) => {
                    let index = message.to.index();
                    self.catch_up(index);
                    let server = &mut self.servers[index].member;
                    server.step(&message, &mut self.entries, &mut self.outbox);
                    index
                }
            };
            if self.servers[index].member.role() == RaftRole::Leader {
                return Some(self.queue.now().since(self.crash_at));
            }
            self.send_messages(index);
        }
        None
    }
}
