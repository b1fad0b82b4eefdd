//! The checks that Claudie applies in addition to its schema, and checks for errors that Claudie misses.
//!
//! Checks the whole document, not only the chosen cluster: Claudie accepts all of it or nothing.

mod clusters;
mod load_balancers;
mod pools;

use super::collector::FindingCollector;
use super::input::{DynamicPool, InputManifest, StaticPool};
use quorate_manifest::diagnostic::Path;
use std::collections::{BTreeMap, BTreeSet};

/// An index of the document's pools by name, with their paths.
pub(super) struct ClaudieIndex<'i> {
    pub(super) input: &'i InputManifest,
    pub(super) pools: BTreeMap<&'i str, ClaudiePool<'i>>,
    /// Pools in the control plane of any cluster.
    control_pools: BTreeSet<&'i str>,
}

/// A dynamic or static pool, with its path.
#[derive(Clone)]
pub(super) enum ClaudiePool<'i> {
    Dynamic(&'i DynamicPool, Path),
    Static(&'i StaticPool, Path),
}

impl ClaudiePool<'_> {
    pub(super) fn path(&self) -> &Path {
        match self {
            Self::Dynamic(_, path) | Self::Static(_, path) => path,
        }
    }
}

/// The path of a field of `spec`.
pub(super) fn spec_path(field: &str) -> Path {
    Path::root().field("spec").field(field)
}

pub(super) fn providers_path() -> Path {
    spec_path("providers")
}

pub(super) fn clusters_path() -> Path {
    spec_path("kubernetes").field("clusters")
}

pub(super) fn load_balancers_path() -> Path {
    spec_path("loadBalancers").field("clusters")
}

pub(super) fn roles_path() -> Path {
    spec_path("loadBalancers").field("roles")
}

impl<'i> ClaudieIndex<'i> {
    pub(super) fn new(input: &'i InputManifest) -> Self {
        let base = spec_path("nodePools");
        let mut pools = BTreeMap::new();
        for (index, pool) in input.spec.node_pools.dynamic.iter().enumerate() {
            let path = base.field("dynamic").index(index);
            pools
                .entry(pool.name.as_str())
                .or_insert(ClaudiePool::Dynamic(pool, path));
        }
        for (index, pool) in input.spec.node_pools.fixed.iter().enumerate() {
            let path = base.field("static").index(index);
            pools
                .entry(pool.name.as_str())
                .or_insert(ClaudiePool::Static(pool, path));
        }
        let clusters = input.spec.kubernetes.clusters.iter();
        let control_pools = clusters.flat_map(|cluster| &cluster.pools.control);
        Self {
            input,
            pools,
            control_pools: control_pools.map(String::as_str).collect(),
        }
    }

    fn pool_names(&self) -> impl Iterator<Item = &'i str> {
        self.pools.keys().copied()
    }

    /// Checks that each pool in a list of references is defined and is listed only once.
    fn validate_references(
        &self,
        report: &mut FindingCollector<'_>,
        path: &Path,
        names: &[String],
    ) {
        for (index, name) in names.iter().enumerate() {
            if !self.pools.contains_key(name.as_str()) {
                report.undefined("node pool", &path.index(index), name, self.pool_names());
            }
        }
        let names = names.iter().enumerate();
        report.check_unique(
            "node pool",
            names.map(|(n, name)| (name.as_str(), path.index(n))),
        );
    }
}

/// Applies every rule.
pub(super) fn validate(index: &ClaudieIndex<'_>, report: &mut FindingCollector<'_>) {
    pools::check_providers(index.input, report);
    pools::check_pools(index, report);
    clusters::check_clusters(index, report);
    clusters::check_shared_static_pools(index, report);
    load_balancers::check_roles(index, report);
    load_balancers::check_clusters(index, report);
}
