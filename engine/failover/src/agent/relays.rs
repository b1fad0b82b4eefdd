//! Detours: two machines that have lost each other send through a hub that reaches both. All times are ticks.
//!
//! WireGuard takes an address from one peer only, so a detour works only if both ends choose the same hub. They
//! cannot talk, but they have the same reports and the same order of hubs. While they differ, both see silence and
//! choose again. A path that is degraded, but not silent, is relayed by the order of a witness.
//!
//! Two machines behind different NATs have no tunnel, but a usual relay node. They return to it when its reports show
//! that it reaches both again.

use super::{FailoverAgent, LATE_QUESTION_INTERVAL, Peer, REPORT_LIFE, rank};
use crate::ballot::Symptom;
use crate::path::{PathWatch, SILENT, next_return};
use std::collections::{BTreeMap, BTreeSet};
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
    /// The path to which traffic returns: the direct tunnel, or the usual relay node.
    pub(super) direct: PathWatch,
    /// The tick at which it began, if a witness has ordered it.
    ordered: Option<u64>,
    /// When the usual relay node was replaced, as long as its reports have shown no failure. Then they cannot show a
    /// recovery either, so traffic returns late.
    unexplained_since: Option<u64>,
}

impl RelayRoute {
    fn new(hub: Ipv4Addr, ordered: Option<u64>) -> Self {
        let direct = PathWatch::default();
        Self {
            hub,
            direct,
            ordered,
            unexplained_since: None,
        }
    }
}

impl Peer {
    fn ordered_since(&self) -> Option<u64> {
        self.detour.as_ref()?.ordered
    }

    /// The earliest tick at which traffic may leave its current relay node.
    pub(super) fn earliest_return(&self) -> u64 {
        let unexplained = self.detour.as_ref().and_then(|it| it.unexplained_since);
        next_return(self.relay_ended.max(unexplained))
    }

    /// Its usual relay node, while this agent has chosen another one.
    fn awaited_relay_node(&self) -> Option<Ipv4Addr> {
        let is_replaced = self.detour.is_some() && self.ordered_since().is_none();
        self.usual_relay.filter(|_| is_replaced)
    }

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

    /// Sets the relay node that the mesh links use for each machine without a tunnel. Call it after
    /// [`Self::set_peers`]. Traffic to any other machine without a tunnel stays on its detour.
    pub fn set_usual_relays(&mut self, relays: impl IntoIterator<Item = (Ipv4Addr, Ipv4Addr)>) {
        let relays: BTreeMap<_, _> = relays.into_iter().collect();
        for (address, peer) in &mut self.peers {
            peer.usual_relay = relays.get(address).copied();
        }
    }

    /// The usual relay nodes to ask at this tick whether they work again.
    pub(super) fn awaited_relay_nodes(&self) -> BTreeSet<Ipv4Addr> {
        if !self.ticks.is_multiple_of(LATE_QUESTION_INTERVAL) {
            return BTreeSet::new();
        }
        let peers = self.peers.values();
        peers.filter_map(Peer::awaited_relay_node).collect()
    }

    /// Whether a relay node has reported within so many ticks that it reaches this machine and another one.
    fn reaches_both(&self, hub: Ipv4Addr, to: Ipv4Addr, max_age: u32) -> bool {
        let (own, report) = (self.settings.address, self.report_of(hub, max_age));
        report.is_some_and(|it| it.reaches.contains(&own) && it.reaches.contains(&to))
    }

    /// Treats the report of a usual relay node like the reply to a ping through a direct tunnel.
    fn watch_usual_relays(&mut self) {
        let reports = self.peers.iter().filter_map(|(to, peer)| {
            let hub = peer.awaited_relay_node()?;
            Some((*to, self.reaches_both(hub, *to, REPORT_LIFE)))
        });
        for (to, works) in reports.collect::<Vec<_>>() {
            let detour = self.peers.get_mut(&to).and_then(|it| it.detour.as_mut());
            let detour = detour.expect("it was just listed");
            if works {
                detour.direct.answered();
            } else {
                detour.direct.pinged();
                detour.unexplained_since = None;
            }
        }
    }

    /// The relay node for each machine to which a witness has ordered a relay.
    fn ordered_relays(&self) -> BTreeMap<Ipv4Addr, Ipv4Addr> {
        let (own, mut relays) = (self.settings.address, BTreeMap::new());
        for order in self.relay_orders() {
            let remote = self
                .settings
                .provider_of(own)
                .and_then(|it| order.other_end(it));
            for to in remote
                .into_iter()
                .flat_map(|it| self.settings.machines_at(it))
            {
                let hubs = order.relay_nodes.iter().copied();
                let hubs = hubs.filter(|it| self.peers.contains_key(it));
                relays.extend(shared_choice(own, *to, hubs).map(|hub| (*to, hub)));
            }
        }
        relays
    }

