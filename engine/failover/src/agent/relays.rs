//! Detours: two machines that have lost each other send through a hub that reaches both. All times are ticks.
//!
//! WireGuard takes an address from one peer only, so a detour works only if both ends choose the same hub. They
//! cannot talk, but they have the same reports and the same order of hubs. While they differ, both see silence and
//! choose again.

use super::{FailoverAgent, Peer, rank};
use crate::path::{PathWatch, SILENT};
use std::net::Ipv4Addr;

/// After so long a silence a detour is chosen.
const PATIENCE: u32 = 20;

/// A detour that stays silent is kept so long, and then the usual way gets [`PATIENCE`] again: the other end may have
/// no agent. This is the longer time, so that the attempts of both ends overlap.
const ATTEMPT: u32 = 40;

/// The direct tunnel has to work so long before traffic returns to it.
const PROVEN: u32 = 50;

#[derive(Debug, Clone)]
pub(super) struct RelayRoute {
    pub(super) hub: Ipv4Addr,
    direct: PathWatch,
}

impl Peer {
    /// Whether the detours of others can lead to it through this machine. Not if it has just returned: the others
    /// will hear it themselves.
    pub(super) fn can_be_relayed_to(&self) -> bool {
        self.has_tunnel && self.detour.is_none() && self.path.has_worked_for(PATIENCE)
    }
}

impl FailoverAgent {
    /// The machines to which traffic takes a detour, each with the hub.
    pub fn detours(&self) -> impl Iterator<Item = (Ipv4Addr, Ipv4Addr)> {
        let peers = self.peers.iter();
        peers.filter_map(|(address, peer)| Some((*address, peer.detour.as_ref()?.hub)))
    }

    /// A machine has answered a ping through the direct tunnel.
    pub fn direct_ping_answered(&mut self, from: Ipv4Addr) {
        if let Some(detour) = self.peers.get_mut(&from).and_then(|it| it.detour.as_mut()) {
            detour.direct.answered();
        }
    }

    /// Begins and ends detours. Returns the tunnels to ping: at each tick, so that both ends return within one.
    pub(super) fn review_relays(&mut self) -> Vec<Ipv4Addr> {
        let silences = self.peers.iter().map(|(at, it)| (*at, it.path.silence()));
        let silent = silences.filter(|(_, silence)| *silence >= PATIENCE);
        let chosen = silent.map(|(to, silence)| (to, self.relay_node_for(to, silence)));
        for (to, hub) in chosen.collect::<Vec<_>>() {
            let direct = PathWatch::default();
            let peer = self.peers.get_mut(&to).expect("it was just listed");
            peer.detour = hub.map(|hub| RelayRoute { hub, direct });
        }
        let mut pings = Vec::new();
        for (address, peer) in &mut self.peers {
            peer.detour.take_if(|detour| {
                detour.direct.tick();
                // A busy machine counts more slowly, so the other end may have returned already.
                let proof = if peer.path.is_overdue() { 0 } else { PROVEN };
                detour.direct.has_worked_for(proof) || self.settings.hubs.is_empty()
            });
            if let Some(detour) = peer.detour.as_mut().filter(|_| peer.has_tunnel) {
                detour.direct.pinged();
                pings.push(*address);
            }
        }
        pings
    }

    fn relay_node_for(&self, to: Ipv4Addr, silence: u32) -> Option<Ipv4Addr> {
        if silence % (PATIENCE + ATTEMPT) < PATIENCE {
            return None;
        }
        let own = self.settings.address;
        let reaches_both = |hub: &Ipv4Addr| {
            // A hub needs as long as this agent to miss a machine that is lost for all.
            let report = self.report_of(*hub, silence - SILENT);
            report.is_some_and(|it| it.reaches.contains(&own) && it.reaches.contains(&to))
        };
        let hubs = self.settings.hubs.iter().copied().filter(reaches_both);
        hubs.min_by_key(|hub| rank([own.min(to), own.max(to), *hub]))
    }
}
