//! A manifest for planning: its nodes and failure domains.
//!
//! The domains are every node, zone, region and provider, every shared group, every DNS
//! service, and all spot machines together. Two domains may contain the same nodes: their failure
//! rates differ. Knows neither probabilities nor prices.

mod entry_points;

use quorate_engine::catalog::Distances;
use quorate_engine::copies::list_names;
use quorate_engine::manifest::{Domain, Manifest, Role};
use quorate_engine::topology::{MeshFull, Node, Topology, TopologyInputs};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A manifest with its nodes and failure domains.
#[derive(Debug, Clone)]
pub struct Design {
    /// The manifest.
    pub manifest: Arc<Manifest>,
    /// Nodes, in order of id. Growing pools have their smallest size.
    pub topology: Topology,
    /// Distances between regions: the user's measurements, or else the catalogue.
    pub distances: Distances,
    /// The largest first: shared groups, DNS services, spot machines, providers, regions, zones,
    /// nodes; then by name.
    pub domains: Vec<FailureDomain>,
}

/// Things that fail together.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct FailureDomain {
    /// Its kind.
    pub kind: DomainKind,
    /// `htz`, `aws/eu-central-1/eu-central-1a`, `shop/rack/1`.
    pub name: String,
    /// Its nodes, as indices of [`Topology::nodes`].
    pub nodes: BTreeSet<usize>,
    /// Providers whose DNS service fails with it.
    pub dns: BTreeSet<String>,
}

/// The kind of a failure domain, the largest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum DomainKind {
    /// A cause that several providers share: `failureGroups`.
    Group,
    /// A provider's DNS service.
    Dns,
    /// All spot machines: they may be taken back at once.
    Spot,
    /// A provider.
    Provider,
    /// A region of a provider.
    Region,
    /// A zone of a region.
    Zone,
    /// One machine.
    Node,
}

impl DomainKind {
    /// Whether it is a provider or lies within one.
    #[must_use]
    pub fn is_place(self) -> bool {
        self >= Self::Provider
    }

    /// The word that reports use.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Group => "shared group",
            Self::Dns => "DNS service",
            Self::Spot => "spot pools",
            Self::Provider => "provider",
            Self::Region => "region",
            Self::Zone => "zone",
            Self::Node => "node",
        }
    }
}

impl From<Domain> for DomainKind {
    fn from(domain: Domain) -> Self {
        match domain {
            Domain::Node => Self::Node,
            Domain::Zone => Self::Zone,
            Domain::Region => Self::Region,
            Domain::Provider => Self::Provider,
        }
    }
}

impl Design {
    /// Resolves a validated manifest.
    ///
    /// # Errors
    /// If the mesh has fewer addresses than there are nodes.
    pub fn of(manifest: &Arc<Manifest>) -> Result<Self, MeshFull> {
        Self::with_pool_sizes(manifest, BTreeMap::new())
    }

    /// The same with these sizes of growing pools, by name of the pool.
    ///
    /// # Errors
    /// If the mesh has fewer addresses than there are nodes.
    pub fn with_pool_sizes(
        manifest: &Arc<Manifest>,
        sizes: BTreeMap<String, u32>,
    ) -> Result<Self, MeshFull> {
        let roster = TopologyInputs {
            sizes,
            ..TopologyInputs::default()
        };
        Ok(Self::of_topology(Topology::resolve(manifest, &roster)?))
    }

    /// The same for nodes that are resolved already, such as those that a plan leads to.
    #[must_use]
    pub fn of_topology(topology: Topology) -> Self {
        Self {
            manifest: Arc::clone(&topology.manifest),
            distances: Distances::of(&topology.manifest.spec.distances),
            domains: domains(&topology),
            topology,
        }
    }

    /// Its nodes.
    #[must_use]
    pub fn nodes(&self) -> &[Node] {
        &self.topology.nodes
    }

    /// Indices of the nodes with a role.
    pub fn nodes_with_role(&self, role: Role) -> impl Iterator<Item = usize> + '_ {
        let nodes = self.nodes().iter().enumerate();
        nodes
            .filter(move |(_, node)| node.has_role(role))
            .map(|(at, _)| at)
    }

    /// Index of a domain.
    #[must_use]
    pub fn domain(&self, kind: DomainKind, name: &str) -> Option<usize> {
        self.domains
            .iter()
            .position(|domain| domain.kind == kind && domain.name == name)
    }

    /// The nodes and DNS services that are lost with these domains, by index.
    #[must_use]
    pub fn lost(&self, domains: &[usize]) -> LostParts {
        let mut lost = LostParts::default();
        for domain in domains {
            lost.nodes.extend(&self.domains[*domain].nodes);
            lost.dns.extend(self.domains[*domain].dns.iter().cloned());
        }
        lost
    }
}

/// Lost nodes and DNS services.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
pub struct LostParts {
    /// Indices of nodes.
    pub nodes: BTreeSet<usize>,
    /// Providers whose DNS service is lost.
    pub dns: BTreeSet<String>,
}

impl LostParts {
    /// Whether a node is left.
    #[must_use]
    pub fn leaves(&self, node: usize) -> bool {
        !self.nodes.contains(&node)
    }
}

type DomainMembers = BTreeMap<(DomainKind, String), (BTreeSet<usize>, BTreeSet<String>)>;

fn domains(topology: &Topology) -> Vec<FailureDomain> {
    let mut found = DomainMembers::new();
    let scales = [Domain::Provider, Domain::Region, Domain::Zone, Domain::Node];
    for (at, node) in topology.nodes.iter().enumerate() {
        for scale in scales {
            found
                .entry((scale.into(), node.domain(scale)))
                .or_default()
                .0
                .insert(at);
        }
    }
    let spec = &topology.manifest.spec;
    let pool = |at: &usize| &spec.node_pools[topology.nodes[*at].pool];
    let spot: BTreeSet<usize> = (0..topology.nodes.len())
        .filter(|at| pool(at).spot)
        .collect();
    if !spot.is_empty() {
        let name = list_names(&spot.iter().map(|at| pool(at).name.clone()).collect());
        found.insert((DomainKind::Spot, name), (spot, BTreeSet::new()));
    }
    for dns in &spec.dns {
        let of = found
            .entry((DomainKind::Dns, dns.provider.clone()))
            .or_default();
        of.1.insert(dns.provider.clone());
    }
    for provider in &spec.providers {
        let served = spec.dns.iter().any(|dns| dns.provider == provider.name);
        for group in &provider.failure_groups {
            let of = found.entry((DomainKind::Group, group.clone())).or_default();
            let nodes = topology.nodes.iter().enumerate();
            of.0.extend(
                nodes
                    .filter(|(_, n)| n.provider == provider.name)
                    .map(|(at, _)| at),
            );
            of.1.extend(served.then(|| provider.name.clone()));
        }
    }
    let made = found
        .into_iter()
        .map(|((kind, name), (nodes, dns))| FailureDomain {
            kind,
            name,
            nodes,
            dns,
        });
    made.collect()
}
