//! Loss domains: sets of nodes that can be lost together.

use crate::model::Model;
use quorate_kubernetes::Node;
use serde::Serialize;
use std::collections::BTreeMap;

/// The kind of loss in an existing cluster. Unlike a manifest's failure domains, these are derived from node labels,
/// and include pools and their upgrades.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum LossKind {
    /// The nodes of a pool, which are drained and replaced one after the other.
    Upgrade,
    /// One node.
    Node,
    /// All nodes of a pool.
    Pool,
    /// All spot nodes.
    Spot,
    /// All nodes of a zone.
    Zone,
    /// All nodes of a region.
    Region,
    /// All nodes of a provider.
    Provider,
}

/// One failure domain.
#[derive(Clone)]
pub(crate) struct LossDomain<'a> {
    pub(crate) kind: LossKind,
    /// The name of the domain, such as `eu-west-1a`.
    pub(crate) label: &'a str,
    /// The domain's ready nodes, in ascending order.
    pub(crate) nodes: Vec<usize>,
    /// Whether the zone label is the number of an Azure fault domain.
    pub(crate) is_fault_domain: bool,
}

impl LossKind {
    /// All kinds, largest first.
    pub const ALL: [Self; 7] = [
        Self::Provider,
        Self::Region,
        Self::Zone,
        Self::Spot,
        Self::Pool,
        Self::Node,
        Self::Upgrade,
    ];

    /// Returns the name of the kind.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Upgrade => "upgrade",
            Self::Node => "node",
            Self::Pool => "pool",
            Self::Spot => "spot",
            Self::Zone => "zone",
            Self::Region => "region",
            Self::Provider => "provider",
        }
    }

    /// Whether a cluster that must survive this kind of loss must also survive `other`.
    pub(crate) fn includes(self, other: Self) -> bool {
        self == other
            || matches!(
                (self, other),
                (Self::Provider, Self::Region | Self::Zone | Self::Node)
                    | (Self::Region, Self::Zone | Self::Node)
                    | (Self::Zone, Self::Node)
            )
    }

    /// The name of the loss of a domain: `zone-eu-west-1a`.
    pub(crate) fn loss_name(self, label: &str) -> String {
        format!("{}-{label}", self.word())
    }

    /// Returns the label of the node's domain of this kind.
    pub(crate) fn label_of(self, node: &Node) -> Option<&str> {
        match self {
            Self::Node => Some(&node.placement.name),
            Self::Pool | Self::Upgrade => node.pool(),
            Self::Spot => node.is_spot().then_some("nodes"),
            Self::Zone => node.zone(),
            Self::Region => node.region(),
            Self::Provider => node.provider(),
        }
    }
}

impl LossDomain<'_> {
    pub(crate) fn name(&self) -> String {
        self.kind.loss_name(self.label)
    }

    /// Returns a description such as `zone eu-west-1a`.
    pub(crate) fn description(&self) -> String {
        let label = self.label;
        match self.kind {
            LossKind::Upgrade => format!("pool {label}"),
            LossKind::Spot => "all spot nodes".to_owned(),
            _ if self.is_fault_domain => format!("fault domain {label}"),
            kind => format!("{} {label}", kind.word()),
        }
    }

    pub(crate) fn title(&self) -> String {
        match self.kind {
            LossKind::Upgrade => format!("{} upgraded", self.description()),
            _ => format!("{} lost", self.description()),
        }
    }

    pub(crate) fn has(&self, node: usize) -> bool {
        self.nodes.binary_search(&node).is_ok()
    }

    /// Whether this is a real zone with nodes.
    pub(crate) fn is_zone(&self) -> bool {
        self.kind == LossKind::Zone && !self.is_fault_domain && !self.nodes.is_empty()
    }
}

/// Whether these nodes belong to several providers.
pub(crate) fn spans_providers<'a>(nodes: impl Iterator<Item = &'a Node>) -> bool {
    let mut providers = nodes.filter_map(Node::provider);
    let first = providers.next();
    providers.any(|other| Some(other) != first)
}

/// Returns the domains of a kind. A zone may contain only a zonal file store, and no node.
pub(crate) fn domains<'a>(model: &Model<'a>, kind: LossKind) -> Vec<LossDomain<'a>> {
    let mut by_label = BTreeMap::<&str, Vec<usize>>::new();
    for (id, node) in model.nodes.iter().enumerate() {
        if let Some(label) = kind.label_of(node).filter(|_| node.is_ready) {
            by_label.entry(label).or_default().push(id);
        }
    }
    let is_zone = kind == LossKind::Zone;
    let volumes = model.objects.volumes.values().filter(|_| is_zone);
    for zone in volumes.filter_map(|it| it.zone.as_deref()) {
        by_label.entry(zone).or_default();
    }
    let all = by_label.into_iter().map(|(label, nodes)| LossDomain {
        kind,
        label,
        is_fault_domain: is_zone && nodes.iter().any(|it| model.nodes[*it].is_in_fault_domain()),
        nodes,
    });
    all.collect()
}
