//! Quorate's own processes on machines: the failover agents (witnesses, relay nodes, extra duties) and the standbys.

use super::builder::GraphBuilder;
use super::load_balancing::{entry_nodes, listeners_on};
use crate::dns_checks::reads_rank;
use crate::host_settings::local_sources;
use crate::locality::{caller_shares, has_hints};
use crate::random::hash_name;
use crate::resource::{AgentDuties, HintDuty, ResourceSpec, ServiceBalancer};
use crate::topology::{Node, Topology};
use quorate_manifest::manifest::{Builtin, NodePool, NodeTimers, Role};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The TCP port on which agents respond to each other, at their mesh addresses.
pub const FAILOVER_PORT: u16 = 7445;

/// The TCP port on which control plane nodes and load balancers exchange information about Services.
pub const SERVICES_PORT: u16 = 7446;

/// The number of relay nodes in each region. Two tolerate the loss of one, and more would add load, because an agent
/// that cannot reach a machine queries all relay nodes.
const RELAY_NODES_IN_A_REGION: usize = 2;

/// Browsers and language runtimes cache an address for up to this long, in addition to its TTL.
const CLIENT_CACHE_SECONDS: u64 = 60;

impl GraphBuilder<'_> {
    /// Adds an agent to every machine if the manifest enables failover, and otherwise where load balancers need one.
    pub(super) fn failover_agents(&mut self) {
        let topology = self.topology;
        if !topology.manifest.spec.has_agents() {
            return;
        }
        let failover = topology.manifest.spec.failover;
        let is_everywhere = failover.is_some_and(|it| it.endpoints || it.relays);
        let witnesses = topology.with_role(Role::ControlPlane);
        let witnesses = mesh_ips(witnesses.filter(|_| failover.is_some_and(|it| it.endpoints)));
        let relay_nodes = mesh_ips(
            failover_relay_nodes(topology)
                .into_iter()
                .map(|at| &topology.nodes[at]),
        );
        for node in &topology.nodes {
            let duties = duties(topology, node);
            let has_listener =
                listeners_on(topology, node).any(|(_, listener)| listener.needs_agent());
            if !is_everywhere && !has_listener && duties.is_empty() {
                continue;
            }
            let spec = ResourceSpec::FailoverAgent {
                address: node.mesh_address,
                witnesses: witnesses.clone(),
                relay_nodes: relay_nodes.clone(),
                duties,
            };
            let links = node.id.child("links");
            self.add(&node.id.child("failover"), &node.provider, spec, &[&links]);
        }
    }

    /// Adds a standby on the first machine of each pool that `spec.standbys` lists.
    pub(super) fn standbys(&mut self) {
        let (topology, spec) = (self.topology, &self.topology.manifest.spec);
        for pool in spec.standbys.iter().flat_map(|it| &it.pools) {
            let mut nodes = topology.nodes.iter();
            let Some(node) = nodes.find(|it| topology.pool_name(it) == pool) else {
                continue;
            };
            let config = serde_json::to_string(&(&spec.providers, &spec.load_balancers, &spec.dns));
            // The hash covers the local files and credentials that a standby needs to replace machines, so that a
            // change to that list causes an update, which checks that the standby has them.
            let sources = local_sources(&topology.manifest).join("\n");
            let reads_ranks = spec.dns.iter().any(|it| reads_rank(spec, it));
            let sources = sources + if reads_ranks { "\nranks" } else { "" };
            let standby = ResourceSpec::Standby {
                config_hash: hash_name(&(config.expect("a manifest is plain data") + &sources)),
            };
            let links = node.id.child("links");
            self.add(
                &node.id.child("standby"),
                &node.provider,
                standby,
                &[&links],
            );
        }
    }
}