    fn follow_relay_orders(&mut self) {
        let ordered = self.ordered_relays();
        for (address, peer) in &mut self.peers {
            let (hub, since) = (ordered.get(address), peer.ordered_since());
            let has_failed = since.is_some_and(|it| self.ticks >= it + u64::from(PATIENCE))
                && peer.path.silence() >= PATIENCE;
            peer.ignores_order = hub.is_some() && (peer.ignores_order || has_failed);
            match hub.filter(|_| !peer.ignores_order) {
                Some(hub) => peer.detour = Some(RelayRoute::new(*hub, since.or(Some(self.ticks)))),
                None if since.is_some() => peer.detour = None,
                None => {}
            }
        }
    }

    /// Begins and ends detours. Returns the tunnels to ping: at each tick, so that both ends return within one.
    pub(super) fn review_relays(&mut self) -> Vec<Ipv4Addr> {
        self.follow_relay_orders();
        let unordered = self
            .peers
            .iter()
            .filter(|(_, it)| it.ordered_since().is_none());
        let silences = unordered.map(|(at, it)| (*at, it.path.silence()));
        let silent = silences.filter(|(_, silence)| *silence >= PATIENCE);
        let chosen = silent.map(|(to, silence)| (to, self.relay_node_for(to, silence)));
        let (mut pings, now) = (Vec::new(), self.now());
        for (to, hub) in chosen.collect::<Vec<_>>() {
            let peer = self.peers.get_mut(&to).expect("it was just listed");
            peer.detour = hub.map(|hub| RelayRoute {
                unexplained_since: peer.usual_relay.map(|_| now),
                ..RelayRoute::new(hub, None)
            });
        }
        for (address, peer) in &mut self.peers {
            // A detour through the usual relay node changes nothing.
            peer.detour
                .take_if(|it| it.ordered.is_none() && Some(it.hub) == peer.usual_relay);
            let may_return = now >= peer.earliest_return();
            let ended = peer.detour.take_if(|detour| {
                detour.direct.tick();
                // A busy machine counts more slowly, so the other end may have returned already.
                let follows = peer.path.is_overdue() && detour.direct.has_worked_for(0);
                let is_proven = detour.direct.has_worked_for(PROVEN) && may_return;
                follows || is_proven || self.settings.hubs.is_empty()
            });
            // A report does not prove that its relay node forwards packets, so such returns are always limited.
            let is_limited =
                self.settings.degradation.avoids_degraded || peer.usual_relay.is_some();
            if ended.is_some() && is_limited {
                peer.relay_ended = Some(now);
            }
            if let Some(detour) = peer.detour.as_mut().filter(|_| peer.has_tunnel) {
                detour.direct.pinged();
                pings.push(*address);
            }
        }
        self.watch_usual_relays();
        pings
    }

    fn relay_node_for(&self, to: Ipv4Addr, silence: u32) -> Option<Ipv4Addr> {
        let own = self.settings.address;
        // All paths of such a machine lose packets, so a relay would be no better.
        let loses_packets = |it: &Ipv4Addr| self.avoidance.machines.get(it) == Some(&Symptom::Loss);
        let is_futile = self.peers[&to].has_tunnel && (loses_packets(&own) || loses_packets(&to));
        if is_futile || silence % (PATIENCE + ATTEMPT) < PATIENCE {
            return None;
        }
        // Under heavy loss, a path is often silent by chance, but not until the second attempt.
        let is_lossy = |(address, peer): (_, &Peer)| {
            peer.path.is_lossy() && peer.detour.is_none() && !loses_packets(address)
        };
        if silence < PATIENCE + ATTEMPT && self.peers.iter().any(is_lossy) {
            return None;
        }
        // A hub needs as long as this agent to miss a machine that is lost for all.
        let reaches_both = |hub: &Ipv4Addr| self.reaches_both(*hub, to, silence - SILENT);
        let hubs = self.settings.hubs.iter().copied().filter(reaches_both);
        shared_choice(own, to, hubs)
    }
}

/// The relay node that both ends of a tunnel choose.
fn shared_choice(
    own: Ipv4Addr,
    to: Ipv4Addr,
    hubs: impl Iterator<Item = Ipv4Addr>,
) -> Option<Ipv4Addr> {
    hubs.min_by_key(|hub| rank([own.min(to), own.max(to), *hub]))
}
