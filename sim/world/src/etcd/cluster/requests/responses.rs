//! How requests end: answered, timed out, or abandoned.

use super::MembershipError;
use crate::etcd::cluster::process::PendingProposal;
use crate::etcd::cluster::{EtcdEnv, EtcdNote, SimEtcd};
use crate::etcd::log::{EntryPayload, LogIndex};
use crate::etcd::member_id::{MemberConfig, MemberId};

impl SimEtcd {
    /// Answers the proposer of an entry that is applied at the member where it was proposed.
    pub(in crate::etcd::cluster) fn answer<G: EtcdEnv>(
        &mut self,
        env: &mut G,
        at: MemberId,
        payload: EntryPayload,
        index: LogIndex,
        before: MemberConfig,
    ) {
        let process = &mut self.processes[at.index()];
        let Some(place) = process.waiting.iter().position(|w| w.payload == payload) else {
            return; // given up, or asked in an earlier life
        };
        let waiting = process.waiting.remove(place).expect("it was just found");
        let changed = process.member.config() != before;
        match (payload, waiting.token) {
            (EntryPayload::Write(write), None) => {
                self.safety.acknowledge_write(index);
                let write = write.number();
                env.note(EtcdNote::Completed {
                    write,
                    member: at,
                    ok: true,
                });
            }
            (EntryPayload::Change(_), Some(token)) => {
                self.safety.acknowledge(index);
                // Another request made the same change meanwhile, or reversed it.
                let outcome = if changed {
                    Ok(())
                } else {
                    Err(MembershipError::Exists)
                };
                env.note(EtcdNote::Answered { token, outcome });
            }
            (EntryPayload::Empty | EntryPayload::Write(_) | EntryPayload::Change(_), _) => {
                panic!("a change waits under a token, a write without one")
            }
        }
    }

    /// Ends requests that have timed out, and leader transfers that are complete.
    #[inline(always)]
    pub(in crate::etcd::cluster) fn expire_requests<G: EtcdEnv>(
        &mut self,
        env: &mut G,
        at: MemberId,
    ) {
        let now = env.now();
        let process = &mut self.processes[at.index()];
        if let Some((to, token, deadline)) = process.transfer {
            let done = process.member.leader() == Some(to);
            if done || deadline <= now {
                process.transfer = None;
                let outcome = if done {
                    Ok(())
                } else {
                    Err(MembershipError::TimedOut)
                };
                env.note(EtcdNote::Answered { token, outcome });
            }
        }
        while let Some(waiting) = process.waiting.pop_front_if(|w| w.deadline <= now) {
            process
                .parked_proposals
                .retain(|payload| *payload != waiting.payload);
            give_up(env, at, waiting);
        }
    }

    /// The process died: its requests get no answer.
    pub(in crate::etcd::cluster) fn abandon_requests<G: EtcdEnv>(
        &mut self,
        env: &mut G,
        at: MemberId,
    ) {
        let process = &mut self.processes[at.index()];
        process.parked_proposals.clear();
        for waiting in process.waiting.drain(..) {
            give_up(env, at, waiting);
        }
        if let Some((_, token, _)) = process.transfer.take() {
            let outcome = Err(MembershipError::TimedOut);
            env.note(EtcdNote::Answered { token, outcome });
        }
    }
}

fn give_up<G: EtcdEnv>(env: &mut G, at: MemberId, waiting: PendingProposal) {
    match (waiting.payload, waiting.token) {
        (EntryPayload::Write(write), _) => {
            let write = write.number();
            env.note(EtcdNote::Completed {
                write,
                member: at,
                ok: false,
            });
        }
        (EntryPayload::Change(_) | EntryPayload::Empty, Some(token)) => {
            let outcome = Err(MembershipError::TimedOut);
            env.note(EtcdNote::Answered { token, outcome });
        }
        (EntryPayload::Change(_) | EntryPayload::Empty, None) => {
            panic!("a change waits under a token")
        }
    }
}
