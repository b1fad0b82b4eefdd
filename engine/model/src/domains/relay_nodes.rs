//! Nodes that others depend on to reach each other.

use crate::mesh::{MeshKey, MeshPeer, PeerTable, tunnels};
use crate::topology::{Node, Topology};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// Two nodes behind different NATs, and the one that carries all their packets. All are indices of
/// [`Topology::nodes`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MeshRelayNode {
    /// The two; each pair is listed in both orders.
    pub between: [usize; 2],
    /// Their hub.
    pub hub: usize,
}

/// The hubs that the engine chooses for these nodes.
#[must_use]
pub fn mesh_relay_nodes(topology: &Topology) -> Vec<MeshRelayNode> {
    let nodes = &topology.nodes;
    if !nodes.iter().any(|node| node.behind_nat) {
        return Vec::new();
    }
    let table: PeerTable = nodes.iter().map(peer).collect();
    let index: BTreeMap<Ipv4Addr, usize> =
        nodes.iter().map(|it| it.mesh_address).zip(0..).collect();
    let mut relay_nodes = Vec::new();
    for (at, node) in nodes.iter().enumerate().filter(|(_, it)| it.behind_nat) {
        for tunnel in tunnels(&node.id, &table) {
            let hub = index[&table[&tunnel.machine].address];
            let reached = tunnel.allowed.iter().map(|network| index[&network.addr()]);
            relay_nodes.extend(
                reached
                    .filter(|other| *other != hub)
                    .map(|other| MeshRelayNode {
                        between: [at, other],
                        hub,
                    }),
            );
        }
    }
    relay_nodes
}

/// The choice of hubs depends neither on keys nor on the values of addresses.
fn peer(node: &Node) -> MeshPeer {
    MeshPeer {
        machine: node.id.clone(),
        key: MeshKey([0; 32]),
        address: node.mesh_address,
        port: 0,
        underlay: node.underlay(),
        dial_out: node.behind_nat,
        public: Some(node.mesh_address),
        private: Some(node.mesh_address),
        pods: None,
    }
}
