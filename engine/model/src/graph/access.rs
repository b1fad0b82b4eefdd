//! Derives from the manifest which ports are reachable from outside, on each machine and in providers' firewalls.

use super::API_PORT;
use super::cluster_ports::{cluster_ports, has_api_balancer};
use crate::catalog;
use crate::dns_checks::{RANK_PORT, publishes_rank};
use crate::resource::{HostFirewall, MachineAccess, OpenPort, ResourceSpec, RolePorts};
use crate::topology::{Node, Topology};
use ipnet::Ipv4Net;
use quorate_manifest::manifest::{Firewall, LbKind, LbRole, Manifest, NodePool, Protocol, Role};
use quorate_manifest::units::PortRange;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// The ranges of RFC 1918 and RFC 6598.
const PRIVATE_RANGES: [Ipv4Net; 4] = [
    Ipv4Net::new_assert(Ipv4Addr::new(10, 0, 0, 0), 8),
    Ipv4Net::new_assert(Ipv4Addr::new(100, 64, 0, 0), 10),
    Ipv4Net::new_assert(Ipv4Addr::new(172, 16, 0, 0), 12),
    Ipv4Net::new_assert(Ipv4Addr::new(192, 168, 0, 0), 16),
];

/// Returns the traffic that a node's machine accepts outside the mesh, and the keys that may log in.
pub(super) fn machine_access(topology: &Topology, node: &Node) -> MachineAccess {
    let manifest = &topology.manifest;
    let pool = &manifest.spec.node_pools[node.pool];
    let keys = manifest.spec.ssh.authorized_keys.clone();
    let firewall = firewall(manifest);
    let unfiltered_access = |filter| MachineAccess {
        filter,
        keys: keys.clone(),
        ..MachineAccess::default()
    };
    // At a provider without firewalls, the packet filter is a machine's only protection, so it cannot be turned off.
    let is_optional = catalog::has_networks(node.provider_kind);
    if is_optional && !firewall.machines {
        return unfiltered_access(HostFirewall::Off);
    }
    if is_optional && topology.unfiltered.contains(&node.id) {
        return unfiltered_access(HostFirewall::Later);
    }
    let mut ports = load_balancer_ports(manifest, pool);
    ports.extend(api_server_port(manifest, pool));
    // Other services on an existing host stay reachable, unless the manifest has a `firewall` section.
    let filter = if pool.hosts.is_empty() || manifest.spec.firewall.is_some() {
        HostFirewall::Closed
    } else {
        HostFirewall::Only(cluster_ports(manifest, pool))
    };
    MachineAccess {
        ssh: ssh_sources(pool, firewall.ssh),
        ports: merge_ports(ports),
        public_ports: public_ports(manifest),
        metadata: firewall.allow_metadata,
        filter,
        keys,
    }
}

/// Returns the addresses from which a pool's machines accept SSH; an empty list allows all. A private machine also
/// accepts private ranges, because a new jump node has an address that is not known in advance.
fn ssh_sources(pool: &NodePool, mut allowed: Vec<Ipv4Net>) -> Vec<Ipv4Net> {
    if pool.is_private() && !allowed.is_empty() {
        allowed.extend(PRIVATE_RANGES);
        // nftables refuses a set with overlapping ranges.
        return Ipv4Net::aggregate(&allowed);
    }
    allowed
}

/// The firewall of a provider's region.
pub(super) fn region_firewall(manifest: &Manifest, provider: &str, region: &str) -> ResourceSpec {
    let pools = manifest.spec.node_pools.iter();
    let region_pools = pools.filter(|pool| {
        let pool_region = pool.region.as_deref().unwrap_or(provider);
        pool.provider == provider && pool_region == region
    });
    let region_pools: Vec<_> = region_pools.collect();
    let ports_of = |role, pool_ports: fn(&Manifest, &NodePool) -> Vec<OpenPort>| {
        let pool_ports = region_pools
            .iter()
            .map(|pool| (pool.name.clone(), pool_ports(manifest, pool)));
        let (pools, ports): (Vec<_>, Vec<_>) =
            pool_ports.filter(|(_, ports)| !ports.is_empty()).unzip();
        (!pools.is_empty()).then(|| RolePorts {
            role,
            pools,
            ports: merge_ports(ports.into_iter().flatten()),
        })
    };
    let roles = [
        ports_of(Role::ControlPlane, api_server_port),
        ports_of(Role::LoadBalancer, load_balancer_ports),
    ];
    ResourceSpec::Firewall {
        region: region.to_owned(),
        mesh_port: manifest.spec.mesh.port,
        public_ports: public_ports(manifest),
        ssh: ssh_port(manifest),
        roles: roles.into_iter().flatten().collect(),
    }
}

