//! Relays: two machines that cannot reach each other send through a node that reaches both. All times are in ticks.
//!
//! WireGuard accepts an address from only one peer, so a relay works only if both ends choose the same relay node. The
//! ends cannot communicate, but have the same reports and rank the nodes alike. While their choices differ, both get no
//! replies and choose again. A path that is degraded but not down is relayed on a witness's order.
//!
//! Two machines behind different NATs have no tunnel, but a default relay node. They return to that node when its
//! reports show that it reaches both again.

use super::{FailoverAgent, Peer, REPORT_TTL, SLOW_QUERY_INTERVAL, address_hash};
use crate::ballot::Symptom;
use crate::path::{PathWatch, UNREACHABLE_AFTER, next_return};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// After this many ticks without a reply, choose a relay.
const RELAY_AFTER: u32 = 20;

/// How long to try a relay that gets no replies. The default route is then tried for [`RELAY_AFTER`] ticks again,
/// because the other end may have no agent. An attempt is longer than that pause, so that the attempts of both ends
/// overlap.
const ATTEMPT_DURATION: u32 = 40;

/// The direct tunnel must work for this long before traffic returns to it.
const RETURN_AFTER: u32 = 50;

/// The route of the traffic to one peer while that traffic is relayed.
#[derive(Debug, Clone)]
pub(super) struct RelayRoute {
    pub(super) relay_node: Ipv4Addr,
    /// The path to which traffic returns: the direct tunnel, or the default relay node.
    pub(super) direct: PathWatch,
    /// The tick at which the relay started, if a witness ordered it.
    ordered_at: Option<u64>,
    /// The tick at which this relay replaced the default relay node. It is cleared once that node's reports show the
    /// failure. Reports that miss the failure cannot show the recovery either, so until then traffic returns late.
    unexplained_since: Option<u64>,
}

impl RelayRoute {
    fn new(relay_node: Ipv4Addr, ordered_at: Option<u64>) -> Self {
        let direct = PathWatch::default();
        Self {
            relay_node,
            direct,
            ordered_at,
            unexplained_since: None,
        }
    }
}

impl Peer {
    fn ordered_since(&self) -> Option<u64> {
        self.relay.as_ref()?.ordered_at
    }

    /// The earliest tick at which traffic may leave its current relay node.
    pub(super) fn earliest_return(&self) -> u64 {
        let unexplained = self.relay.as_ref().and_then(|it| it.unexplained_since);
        next_return(self.relay_ended_at.max(unexplained))
    }

    /// Returns the peer's default relay node while this agent uses a different one.
    fn awaited_relay_node(&self) -> Option<Ipv4Addr> {
        let is_replaced = self.relay.is_some() && self.ordered_since().is_none();
        self.default_relay.filter(|_| is_replaced)
    }

    /// Whether other machines can use this machine as a relay to the peer. False if the peer has only just become
    /// reachable, because the other machines are then about to reach the peer directly.
    pub(super) fn can_be_relayed_to(&self) -> bool {
        self.has_tunnel && self.relay.is_none() && self.path.has_worked_for(RELAY_AFTER)
    }
}

impl FailoverAgent {
    /// Returns the machines whose traffic is relayed, each with its relay node.
    pub fn active_relays(&self) -> impl Iterator<Item = (Ipv4Addr, Ipv4Addr)> {
        let peers = self.peers.iter();
        peers.filter_map(|(address, peer)| Some((*address, peer.relay.as_ref()?.relay_node)))
    }

    /// Sets the relay node that the mesh links use for each machine without a tunnel. Call it after
    /// [`Self::set_peers`]. Traffic to any other machine without a tunnel stays on its current relay.
    pub fn set_default_relays(&mut self, relays: impl IntoIterator<Item = (Ipv4Addr, Ipv4Addr)>) {
        let relays: BTreeMap<_, _> = relays.into_iter().collect();
        for (address, peer) in &mut self.peers {
            peer.default_relay = relays.get(address).copied();
        }
    }

    /// Returns the default relay nodes to query in this tick, to find out whether they work again.
    pub(super) fn awaited_relay_nodes(&self) -> BTreeSet<Ipv4Addr> {
        if !self.ticks.is_multiple_of(SLOW_QUERY_INTERVAL) {
            return BTreeSet::new();
        }
        let peers = self.peers.values();
        peers.filter_map(Peer::awaited_relay_node).collect()
    }

    /// Whether a relay node has reported, within `max_age` ticks, that it reaches both this machine and `to`.
    fn reaches_both(&self, relay_node: Ipv4Addr, to: Ipv4Addr, max_age: u32) -> bool {
        let (own_address, report) = (self.settings.address, self.report_of(relay_node, max_age));
        report.is_some_and(|it| it.reaches.contains(&own_address) && it.reaches.contains(&to))
    }

    /// Treats the report of a default relay node like the reply to a ping through a direct tunnel.
    fn watch_default_relays(&mut self) {
        let reports = self.peers.iter().filter_map(|(to, peer)| {
            let relay_node = peer.awaited_relay_node()?;
            Some((*to, self.reaches_both(relay_node, *to, REPORT_TTL)))
        });
        for (to, works) in reports.collect::<Vec<_>>() {
            let relay = self.peers.get_mut(&to).and_then(|it| it.relay.as_mut());
            let relay = relay.expect("it was just listed");
            if works {
                relay.direct.record_reply();
            } else {
                relay.direct.record_ping();
                relay.unexplained_since = None;
            }
        }
    }

