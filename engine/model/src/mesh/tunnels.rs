//! Derives the tunnels of a machine from the table of peers.

use super::{MeshKey, MeshPeer, PeerTable};
use crate::random::mix;
use crate::resource::ResourceId;
use ipnet::Ipv4Net;
use std::collections::BTreeMap;
use std::net::SocketAddrV4;

/// One tunnel, in WireGuard's own terms.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MeshTunnel {
    /// The machine at the other end.
    pub machine: ResourceId,
    /// The public key of the other end.
    pub key: MeshKey,
    /// The endpoint to connect to; `None` if the other end connects.
    pub endpoint: Option<SocketAddrV4>,
    /// Whether to send keepalives, because this end is behind a NAT that expires idle connections.
    pub keepalive: bool,
    /// The addresses that are routed through this tunnel: those of the other end, and of the peers for which it relays.
    pub allowed: Vec<Ipv4Net>,
}

/// Returns the tunnels of `machine`: one to every peer that it can connect to, or that can connect to it. Two peers
/// behind different NATs reach each other through a relay node.
///
/// # Panics
/// If `machine` is not in the table.
#[must_use]
pub fn tunnels(machine: &ResourceId, table: &PeerTable) -> Vec<MeshTunnel> {
    let local = table
        .get(machine)
        .unwrap_or_else(|| panic!("{machine} is a peer"));
    let mut tunnels: BTreeMap<&ResourceId, MeshTunnel> = BTreeMap::new();
    let mut relayed = Vec::new();
    for peer in table.values().filter(|peer| peer.machine != *machine) {
        if !peer.has_tunnel_to(local) {
            relayed.push(peer);
            continue;
        }
        let tunnel = MeshTunnel {
            machine: peer.machine.clone(),
            key: peer.key,
            endpoint: peer.endpoint(local),
            keepalive: local.dial_out && !peer.dial_out,
            allowed: peer.networks().collect(),
        };
        tunnels.insert(&peer.machine, tunnel);
    }
    // Peers behind the NAT of the same underlay have the same relay candidates, so cache those.
    let mut cache: BTreeMap<(&str, bool), Vec<&MeshPeer>> = BTreeMap::new();
    for peer in relayed {
        let candidates = cache.entry((peer.underlay.as_str(), peer.dial_out));
        let candidates = candidates.or_insert_with(|| relay_candidates(local, peer, table));
        let Some(relay_node) = relay_node_between(local, peer, candidates) else {
            continue;
        };
        let tunnel = tunnels
            .get_mut(&relay_node.machine)
            .expect("both peers have a tunnel to their hub");
        tunnel.allowed.extend(peer.networks());
    }
    tunnels.into_values().collect()
}

/// Returns the peers that can relay between two others, sorted by machine. If either is a private machine, only the
/// peers closest to either end qualify, so that the loss of a third region or provider does not separate the two.
fn relay_candidates<'a>(a: &MeshPeer, b: &MeshPeer, table: &'a PeerTable) -> Vec<&'a MeshPeer> {
    let can_relay = |peer: &&MeshPeer| peer.endpoint(a).is_some() && peer.endpoint(b).is_some();
    let mut candidates: Vec<_> = table.values().filter(can_relay).collect();
    if a.uses_subnet_nat() || b.uses_subnet_nat() {
        let closeness = |peer: &MeshPeer| {
            let to = |end: &MeshPeer| {
                let shares_network = peer.underlay == end.underlay;
                (shares_network, peer.provider() == end.provider())
            };
            to(a).max(to(b))
        };
        let closest = candidates.iter().copied().map(closeness).max();
        candidates.retain(|peer| Some(closeness(peer)) == closest);
    }
    candidates
}

/// Chooses the relay node for two peers. Both ends compute the same result, and different pairs are spread over the
/// candidates, so that no machine carries all traffic.
fn relay_node_between<'a>(
    a: &MeshPeer,
    b: &MeshPeer,
    candidates: &[&'a MeshPeer],
) -> Option<&'a MeshPeer> {
    let pair_hash = mix(a.machine.stable_hash() ^ b.machine.stable_hash());
    if a.uses_subnet_nat() || b.uses_subnet_nat() {
        // Rendezvous hashing: when a relay node is added or removed, pairs that use other relay nodes keep them.
        let rank = |peer: &&MeshPeer| mix(pair_hash ^ peer.machine.stable_hash());
        return candidates.iter().copied().max_by_key(rank);
    }
    // This formula for existing hosts must never change. The links' fingerprint does not include its result, so after a
    // change a repair of the links would update only one end, and the two peers would stay disconnected.
    let count = candidates.len() as u64;
    candidates.get((pair_hash % count.max(1)) as usize).copied()
}
