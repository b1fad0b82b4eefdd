//! Resolves a manifest to the desired nodes, with their locations and mesh addresses.
//!
//! Resolution is a pure function of the manifest and [`TopologyInputs`], which describe the existing machines.

mod addresses;
mod nodes;
mod numbers;
#[cfg(test)]
mod tests;

pub use nodes::{FreeSite, free_sites};
pub use nodes::{static_host, static_hosts};

use crate::resource::ResourceId;
use addresses::AddressAllocator;
use ipnet::Ipv4Net;
use nodes::PoolLayout;
use quorate_manifest::manifest::{
    Domain, LoadBalancer, Manifest, NodePool, ProviderKind, Resources, Role,
};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;

/// A desired node.
#[derive(Debug, Clone, PartialEq)]
pub struct Node {
    /// Its machine.
    pub id: ResourceId,
    /// Index of its pool in the manifest.
    pub pool: usize,
    /// Its number in the pool, from 1.
    pub number: u32,
    /// The provider's name in the manifest.
    pub provider: String,
    /// The provider's type.
    pub provider_kind: ProviderKind,
    /// The provider's region; for existing hosts without a region, the provider's name.
    pub region: String,
    /// The provider's zone; the region if no zone is known.
    pub zone: String,
    /// Its roles.
    pub roles: Vec<Role>,
    /// Its CPU and memory, if known from the manifest or the catalogue.
    pub capacity: Option<Resources>,
    /// Its mesh address, which never changes.
    pub mesh_address: Ipv4Addr,
    /// Whether it is behind a NAT, so that other machines cannot connect to it.
    pub behind_nat: bool,
    /// The address of an existing host; `None` for machines that Quorate creates.
    pub existing: Option<String>,
}

impl Node {
    /// Whether it has the role.
    #[must_use]
    pub fn has_role(&self, role: Role) -> bool {
        self.roles.contains(&role)
    }

    /// The network in which other machines reach it at its private address.
    #[must_use]
    pub fn underlay(&self) -> String {
        match self.existing {
            Some(_) => self.provider.clone(),
            None => format!("{}/{}", self.provider, self.region),
        }
    }

    /// Returns the name of its failure domain at the given level, which is unique in the cluster.
    #[must_use]
    pub fn domain(&self, domain: Domain) -> String {
        match domain {
            Domain::Provider => self.provider.clone(),
            Domain::Region => format!("{}/{}", self.provider, self.region),
            Domain::Zone => format!("{}/{}/{}", self.provider, self.region, self.zone),
            Domain::Node => self.id.to_string(),
        }
    }
}

/// The desired cluster.
#[derive(Debug, Clone)]
pub struct Topology {
    /// The manifest it was resolved from.
    pub manifest: Arc<Manifest>,
    /// The nodes, in order of id.
    pub nodes: Vec<Node>,
    /// New mesh addresses, which must be recorded before use.
    pub allocated: Vec<(ResourceId, Ipv4Addr)>,
    /// The ranges of existing networks.
    pub networks: BTreeMap<ResourceId, Ipv4Net>,
    /// Machines that get no packet filter yet; see [`TopologyInputs::unfiltered`].
    pub unfiltered: BTreeSet<ResourceId>,
}

/// The inputs other than the manifest that determine the desired nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TopologyInputs {
    /// Existing machines, which keep their numbers.
    pub existing: BTreeSet<ResourceId>,
    /// The machines in `existing` that are deleted or have failed permanently. A pool that has too many machines
    /// removes these first.
    pub gone: BTreeSet<ResourceId>,
    /// Machines that must be replaced. Their numbers are not reused.
    pub retired: BTreeSet<ResourceId>,
    /// Sizes of autoscaled pools, by name. Other pools have their minimum size.
    pub sizes: BTreeMap<String, u32>,
    /// The number of extra (surge) nodes that a pool has while its workers are upgraded, by pool name.
    pub surge: BTreeMap<String, u32>,
    /// Mesh addresses that are assigned already.
    pub addresses: BTreeMap<ResourceId, Ipv4Addr>,
    /// The ranges of existing networks, which no provider can change.
    pub networks: BTreeMap<ResourceId, Ipv4Net>,
    /// Machines that were set up by a release of Quorate without packet filters. They get their first filter only
    /// through a plan that a user reviews.
    pub unfiltered: BTreeSet<ResourceId>,
}

impl TopologyInputs {
    /// Returns the size of a pool, not counting existing hosts or surge nodes.
    #[must_use]
    pub fn size_of(&self, pool: &NodePool) -> u32 {
        match pool.autoscale {
            Some(bounds) => {
                let requested = self.sizes.get(&pool.name).copied().unwrap_or(bounds.min);
                requested.clamp(bounds.min, bounds.max)
            }
            None => pool.count.unwrap_or(0),
        }
    }
}

/// The mesh's CIDR has no address left for another node.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}: {fix}", self.cause())]
pub struct MeshFull {
    /// The mesh's CIDR.
    pub cidr: String,
    /// The node that needs an address.
    pub node: ResourceId,
    /// The remedy to show to the user.
    pub fix: String,
}

impl MeshFull {
    /// Returns the message without the fix.
    #[must_use]
    pub fn cause(&self) -> String {
        format!(
            "the mesh {} has no address left for {}",
            self.cidr, self.node
        )
    }
}

impl Topology {
    /// Resolves a manifest.
    ///
    /// # Errors
    /// If the mesh has fewer addresses than there are nodes.
    ///
    /// # Panics
    /// If the manifest refers to an unknown provider. Validate it first.
    pub fn resolve(manifest: &Arc<Manifest>, inputs: &TopologyInputs) -> Result<Self, MeshFull> {
        let mut addresses = AddressAllocator::new(manifest, inputs);
        let mut nodes = Vec::new();
        for index in 0..manifest.spec.node_pools.len() {
            let layout = PoolLayout::new(manifest, index);
            for (number, host) in layout.numbers(inputs) {
                nodes.push(layout.node(number, host, &mut addresses)?);
            }
        }
        nodes.sort_by(|a, b| a.id.cmp(&b.id));
        Ok(Self {
            manifest: Arc::clone(manifest),
            nodes,
            allocated: addresses.allocated,
            networks: inputs.networks.clone(),
            unfiltered: inputs.unfiltered.clone(),
        })
    }

    /// The cluster's name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.manifest.metadata.name
    }

    /// The id of a resource of the cluster.
    #[must_use]
    pub fn id(&self, path: &str) -> ResourceId {
        ResourceId::new(format!("{}/{path}", self.name()))
    }

    /// The node on this machine.
    #[must_use]
    pub fn node(&self, machine: &ResourceId) -> Option<&Node> {
        let at = self
            .nodes
            .binary_search_by(|node| node.id.cmp(machine))
            .ok()?;
        Some(&self.nodes[at])
    }

    /// Nodes with a role, in order of id.
    pub fn with_role(&self, role: Role) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(move |node| node.has_role(role))
    }

    /// The name of a node's pool.
    #[must_use]
    pub fn pool_name(&self, node: &Node) -> &str {
        &self.manifest.spec.node_pools[node.pool].name
    }

    /// The nodes of a load balancer.
    pub fn load_balancer_nodes<'a>(
        &'a self,
        balancer: &'a LoadBalancer,
    ) -> impl Iterator<Item = &'a Node> {
        self.nodes
            .iter()
            .filter(|node| balancer.pools.iter().any(|p| p == self.pool_name(node)))
    }
}