    /// The relay node for each machine to which a witness has ordered a relay.
    fn ordered_relays(&self) -> BTreeMap<Ipv4Addr, Ipv4Addr> {
        let (own_address, mut relays) = (self.settings.address, BTreeMap::new());
        for order in self.relay_orders() {
            let remote = self
                .settings
                .provider_of(own_address)
                .and_then(|it| order.other_end(it));
            for to in remote
                .into_iter()
                .flat_map(|it| self.settings.machines_at(it))
            {
                let relay_nodes = order.relay_nodes.iter().copied();
                let relay_nodes = relay_nodes.filter(|it| self.peers.contains_key(it));
                relays.extend(
                    shared_choice(own_address, *to, relay_nodes)
                        .map(|relay_node| (*to, relay_node)),
                );
            }
        }
        relays
    }

    fn follow_relay_orders(&mut self) {
        let ordered = self.ordered_relays();
        for (address, peer) in &mut self.peers {
            let (relay_node, since) = (ordered.get(address), peer.ordered_since());
            let has_failed = since.is_some_and(|it| self.ticks >= it + u64::from(RELAY_AFTER))
                && peer.path.unreachable_for() >= RELAY_AFTER;
            peer.ignores_order = relay_node.is_some() && (peer.ignores_order || has_failed);
            match relay_node.filter(|_| !peer.ignores_order) {
                Some(relay_node) => {
                    peer.relay = Some(RelayRoute::new(*relay_node, since.or(Some(self.ticks))))
                }
                None if since.is_some() => peer.relay = None,
                None => {}
            }
        }
    }

    /// Starts and stops relays. Returns the relayed peers whose direct tunnel is pinged in this tick. Pinging at every
    /// tick lets both ends return to the tunnel at the same time.
    pub(super) fn update_relays(&mut self) -> Vec<Ipv4Addr> {
        self.follow_relay_orders();
        let without_order = self
            .peers
            .iter()
            .filter(|(_, it)| it.ordered_since().is_none());
        let durations = without_order.map(|(at, it)| (*at, it.path.unreachable_for()));
        let unreachable = durations.filter(|(_, unreachable_for)| *unreachable_for >= RELAY_AFTER);
        let chosen =
            unreachable.map(|(to, unreachable_for)| (to, self.relay_node_for(to, unreachable_for)));
        let (mut pings, now) = (Vec::new(), self.now());
        for (to, relay_node) in chosen.collect::<Vec<_>>() {
            let peer = self.peers.get_mut(&to).expect("it was just listed");
            peer.relay = relay_node.map(|relay_node| RelayRoute {
                unexplained_since: peer.default_relay.map(|_| now),
                ..RelayRoute::new(relay_node, None)
            });
        }
        for (address, peer) in &mut self.peers {
            // A relay through the default relay node changes nothing.
            peer.relay
                .take_if(|it| it.ordered_at.is_none() && Some(it.relay_node) == peer.default_relay);
            let may_return = now >= peer.earliest_return();
            let ended = peer.relay.take_if(|relay| {
                relay.direct.tick();
                // A busy machine gets fewer ticks, so the other end may have returned already.
                let peer_returned = peer.path.is_overdue() && relay.direct.has_worked_for(0);
                let is_stable = relay.direct.has_worked_for(RETURN_AFTER) && may_return;
                peer_returned || is_stable || self.settings.relay_nodes.is_empty()
            });
            // A report does not prove that its relay node forwards packets, so such returns are always rate-limited.
            let is_rate_limited =
                self.settings.degradation.avoids_degraded || peer.default_relay.is_some();
            if ended.is_some() && is_rate_limited {
                peer.relay_ended_at = Some(now);
            }
            if let Some(relay) = peer.relay.as_mut().filter(|_| peer.has_tunnel) {
                relay.direct.record_ping();
                pings.push(*address);
            }
        }
        self.watch_default_relays();
        pings
    }

    /// Chooses the relay node for an unreachable peer. Returns `None` if the default route should be used for now.
    fn relay_node_for(&self, to: Ipv4Addr, unreachable_for: u32) -> Option<Ipv4Addr> {
        let own_address = self.settings.address;
        // If either end loses packets on all its paths, a relay would be no better.
        let loses_packets = |it: &Ipv4Addr| self.avoidance.machines.get(it) == Some(&Symptom::Loss);
        let is_futile =
            self.peers[&to].has_tunnel && (loses_packets(&own_address) || loses_packets(&to));
        if is_futile || unreachable_for % (RELAY_AFTER + ATTEMPT_DURATION) < RELAY_AFTER {
            return None;
        }
        // Under heavy packet loss, replies are often missing by chance, but rarely for long. So skip the first attempt.
        let is_lossy = |(address, peer): (_, &Peer)| {
            peer.path.is_lossy() && peer.relay.is_none() && !loses_packets(address)
        };
        if unreachable_for < RELAY_AFTER + ATTEMPT_DURATION && self.peers.iter().any(is_lossy) {
            return None;
        }
        // Use only reports that are recent enough: a relay node takes as long as this agent to notice a lost machine.
        let reaches_both = |relay_node: &Ipv4Addr| {
            self.reaches_both(*relay_node, to, unreachable_for - UNREACHABLE_AFTER)
        };
        let relay_nodes = self
            .settings
            .relay_nodes
            .iter()
            .copied()
            .filter(reaches_both);
        shared_choice(own_address, to, relay_nodes)
    }
}

/// The relay node that both ends of a tunnel choose.
fn shared_choice(
    own_address: Ipv4Addr,
    to: Ipv4Addr,
    relay_nodes: impl Iterator<Item = Ipv4Addr>,
) -> Option<Ipv4Addr> {
    relay_nodes.min_by_key(|relay_node| {
        address_hash([own_address.min(to), own_address.max(to), *relay_node])
    })
}
