//! Load balancers and the DNS records that lead to them.

use super::builder::GraphBuilder;
use super::{API_PORT, record_id};
use crate::resource::{ForwardedPort, ProxyBackend, ResourceSpec};
use crate::topology::{Node, Topology};
use quorate_manifest::manifest::{LbKind, LbRole, LoadBalancer, Role};

impl GraphBuilder<'_> {
    /// Adds a record set for each name that leads to a load balancer.
    pub(super) fn records(&mut self) {
        let spec = &self.topology.manifest.spec;
        for dns in &spec.dns {
            let balancer = spec
                .load_balancers
                .iter()
                .find(|lb| lb.name == dns.load_balancer);
            let Some(balancer) = balancer else { continue };
            let machines: Vec<_> = entry_nodes(self.topology, balancer)
                .map(|node| node.id.clone())
                .collect();
            for name in dns.full_names() {
                let id = record_id(self.topology.name(), &dns.provider, &name);
                let record = ResourceSpec::RecordSet {
                    zone: dns.zone.clone(),
                    name,
                    ttl_s: dns.ttl.0.as_secs() as u32,
                    machines: machines.clone(),
                    check: dns.health_check,
                };
                self.add(&id, &dns.provider, record, &[]);
            }
        }
    }
}

/// These nodes as backends, in the given order.
pub(super) fn backends<'a>(nodes: impl Iterator<Item = &'a Node>) -> Vec<ProxyBackend> {
    let backend = |node: &Node| ProxyBackend {
        machine: node.id.clone(),
        address: node.mesh_address,
    };
    nodes.map(backend).collect()
}

/// The machines of a load balancer to which clients are led: those at avoided providers only if it has no others.
pub(super) fn entry_nodes<'a>(
    topology: &'a Topology,
    balancer: &'a LoadBalancer,
) -> impl Iterator<Item = &'a Node> {
    let is_avoided = |node: &Node| topology.manifest.spec.avoids(&node.provider);
    let has_no_other = topology.load_balancer_nodes(balancer).all(is_avoided);
    let nodes = topology.load_balancer_nodes(balancer);
    nodes.filter(move |node| has_no_other || !is_avoided(node))
}

/// The roles of the load balancers on this node.
pub(super) fn roles_on<'a>(
    topology: &'a Topology,
    node: &'a Node,
) -> impl Iterator<Item = (&'a LoadBalancer, &'a LbRole)> {
    let balancers = topology.manifest.spec.load_balancers.iter();
    let here = balancers.filter(|lb| lb.pools.iter().any(|p| p == topology.pool_name(node)));
    here.flat_map(|balancer| balancer.roles.iter().map(move |role| (balancer, role)))
}

/// The ports that the load balancers on this node forward.
pub(super) fn forwards(topology: &Topology, node: &Node) -> Vec<ForwardedPort> {
    let forward = |(balancer, role): (&LoadBalancer, &LbRole)| {
        let api = role.kind == LbKind::Api;
        let wanted = if api {
            Role::ControlPlane
        } else {
            Role::Worker
        };
        let targeted = |node: &&Node| {
            let pool = topology.pool_name(node);
            role.target_pools.is_empty() || role.target_pools.iter().any(|p| p == pool)
        };
        let targets = || topology.with_role(wanted).filter(targeted);
        let avoided = targets().filter(|it| topology.manifest.spec.avoids(&it.provider));
        ForwardedPort {
            role: format!("{}/{}", balancer.name, role.name),
            api,
            port: role.port,
            target_port: role
                .target_port
                .unwrap_or(if api { API_PORT } else { role.port }),
            backends: backends(targets()),
            check: balancer.health_check,
            proxy_protocol: role.proxy_protocol,
            sticky: role.sticky_sessions,
            protocol: role.protocol,
            service: role.service,
            avoided: avoided.map(|node| node.mesh_address).collect(),
            old_cluster: role.old_cluster.clone(),
        }
    };
    roles_on(topology, node).map(forward).collect()
}
