//! The failover agents: which machines are their witnesses and hubs.

use super::builder::GraphBuilder;
use crate::manifest::Role;
use crate::resource::ResourceSpec;
use crate::topology::{Node, Topology};
use std::collections::BTreeMap;

/// The TCP port at which agents answer each other, on their mesh address.
pub const FAILOVER_PORT: u16 = 7445;

/// Every agent that misses a machine asks all hubs, so there are few. With two, a region outlasts the loss of one.
const HUBS_IN_A_REGION: usize = 2;

impl GraphBuilder<'_> {
    /// Adds an agent for each machine, if the manifest asks for them.
    pub(super) fn failover_agents(&mut self) {
        let topology = self.topology;
        let failover = topology.manifest.spec.failover;
        let Some(failover) = failover.filter(|it| it.endpoints || it.detours) else {
            return;
        };
        let witnesses = topology
            .with_role(Role::ControlPlane)
            .filter(|_| failover.endpoints);
        let witnesses: Vec<_> = witnesses.map(|node| node.mesh_address).collect();
        let hubs = detour_hubs(topology).into_iter();
        let hubs: Vec<_> = hubs.map(|at| topology.nodes[at].mesh_address).collect();
        for node in &topology.nodes {
            let spec = ResourceSpec::FailoverAgent {
                address: node.mesh_address,
                witnesses: witnesses.clone(),
                hubs: hubs.clone(),
            };
            let links = node.id.child("links");
            self.add(&node.id.child("failover"), &node.provider, spec, &[&links]);
        }
    }
}

/// The machines through which detours may lead, as indices of [`Topology::nodes`]. Machines that stay come first.
/// Among them load balancers do, and control planes come last, because etcd needs their network.
#[must_use]
pub fn detour_hubs(topology: &Topology) -> Vec<usize> {
    let spec = &topology.manifest.spec;
    if !spec.failover.is_some_and(|failover| failover.detours) {
        return Vec::new();
    }
    let unfitness = |node: &Node| {
        let pool = &spec.node_pools[node.pool];
        let may_go = pool.spot || pool.autoscale.is_some();
        (
            may_go,
            node.has_role(Role::ControlPlane),
            !node.has_role(Role::LoadBalancer),
        )
    };
    let mut regions = BTreeMap::<_, Vec<usize>>::new();
    let nodes = topology.nodes.iter().enumerate();
    for (at, node) in nodes.filter(|(_, node)| !node.behind_nat) {
        regions
            .entry((&node.provider, &node.region))
            .or_default()
            .push(at);
    }
    let fittest = |mut nodes: Vec<usize>| {
        nodes.sort_by_key(|at| unfitness(&topology.nodes[*at]));
        nodes.into_iter().take(HUBS_IN_A_REGION)
    };
    regions.into_values().flat_map(fittest).collect()
}
