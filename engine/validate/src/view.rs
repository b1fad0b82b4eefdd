//! A manifest with the lookups that rules share: by name, by role, by place.
//!
//! Reports nothing. An unknown name gives `None`, and `references` reports it.

use quorate_manifest::diagnostic::{Finding, Path, Severity};
use quorate_manifest::manifest::{
    Cluster, Domain, Manifest, NodePool, Provider, ProviderKind, Resources, Role,
};
use quorate_model::catalog::{self, ZoneSpread};
use std::collections::{BTreeMap, BTreeSet};

/// A manifest with its lookups.
#[derive(Clone, Copy)]
pub(super) struct ManifestView<'a> {
    pub(super) manifest: &'a Manifest,
    pub(super) spec: &'a Cluster,
}

impl<'a> ManifestView<'a> {
    pub(super) fn new(manifest: &'a Manifest) -> Self {
        Self {
            manifest,
            spec: &manifest.spec,
        }
    }

    /// The place of a field of `spec`.
    pub(super) fn spec_path(self, field: &str) -> Path {
        Path::root().field("spec").field(field)
    }

    pub(super) fn pools(self) -> impl Iterator<Item = (Path, &'a NodePool)> {
        with_paths(self.spec_path("nodePools"), &self.spec.node_pools)
    }

    pub(super) fn pool(self, name: &str) -> Option<&'a NodePool> {
        self.spec.node_pools.iter().find(|pool| pool.name == name)
    }

    pub(super) fn provider(self, name: &str) -> Option<&'a Provider> {
        self.spec.providers.iter().find(|p| p.name == name)
    }

    pub(super) fn kind(self, pool: &NodePool) -> Option<ProviderKind> {
        self.provider(&pool.provider).map(|provider| provider.kind)
    }

    /// The pools with a role, except for those with `count: 0`.
    pub(super) fn pools_with_role(self, role: Role) -> impl Iterator<Item = &'a NodePool> {
        let pools = self.spec.node_pools.iter();
        pools.filter(move |pool| pool.roles.contains(&role) && pool.count != Some(0))
    }

    pub(super) fn pools_taking_pods(self) -> impl Iterator<Item = &'a NodePool> {
        self.spec.node_pools.iter().filter(|pool| pool.takes_pods())
    }

    /// The pools on whose nodes copies of volumes can be.
    pub(super) fn pools_storing(self) -> impl Iterator<Item = &'a NodePool> {
        let pools = self.spec.node_pools.iter();
        pools.filter(move |pool| self.spec.stores_volumes(pool))
    }

    /// Whether the loss of any one `domain` must be survived.
    pub(super) fn must_survive(self, domain: Domain) -> bool {
        self.spec.resilience.survive.is_some_and(|d| d >= domain)
    }

    /// How many nodes the pools have in each place of a domain, at their smallest size. For the
    /// domain `node` there is one place, because all nodes are alike.
    pub(super) fn nodes_by_place(
        self,
        pools: impl Iterator<Item = &'a NodePool>,
        domain: Domain,
    ) -> BTreeMap<String, u64> {
        self.nodes_by_place_with(pools, domain, |pool| pool.node_range().0)
    }

    /// The same for other sizes of the pools.
    pub(super) fn nodes_by_place_with(
        self,
        pools: impl Iterator<Item = &'a NodePool>,
        domain: Domain,
        size: impl Fn(&NodePool) -> u64,
    ) -> BTreeMap<String, u64> {
        let mut census = BTreeMap::new();
        for pool in pools {
            let nodes = size(pool);
            let region = pool.region.as_deref().unwrap_or("");
            match domain {
                Domain::Provider => add_nodes(&mut census, pool.provider.clone(), nodes),
                Domain::Region => {
                    add_nodes(&mut census, format!("{}/{region}", pool.provider), nodes)
                }
                Domain::Zone => {
                    for (zone, count) in self.nodes_by_zone(pool, nodes) {
                        add_nodes(
                            &mut census,
                            format!("{}/{region}/{zone}", pool.provider),
                            count,
                        );
                    }
                }
                Domain::Node => {
                    if nodes > 0 {
                        census.insert("a node".to_owned(), 1);
                    }
                }
            }
        }
        census
    }

    /// In how many places of a domain the pools have nodes, at their smallest size.
    pub(super) fn place_count(
        self,
        pools: impl Iterator<Item = &'a NodePool>,
        domain: Domain,
    ) -> u64 {
        self.place_count_with(pools, domain, |pool| pool.node_range().0)
    }

    /// The same for other sizes of the pools.
    pub(super) fn place_count_with(
        self,
        pools: impl Iterator<Item = &'a NodePool>,
        domain: Domain,
        size: impl Fn(&NodePool) -> u64,
    ) -> u64 {
        match domain {
            Domain::Node => pools.map(size).sum(),
            Domain::Zone | Domain::Region | Domain::Provider => {
                self.nodes_by_place_with(pools, domain, size).len() as u64
            }
        }
    }

    /// What a node of a pool can hold; none if that is not known.
    pub(super) fn node_capacity(self, pool: &NodePool) -> Option<Resources> {
        let by_type = || catalog::machine(self.kind(pool)?, pool.machine_type.as_deref()?);
        pool.capacity.or_else(by_type)
    }

    /// How many of a pool's nodes are in each zone. Zones that are not known count as one without a
    /// name.
    pub(super) fn nodes_by_zone(self, pool: &'a NodePool, nodes: u64) -> BTreeMap<&'a str, u64> {
        if let Some(zone) = &pool.zone {
            return BTreeMap::from([(zone.as_str(), nodes)]);
        }
        let region = self.kind(pool).zip(pool.region.as_deref());
        let region = region.filter(|_| pool.zones.is_empty());
        let spread = region.map(|(kind, region)| {
            let machine_type = pool.machine_type.as_deref();
            ZoneSpread::of(kind, region, machine_type).counts(nodes)
        });
        match spread {
            Some(spread) if !spread.is_empty() => spread,
            _ => BTreeMap::from([("", nodes)]),
        }
    }
}

