//! A design: a manifest resolved for planning, with its nodes and failure domains.
//!
//! This module knows neither probabilities nor prices.

mod daemon_sets;
mod entry_points;
mod relays;

use quorate_manifest::manifest::{Manifest, Role};
use quorate_model::catalog::Distances;
use quorate_model::domains::{DomainKind, FailureDomain};
use quorate_model::domains::{LostServices, MeshRelayNode, failure_domains, mesh_relay_nodes};
use quorate_model::topology::{MeshFull, Node, Topology, TopologyInputs};
use quorate_reconcile::engine::settled_inputs;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A manifest with its nodes and failure domains.
#[derive(Debug, Clone)]
pub struct Design {
    /// The manifest, with the replicas that DaemonSets have on these nodes.
    pub manifest: Arc<Manifest>,
    /// Nodes, in order of id. Autoscaled pools have the size that the workloads need.
    pub topology: Topology,
    /// Distances between regions: the user's measurements, or else the catalogue.
    pub distances: Distances,
    /// The failure domains, largest kind first: shared groups, DNS services, spot machines, providers, regions, zones,
    /// nodes. Each kind is ordered by name.
    pub domains: Vec<FailureDomain>,
    /// The relay nodes, which forward packets between nodes behind NAT.
    pub relay_nodes: Vec<MeshRelayNode>,
    /// The existing local volumes, if the design is the result of a change.
    pub kept_volumes: KeptVolumes,
    /// The nodes that the autoscaler has added for pending pods.
    pub added_nodes: Vec<usize>,
}

/// The local volumes that a running cluster already has when a design is applied. Their pods cannot run elsewhere.
#[derive(Debug, Clone, Default)]
pub struct KeptVolumes {
    /// The node of each volume, keyed by the index of its workload and the ordinal of its pod.
    pub pods: BTreeMap<(usize, usize), usize>,
    /// The nodes that the cluster had before. The manifest does not say where the volumes really are, so they could be
    /// on any of these nodes.
    pub old_nodes: BTreeSet<usize>,
}

impl Design {
    /// Resolves a validated manifest, with autoscaled pools at the sizes that the workloads need.
    ///
    /// # Errors
    /// If the mesh has fewer addresses than there are nodes.
    pub fn of(manifest: &Arc<Manifest>) -> Result<Self, MeshFull> {
        let settled = settled_inputs(manifest);
        let mut design = Self::of_topology(Topology::resolve(manifest, &settled)?);
        if !settled.sizes.is_empty() {
            let smallest = Topology::resolve(manifest, &TopologyInputs::default())?;
            let min_nodes: BTreeSet<_> = smallest.nodes.iter().map(|node| &node.id).collect();
            let is_added = |at: &usize| !min_nodes.contains(&design.nodes()[*at].id);
            design.added_nodes = (0..design.nodes().len()).filter(is_added).collect();
        }
        Ok(design)
    }

    /// Resolves a manifest with the given sizes of autoscaled pools, by pool name.
    ///
    /// # Errors
    /// If the mesh has fewer addresses than there are nodes.
    pub fn with_pool_sizes(
        manifest: &Arc<Manifest>,
        sizes: BTreeMap<String, u32>,
    ) -> Result<Self, MeshFull> {
        let inputs = TopologyInputs {
            sizes,
            ..TopologyInputs::default()
        };
        Ok(Self::of_topology(Topology::resolve(manifest, &inputs)?))
    }

    /// Creates a design from a resolved topology, such as the result of a plan.
    #[must_use]
    pub fn of_topology(topology: Topology) -> Self {
        Self {
            manifest: daemon_sets::with_sized_daemon_sets(&topology),
            distances: Distances::of(&topology.manifest.spec.distances),
            domains: failure_domains(&topology),
            relay_nodes: mesh_relay_nodes(&topology),
            kept_volumes: KeptVolumes::default(),
            added_nodes: Vec::new(),
            topology,
        }
    }

    /// The design's nodes.
    #[must_use]
    pub fn nodes(&self) -> &[Node] {
        &self.topology.nodes
    }

    /// The number of nodes in a pool, by its index.
    pub(crate) fn pool_size(&self, pool: usize) -> u32 {
        self.nodes().iter().filter(|node| node.pool == pool).count() as u32
    }

    /// Indices of the nodes with a role.
    pub fn nodes_with_role(&self, role: Role) -> impl Iterator<Item = usize> + '_ {
        let nodes = self.nodes().iter().enumerate();
        nodes
            .filter(move |(_, node)| node.has_role(role))
            .map(|(at, _)| at)
    }

    /// Indices of the nodes that can store replicas of volumes.
    pub(crate) fn storage_nodes(&self) -> impl Iterator<Item = usize> + '_ {
        let spec = &self.manifest.spec;
        (0..self.nodes().len())
            .filter(|at| spec.stores_volumes(&spec.node_pools[self.nodes()[*at].pool]))
    }

    /// The index in `domains` of the failure domain with this kind and name.
    #[must_use]
    pub fn domain(&self, kind: DomainKind, name: &str) -> Option<usize> {
        self.domains
            .iter()
            .position(|domain| domain.kind == kind && domain.name == name)
    }

    /// The nodes and DNS services that are lost with the failure domains at these indices.
    #[must_use]
    pub fn lost(&self, domains: &[usize]) -> LostParts {
        let mut lost = LostParts::default();
        for domain in domains {
            lost.nodes.extend(&self.domains[*domain].nodes);
            lost.dns.extend(self.domains[*domain].dns.iter().cloned());
            lost.services.0.extend(&self.domains[*domain].services.0);
        }
        lost
    }
}

/// Lost nodes and DNS services.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
pub struct LostParts {
    /// The indices of the lost nodes.
    pub nodes: BTreeSet<usize>,
    /// Providers whose DNS service is lost.
    pub dns: BTreeSet<String>,
    /// The lost `quorate run` processes and buckets.
    #[serde(skip)]
    pub services: LostServices,
}

impl LostParts {
    /// Whether `node` is not lost.
    #[must_use]
    pub fn spares(&self, node: usize) -> bool {
        !self.nodes.contains(&node)
    }
}
