//! From raft to disk and network, in etcd's order (`raftNode.start`): take raft's messages, send a
//! leader's at once and those of others after the write they depend on, then take again.
//!
//! During a write raft continues, but the member sends nothing more: a slow disk delays a leader's
//! heartbeats, as in a real etcd. A write that takes longer than a tick also holds up the clock. So
//! followers with equally slow disks wait longer for their leader, and elect no other: of three
//! members of etcd 3.4.23 whose every synced write took 2 s, the leader stayed. When only its own
//! disk was so slow, the others elected one after 1.3 s.

use super::process::compaction;
use super::{EtcdEnv, EtcdEvent, SimEtcd};
use crate::etcd::log::EntryPayload;
use crate::etcd::member_id::MemberId;
use crate::etcd::message::{RaftMessage, RaftMessageBody};
use crate::etcd::raft::RaftRole;
use quorate_manifest::time::Span;

impl SimEtcd {
    /// Carries out what follows from a member's last step. To be called after every step.
    #[inline(never)]
    pub(super) fn settle<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        self.process_outbox(env, member);
        self.await_tick(env, member);
    }

    #[inline(always)]
    fn process_outbox<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        self.observe(env, member);
        if self.processes[member.index()]
            .member
            .corrupt_log()
            .is_some()
        {
            self.safety
                .log_corrupted(env.now(), &self.processes[member.index()].member);
            env.note(super::EtcdNote::Violated);
            self.crash(env, member);
            return;
        }
        self.propose_parked(member);
        if self.processes[member.index()].writing.is_some() {
            return;
        }
        if self.processes[member.index()].member.has_unapplied() {
            self.apply(env, member);
        }
        self.compact(member);
        let process = &mut self.processes[member.index()];
        if !process.member.unsynced() {
            if !process.outbox.is_empty() {
                self.send_outbox(env, member);
            }
            return;
        }
        process.writing = Some(process.member.to_write());
        let life = process.current_life();
        if process.member.role() == RaftRole::Leader {
            self.send_outbox(env, member);
        } else {
            std::mem::swap(&mut process.outbox, &mut process.held_messages);
        }
        let delay = env.fsync_delay(member);
        self.processes[member.index()].is_stalled = delay > self.options.tick();
        env.after(delay, EtcdEvent::Written(life));
    }

    /// The disk has completed a write.
    #[inline(never)]
    pub(super) fn written<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        let process = &mut self.processes[member.index()];
        if process.power != super::MemberRunState::On {
            process.missed_write = true;
            return;
        }
        process.catch_up(env.now(), self.options.tick());
        process.is_stalled = false;
        let missed_tick = std::mem::take(&mut process.missed_tick);
        let written = process.writing.take().expect("a write was under way");
        process.durable = written;
        let mut held = std::mem::take(&mut process.held_messages);
        self.send_all(env, &mut held);
        let process = &mut self.processes[member.index()];
        process.held_messages = held;
        process
            .member
            .persisted(&written, &mut self.entries, &mut process.outbox);
        if missed_tick {
            process.member.tick(&mut self.entries, &mut process.outbox);
        }
        self.settle(env, member);
    }

    #[inline(always)]
    fn send_outbox<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        let mut outbox = std::mem::take(&mut self.processes[member.index()].outbox);
        self.send_all(env, &mut outbox);
        self.processes[member.index()].outbox = outbox;
    }

    #[inline(never)]
    fn send_all<G: EtcdEnv>(&mut self, env: &mut G, messages: &mut Vec<RaftMessage>) {
        for message in &*messages {
            match self.delay(env, message.from, message.to) {
                Some(delay) if self.needs_no_event(env, message, delay) => {}
                Some(delay) => {
                    let (life, message) = (self.processes[message.to.index()].life, *message);
                    env.after(delay, EtcdEvent::Deliver { life, message });
                }
                None => self.lost(message),
            }
        }
        messages.clear();
    }

    #[inline(always)]
    fn needs_no_event<G: EtcdEnv>(
        &mut self,
        env: &mut G,
        message: &RaftMessage,
        delay: Span,
    ) -> bool {
        match message.body {
            RaftMessageBody::Heartbeat { .. } => self.hear_at_once(env, message, delay),
            RaftMessageBody::HeartbeatResponse | RaftMessageBody::AppendResponse { .. } => {
                delay < self.no_news_for(message)
            }
            _ => false,
        }
    }

    /// For how long a response would tell a leader only what it knows. Most responses arrive sooner.
    #[inline(always)]
    fn no_news_for(&self, response: &RaftMessage) -> Span {
        let leader = &self.processes[response.to.index()];
        match leader.power {
            super::MemberRunState::On => {
                Span(self.options.tick().0 * u64::from(leader.member.knows_for_ticks(response)))
            }
            _ => Span::ZERO,
        }
    }

    /// Most heartbeats only restart a follower's wait, and their responses are no news. If its clock does not tick
    /// before the heartbeat arrives, the follower can hear it now, without an event. Returns whether it did.
    #[inline(always)]
    fn hear_at_once<G: EtcdEnv>(
        &mut self,
        env: &mut G,
        message: &RaftMessage,
        delay: Span,
    ) -> bool {
        let (now, follower) = (env.now(), &mut self.processes[message.to.index()]);
        let Some(response) = follower.member.idle_response(message) else {
            return false;
        };
        follower.catch_up(now, self.options.tick());
        let is_idle = follower.power == super::MemberRunState::On
            && follower.writing.is_none()
            && !follower.removed.contains(message.from)
            && follower.next_tick > now + delay;
        if !is_idle {
            return false;
        }
        let known_for = self.no_news_for(&response);
        if delay >= known_for || !self.streams.is_up(message.to, message.from, now) {
            return false;
        }
        let back = env.message_delay(message.to, message.from);
        let is_heard = back.is_some_and(|back| delay + back < known_for);
        if is_heard {
            self.processes[message.to.index()].member.restart_wait();
        }
        is_heard
    }

    /// A message is lost: rafthttp tells its sender's raft.
    pub(super) fn lost(&mut self, message: &RaftMessage) {
        let raft = &mut self.processes[message.from.index()].member;
        match message.body {
            RaftMessageBody::Snapshot { .. } => raft.snapshot_ended(message.to, false),
            RaftMessageBody::Append { .. } => raft.unreachable(message.to),
            RaftMessageBody::Heartbeat { .. }
            | RaftMessageBody::HeartbeatResponse
            | RaftMessageBody::AppendResponse { .. }
            | RaftMessageBody::AppendRejection { .. }
            | RaftMessageBody::Vote { .. }
            | RaftMessageBody::VoteResponse { .. }
            | RaftMessageBody::PreVote { .. }
            | RaftMessageBody::PreVoteResponse { .. }
            | RaftMessageBody::TimeoutNow
            | RaftMessageBody::Propose { .. } => {}
        }
    }

    /// Applies entries that are committed and on disk, and answers their proposers.
    #[inline(never)]
    fn apply<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        loop {
            let process = &mut self.processes[member.index()];
            let before = process.member.config();
            let Some(id) = process
                .member
                .apply_next(&mut self.entries, &mut process.outbox)
            else {
                break;
            };
            let entry = self.entries.get(id);
            let (by, payload, index) = (entry.by, entry.payload, entry.index);
            if matches!(payload, EntryPayload::Change(_)) || before.all().is_empty() {
                self.applied_config(env, member, before);
            }
            if by == member {
                self.answer(env, member, payload, index, before);
            }
        }
        self.observe(env, member);
    }

    #[inline]
    fn compact(&mut self, member: MemberId) {
        let (count, keep) = (self.options.snapshot_count, self.options.catch_up_entries);
        let process = &mut self.processes[member.index()];
        if let Some(upto) = compaction(&process.member, process.compacted_at, count, keep) {
            process.compacted_at = process.member.applied();
            if upto > process.member.log().base() {
                process.member.compact(upto);
                self.release();
            }
        }
    }
}
