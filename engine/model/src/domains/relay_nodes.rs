//! Relay nodes: the nodes through which nodes behind NAT reach each other.

use crate::mesh::{MeshKey, MeshPeer, PeerTable, tunnels};
use crate::topology::{Node, Topology};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// Two nodes behind different NATs, and the node that relays all their packets. All three are indices of
/// [`Topology::nodes`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MeshRelayNode {
    /// The two nodes; each pair is listed in both orders.
    pub between: [usize; 2],
    /// The node that relays their packets.
    pub relay_node: usize,
}

/// Returns the relay nodes that the engine chooses for a topology.
#[must_use]
pub fn mesh_relay_nodes(topology: &Topology) -> Vec<MeshRelayNode> {
    let nodes = &topology.nodes;
    if !nodes.iter().any(|node| node.behind_nat) {
        return Vec::new();
    }
    let table: PeerTable = nodes.iter().map(placeholder_peer).collect();
    let node_by_ip: BTreeMap<Ipv4Addr, usize> =
        nodes.iter().map(|it| it.mesh_address).zip(0..).collect();
    let mut relay_nodes = Vec::new();
    for (at, node) in nodes.iter().enumerate().filter(|(_, it)| it.behind_nat) {
        for tunnel in tunnels(&node.id, &table) {
            let relay_node = node_by_ip[&table[&tunnel.machine].address];
            let reached_nodes = tunnel
                .allowed
                .iter()
                .map(|network| node_by_ip[&network.addr()]);
            relay_nodes.extend(
                reached_nodes
                    .filter(|other| *other != relay_node)
                    .map(|other| MeshRelayNode {
                        between: [at, other],
                        relay_node,
                    }),
            );
        }
    }
    relay_nodes
}

/// Returns a peer with placeholder values: the choice of relay nodes depends on neither keys nor specific addresses.
fn placeholder_peer(node: &Node) -> MeshPeer {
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
