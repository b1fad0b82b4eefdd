//! Connections between members, modelled on rafthttp: each pair has one stream in each direction.
//!
//! Messages of a stream arrive in order. A stream breaks when its path is cut; messages sent
//! meanwhile are lost, and the member dials again about once a second until both directions work. A
//! one-way cut breaks one direction only: missing TCP acknowledgements are not modelled here, so
//! followers still hear a leader that receives nothing.

use super::process::{MemberRunState, PROBE_EVERY};
use super::{EtcdEnv, EtcdEvent, EtcdNote, MemberLife, SimEtcd};
use crate::etcd::member_id::MemberId;
use quorate_manifest::time::{Span, Time};
use quorate_model::random::SeededRng;

/// A peer counts as healthy after it has been connected for this long (`HealthInterval` in etcd's server).
pub(super) const HEALTHY_FOR: Span = Span::from_secs(5);
/// A broken stream is dialled again after this time. rafthttp tries every 100 ms, but a dial over a
/// cut path only succeeds when the kernel repeats its SYN, about a second later.
const REDIAL: Span = Span::from_secs(1);
/// A process that starts connects to its peers within this time (rafthttp's retry of 100 ms).
const FIRST_DIAL: Span = Span::from_ms(100);
/// Connections of a paused process break after this time (rafthttp's `ConnReadTimeout`).
const READ_TIMEOUT: Span = Span::from_secs(5);

#[derive(Debug, Clone, Copy, Default)]
struct PeerStream {
    /// The time from which the stream is usable; `None` while it is broken.
    up: Option<Time>,
    /// No later message may arrive before this time.
    last_arrival: Time,
    /// Whether a dial is scheduled.
    dialling: bool,
}

/// All streams, by sending and receiving member.
#[derive(Debug, Clone, Default)]
pub(super) struct PeerStreams {
    /// A square matrix with one row for each sender and one column for each receiver.
    table: Vec<PeerStream>,
    dial_rngs: Vec<SeededRng>,
}

impl PeerStreams {
    pub(super) fn add(&mut self, dial_rng: SeededRng) {
        let members = self.dial_rngs.len();
        for row in (1..=members).rev() {
            self.table.insert(row * members, PeerStream::default());
        }
        self.table
            .resize((members + 1).pow(2), PeerStream::default());
        self.dial_rngs.push(dial_rng);
    }

    #[inline(always)]
    fn index(&self, from: MemberId, to: MemberId) -> usize {
        from.index() * self.dial_rngs.len() + to.index()
    }

    #[inline(always)]
    fn get(&mut self, from: MemberId, to: MemberId) -> &mut PeerStream {
        let index = self.index(from, to);
        &mut self.table[index]
    }

    #[inline(always)]
    pub(super) fn is_up(&self, from: MemberId, to: MemberId, now: Time) -> bool {
        self.table[self.index(from, to)]
            .up
            .is_some_and(|since| since <= now)
    }

    /// The time since which both directions are up.
    #[inline]
    pub(super) fn up_since(&self, one: MemberId, other: MemberId) -> Option<Time> {
        let outbound = self.table[self.index(one, other)].up?;
        let inbound = self.table[self.index(other, one)].up?;
        Some(outbound.max(inbound))
    }

    pub(super) fn both_up(&self, one: MemberId, other: MemberId, now: Time) -> bool {
        self.up_since(one, other).is_some_and(|since| since <= now)
    }

    pub(super) fn healthy(&self, one: MemberId, other: MemberId, now: Time) -> bool {
        self.up_since(one, other)
            .is_some_and(|since| since + HEALTHY_FOR <= now)
    }
}

impl SimEtcd {
    /// The latency of a message that is sent now. `None` means that the message is lost, which breaks the stream.
    #[inline(always)]
    pub(super) fn delay<G: EtcdEnv>(
        &mut self,
        env: &mut G,
        from: MemberId,
        to: MemberId,
    ) -> Option<Span> {
        let now = env.now();
        let stream = self.streams.get(from, to);
        if stream.up.is_none_or(|since| since > now) {
            return None;
        }
        let Some(latency) = env.message_delay(from, to) else {
            self.break_stream(env, from, to);
            return None;
        };
        let arrival = (now + latency).max(stream.last_arrival);
        stream.last_arrival = arrival;
        Some(arrival.since(now))
    }