fn duties(topology: &Topology, node: &Node) -> AgentDuties {
    let (spec, mut duties) = (&topology.manifest.spec, AgentDuties::default());
    if listeners_on(topology, node).any(|(_, listener)| listener.service) {
        duties.controllers = mesh_ips(topology.with_role(Role::ControlPlane));
    }
    duties.marks_probes = spec.has_builtin(Builtin::NetworkPolicy)
        && spec.failover.is_some_and(|it| it.endpoints)
        && (node.has_role(Role::Worker) || node.has_role(Role::ControlPlane));
    // Both ends of a tunnel must switch back to their relay node together. Agents that predate private pools cannot, so
    // this is enabled only in clusters with a private pool.
    duties.returns_to_relay_nodes = node.behind_nat
        && spec.failover.is_some_and(|it| it.relays)
        && spec.node_pools.iter().any(NodePool::is_private);
    if spec.failover.is_some_and(|it| it.endpoints) {
        duties.providers = machines_by_provider(topology);
        duties.avoids_degraded = spec.avoids_degraded();
    }
    if !node.has_role(Role::ControlPlane) {
        return duties;
    }
    for balancer in &spec.load_balancers {
        let listeners = balancer
            .listeners
            .iter()
            .filter(|listener| listener.service);
        let ports: Vec<_> = listeners.clone().map(|it| (it.port, it.protocol)).collect();
        let reserved =
            listeners.filter_map(|it| Some(((it.port, it.protocol), it.reserved_for.clone()?)));
        if !ports.is_empty() {
            duties.balancers.push(ServiceBalancer {
                name: balancer.name.clone(),
                ports,
                reserved: reserved.collect(),
                machines: mesh_ips(entry_nodes(topology, balancer)),
            });
        }
    }
    if spec.failover.is_some_and(|it| it.endpoints) {
        duties.avoided = mesh_ips(topology.nodes.iter().filter(|it| spec.avoids(&it.provider)));
    }
    duties.drain_seconds = duties.avoids_degraded.then(|| drain_seconds(topology));
    duties.hints = has_hints(topology).then(|| hint_duty(topology));
    let kubernetes = spec.kubernetes.as_ref().filter(|_| spec.evicts_early());
    duties.evicts = kubernetes.map(|it| NodeTimers::of(it).toleration.as_secs());
    duties
}

fn hint_duty(topology: &Topology) -> HintDuty {
    let shares = caller_shares(topology).into_iter();
    HintDuty {
        caller_shares: shares.map(|(it, share)| (it.to_owned(), share)).collect(),
        agents: mesh_ips(topology.with_role(Role::ControlPlane)),
    }
}

fn machines_by_provider(topology: &Topology) -> BTreeMap<String, Vec<Ipv4Addr>> {
    let providers = topology.manifest.spec.providers.iter().map(|provider| {
        let nodes = topology.nodes.iter();
        let machines = mesh_ips(nodes.filter(|it| it.provider == provider.name));
        (provider.name.clone(), machines)
    });
    providers.filter(|(_, it)| !it.is_empty()).collect()
}

/// The time until health checks have removed an address from every DNS record, and caches have expired.
fn drain_seconds(topology: &Topology) -> u64 {
    let records = topology.manifest.spec.dns.iter().map(|record| {
        let check = record.health_check.unwrap_or_default();
        record.ttl.0.as_secs() + check.interval.0.as_secs() * u64::from(check.threshold)
    });
    records.max().unwrap_or(0) + CLIENT_CACHE_SECONDS
}

fn mesh_ips<'a>(nodes: impl Iterator<Item = &'a Node>) -> Vec<Ipv4Addr> {
    nodes.map(|node| node.mesh_address).collect()
}

/// Returns the machines that may serve as relay nodes, as indices of [`Topology::nodes`]. Permanent machines are
/// preferred; among them, load balancers come first and control plane nodes last, because etcd needs their bandwidth.
#[must_use]
pub fn failover_relay_nodes(topology: &Topology) -> Vec<usize> {
    let spec = &topology.manifest.spec;
    if !spec.failover.is_some_and(|failover| failover.relays) {
        return Vec::new();
    }
    let preference = |node: &Node| {
        let pool = &spec.node_pools[node.pool];
        let is_ephemeral = pool.spot || pool.autoscale.is_some();
        (
            is_ephemeral,
            node.has_role(Role::ControlPlane),
            !node.has_role(Role::LoadBalancer),
        )
    };
    let mut regions = BTreeMap::<_, Vec<usize>>::new();
    let nodes = topology.nodes.iter().enumerate();
    let may_relay =
        |node: &Node| !node.behind_nat && spec.node_pools[node.pool].relay_node != Some(false);
    for (at, node) in nodes.filter(|(_, node)| may_relay(node)) {
        regions
            .entry((&node.provider, &node.region))
            .or_default()
            .push(at);
    }
    let best = |mut nodes: Vec<usize>| {
        nodes.sort_by_key(|at| preference(&topology.nodes[*at]));
        nodes.into_iter().take(RELAY_NODES_IN_A_REGION)
    };
    regions.into_values().flat_map(best).collect()
}