/// Returns the SSH port and the addresses that may reach it.
pub(super) fn ssh_port(manifest: &Manifest) -> OpenPort {
    OpenPort {
        port: manifest.spec.ssh.port,
        protocol: Protocol::Tcp,
        from: firewall(manifest).ssh,
    }
}

/// Returns the manifest's firewall settings, or the defaults.
fn firewall(manifest: &Manifest) -> Firewall {
    manifest.spec.firewall.clone().unwrap_or_default()
}

/// The ports that the manifest opens on every machine, in order.
fn public_ports(manifest: &Manifest) -> Vec<PortRange> {
    let ports: BTreeSet<_> = firewall(manifest).ports.into_iter().collect();
    ports.into_iter().collect()
}

fn open_to_all(port: u16) -> OpenPort {
    OpenPort {
        port,
        protocol: Protocol::Tcp,
        from: Vec::new(),
    }
}

/// The ports of the load balancers on a pool's machines.
fn load_balancer_ports(manifest: &Manifest, pool: &NodePool) -> Vec<OpenPort> {
    if !pool.roles.contains(&Role::LoadBalancer) {
        return Vec::new();
    }
    let balancers = manifest.spec.load_balancers.iter();
    let on_pool = balancers.filter(|balancer| balancer.pools.contains(&pool.name));
    let open_port = |listener: &LbRole| match listener.kind {
        LbKind::Api => OpenPort {
            port: listener.port,
            protocol: Protocol::Tcp,
            from: firewall(manifest).api,
        },
        LbKind::Ingress => OpenPort {
            protocol: listener.protocol,
            ..open_to_all(listener.port)
        },
    };
    let mut ports = Vec::new();
    for balancer in on_pool {
        let listeners = balancer.listeners.iter().map(open_port);
        ports.extend(listeners.clone());
        if publishes_rank(&manifest.spec, balancer) {
            // Every source that can reach a listener can also read the rank.
            ports.extend(listeners.map(|it| OpenPort {
                from: it.from,
                ..open_to_all(RANK_PORT)
            }));
        }
    }
    ports
}

/// The port of the API server on a pool's machines, unless clients reach it through a load balancer.
fn api_server_port(manifest: &Manifest, pool: &NodePool) -> Vec<OpenPort> {
    let has_api_server =
        manifest.spec.kubernetes.is_some() && pool.roles.contains(&Role::ControlPlane);
    if has_api_server && !has_api_balancer(manifest) {
        vec![OpenPort {
            port: API_PORT,
            protocol: Protocol::Tcp,
            from: firewall(manifest).api,
        }]
    } else {
        Vec::new()
    }
}

