//! Firewall specs that apply while clients move: the desired rules, plus the ports that clients still use.

use quorate_manifest::manifest::{Manifest, Protocol, Role};
use quorate_model::graph::API_PORT;
use quorate_model::resource::{HostFirewall, OpenPort, ResourceSpec, RolePorts};

/// Opens the API port in the spec of a provider's firewall or a control plane's peer, as if no load balancer existed.
pub(crate) fn with_api_port(
    manifest: &Manifest,
    provider: &str,
    spec: &ResourceSpec,
) -> ResourceSpec {
    let sources = manifest.spec.firewall.iter().flat_map(|it| it.api.clone());
    let api = OpenPort {
        port: API_PORT,
        protocol: Protocol::Tcp,
        from: sources.collect(),
    };
    let mut spec = spec.clone();
    if let ResourceSpec::Firewall { region, .. } = &spec {
        let pools = manifest.spec.node_pools.iter().filter(|pool| {
            pool.roles.contains(&Role::ControlPlane)
                && pool.provider == provider
                && pool.region.as_deref().unwrap_or(provider) == region
        });
        let pools: Vec<_> = pools.map(|pool| pool.name.as_str()).collect();
        for pool in pools {
            open_role_ports(
                &mut spec,
                Role::ControlPlane,
                pool,
                std::slice::from_ref(&api),
            );
        }
    } else if let ResourceSpec::Peer { access, .. } = &mut spec {
        match &mut access.filter {
            HostFirewall::Off | HostFirewall::Later => return spec,
            HostFirewall::Only(closed) => closed.retain(|it| it.ports.first != API_PORT),
            HostFirewall::Closed => {}
        }
        add_port(&mut access.ports, &api);
    }
    spec
}

/// Adds a pool and ports to the rules that a provider's firewall has for a role.
pub(super) fn open_role_ports(
    firewall: &mut ResourceSpec,
    role: Role,
    pool: &str,
    ports: &[OpenPort],
) {
    let ResourceSpec::Firewall { roles, .. } = firewall else {
        panic!("only firewalls have rules for roles");
    };
    if roles.iter().all(|it| it.role != role) {
        let (pools, ports) = Default::default();
        roles.push(RolePorts { role, pools, ports });
        roles.sort_by_key(|it| it.role != Role::ControlPlane);
    }
    for rules in roles.iter_mut().filter(|it| it.role == role) {
        if rules.pools.iter().all(|it| it != pool) {
            rules.pools.push(pool.to_owned());
        }
        ports.iter().for_each(|it| add_port(&mut rules.ports, it));
    }
}

/// Adds a port to a sorted list. A port that is already listed keeps its sources.
fn add_port(ports: &mut Vec<OpenPort>, open: &OpenPort) {
    let key = |it: &OpenPort| (it.port, it.protocol);
    if let Err(at) = ports.binary_search_by_key(&key(open), key) {
        ports.insert(at, open.clone());
    }
}
