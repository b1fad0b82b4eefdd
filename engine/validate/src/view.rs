//! A manifest with the lookups that rules share: by name, by role and by failure domain.
//!
//! Reports no findings. An unknown name yields `None`, and the module `references` reports it.

use quorate_manifest::diagnostic::{Finding, Path, Severity};
use quorate_manifest::manifest::{
    Cluster, Dns, Domain, LbRole, LoadBalancer, Manifest, NodePool, Provider, ProviderKind,
    Resources, Role, Workload,
};
use quorate_model::catalog::{self, ZoneSpread};
use std::collections::{BTreeMap, BTreeSet};

/// The fallback advice for a name that is not in the catalog.
pub(super) const KEEP_IF_NEWER: &str = "keep it if it is newer than Quorate's catalog";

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

    /// The path of a field of `spec`.
    pub(super) fn spec_path(self, field: &str) -> Path {
        Path::root().field("spec").field(field)
    }

    pub(super) fn pools(self) -> impl Iterator<Item = (Path, &'a NodePool)> {
        with_paths(self.spec_path("nodePools"), &self.spec.node_pools)
    }

    pub(super) fn providers(self) -> impl Iterator<Item = (Path, &'a Provider)> {
        with_paths(self.spec_path("providers"), &self.spec.providers)
    }

    pub(super) fn load_balancers(self) -> impl Iterator<Item = (Path, &'a LoadBalancer)> {
        with_paths(self.spec_path("loadBalancers"), &self.spec.load_balancers)
    }

    /// The listeners of all load balancers.
    pub(super) fn listeners(self) -> impl Iterator<Item = (Path, &'a LbRole)> {
        self.load_balancers()
            .flat_map(|(path, balancer)| with_paths(path.field("roles"), &balancer.listeners))
    }

    pub(super) fn dns(self) -> impl Iterator<Item = (Path, &'a Dns)> {
        with_paths(self.spec_path("dns"), &self.spec.dns)
    }

    pub(super) fn workloads(self) -> impl Iterator<Item = (Path, &'a Workload)> {
        with_paths(self.spec_path("workloads"), &self.spec.workloads)
    }

    pub(super) fn load_balancer(self, name: &str) -> Option<&'a LoadBalancer> {
        self.spec.load_balancers.iter().find(|it| it.name == name)
    }

    pub(super) fn pool(self, name: &str) -> Option<&'a NodePool> {
        self.spec.node_pools.iter().find(|pool| pool.name == name)
    }

    pub(super) fn provider(self, name: &str) -> Option<&'a Provider> {
        self.spec.providers.iter().find(|p| p.name == name)
    }

    /// The kind of a pool's provider.
    pub(super) fn kind(self, pool: &NodePool) -> Option<ProviderKind> {
        self.provider(&pool.provider).map(|provider| provider.kind)
    }

    /// The pools with a role, except for those with `count: 0`.
    pub(super) fn pools_with_role(self, role: Role) -> impl Iterator<Item = &'a NodePool> {
        let pools = self.spec.node_pools.iter();
        pools.filter(move |pool| pool.roles.contains(&role) && pool.count != Some(0))
    }

    /// The number of control plane nodes, with the pools at their minimum size.
    pub(super) fn control_plane_nodes(self) -> u64 {
        let pools = self.pools_with_role(Role::ControlPlane);
        pools.map(|pool| pool.node_range().0).sum()
    }

    /// The number of machines, with all pools at their maximum size.
    pub(super) fn max_machines(self) -> u64 {
        self.pools().map(|(_, pool)| pool.node_range().1).sum()
    }

    /// The worker pools without a taint that keeps ordinary pods away.
    pub(super) fn pools_taking_pods(self) -> impl Iterator<Item = &'a NodePool> {
        self.spec.node_pools.iter().filter(|pool| pool.takes_pods())
    }

    /// The pools whose nodes can store volume replicas.
    pub(super) fn storage_pools(self) -> impl Iterator<Item = &'a NodePool> {
        let pools = self.spec.node_pools.iter();
        pools.filter(move |pool| self.spec.stores_volumes(pool))
    }

    /// Whether the cluster must survive the loss of any one `domain`.
    pub(super) fn must_survive(self, domain: Domain) -> bool {
        self.spec.resilience.survive.is_some_and(|d| d >= domain)
    }

    /// The number of nodes in each failure domain of this kind, with the pools at their minimum size. `Domain::Node`
    /// yields a single entry, because all nodes are alike.
    pub(super) fn nodes_by_domain(
        self,
        pools: impl Iterator<Item = &'a NodePool>,
        domain: Domain,
    ) -> BTreeMap<String, u64> {
        self.nodes_by_domain_with(pools, domain, |pool| pool.node_range().0)
    }

    /// Like `nodes_by_domain`, with the size of each pool given by `size`.
    pub(super) fn nodes_by_domain_with(
        self,
        pools: impl Iterator<Item = &'a NodePool>,
        domain: Domain,
        size: impl Fn(&NodePool) -> u64,
    ) -> BTreeMap<String, u64> {
        let mut counts = BTreeMap::new();
        for pool in pools {
            let nodes = size(pool);
            let region = pool.region.as_deref().unwrap_or("");
            match domain {
                Domain::Provider => add_nodes(&mut counts, pool.provider.clone(), nodes),
                Domain::Region => {
                    add_nodes(&mut counts, format!("{}/{region}", pool.provider), nodes)
                }
                Domain::Zone => {
                    for (zone, count) in self.nodes_by_zone(pool, nodes) {
                        let name = format!("{}/{region}/{zone}", pool.provider);
                        add_nodes(&mut counts, name, count);
                    }
                }
                Domain::Node => {
                    if nodes > 0 {
                        counts.insert("a node".to_owned(), 1);
                    }
                }
            }
        }
        counts
    }

    /// The number of failure domains of this kind in which the pools have nodes at their minimum size.
    pub(super) fn domain_count(
        self,
        pools: impl Iterator<Item = &'a NodePool>,
        domain: Domain,
    ) -> u64 {
        self.domain_count_with(pools, domain, |pool| pool.node_range().0)
    }

    /// Like `domain_count`, with the size of each pool given by `size`.
    pub(super) fn domain_count_with(
        self,
        pools: impl Iterator<Item = &'a NodePool>,
        domain: Domain,
        size: impl Fn(&NodePool) -> u64,
    ) -> u64 {
        match domain {
            Domain::Node => pools.map(size).sum(),
            Domain::Zone | Domain::Region | Domain::Provider => {
                self.nodes_by_domain_with(pools, domain, size).len() as u64
            }
        }
    }

    /// The CPU and memory of a pool's nodes, or `None` if they are unknown.
    pub(super) fn node_capacity(self, pool: &NodePool) -> Option<Resources> {
        let by_type = || catalog::machine(self.kind(pool)?, pool.machine_type.as_deref()?);
        pool.capacity.or_else(by_type)
    }

    /// The number of a pool's nodes in each zone. If the zones are unknown, all nodes are in one zone named "".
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

