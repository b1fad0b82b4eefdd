//! The traffic of the failover agents in a healthy cluster. Each message gets a reply of the same size.

use super::flows::TrafficModel;
use super::traffic::{TrafficPurpose, TrafficVolumes};
use crate::routing::RequestHop;
use quorate_manifest::manifest::Role;
use quorate_model::graph::mesh_mtu;

/// Small pings per second. A witness sends this many to each machine; any other agent sends this many in total.
const PINGS: f64 = 5.0;
/// Full-size pings per second from a witness to each machine.
const LARGE_PINGS: f64 = 1.0 / 3.0;
/// Pings per second from a witness to a pod on each node.
const POD_PINGS: f64 = 1.0;
/// Polls per second from each agent to each witness.
const POLLS: f64 = 1.0;

/// The bytes that WireGuard adds to a packet over IPv4.
const TUNNEL_BYTES: f64 = 60.0;
/// The size of a small ping or a poll. WireGuard pads both to 48 bytes.
const SMALL_BYTES: f64 = 48.0 + TUNNEL_BYTES;

impl TrafficModel<'_> {
    /// Adds the pings and polls of all agents.
    pub(super) fn add_agents(&self, flows: &mut TrafficVolumes) {
        let (manifest, nodes) = (&self.design.manifest, self.design.nodes());
        let Some(failover) = manifest
            .spec
            .failover
            .filter(|it| it.endpoints || it.relays)
        else {
            return;
        };
        let machines: Vec<usize> = (0..nodes.len())
            .filter(|at| self.lost.spares(*at))
            .collect();
        let is_control_plane = |at: usize| nodes[at].has_role(Role::ControlPlane);
        let (witnesses, other_agents): (Vec<usize>, Vec<usize>) = machines
            .iter()
            .partition(|at| failover.endpoints && is_control_plane(**at));
        let mut with_pods = machines.clone();
        with_pods.retain(|at| is_control_plane(*at) || nodes[*at].has_role(Role::Worker));
        let large_bytes = f64::from(mesh_mtu(manifest)) + TUNNEL_BYTES;
        let polls = if manifest.spec.avoids_degraded() {
            POLLS
        } else {
            0.0
        };
        let peers = nodes.len().saturating_sub(1).max(1);
        for (senders, targets, bytes_per_second) in [
            (&other_agents, &machines, PINGS * SMALL_BYTES / peers as f64),
            (
                &witnesses,
                &machines,
                (PINGS + polls) * SMALL_BYTES + LARGE_PINGS * large_bytes,
            ),
            (&witnesses, &with_pods, POD_PINGS * SMALL_BYTES),
        ] {
            let hop = RequestHop {
                senders: senders
                    .iter()
                    .map(|at| (*at, targets.len() as f64))
                    .collect(),
                targets: targets.clone(),
            };
            self.add_hop(&hop, TrafficPurpose::Agents, [bytes_per_second; 2], flows);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_failover::{
        DegradationSettings, FailoverAgent, FailoverSettings, PingKind, TICK_MS,
    };
    use std::net::Ipv4Addr;

    #[test]
    fn a_real_witness_sends_the_priced_messages() {
        let [own, peer, pod] = [1, 2, 3].map(|it| Ipv4Addr::new(10, 0, 0, it));
        let mut agent = FailoverAgent::new(FailoverSettings {
            address: own,
            witnesses: vec![own, peer],
            relay_nodes: Vec::new(),
            degradation: DegradationSettings {
                providers: [("a".to_owned(), vec![own, peer])].into(),
                avoids_degraded: true,
                ..DegradationSettings::default()
            },
        });
        agent.set_peers([(peer, true)]);
        agent.set_probe_pods(&[(peer, pod)].into());
        let mut next_minute = || {
            let mut totals = [0; 4];
            for _ in 0..60_000 / TICK_MS {
                let sent = agent.tick();
                let counts = [
                    sent.large_pings.len(),
                    sent.pod_pings.len(),
                    sent.pings.len(),
                    sent.polls.len(),
                ];
                let kinds = [PingKind::Large, PingKind::Pod, PingKind::Routed].into_iter();
                for (kind, _) in kinds.zip(counts).filter(|(_, count)| *count > 0) {
                    agent.record_reply(peer, kind, sent.sequence, 1_000);
                }
                totals = std::array::from_fn(|at| totals[at] + counts[at]);
            }
            totals
        };
        next_minute();
        let priced = [LARGE_PINGS, POD_PINGS, PINGS, POLLS];
        assert_eq!(next_minute(), priced.map(|it| (it * 60.0).round() as usize));
    }
}
