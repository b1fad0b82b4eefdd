//! The lifecycle of a member's process: start, stop, crash, pause.

use super::notes::ReportedStatus;
use super::process::{MemberRunState, NEVER, PROBE_EVERY};
use super::{EtcdEnv, EtcdEvent, EtcdNote, SimEtcd};
use crate::etcd::member_id::MemberId;
use crate::etcd::raft::{DurableState, RaftRole};
use quorate_manifest::time::{Span, Time};

impl SimEtcd {
    /// Starts a stopped member with the data on its disk.
    pub fn start<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        let process = &mut self.processes[member.index()];
        if process.run_state != MemberRunState::Off {
            return;
        }
        process.run_state = MemberRunState::On;
        process.life = process.life.wrapping_add(1);
        process.no_peer_yet = true;
        process.member.restart(&process.durable, &self.entries);
        process.compacted_at = process.member.applied();
        process.reported = ReportedStatus::of(&process.member);
        let life = process.current_life();
        let phase = Span(process.phase_rng.below(self.options.tick().0));
        env.note(EtcdNote::Started(member));
        process.next_tick = env.now() + phase;
        process.wakes_at = NEVER;
        self.schedule_tick(env, member);
        env.after(PROBE_EVERY, EtcdEvent::Probe(life));
        self.dial_all_peers(env, member);
    }

    /// Starts a member with its old ID and an empty disk, which an operator must never do to a voter. Tests use this to
    /// show that [`SafetyObserver`](crate::etcd::safety::SafetyObserver) detects the damage.
    #[cfg(test)]
    pub(crate) fn start_without_data<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        let process = &mut self.processes[member.index()];
        if process.run_state == MemberRunState::Off {
            process.durable = DurableState::EMPTY;
            self.start(env, member);
        }
    }

    /// Starts all stopped members.
    pub fn start_all<G: EtcdEnv>(&mut self, env: &mut G) {
        for member in self.members() {
            self.start(env, member);
        }
    }

    /// Kills a process. Data that is not on disk is lost, and pending writes get no response.
    pub fn crash<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        let process = &mut self.processes[member.index()];
        if process.run_state == MemberRunState::Off {
            return;
        }
        process.run_state = MemberRunState::Off;
        process.outbox.clear();
        process.deferred_messages.clear();
        process.inbox.clear();
        process.writing = None;
        process.is_stalled = false;
        process.missed_tick = false;
        process.missed_write = false;
        process.stops_at = None;
        if process.removed.contains(member) {
            process.durable = DurableState::EMPTY; // etcd refuses to start with a removed member's data
        }
        self.reset_streams(env, member);
        self.abandon_requests(env, member);
        env.note(EtcdNote::Stopped(member));
    }

    /// Stops a process as SIGTERM does: a leader first transfers leadership, and waits for the transfer at most for the
    /// request timeout.
    pub fn stop<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        let process = &self.processes[member.index()];
        let leads =
            process.run_state == MemberRunState::On && process.member.role() == RaftRole::Leader;
        let target = self.transfer_target(member, env.now()).filter(|_| leads);
        let Some(target) = target else {
            self.crash(env, member);
            return;
        };
        let deadline = env.now() + self.options.request_timeout();
        let process = &mut self.processes[member.index()];
        process.catch_up(env.now(), self.options.tick());
        process.stops_at = Some(deadline);
        process
            .member
            .transfer(target, &self.entries, &mut process.outbox);
        self.finish_step(env, member);
    }

    /// The voter with the longest live connection (`longestConnected` in etcd).
    fn transfer_target(&self, member: MemberId, now: Time) -> Option<MemberId> {
        let voters = self.processes[member.index()]
            .member
            .config()
            .voters
            .without(member);
        let linked = voters.filter(|peer| self.streams.both_up(member, *peer, now));
        linked.min_by_key(|peer| self.streams.up_since(member, *peer))
    }

    /// Pauses a process: it neither counts ticks nor reads messages, which wait in its sockets.
    pub fn pause<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        let process = &mut self.processes[member.index()];
        if process.run_state == MemberRunState::On {
            process.catch_up(env.now(), self.options.tick());
            process.run_state = MemberRunState::Paused { since: env.now() };
            env.note(EtcdNote::Paused(member));
        }
    }

    /// Resumes a paused process. It processes one missed tick, then reads the queued messages.
    pub fn resume<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        let process = &mut self.processes[member.index()];
        if !matches!(process.run_state, MemberRunState::Paused { .. }) {
            return;
        }
        process.run_state = MemberRunState::On;
        env.note(EtcdNote::Resumed(member));
        let (now, tick) = (env.now(), self.options.tick());
        if process.next_tick <= now {
            let missed = now.since(process.next_tick).0 / tick.0 + 1;
            process.next_tick += Span(missed * tick.0);
            process.missed_tick = true;
        }
        if std::mem::take(&mut process.missed_tick) {
            process.member.tick(&mut self.entries, &mut process.outbox);
        }
        let inbox = std::mem::take(&mut process.inbox);
        for message in &inbox {
            process
                .member
                .step(message, &mut self.entries, &mut process.outbox);
        }
        let missed_write = std::mem::take(&mut process.missed_write);
        if missed_write {
            self.finish_write(env, member);
        } else {
            self.finish_step(env, member);
        }
    }
}
