//! The nodes that can be lost together.

use crate::model::Model;
use quorate_kubernetes::Node;
use serde::Serialize;
use std::collections::BTreeMap;

/// What a loss takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum DomainKind {
    /// One node.
    Node,
    /// All nodes of a pool.
    Pool,
    /// All nodes of a zone.
    Zone,
    /// All nodes of a region.
    Region,
}

impl DomainKind {
    /// All of them, the largest first.
    pub const ALL: [Self; 4] = [Self::Region, Self::Zone, Self::Pool, Self::Node];

    /// Its name.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Node => "node",
            Self::Pool => "pool",
            Self::Zone => "zone",
            Self::Region => "region",
        }
    }

    fn of(self, node: &Node) -> Option<&str> {
        match self {
            Self::Node => Some(&node.placement.name),
            Self::Pool => node.pool(),
            Self::Zone => node.zone(),
            Self::Region => node.region(),
        }
    }
}

/// The ready nodes of each domain of a kind.
pub(crate) fn domains<'a>(model: &Model<'a>, kind: DomainKind) -> BTreeMap<&'a str, Vec<usize>> {
    let mut found = BTreeMap::<&str, Vec<usize>>::new();
    for (id, node) in model.nodes.iter().enumerate() {
        if let Some(name) = kind.of(node).filter(|_| node.is_ready) {
            found.entry(name).or_default().push(id);
        }
    }
    found
}