    #[cold]
    fn break_stream<G: EtcdEnv>(&mut self, env: &mut G, from: MemberId, to: MemberId) {
        let stream = self.streams.get(from, to);
        if stream.up.take().is_some() {
            env.note(EtcdNote::Linked {
                from,
                to,
                up: false,
            });
        }
        self.dial_within(env, from, to, REDIAL);
    }

    fn dial_within<G: EtcdEnv>(&mut self, env: &mut G, from: MemberId, to: MemberId, limit: Span) {
        let wait = Span(self.streams.dial_rngs[from.index()].below(limit.0));
        let stream = self.streams.get(from, to);
        if !stream.dialling {
            stream.dialling = true;
            env.after(wait, EtcdEvent::Dial { from, to });
        }
    }

    pub(super) fn dial<G: EtcdEnv>(&mut self, env: &mut G, from: MemberId, to: MemberId) {
        let stream = self.streams.get(from, to);
        stream.dialling = false;
        let states = [from, to].map(|end| self.processes[end.index()].run_state);
        if stream.up.is_some() || states.contains(&MemberRunState::Off) {
            return; // a stopped process dials when it starts
        }
        let delays = (env.message_delay(from, to), env.message_delay(to, from));
        let outbound = delays.0.filter(|_| env.trusts(from, to));
        let (Some(outbound), Some(inbound), [MemberRunState::On, MemberRunState::On]) =
            (outbound, delays.1, states)
        else {
            stream.dialling = true;
            env.after(REDIAL, EtcdEvent::Dial { from, to });
            return;
        };
        let since = env.now() + outbound + inbound;
        stream.up = Some(since);
        stream.last_arrival = since;
        env.note(EtcdNote::Linked { from, to, up: true });
        self.first_peer_connected(env, from);
        self.first_peer_connected(env, to);
    }

    /// A member that has started and reaches its first peer skips all but two ticks of its election
    /// timeout, so that an election comes sooner (`advanceTicks` in etcd's embed).
    fn first_peer_connected<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        let process = &mut self.processes[member.index()];
        if std::mem::take(&mut process.no_peer_yet) {
            process.catch_up(env.now(), self.options.tick());
            process.member.advance(self.options.timers().election - 2);
            self.schedule_tick(env, member);
        }
    }

    pub(super) fn dial_all_peers<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        for other in self.members() {
            if other != member && self.processes[other.index()].run_state != MemberRunState::Off {
                self.dial_within(env, member, other, FIRST_DIAL);
                self.dial_within(env, other, member, FIRST_DIAL);
            }
        }
    }

    /// Resets the connections of a stopped process, as its kernel does.
    pub(super) fn reset_streams<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        for other in self.members() {
            for (from, to) in [(member, other), (other, member)] {
                if self.streams.get(from, to).up.take().is_some() {
                    env.note(EtcdNote::Linked {
                        from,
                        to,
                        up: false,
                    });
                }
            }
        }
    }

    /// Models rafthttp's own heartbeats, which detect a cut even on an idle stream.
    pub(super) fn probe<G: EtcdEnv>(&mut self, env: &mut G, life: MemberLife) {
        env.after(PROBE_EVERY, EtcdEvent::Probe(life));
        let now = env.now();
        for other in self.members() {
            let Some(since) = self.streams.get(life.member, other).up else {
                continue;
            };
            let has_timed_out = |end: MemberId| match self.processes[end.index()].run_state {
                MemberRunState::Paused { since } => now.since(since) >= READ_TIMEOUT,
                MemberRunState::On | MemberRunState::Off => false,
            };
            let cut = since <= now && env.message_delay(life.member, other).is_none();
            if cut || has_timed_out(other) || has_timed_out(life.member) {
                self.break_stream(env, life.member, other);
            }
        }
    }
}
