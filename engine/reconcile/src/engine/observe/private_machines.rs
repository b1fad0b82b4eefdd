//! A private machine is also unreachable when only the routes to it have failed. A route failure is no reason to
//! restart or replace the machine, and Quorate could not reach its replacement either.

use quorate_model::call::MachineState;
use quorate_model::jump_nodes::is_private;
use quorate_model::mesh::PeerTable;
use quorate_model::observation::{LifeSign, Observation};
use std::collections::BTreeSet;

/// Blocks the repair of running private machines, unless the observation shows that routes to them work.
pub(super) fn note_missing_routes(peers: &PeerTable, observed: &mut Observation) {
    let (reachable, unreachable): (Vec<_>, Vec<_>) = peers
        .values()
        .filter(|it| is_private(it))
        .partition(|it| observed.responds(&it.machine));
    if unreachable.is_empty() {
        return;
    }
    let responding = peers.values().filter(|it| observed.responds(&it.machine));
    let networks: BTreeSet<_> = responding.map(|it| &it.underlay).collect();
    let listed = observed.usable_machines();
    let running = listed.filter(|it| it.state == MachineState::Running);
    let running: BTreeSet<_> = running.map(|it| it.id.clone()).collect();
    for peer in unreachable {
        let why = if !running.contains(&peer.machine) {
            continue;
        } else if !networks.contains(&peer.underlay) {
            "no jump node or other machine in its network is reachable"
        } else if reachable.is_empty() && observed.cluster().is_none() {
            "no private machine is reachable, so the jump nodes may not forward connections"
        } else {
            continue;
        };
        let sign = observed.life_signs.entry(peer.machine.clone());
        sign.or_insert_with(|| LifeSign::Unknown(why.to_owned()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{built, id};
    use quorate_fixtures::manifest;
    use quorate_model::mesh::MeshPeer;
    use std::net::Ipv4Addr;

    /// Returns the pools whose repair is blocked if the machines of these pools are unreachable.
    fn blocked(unreachable: &[&str], has_cluster: bool) -> Vec<String> {
        let pools = [
            ("cp", "a", 1, &["control-plane"][..]),
            ("lb-a", "a", 1, &["load-balancer"]),
            ("lb-b", "b", 1, &["load-balancer"]),
            ("w", "b", 1, &["worker"]),
        ];
        let mut observed = built(&manifest(&pools));
        let with_addresses = |peer: &MeshPeer| MeshPeer {
            public: peer
                .public
                .filter(|_| peer.machine.pool().starts_with("lb")),
            private: Some(Ipv4Addr::new(10, 0, 0, 2)),
            ..peer.clone()
        };
        let peers = observed.history.peers.values();
        let peers: PeerTable = peers.map(with_addresses).collect();
        for pool in unreachable {
            observed.machines.remove(&id(&format!("{pool}/1")));
        }
        if !has_cluster {
            observed.cluster = None;
        }
        note_missing_routes(&peers, &mut observed);
        let machines = observed.life_signs.keys();
        machines.map(|it| it.pool().to_owned()).collect()
    }

    #[test]
    fn private_machine_is_repaired_only_if_a_route_to_it_works() {
        assert_eq!(blocked(&["w"], true), [""; 0]);
        assert_eq!(blocked(&["w"], false), [""; 0]);
        assert_eq!(blocked(&["cp", "w"], true), [""; 0]);
        assert_eq!(blocked(&["lb-b", "w"], true), ["w"]);
        assert_eq!(blocked(&["cp", "w"], false), ["cp", "w"]);
    }
}
