//! Completes requests: they succeed, time out, or are abandoned.

use super::MembershipError;
use crate::etcd::cluster::process::PendingProposal;
use crate::etcd::cluster::{EtcdEnv, EtcdNote, SimEtcd};
use crate::etcd::log::{EntryPayload, LogIndex};
use crate::etcd::member_id::{MemberConfig, MemberId};

impl SimEtcd {
    /// Responds to the proposer of an entry, once the member at which it was proposed has applied it.
    pub(in crate::etcd::cluster) fn respond<G: EtcdEnv>(
        &mut self,
        env: &mut G,
        member: MemberId,
        payload: EntryPayload,
        index: LogIndex,
        old_config: MemberConfig,
    ) {
        let process = &mut self.processes[member.index()];
        let Some(position) = process
            .pending_proposals
            .iter()
            .position(|w| w.payload == payload)
        else {
            return; // timed out, or proposed before a restart
        };
        let proposal = process
            .pending_proposals
            .remove(position)
            .expect("it was just found");
        let changed = process.member.config() != old_config;
        match (payload, proposal.token) {
            (EntryPayload::Write(write), None) => {
                self.safety.acknowledge_write(index);
                let write = write.number();
                env.note(EtcdNote::Completed {
                    write,
                    member,
                    ok: true,
                });
            }
            (EntryPayload::Change(_), Some(token)) => {
                self.safety.acknowledge(index);
                // If nothing changed, another request made the same change meanwhile, or reversed it.
                let outcome = if changed {
                    Ok(())
                } else {
                    Err(MembershipError::Exists)
                };
                env.note(EtcdNote::Responded { token, outcome });
            }
            (EntryPayload::Empty | EntryPayload::Write(_) | EntryPayload::Change(_), _) => {
                panic!("a change waits under a token, a write without one")
            }
        }
    }

    /// Finishes requests that have timed out, and leadership transfers that are complete.
    #[inline(always)]
    pub(in crate::etcd::cluster) fn expire_requests<G: EtcdEnv>(
        &mut self,
        env: &mut G,
        member: MemberId,
    ) {
        let now = env.now();
        let process = &mut self.processes[member.index()];
        if let Some((to, token, deadline)) = process.transfer {
            let done = process.member.leader() == Some(to);
            if done || deadline <= now {
                process.transfer = None;
                let outcome = if done {
                    Ok(())
                } else {
                    Err(MembershipError::TimedOut)
                };
                env.note(EtcdNote::Responded { token, outcome });
            }
        }
        while let Some(proposal) = process
            .pending_proposals
            .pop_front_if(|w| w.deadline <= now)
        {
            process
                .proposals_awaiting_leader
                .retain(|payload| *payload != proposal.payload);
            report_timeout(env, member, proposal);
        }
    }

    /// Fails all pending requests of a process that has died.
    pub(in crate::etcd::cluster) fn abandon_requests<G: EtcdEnv>(
        &mut self,
        env: &mut G,
        member: MemberId,
    ) {
        let process = &mut self.processes[member.index()];
        process.proposals_awaiting_leader.clear();
        for proposal in process.pending_proposals.drain(..) {
            report_timeout(env, member, proposal);
        }
        if let Some((_, token, _)) = process.transfer.take() {
            let outcome = Err(MembershipError::TimedOut);
            env.note(EtcdNote::Responded { token, outcome });
        }
    }
}

fn report_timeout<G: EtcdEnv>(env: &mut G, member: MemberId, proposal: PendingProposal) {
    match (proposal.payload, proposal.token) {
        (EntryPayload::Write(write), _) => {
            let write = write.number();
            env.note(EtcdNote::Completed {
                write,
                member,
                ok: false,
            });
        }
        (EntryPayload::Change(_) | EntryPayload::Empty, Some(token)) => {
            let outcome = Err(MembershipError::TimedOut);
            env.note(EtcdNote::Responded { token, outcome });
        }
        (EntryPayload::Change(_) | EntryPayload::Empty, None) => {
            panic!("a change waits under a token")
        }
    }
}
