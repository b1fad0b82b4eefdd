//! The pings with which a witness measures the quality of its paths. All times are in ticks.
//!
//! Loss and delay come from the pings that also detect lost machines. While traffic is relayed, the direct tunnel is
//! measured, to find out when traffic can return to it.

use super::reachability::Reports;
use super::{AgentMessages, FailoverAgent, GONE_AFTER, PING_INTERVAL, address_hash};
use crate::quality::PairedCheck;
use crate::witness::{Evidence, MachineEvidence};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The time between full-size pings, and between pings to a pod, while they get replies.
const LARGE_PING_INTERVAL: u64 = 30;
const POD_PING_INTERVAL: u64 = 10;

/// The kinds of pings in [`AgentMessages`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PingKind {
    /// A small ping that takes the same path as all other packets.
    Routed,
    /// A small ping through the direct tunnel, although other traffic is relayed.
    Direct,
    /// A ping of the mesh's MTU. It takes the direct tunnel even if other traffic is relayed.
    Large,
    /// A small ping to a pod on the machine.
    Pod,
}

impl FailoverAgent {
    /// Sets the address of the pod that a witness pings on each node.
    pub fn set_probe_pods(&mut self, pods: &BTreeMap<Ipv4Addr, Ipv4Addr>) {
        for (node, peer) in &mut self.peers {
            let pod = pods.get(node).copied();
            // A failed check stays failed when the pod changes, because a new pod does not repair its node.
            if pod != peer.probe_pod && (pod.is_none() || !peer.quality.pod.has_failed()) {
                peer.quality.pod = PairedCheck::default();
            }
            peer.probe_pod = pod;
        }
    }

    /// Sets the number of ready pods on each node that serve the user's Services.
    pub fn set_ready_pods(&mut self, pods: BTreeMap<Ipv4Addr, u32>) {
        self.ready_pods = pods;
    }

    /// Records the reply to a ping. `sequence` is that of the ping's [`AgentMessages`].
    pub fn record_reply(
        &mut self,
        machine: Ipv4Addr,
        kind: PingKind,
        sequence: u16,
        round_trip_micros: u32,
    ) {
        let Some(peer) = self.peers.get_mut(&machine) else {
            return;
        };
        match (kind, &mut peer.relay) {
            (PingKind::Routed, _) => peer.path.record_reply(),
            (PingKind::Direct, Some(relay)) => relay.direct.record_reply(),
            (PingKind::Direct, None) => {}
            (PingKind::Large, _) => peer.quality.large_packets.record_reply(),
            (PingKind::Pod, _) => peer.quality.pod.record_reply(),
        }
        if kind == peer.measured_kind() {
            peer.quality.record_reply(sequence, round_trip_micros);
        }
    }

    /// Records the small pings of this tick, and adds the large pings and pod pings that are due to `messages`.
    pub(super) fn measure(&mut self, messages: &mut AgentMessages) {
        let (sequence, ticks, own_address) = (messages.sequence, self.ticks, self.settings.address);
        let is_ping_tick = ticks.is_multiple_of(PING_INTERVAL);
        let checks_all =
            is_ping_tick && self.peers.values().any(|it| it.quality.needs_comparison());
        for (address, peer) in &mut self.peers {
            let pings = match peer.measured_kind() {
                PingKind::Direct => &messages.direct_pings,
                _ => &messages.pings,
            };
            let quality = &mut peer.quality;
            if pings.binary_search(address).is_ok() {
                quality.record_ping(sequence);
            }
            if peer.path.unreachable_for() >= GONE_AFTER {
                // After a reboot, the pod has a new address, which the API server may not know yet.
                (quality.pod, quality.large_packets) = Default::default();
            }
            if !is_ping_tick || peer.path.is_unreachable() {
                continue;
            }
            let is_due = |check: PairedCheck, interval| {
                let is_new = !check.has_succeeded && !check.has_failed();
                let is_own_slot = (ticks + address_hash([own_address, *address]) % interval)
                    % interval
                    < PING_INTERVAL;
                checks_all || check.is_undecided() || is_new || is_own_slot
            };
            if peer.has_tunnel && is_due(quality.large_packets, LARGE_PING_INTERVAL) {
                quality.large_packets.record_ping(sequence);
                messages.large_pings.push(*address);
            }
            if let Some(pod) = peer
                .probe_pod
                .filter(|_| is_due(quality.pod, POD_PING_INTERVAL))
            {
                quality.pod.record_ping(sequence);
                messages.pod_pings.push((*address, pod));
            }
        }
    }

    /// Collects the measurements from which the witness decides how to vote.
    pub(super) fn evidence(&self) -> Evidence<'_> {
        let reports = Reports::new();
        let machines = self.peers.iter().map(|(address, peer)| {
            let evidence = MachineEvidence {
                quality: &peer.quality,
                is_lost: self.reachability(*address, &reports).is_lost(),
                is_long_unreachable: peer.path.unreachable_for() >= GONE_AFTER,
                polls: peer.polls_until > self.ticks,
                returned_at: peer.returned_at,
            };
            (*address, evidence)
        });
        Evidence {
            settings: &self.settings,
            machines: machines.collect(),
            ready_pods: &self.ready_pods,
            now: self.now(),
        }
    }
}