fn add_nodes(census: &mut BTreeMap<String, u64>, place: String, count: u64) {
    if count > 0 {
        *census.entry(place).or_default() += count;
    }
}

/// A domain as manifests write it.
pub(super) fn domain_name(domain: Domain) -> &'static str {
    match domain {
        Domain::Node => "node",
        Domain::Zone => "zone",
        Domain::Region => "region",
        Domain::Provider => "provider",
    }
}

/// The elements of a list with their places.
pub(super) fn with_paths<T>(list: Path, items: &[T]) -> impl Iterator<Item = (Path, &T)> {
    let paths = (0..).map(move |i| list.index(i));
    paths.zip(items)
}

/// The providers of pools, each once.
pub(super) fn provider_names<'a>(pools: impl Iterator<Item = &'a NodePool>) -> BTreeSet<&'a str> {
    pools.map(|pool| pool.provider.as_str()).collect()
}

/// An error where it is `hard`, a warning where it is not.
pub(super) fn error_or_warning(
    hard: bool,
    code: &'static str,
    path: &Path,
    message: impl Into<String>,
) -> Finding {
    let mut finding = Finding::warning(code, path, message);
    if hard {
        finding.severity = Severity::Error;
    }
    finding
}

/// `a, b and c`.
pub(super) fn join_with_and<T: ToString>(items: impl IntoIterator<Item = T>) -> String {
    let mut names: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    let last = names.pop().unwrap_or_default();
    if names.is_empty() {
        last
    } else {
        format!("{} and {last}", names.join(", "))
    }
}

/// The fix for an unknown name: the nearest known one, or all known ones.
pub(super) fn suggest_name<'a>(
    wanted: &str,
    known: impl IntoIterator<Item = &'a str>,
    declare: &str,
) -> String {
    let known: Vec<&str> = known.into_iter().collect();
    if let Some(near) = quorate_manifest::diagnostic::nearest(wanted, known.iter().copied()) {
        return format!("write `{near}` if you mean that one; otherwise {declare}");
    }
    match known.len() {
        0 => format!("none is declared yet: {declare}"),
        1..=12 => format!("choose one of {}; otherwise {declare}", known.join(", ")),
        n => format!("check the name: none of the {n} known ones is similar; otherwise {declare}"),
    }
}
