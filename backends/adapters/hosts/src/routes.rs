//! Which tunnel leads to which machine, with and without relays. The failover agent sets these routes, and an
//! observation compares the interface with them.

use crate::links::read_links;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// The relay node for each machine to which traffic is relayed, by mesh addresses.
pub type Relays = BTreeMap<Ipv4Addr, Ipv4Addr>;

/// WireGuard's allowed addresses, by public key.
pub type AllowedAddresses = BTreeMap<String, BTreeSet<String>>;

/// Returns a second address of a machine, in a reserved range (RFC 1112). This address stays on the direct tunnel while
/// traffic is relayed, so that pings show when the tunnel works again.
#[must_use]
pub fn tunnel_address(machine: Ipv4Addr) -> Ipv4Addr {
    let [_, b, c, d] = machine.octets();
    Ipv4Addr::new(254, b, c, d)
}

/// Parses a line of the failover agent's file: a machine and its relay node.
pub(crate) fn parse_relay(line: &str) -> Option<(Ipv4Addr, Ipv4Addr)> {
    let (machine, relay_node) = line.split_once(' ')?;
    Some((machine.parse().ok()?, relay_node.parse().ok()?))
}

/// The routes to the other machines, from a machine's stored list of links.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MeshRoutes(BTreeMap<Ipv4Addr, Route>);

#[derive(Debug, Clone, PartialEq, Eq)]
struct Route {
    /// The public key of the tunnel's peer.
    key: String,
    /// Whether the tunnel ends at this machine rather than at a relay node between NATs.
    is_direct: bool,
    /// The machine's own address and its pod range.
    networks: Vec<String>,
}

impl MeshRoutes {
    /// The relay node for each machine to which there is no tunnel.
    pub fn relay_nodes(&self) -> impl Iterator<Item = (Ipv4Addr, Ipv4Addr)> {
        let relayed = self.0.iter().filter(|(_, route)| !route.is_direct);
        relayed.filter_map(|(address, route)| {
            let mut routes = self.0.iter();
            let (relay_node, _) = routes.find(|(_, it)| it.is_direct && it.key == route.key)?;
            Some((*address, *relay_node))
        })
    }

    /// Parses a stored list of links. Returns `None` if it was edited manually.
    #[must_use]
    pub fn read(list: &str) -> Option<Self> {
        read_links(list)?;
        let mut routes = BTreeMap::new();
        for line in list.lines().skip(1) {
            let key = line.split(' ').next()?;
            let networks: Vec<_> = line
                .rsplit(' ')
                .next()?
                .split(',')
                .map(str::to_owned)
                .collect();
            // The tunnel's peer comes first, and each pod range follows the address of its machine.
            let machines = networks.chunk_by(|_, next| !next.ends_with("/32"));
            for (index, networks) in machines.enumerate() {
                let route = Route {
                    key: key.to_owned(),
                    is_direct: index == 0,
                    networks: networks.to_vec(),
                };
                routes.insert(networks[0].strip_suffix("/32")?.parse().ok()?, route);
            }
        }
        Some(Self(routes))
    }

    /// Returns each machine's mesh address, and whether it has a direct tunnel.
    pub fn machines(&self) -> impl Iterator<Item = (Ipv4Addr, bool)> {
        self.0
            .iter()
            .map(|(address, route)| (*address, route.is_direct))
    }

    /// Returns the allowed IPs of each tunnel, given the current relays.
    #[must_use]
    pub fn allowed(&self, relays: &Relays) -> AllowedAddresses {
        let mut allowed = AllowedAddresses::new();
        for (address, route) in &self.0 {
            let relay_node = relays
                .get(address)
                .and_then(|relay_node| self.0.get(relay_node));
            let via_tunnel = allowed.entry(relay_node.unwrap_or(route).key.clone());
            via_tunnel
                .or_default()
                .extend(route.networks.iter().cloned());
            if relay_node.is_some() && route.is_direct {
                let direct_tunnel = allowed.entry(route.key.clone()).or_default();
                direct_tunnel.insert(format!("{}/32", tunnel_address(*address)));
            }
        }
        allowed
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::links::write_links;
    use quorate_model::mesh::{MeshKey, MeshPeer, PeerTable, tunnels};
    use quorate_model::resource::ResourceId;

    #[test]
    fn a_relay_moves_a_machine_with_its_pods() {
        let address = |n| Ipv4Addr::new(10, 88, 0, n);
        // 1 and 2 are behind different NATs.
        let peers = [1, 2, 3, 4].map(|n| MeshPeer {
            machine: ResourceId::new(format!("shop/w/{n}")),
            key: MeshKey([n; 32]),
            address: address(n),
            port: 51_820,
            underlay: n.to_string(),
            dial_out: n < 3,
            public: Some(Ipv4Addr::new(192, 0, 2, n)),
            private: None,
            pods: format!("10.244.{n}.0/24").parse().ok().filter(|_| n < 4),
        });
        let table: PeerTable = peers.iter().cloned().collect();
        let list = write_links(&tunnels(&peers[0].machine, &table), 25, 1);
        let routes = MeshRoutes::read(&list).unwrap();
        let machines = [(2, false), (3, true), (4, true)].map(|(n, is)| (address(n), is));
        assert!(routes.machines().eq(machines));
        assert!(routes.relay_nodes().map(|it| it.0).eq([address(2)]));
        let stored = read_links(&list).unwrap().1.into_iter();
        let stored: AllowedAddresses = stored.map(|(key, peer)| (key, peer.allowed)).collect();
        assert_eq!(routes.allowed(&Relays::new()), stored);
        let allowed = routes.allowed(&[2, 3].map(|n| (address(n), address(4))).into());
        let allowed_ips =
            |n| Vec::from_iter(allowed[&MeshKey([n; 32]).to_string()].clone()).join(" ");
        assert_eq!(allowed_ips(3), "254.88.0.3/32");
        assert_eq!(
            allowed_ips(4),
            "10.244.2.0/24 10.244.3.0/24 10.88.0.2/32 10.88.0.3/32 10.88.0.4/32"
        );
    }
}
