//! Mesh tunnels. Two machines have a tunnel once each knows the other's key.
//!
//! This module does not depend on whether the network carries packets between them.

use super::{SharedState, SimMachine};
use crate::ids::EndpointId;
use quorate_model::mesh::{MeshKey, MeshTunnel, PeerTable, tunnels};
use quorate_model::resource::ResourceId;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// The mesh state of a machine.
#[derive(Debug, Clone, Default)]
pub(crate) struct MeshEnd {
    /// The machine's public key.
    key: Option<MeshKey>,
    /// The peers that the machine was configured with.
    peers: PeerTable,
    /// Whether `peers` contains this machine with its current key.
    has_own_key: bool,
}

impl MeshEnd {
    /// The machine's own mesh address, once its links are configured.
    pub(super) fn address(&self, machine: &ResourceId) -> Option<Ipv4Addr> {
        Some(self.peers.get(machine)?.address)
    }

    /// Whether this machine was configured with the other machine's current key.
    fn knows(&self, other: &SimMachine) -> bool {
        let peer = self.peers.get(&other.id);
        other.mesh.key.is_some() && peer.map(|peer| peer.key) == other.mesh.key
    }
}

impl SharedState {
    /// The peers in a machine's links: address, endpoint, and whether there is a direct tunnel.
    pub(crate) fn peers_of(&self, endpoint: EndpointId) -> Vec<(Ipv4Addr, EndpointId, bool)> {
        let machine = self.machine(endpoint).expect("only machines have links");
        let table = &machine.mesh.peers;
        let others = table.values().filter(|peer| peer.machine != machine.id);
        let peers = others.filter_map(|peer| {
            let has_tunnel = peer.has_tunnel_to(table.get(&machine.id)?);
            Some((peer.address, self.find(&peer.machine)?, has_tunnel))
        });
        peers.collect()
    }

    /// The mesh addresses of each peer and its default relay node. Empty unless the failover agent is configured to
    /// return to the default relay nodes.
    pub(crate) fn default_relays(
        &self,
        endpoint: EndpointId,
        peers: &[(Ipv4Addr, EndpointId, bool)],
    ) -> Vec<(Ipv4Addr, Ipv4Addr)> {
        let machine = self.machine(endpoint);
        let returns = machine.is_some_and(|it| it.duties.returns_to_relay_nodes);
        let relays = peers
            .iter()
            .filter(|_| returns)
            .filter_map(|(to, peer, _)| {
                let relay_node = self.net.relay_node_between(endpoint, *peer)?;
                Some((*to, peers.iter().find(|it| it.1 == relay_node)?.0))
            });
        relays.collect()
    }

    /// Whether two machines have a tunnel between them.
    pub(crate) fn linked(&self, a: EndpointId, b: EndpointId) -> bool {
        let Some((one, other)) = self.machine(a).zip(self.machine(b)) else {
            return a == b;
        };
        // Shortcut: if both machines have the same peer table, and each finds its own current key in it, each also has
        // the other's key.
        let same_table = || one.mesh.peers.fingerprint() == other.mesh.peers.fingerprint();
        let share_table = one.mesh.has_own_key && other.mesh.has_own_key && same_table();
        a == b || share_table || (one.mesh.knows(other) && other.mesh.knows(one))
    }

    /// Updates the key and the peers of a machine.
    pub(crate) fn set_mesh(
        &mut self,
        machine: &ResourceId,
        endpoint: EndpointId,
        key: Option<MeshKey>,
        peers: PeerTable,
    ) {
        let own = peers.get(machine).map(|peer| peer.key);
        if peers.get(machine).is_some_and(|peer| peer.dial_out) {
            let relay_nodes = self.relay_nodes_of(machine, &peers);
            self.net.set_relay_nodes(endpoint, relay_nodes);
        }
        self.machine_mut(endpoint).mesh = MeshEnd {
            has_own_key: key.is_some() && own == key,
            key,
            peers,
        };
    }

    /// The endpoints that a machine behind NAT reaches only through a relay node, each with that relay node.
    fn relay_nodes_of(
        &self,
        machine: &ResourceId,
        peers: &PeerTable,
    ) -> Vec<(EndpointId, EndpointId)> {
        let mut relay_nodes = Vec::new();
        let is_relay = |tunnel: &MeshTunnel| {
            tunnel.allowed.len() > 1 + usize::from(peers[&tunnel.machine].pods.is_some())
        };
        for tunnel in tunnels(machine, peers).into_iter().filter(is_relay) {
            let others = peers.values().filter(|peer| {
                peer.machine != tunnel.machine && tunnel.allowed.contains(&peer.address.into())
            });
            let others = others.filter_map(|peer| self.find(&peer.machine));
            relay_nodes.extend(others.filter_map(|to| Some((to, self.find(&tunnel.machine)?))));
        }
        relay_nodes
    }

