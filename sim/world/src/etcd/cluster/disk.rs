//! Passes raft's output to the disk and the network, in etcd's order (`raftNode.start`). A leader sends its messages at
//! once. Other members send theirs after the write that the messages depend on.
//!
//! During a write raft continues, but the member sends nothing more, so a slow disk delays a leader's heartbeats, as in
//! real etcd. A write that takes longer than a tick also stalls the clock, so followers with equally slow disks wait
//! longer and start no election. With three members of etcd 3.4.23 and 2 s per synced write on each, the leader did not
//! change. When only the leader's disk was that slow, the others elected a new leader after 1.3 s.

use super::process::compaction_index;
use super::{EtcdEnv, EtcdEvent, SimEtcd};
use crate::etcd::log::EntryPayload;
use crate::etcd::member_id::MemberId;
use crate::etcd::message::{RaftMessage, RaftMessageBody};
use crate::etcd::raft::RaftRole;
use quorate_manifest::time::Span;

impl SimEtcd {
    /// Processes the output of a member's last raft step and schedules its next tick. Call this after every step.
    #[inline(never)]
    pub(super) fn finish_step<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        self.process_outbox(env, member);
        self.schedule_tick(env, member);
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
                .report_corrupt_log(env.now(), &self.processes[member.index()].member);
            env.note(super::EtcdNote::Violated);
            self.crash(env, member);
            return;
        }
        self.submit_waiting_proposals(member);
        if self.processes[member.index()].writing.is_some() {
            return;
        }
        if self.processes[member.index()].member.has_unapplied() {
            self.apply(env, member);
        }
        self.compact(member);
        let process = &mut self.processes[member.index()];
        if !process.member.needs_sync() {
            if !process.outbox.is_empty() {
                self.send_outbox(env, member);
            }
            return;
        }
        process.writing = Some(process.member.state_to_write());
        let life = process.current_life();
        if process.member.role() == RaftRole::Leader {
            self.send_outbox(env, member);
        } else {
            std::mem::swap(&mut process.outbox, &mut process.deferred_messages);
        }
        let delay = env.fsync_delay(member);
        self.processes[member.index()].is_stalled = delay > self.options.tick();
        env.after(delay, EtcdEvent::Written(life));
    }

    #[inline(never)]
    pub(super) fn finish_write<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        let process = &mut self.processes[member.index()];
        if process.run_state != super::MemberRunState::On {
            process.missed_write = true;
            return;
        }
        process.catch_up(env.now(), self.options.tick());
        process.is_stalled = false;
        let missed_tick = std::mem::take(&mut process.missed_tick);
        let written = process.writing.take().expect("a write was under way");
        process.durable = written;
        let mut deferred = std::mem::take(&mut process.deferred_messages);
        self.send_all(env, &mut deferred);
        let process = &mut self.processes[member.index()];
        process.deferred_messages = deferred;
        process
            .member
            .mark_persisted(&written, &mut self.entries, &mut process.outbox);
        if missed_tick {
            process.member.tick(&mut self.entries, &mut process.outbox);
        }
        self.finish_step(env, member);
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
                None => self.report_lost(message),
            }
        }
        messages.clear();
    }

    /// Whether a message needs no delivery event, because it was delivered at once or tells the leader nothing new.
    #[inline(always)]
    fn needs_no_event<G: EtcdEnv>(
        &mut self,
        env: &mut G,
        message: &RaftMessage,
        delay: Span,
    ) -> bool {
        match message.body {
            RaftMessageBody::Heartbeat { .. } => self.deliver_at_once(env, message, delay),
            RaftMessageBody::HeartbeatResponse | RaftMessageBody::AppendResponse { .. } => {
                delay < self.redundant_for(message)
            }
            _ => false,
        }
    }

    /// For how long `response` would tell the leader nothing new. Most responses arrive within that time, and can be
    /// skipped.
    #[inline(always)]
    fn redundant_for(&self, response: &RaftMessage) -> Span {
        let leader = &self.processes[response.to.index()];
        match leader.run_state {
            super::MemberRunState::On => {
                Span(self.options.tick().0 * u64::from(leader.member.redundant_for_ticks(response)))
            }
            _ => Span::ZERO,
        }
    }

    /// Delivers a heartbeat without an event if possible, and returns whether it did. Most heartbeats only reset the
    /// follower's election timer, and their responses are redundant. The shortcut applies only if the follower's next
    /// tick comes after the heartbeat's arrival.
    #[inline(always)]
    fn deliver_at_once<G: EtcdEnv>(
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
        let is_idle = follower.run_state == super::MemberRunState::On
            && follower.writing.is_none()
            && !follower.removed.contains(message.from)
            && follower.next_tick > now + delay;
        if !is_idle {
            return false;
        }
        let redundant_for = self.redundant_for(&response);
        if delay >= redundant_for || !self.streams.is_up(message.to, message.from, now) {
            return false;
        }
        let back = env.message_delay(message.to, message.from);
        let is_delivered = back.is_some_and(|back| delay + back < redundant_for);
        if is_delivered {
            self.processes[message.to.index()]
                .member
                .reset_election_timer();
        }
        is_delivered
    }

    /// Reports a lost message to the sender's raft, as rafthttp does.
    pub(super) fn report_lost(&mut self, message: &RaftMessage) {
        let raft = &mut self.processes[message.from.index()].member;
        match message.body {
            RaftMessageBody::Snapshot { .. } => raft.report_snapshot(message.to, false),
            RaftMessageBody::Append { .. } => raft.report_unreachable(message.to),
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

    /// Applies entries that are committed and on disk, and responds to their proposers.
    #[inline(never)]
    fn apply<G: EtcdEnv>(&mut self, env: &mut G, member: MemberId) {
        loop {
            let process = &mut self.processes[member.index()];
            let old_config = process.member.config();
            let Some(id) = process
                .member
                .apply_next(&mut self.entries, &mut process.outbox)
            else {
                break;
            };
            let entry = self.entries.get(id);
            let (proposer, payload, index) = (entry.proposer, entry.payload, entry.index);
            if matches!(payload, EntryPayload::Change(_)) || old_config.all().is_empty() {
                self.report_config(env, member, old_config);
            }
            if proposer == member {
                self.respond(env, member, payload, index, old_config);
            }
        }
        self.observe(env, member);
    }

    #[inline]
    fn compact(&mut self, member: MemberId) {
        let (count, keep) = (self.options.snapshot_count, self.options.catch_up_entries);
        let process = &mut self.processes[member.index()];
        if let Some(upto) = compaction_index(&process.member, process.compacted_at, count, keep) {
            process.compacted_at = process.member.applied();
            if upto > process.member.log().base() {
                process.member.compact(upto);
                self.release_entries();
            }
        }
    }
}