/// Sorts and deduplicates ports. Each port is open to the union of the sources of its entries.
fn merge_ports(ports: impl IntoIterator<Item = OpenPort>) -> Vec<OpenPort> {
    let mut by_port = BTreeMap::<_, OpenPort>::new();
    for open in ports {
        let key = (open.port, open.protocol);
        match by_port.get_mut(&key) {
            None => drop(by_port.insert(key, open)),
            Some(entry) if entry.from.is_empty() || open.from.is_empty() => entry.from.clear(),
            Some(entry) => {
                entry.from.extend(open.from);
                entry.from.sort_unstable();
                entry.from.dedup();
            }
        }
    }
    by_port.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::graph::Desired;
    use crate::resource::ResourceId;
    use crate::topology::TopologyInputs;
    use quorate_fixtures::manifest;
    use serde_json::{Value, from_value, json};
    use std::sync::Arc;

    const POOLS: [(&str, &str, u32, &[&str]); 3] = [
        ("cp", "a", 1, &["control-plane"]),
        ("lb", "a", 1, &["load-balancer"]),
        ("w", "a", 1, &["worker"]),
    ];

    fn with_balancers(balancers: Value, firewall: Value) -> Desired {
        desired(&manifest(&POOLS), balancers, firewall)
    }

    fn desired(manifest: &Manifest, balancers: Value, firewall: Value) -> Desired {
        let mut manifest = manifest.clone();
        manifest.spec.load_balancers = from_value(balancers).unwrap();
        manifest.spec.firewall = from_value(firewall).unwrap();
        let topology = Topology::resolve(&Arc::new(manifest), &TopologyInputs::default());
        Desired::of(Arc::new(topology.unwrap()))
    }

    fn access(desired: &Desired, pool: &str) -> MachineAccess {
        let peer = ResourceId::new(format!("shop/{pool}/1/peer"));
        match &desired.get(&peer).unwrap().spec {
            ResourceSpec::Peer { access, .. } => access.clone(),
            other => panic!("{other:?}"),
        }
    }

    fn roles(desired: &Desired) -> Value {
        let firewall = desired.get(&ResourceId::new("shop/firewall.a/fsn1"));
        serde_json::to_value(&firewall.unwrap().spec).unwrap()["roles"].take()
    }

    #[test]
    fn machines_open_only_the_ports_of_their_roles() {
        let plain = with_balancers(json!([]), json!(null));
        assert_eq!(access(&plain, "cp").ports, [open_to_all(API_PORT)]);
        for pool in ["lb", "w"] {
            assert!(access(&plain, pool).is_default(), "{pool}");
        }
        let api = json!([{"role": "control-plane", "pools": ["cp"], "ports": [{"port": 6443}]}]);
        assert_eq!(roles(&plain), api);

        let entry = json!([{"name": "in", "pools": ["lb"], "roles": [
            {"name": "api", "kind": "api", "port": 8443, "targetPort": 6443},
            {"name": "web", "kind": "ingress", "port": 443},
            {"name": "quic", "kind": "ingress", "port": 443, "protocol": "udp"},
        ]}]);
        let office = json!({"api": ["192.0.2.0/24"], "ssh": ["198.51.100.0/24"], "ports": [9100]});
        let desired = with_balancers(entry, office);
        let ports = |pool| serde_json::to_value(access(&desired, pool).ports).unwrap();
        let own = json!([
            {"port": 443}, {"port": 443, "protocol": "udp"}, {"port": 8443, "from": ["192.0.2.0/24"]},
        ]);
        for (pool, open) in [("cp", &json!([])), ("w", &json!([])), ("lb", &own)] {
            assert_eq!(ports(pool), *open, "{pool}");
            let public = access(&desired, pool).public_ports;
            assert_eq!(public, [PortRange::from(9100)], "{pool}");
        }
        assert_eq!(
            roles(&desired),
            json!([{"role": "load-balancer", "pools": ["lb"], "ports": own}])
        );
        assert_eq!(
            access(&desired, "w").ssh,
            ["198.51.100.0/24".parse().unwrap()]
        );
    }

    #[test]
    fn private_machines_accept_ssh_from_jump_nodes_in_their_network() {
        let mut private = Manifest::clone(&manifest(&POOLS));
        private.spec.node_pools[2].public_address = Some(false);
        let office = json!({"ssh": ["198.51.100.0/24"]});
        let restricted = desired(&private, json!([]), office);
        let accepts = |pool, address: [u8; 4]| {
            let sources = access(&restricted, pool).ssh;
            sources
                .iter()
                .any(|it| it.contains(&Ipv4Addr::from(address)))
        };
        assert!(accepts("w", [10, 20, 0, 4]) && accepts("w", [198, 51, 100, 7]));
        assert!(!accepts("w", [192, 0, 2, 1]) && !accepts("lb", [10, 20, 0, 4]));
        let open = desired(&private, json!([]), json!(null));
        assert!(access(&open, "w").ssh.is_empty());
    }

    #[test]
    fn machines_without_a_filter_of_ours_open_nothing() {
        let desired = with_balancers(json!([]), json!({"machines": false, "ports": [80]}));
        let access = access(&desired, "cp");
        assert_eq!(access.filter, HostFirewall::Off);
        assert_eq!(access.public_ports, []);
    }

    #[test]
    fn machines_always_filter_if_their_provider_has_no_firewall() {
        for kind in ["verda", "cloudrift"] {
            let mut exposed = Manifest::clone(&manifest(&POOLS));
            for provider in &mut exposed.spec.providers {
                provider.kind = from_value(json!(kind)).unwrap();
            }
            let firewall = json!({"machines": false, "ssh": ["192.0.2.0/24"]});
            let desired = desired(&exposed, json!([]), firewall);
            for id in ["shop/network.a/fsn1", "shop/firewall.a/fsn1"] {
                assert!(desired.get(&ResourceId::new(id)).is_none(), "{id}");
            }
            assert_eq!(access(&desired, "w").filter, HostFirewall::Closed);
            let machine = desired.get(&ResourceId::new("shop/w/1")).unwrap();
            let ssh = json!({"port": 22, "from": ["192.0.2.0/24"]});
            assert_eq!(json!(machine.spec)["creation"]["ssh"], ssh);
        }
    }

    #[test]
    fn existing_hosts_close_cluster_ports_or_with_a_firewall_all_ports() {
        let mut servers = Manifest::clone(&manifest(&POOLS));
        for pool in &mut servers.spec.node_pools {
            pool.count = None;
            pool.hosts = from_value(json!([{"address": "192.0.2.17"}])).unwrap();
        }
        let closed = |desired: &Desired, pool| match access(desired, pool).filter {
            HostFirewall::Only(all) => {
                let names = all
                    .iter()
                    .map(|one| format!("{} {}", one.component, one.ports));
                names.collect::<Vec<_>>()
            }
            other => panic!("{other:?}"),
        };
        let of_nodes = [
            "kubelet 10250",
            "kube-proxy 10256",
            "VXLAN 8472",
            "Cilium's health 4240",
            "Hubble 4244",
            "node ports 30000-32767",
            "node ports 30000-32767",
        ];
        let plain = desired(&servers, json!([]), json!(null));
        assert_eq!(closed(&plain, "w"), of_nodes);
        assert_eq!(closed(&plain, "lb"), [""; 0]);
        assert_eq!(access(&plain, "cp").ports, [open_to_all(API_PORT)]);
        let own = closed(&plain, "cp");
        assert_eq!(own[..2], ["etcd 2379-2380", "controller manager 10257"]);

        let settings = servers.spec.kubernetes.as_mut().unwrap();
        let range = json!({"service-node-port-range": "20000-22767"});
        settings.api_server.extra_args = from_value(range).unwrap();
        let entry = json!([{"name": "in", "pools": ["lb"], "roles": [
            {"name": "api", "kind": "api", "port": 8443, "targetPort": 6443},
        ]}]);
        let balanced = desired(&servers, entry, json!(null));
        let own = closed(&balanced, "cp");
        assert_eq!(own.first().unwrap(), "API server 6443");
        assert_eq!(own.last().unwrap(), "node ports 20000-22767");

        let firewall = desired(&servers, json!([]), json!({}));
        assert!(access(&firewall, "w").is_default());
    }

    #[test]
    fn merged_ports_are_open_to_the_union_of_their_sources() {
        let from = |port, blocks: &[&str]| OpenPort {
            port,
            protocol: Protocol::Tcp,
            from: blocks.iter().map(|block| block.parse().unwrap()).collect(),
        };
        let (one, other) = ("192.0.2.0/24", "198.51.100.0/24");
        let ports = [
            from(443, &[other]),
            from(80, &[one]),
            from(443, &[one, other]),
        ];
        assert_eq!(
            merge_ports(ports),
            [from(80, &[one]), from(443, &[one, other])]
        );
        assert_eq!(
            merge_ports([from(80, &[one]), from(80, &[])]),
            [open_to_all(80)]
        );
    }
}
