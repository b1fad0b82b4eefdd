//! Failover agents move the etcd leader off a machine that they avoid because of its degraded network.
//!
//! The model assumes that the leader's own transfer message is lost on the degraded link, so the agents make a healthy
//! member start the election.

use super::env::WorldEtcdEnv;
use super::shared::SharedState;
use crate::etcd::{MemberId, SimEtcd};
use crate::ids::EndpointId;
use crate::timeline::TimelineTrack;
use quorate_failover::{
    EtcdVoter, PeerHealth, TRANSFER_WAIT_MS, etcd_pause_seconds, etcd_successors,
};
use quorate_manifest::time::{Span, Time};
use std::collections::BTreeMap;

/// The agents need about half a second to find the leader, and then wait for the leader's own transfer.
const INITIAL_DELAY: Span = Span::from_ms(500 + TRANSFER_WAIT_MS);

/// The attempts to move the leader during one incident.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct EtcdHandover {
    attempts: u32,
    pub(super) next_attempt: Option<Time>,
}

impl EtcdHandover {
    /// Makes an attempt if one is due. `states` is a healthy witness's view of each machine.
    pub(super) fn step(
        &mut self,
        shared: &mut SharedState,
        etcd: &mut SimEtcd,
        states: &BTreeMap<EndpointId, PeerHealth>,
    ) {
        let now = shared.now();
        if let Some(member) = successor(shared, etcd, states)
            && now >= *self.next_attempt.get_or_insert(now + INITIAL_DELAY)
        {
            self.attempts += 1;
            self.next_attempt = Some(now + Span::from_secs(etcd_pause_seconds(self.attempts)));
            let label = shared.label(shared.machine_of(member));
            let text = format!("failover agents move the etcd leader to {label}");
            shared.note(TimelineTrack::Etcd, text);
            etcd.finish_transfer(&mut WorldEtcdEnv { shared }, member);
        }
    }
}

fn successor(
    shared: &SharedState,
    etcd: &SimEtcd,
    states: &BTreeMap<EndpointId, PeerHealth>,
) -> Option<MemberId> {
    let voter = |member| {
        let status = etcd.status(member);
        let state = states
            .get(&shared.machine_of(member))
            .filter(|_| status.healthy);
        EtcdVoter {
            member,
            state: state.copied().unwrap_or(PeerHealth::Unknown),
            index: status.committed.into(),
        }
    };
    let voters: Vec<_> = etcd.config().voters.map(voter).collect();
    etcd_successors(etcd.leader()?, &voters).first().copied()
}
