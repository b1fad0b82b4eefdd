//! The desired resources and the dependencies between them. All dependencies are defined here.
//!
//! This module does not know what already exists; the planner makes that comparison.

mod access;
mod addons;
mod builder;
pub mod builtin;
mod cluster_ports;
mod failover;
mod load_balancing;
mod machine;
mod metadata;
mod names;
mod networks;
mod nodes;
mod subnets;

pub use addons::is_legacy_fingerprint;
pub use cluster_ports::{component_ports, node_ports};
pub use failover::{FAILOVER_PORT, SERVICES_PORT, failover_relay_nodes};
pub use load_balancing::forwards;
pub use metadata::pool_node_metadata;
pub use names::{api_name, certificate_names, internal_api_name, record_id, record_ids};
pub use networks::{
    MESH_OVERHEAD, MachinesByRegion, PROVIDER_NETWORK, max_machines, mesh_mtu, pod_subnet,
    provider_network, uses_existing_subnets,
};
pub use subnets::{RegionDemand, machines_in, region_ranges};

use crate::resource::{Resource, ResourceId};
use crate::topology::Topology;
use builder::GraphBuilder;
use petgraph::Direction;
use petgraph::graph::{DiGraph, NodeIndex};
use quorate_manifest::manifest::StorageEngine;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

/// The port of API servers.
pub const API_PORT: u16 = 6443;

/// The port of the API proxy on every node's loopback address.
pub const API_PROXY_PORT: u16 = 7443;

/// The desired resources of a cluster. Clones share them.
#[derive(Debug, Clone)]
pub struct Desired {
    /// The topology from which the resources are derived.
    pub topology: Arc<Topology>,
    resources: Arc<ResourceGraph>,
}

#[derive(Debug)]
struct ResourceGraph {
    graph: DiGraph<DesiredResource, ()>,
    by_id: BTreeMap<ResourceId, NodeIndex>,
}

#[derive(Debug)]
struct DesiredResource {
    resource: Arc<Resource>,
    /// The fingerprint of the spec, cached on first use because every plan compares it.
    fingerprint: OnceLock<u64>,
}

impl Desired {
    /// Builds the graph of a topology.
    ///
    /// # Panics
    /// If the dependencies form a cycle.
    #[must_use]
    pub fn of(topology: Arc<Topology>) -> Self {
        let resources = GraphBuilder::new(&topology).build();
        let mut graph = DiGraph::with_capacity(resources.len(), resources.len() * 2);
        let mut by_id = BTreeMap::new();
        for (id, (resource, _)) in &resources {
            let node = graph.add_node(DesiredResource {
                resource: Arc::clone(resource),
                fingerprint: OnceLock::new(),
            });
            by_id.insert(id.clone(), node);
        }
        for (id, (_, needs)) in &resources {
            for need in needs {
                graph.add_edge(by_id[need], by_id[id], ());
            }
        }
        assert!(
            !petgraph::algo::is_cyclic_directed(&graph),
            "no resources need each other in a circle"
        );
        Self {
            topology,
            resources: Arc::new(ResourceGraph { graph, by_id }),
        }
    }

    /// Whether both values share the same allocation of resources, which implies that they are equal.
    pub fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.resources, &other.resources)
    }

    /// All resources, in order of id.
    pub fn resources(&self) -> impl Iterator<Item = &Arc<Resource>> {
        let all = self.resources.graph.node_weights();
        all.map(|desired| &desired.resource)
    }

    /// Returns the resource with this id.
    #[must_use]
    pub fn get(&self, id: &ResourceId) -> Option<&Arc<Resource>> {
        self.find(id).map(|desired| &desired.resource)
    }

    /// Returns the resource with this id, and the fingerprint of its spec.
    #[must_use]
    pub fn with_fingerprint(&self, id: &ResourceId) -> Option<(&Arc<Resource>, u64)> {
        let desired = self.find(id)?;
        let fingerprint = || desired.resource.spec.fingerprint();
        let fingerprint = *desired.fingerprint.get_or_init(fingerprint);
        Some((&desired.resource, fingerprint))
    }

    fn find(&self, id: &ResourceId) -> Option<&DesiredResource> {
        let ResourceGraph { graph, by_id } = &*self.resources;
        by_id.get(id).map(|index| &graph[*index])
    }

    /// Returns the resources that must exist before `id`, sorted by id.
    #[must_use]
    pub fn dependencies(&self, id: &ResourceId) -> Vec<&ResourceId> {
        let ResourceGraph { graph, by_id } = &*self.resources;
        let Some(index) = by_id.get(id) else {
            return Vec::new();
        };
        let neighbours = graph.neighbors_directed(*index, Direction::Incoming);
        let mut needs: Vec<_> = neighbours.map(|need| &graph[need].resource.id).collect();
        needs.sort_unstable();
        needs
    }
}

fn has_longhorn(topology: &Topology) -> bool {
    let storage = topology.manifest.spec.storage.as_ref();
    storage.is_some_and(|storage| storage.engine == StorageEngine::Longhorn)
}

#[cfg(test)]
mod tests;
