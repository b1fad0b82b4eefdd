//! Load balancers and the DNS records that point to them.

use super::builder::GraphBuilder;
use super::{API_PORT, record_id};
use crate::dns_checks::publishes_rank;
use crate::resource::{ForwardedPort, LocalBackends, ProxyBackend, ResourceSpec, Steering};
use crate::topology::{Node, Topology};
use quorate_manifest::manifest::{LbKind, LbRole, LoadBalancer, Role};

impl GraphBuilder<'_> {
    /// Adds a record set for each host name that points to a load balancer.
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

/// Converts nodes to backends, keeping their order.
pub(super) fn backends<'a>(nodes: impl Iterator<Item = &'a Node>) -> Vec<ProxyBackend> {
    let backend = |node: &Node| ProxyBackend {
        machine: node.id.clone(),
        address: node.mesh_address,
    };
    nodes.map(backend).collect()
}

/// Returns the load balancer machines that clients connect to. Machines at providers that the manifest avoids are
/// included only if there are no others.
pub(super) fn entry_nodes<'a>(
    topology: &'a Topology,
    balancer: &'a LoadBalancer,
) -> impl Iterator<Item = &'a Node> {
    let is_avoided = |node: &Node| topology.manifest.spec.avoids(&node.provider);
    let all_avoided = topology.load_balancer_nodes(balancer).all(is_avoided);
    let nodes = topology.load_balancer_nodes(balancer);
    nodes.filter(move |node| all_avoided || !is_avoided(node))
}

/// Returns the listeners of the load balancers on this node.
pub(super) fn listeners_on<'a>(
    topology: &'a Topology,
    node: &'a Node,
) -> impl Iterator<Item = (&'a LoadBalancer, &'a LbRole)> {
    let balancers = topology.manifest.spec.load_balancers.iter();
    let on_node = balancers.filter(|lb| lb.pools.iter().any(|p| p == topology.pool_name(node)));
    on_node.flat_map(|balancer| {
        balancer
            .listeners
            .iter()
            .map(move |listener| (balancer, listener))
    })
}

/// The ports that the load balancers on this node forward.
#[must_use]
pub fn forwards(topology: &Topology, node: &Node) -> Vec<ForwardedPort> {
    let forward = |(balancer, listener): (&LoadBalancer, &LbRole)| {
        let api = listener.kind == LbKind::Api;
        let target_role = if api {
            Role::ControlPlane
        } else {
            Role::Worker
        };
        let targeted = |node: &&Node| {
            let pool = topology.pool_name(node);
            listener.target_pools.is_empty() || listener.target_pools.iter().any(|p| p == pool)
        };
        let targets = || topology.with_role(target_role).filter(targeted);
        let avoided = targets().filter(|it| topology.manifest.spec.avoids(&it.provider));
        // Steering (a preference for some targets) is off during a migration, which needs a single HAProxy backend per
        // cluster to count and close connections.
        let is_steered = !api && listener.old_cluster.is_none();
        let spec = &topology.manifest.spec;
        let steering = Steering {
            local: local_backends(topology, balancer, node, targets()).filter(|_| is_steered),
            follows_agent: is_steered && spec.avoids_degraded(),
            publishes_rank: publishes_rank(spec, balancer),
        };
        ForwardedPort {
            listener: format!("{}/{}", balancer.name, listener.name),
            api,
            port: listener.port,
            target_port: listener
                .target_port
                .unwrap_or(if api { API_PORT } else { listener.port }),
            backends: backends(targets()),
            check: balancer.health_check,
            proxy_protocol: listener.proxy_protocol,
            sticky: listener.sticky_sessions,
            protocol: listener.protocol,
            service: listener.service,
            avoided: avoided.map(|node| node.mesh_address).collect(),
            old_cluster: listener.old_cluster.clone(),
            steering,
        }
    };
    listeners_on(topology, node).map(forward).collect()
}

/// Returns the targets at `node`'s provider, which its load balancer prefers, if other providers have targets too.
fn local_backends<'a>(
    topology: &Topology,
    balancer: &LoadBalancer,
    node: &Node,
    targets: impl Iterator<Item = &'a Node>,
) -> Option<LocalBackends> {
    let spec = &topology.manifest.spec;
    if !spec.prefers_same_provider() || spec.avoids(&node.provider) {
        return None;
    }
    let is_local = |it: &&Node| it.provider == node.provider;
    let (local, remote): (Vec<_>, Vec<_>) = targets.partition(is_local);
    (!local.is_empty() && !remote.is_empty()).then(|| LocalBackends {
        addresses: local.iter().map(|it| it.mesh_address).collect(),
        balancers: entry_nodes(topology, balancer).filter(is_local).count(),
        all_balancers: entry_nodes(topology, balancer).count(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::topology::TopologyInputs;
    use serde_json::{Value, from_value, json, to_value};
    use std::sync::Arc;

    /// Returns the ingress and API listeners of the load balancer at provider `a`, and that provider's firewall.
    fn listeners_and_firewall(fields: &Value) -> (Vec<ForwardedPort>, String) {
        let manifest = quorate_fixtures::manifest(&[
            ("a", "a", 1, &["control-plane", "worker", "load-balancer"]),
            ("b", "b", 2, &["control-plane", "worker", "load-balancer"]),
        ]);
        let mut manifest = to_value(&*manifest).unwrap();
        let spec = &mut manifest["spec"];
        spec["loadBalancers"] = json!([{"name": "web", "pools": ["a", "b"], "roles": [
            {"name": "http", "kind": "ingress", "port": 80}, {"name": "api", "kind": "api", "port": 8443}]}]);
        spec["dns"] = json!([
            {"provider": "a", "zone": "e.test", "hostname": "www", "loadBalancer": "web", "healthCheck": {}}]);
        for (name, value) in fields.as_object().unwrap() {
            spec[name] = value.clone();
        }
        let manifest = Arc::new(from_value(manifest).unwrap());
        let topology = Topology::resolve(&manifest, &TopologyInputs::default()).unwrap();
        let firewall = crate::graph::access::region_firewall(&manifest, "a", "fsn1");
        (
            forwards(&topology, &topology.nodes[0]),
            json!(firewall).to_string(),
        )
    }

    #[test]
    fn only_ingress_listeners_are_steered_and_the_rank_port_is_open() {
        let fields = json!({"failover": {}, "trafficDistribution": "PreferSameProvider"});
        let (ports, firewall) = listeners_and_firewall(&fields);
        let local = LocalBackends {
            addresses: vec![ports[0].backends[0].address],
            balancers: 1,
            all_balancers: 3,
        };
        let found = [&ports[0], &ports[1]].map(|it| {
            (
                it.local_backends(),
                it.steering.follows_agent,
                it.counts_for_rank(),
            )
        });
        assert_eq!(found, [(Some(&local), true, true), (None, false, false)]);
        assert!(firewall.contains("7447"), "{firewall}");
    }

    #[test]
    fn specs_are_unchanged_without_avoidance_and_local_traffic() {
        let (ports, firewall) = listeners_and_firewall(&json!({"failover": {"degraded": false}}));
        assert!(!json!(ports).to_string().contains("steering"));
        assert!(!firewall.contains("7447"), "{firewall}");
    }
}