    /// The sorted pairs of these machines in which one does not know the other's key. Most machines have the same peer
    /// table, so each table is compared only once.
    pub(crate) fn pairs_without_tunnel(
        &self,
        endpoints: &[EndpointId],
    ) -> Vec<(EndpointId, EndpointId)> {
        let machines = || endpoints.iter().filter_map(|at| self.machine(*at));
        let mut tables: Vec<(&PeerTable, Vec<usize>)> = Vec::new();
        let mut missing = BTreeSet::new();
        for (at, machine) in machines().enumerate() {
            let table = &machine.mesh.peers;
            let index = tables.iter().position(|(index, _)| *index == table);
            let index = index.unwrap_or_else(|| {
                let unknown = |(_, other): &(usize, &SimMachine)| !machine.mesh.knows(other);
                let unknown = machines().enumerate().filter(unknown);
                tables.push((table, unknown.map(|(other, _)| other).collect()));
                tables.len() - 1
            });
            let others = tables[index].1.iter().filter(|other| **other != at);
            missing.extend(others.map(|other| (at.min(*other), at.max(*other))));
        }
        let pairs = missing.into_iter();
        pairs.map(|(a, b)| (endpoints[a], endpoints[b])).collect()
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::world::SimWorld;
    use crate::world::WorldSettings;
    use crate::world::monitor::Invariant;
    use quorate_manifest::manifest;
    use quorate_manifest::time::{Span, Time};
    use quorate_model::random::Seed;
    use quorate_reconcile::engine::Mode;
    use std::sync::Arc;

    const THREE_CLOUDS: &str = include_str!("../../../../../scenarios/manifests/three-clouds.yaml");

    /// A world in which nothing has happened yet.
    pub(in crate::world) fn new_world(seed: u64, mode: Mode) -> SimWorld {
        let loaded = manifest::load(THREE_CLOUDS.as_bytes(), None);
        SimWorld::new(&WorldSettings {
            manifest: Arc::new(loaded.manifest.expect("the manifest is sound")),
            seed: Seed(seed),
            mode,
            repair_timeout: Span::from_secs(300),
            restart_delay: Span::from_secs(5),
        })
    }

    /// A converged cluster, with an orchestrator that keeps checking it.
    pub(in crate::world) fn built() -> SimWorld {
        let interval = Span::from_secs(30);
        let mut world = new_world(5, Mode::Keep { interval });
        world.start_orchestrator();
        let limit = Time(4 * 3_600 * 1_000_000_000);
        world.run_until(limit, |world| world.converged_at().is_some());
        assert!(world.converged_at().is_some() && world.monitor().violations().is_empty());
        world
    }

    /// Pairs without a tunnel after the orchestrator's next check.
    fn missing_tunnels(world: &mut SimWorld) -> Vec<String> {
        let later = world.now() + Span::from_secs(90);
        world.run(later);
        let violations = world.monitor().violations().iter();
        violations
            .map(|violation| {
                assert_eq!(violation.invariant, Invariant::Mesh);
                violation.text.clone()
            })
            .collect()
    }

    #[test]
    fn missing_tunnel_in_a_converged_world_is_a_violation() {
        type Loss = fn(&PeerTable, &ResourceId) -> PeerTable;
        let knows_nobody = |_: &PeerTable, _: &ResourceId| PeerTable::default();
        let knows_another_key = |peers: &PeerTable, other: &ResourceId| {
            let mut peers = peers.clone();
            let mut peer = peers[other].clone();
            peer.key = MeshKey([1; 32]);
            peers.insert(peer);
            peers
        };
        // What one machine forgets without the orchestrator's knowledge, and whether it forgets all peers.
        let cases: [(Loss, bool); 2] = [(knows_nobody, true), (knows_another_key, false)];
        for (forget, of_all) in cases {
            let mut world = built();
            assert_eq!(
                missing_tunnels(&mut world),
                [""; 0],
                "nothing is missing yet"
            );
            let ours = world.driver.engine().expect("it keeps looking");
            let ours: Vec<_> = ours.journal_state().prepared.iter().cloned().collect();
            let find = |machine| world.shared.find(machine).expect("it was made");
            let endpoints: Vec<EndpointId> = ours.iter().map(find).collect();
            let end = &mut world.shared.machine_mut(endpoints[0]).mesh;
            end.peers = forget(&end.peers, &ours[1]);
            end.has_own_key = false;
            let found = missing_tunnels(&mut world);
            let others = if of_all {
                &endpoints[1..]
            } else {
                &endpoints[1..2]
            };
            assert_eq!(found.len(), others.len(), "{found:?}");
            for other in others {
                let names = [endpoints[0], *other].map(|endpoint| world.shared.label(endpoint));
                let both = |text: &String| names.iter().all(|name| text.contains(name));
                assert!(found.iter().any(both), "{names:?}: {found:?}");
            }
        }
    }
}