fn add_nodes(counts: &mut BTreeMap<String, u64>, domain: String, count: u64) {
    if count > 0 {
        *counts.entry(domain).or_default() += count;
    }
}

/// The name of a kind of failure domain, as manifests spell it.
pub(super) fn domain_name(domain: Domain) -> &'static str {
    match domain {
        Domain::Node => "node",
        Domain::Zone => "zone",
        Domain::Region => "region",
        Domain::Provider => "provider",
    }
}

/// Pairs each element of a list with its path.
pub(super) fn with_paths<T>(list: Path, items: &[T]) -> impl Iterator<Item = (Path, &T)> {
    let paths = (0..).map(move |i| list.index(i));
    paths.zip(items)
}

/// The distinct providers of the pools.
pub(super) fn provider_names<'a>(pools: impl Iterator<Item = &'a NodePool>) -> BTreeSet<&'a str> {
    pools.map(|pool| pool.provider.as_str()).collect()
}

pub(super) fn error_or_warning(
    is_error: bool,
    code: &'static str,
    path: &Path,
    message: impl Into<String>,
) -> Finding {
    let mut finding = Finding::warning(code, path, message);
    if is_error {
        finding.severity = Severity::Error;
    }
    finding
}

/// Joins items as `a, b and c`.
pub(super) fn join_with_and<T: ToString>(items: impl IntoIterator<Item = T>) -> String {
    let mut names: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    let last = names.pop().unwrap_or_default();
    if names.is_empty() {
        last
    } else {
        format!("{} and {last}", names.join(", "))
    }
}

/// The fix for an unknown name: suggests the closest known name, or lists all known names.
pub(super) fn suggest_name<'a>(
    unknown: &str,
    known: impl IntoIterator<Item = &'a str>,
    fallback: &str,
) -> String {
    let known: Vec<&str> = known.into_iter().collect();
    if let Some(closest) = quorate_manifest::diagnostic::nearest(unknown, known.iter().copied()) {
        return format!("write `{closest}` if you mean that one; otherwise {fallback}");
    }
    match known.len() {
        0 => format!("none is declared yet: {fallback}"),
        1..=12 => format!("choose one of {}; otherwise {fallback}", known.join(", ")),
        n => format!("check the name: none of the {n} known ones is similar; otherwise {fallback}"),
    }
}
