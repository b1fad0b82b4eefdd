//! The state that all parts of a translation from Claudie's format share: names, pools, and positions in the input.

use super::input::{ClaudieCluster, DynamicPool, LbCluster, ProviderType, SecretRef};
use super::names::{provider_label, reserve_name};
use super::pool_uses::{PoolUse, pool_uses};
use super::rules::{ClaudieIndex, ClaudiePool, clusters_path, load_balancers_path};
use quorate_manifest::diagnostic::{Path, TextSpan};
use quorate_manifest::manifest::Credentials;
use quorate_manifest::yaml::YamlNode;
use std::collections::{BTreeMap, BTreeSet};

/// The name of the provider of all static pools.
const STATIC_PROVIDER: &str = "static";

/// Maps the paths of the translated manifest to their positions in the `InputManifest`.
pub(super) struct Origins<'n> {
    pub(super) root: &'n YamlNode,
    pub(super) spans: BTreeMap<Path, TextSpan>,
}

impl Origins<'_> {
    /// Records that the path `target` in the translation comes from the path `source` in the input.
    pub(super) fn record(&mut self, target: Path, source: &Path) {
        self.spans.insert(target, self.root.locate(source));
    }
}

/// The state of one cluster's translation.
pub(super) struct ClusterTranslation<'i> {
    pub(super) index: &'i ClaudieIndex<'i>,
    pub(super) cluster: &'i ClaudieCluster,
    /// The cluster's load balancers, with their paths in the input.
    pub(super) load_balancers: Vec<(&'i LbCluster, Path)>,
    pub(super) pool_uses: Vec<PoolUse<'i>>,
    /// Quorate's names for the providers, by Claudie's name and the region. An OpenStack or OVHcloud provider with
    /// pools in several regions becomes one provider per region. For all other providers, the region is empty.
    providers: BTreeMap<(&'i str, &'i str), String>,
    /// Quorate's name for the provider of all static pools.
    pub(super) static_provider: String,
}

impl<'i> ClusterTranslation<'i> {
    pub(super) fn new(index: &'i ClaudieIndex<'i>, position: usize) -> Self {
        let cluster = &index.input.spec.kubernetes.clusters[position];
        let load_balancers = load_balancers_of(index, cluster);
        let mut in_use: BTreeSet<&str> = BTreeSet::new();
        let path = clusters_path().index(position);
        let uses = pool_uses(index, cluster, &path, &load_balancers);
        for pool_use in &uses {
            if let ClaudiePool::Dynamic(pool, _) = &pool_use.pool {
                in_use.insert(&pool.provider_spec.name);
            }
        }
        let dns_records = load_balancers.iter().filter_map(|(it, _)| it.dns.as_ref());
        in_use.extend(dns_records.map(|dns| dns.provider.as_str()));
        let mut taken_names = BTreeSet::new();
        let mut providers = BTreeMap::new();
        for provider in &index.input.spec.providers {
            let name = provider.name.as_str();
            // Omit a provider that is used only outside this cluster. Keep a provider that nothing in the document
            // uses, because it may still have machines to delete.
            if !in_use.contains(name) && index.input.spec.uses_provider(name) {
                continue;
            }
            // The OpenStack adapter serves one region, so such a provider is split by region.
            let is_regional = matches!(
                provider.provider_type,
                ProviderType::Openstack | ProviderType::Ovh
            );
            let mut regions = regions_at(name, &uses);
            if !is_regional || regions.len() < 2 {
                regions = BTreeSet::from([""]);
            }
            for region in regions {
                let label = provider_label(&format!("{region}-{name}"));
                providers.insert((name, region), reserve_name(&label, &mut taken_names));
            }
        }
        let static_provider = reserve_name(STATIC_PROVIDER, &mut taken_names);
        Self {
            index,
            cluster,
            load_balancers,
            pool_uses: uses,
            providers,
            static_provider,
        }
    }

    /// Quorate's names for a provider: none if the translation omits the provider, and several if it is split by
    /// region.
    pub(super) fn provider_names<'a>(&'a self, claudie_name: &'a str) -> Vec<&'a String> {
        let all = self
            .providers
            .iter()
            .filter(|(key, _)| key.0 == claudie_name);
        all.map(|(_, name)| name).collect()
    }

    pub(super) fn provider_type(&self, pool: &DynamicPool) -> ProviderType {
        let spec = &self.index.input.spec;
        let vendor = spec.provider_type(&pool.provider_spec.name);
        vendor.expect("the rules have checked the provider")
    }

    /// Quorate's name for a provider, or the first name if the provider is split by region.
    pub(super) fn provider_name(&self, claudie_name: &str) -> String {
        let first = self.provider_names(claudie_name).into_iter().next();
        first.expect("every provider in use has a name").clone()
    }

    /// Quorate's name for the provider of a pool.
    pub(super) fn pool_provider_name(&self, pool: &ClaudiePool<'_>) -> String {
        match pool {
            ClaudiePool::Dynamic(pool, _) => {
                let name = pool.provider_spec.name.as_str();
                let region = pool.provider_spec.region.as_str();
                let regional_name = self.providers.get(&(name, region)).cloned();
                regional_name.unwrap_or_else(|| self.provider_name(name))
            }
            ClaudiePool::Static(..) => self.static_provider.clone(),
        }
    }
}

/// The regions in which these pools have machines at a provider.
fn regions_at<'i>(provider: &str, pools: &[PoolUse<'i>]) -> BTreeSet<&'i str> {
    let mut regions = BTreeSet::new();
    for pool_use in pools {
        if let ClaudiePool::Dynamic(pool, _) = pool_use.pool
            && pool.provider_spec.name == provider
        {
            regions.insert(pool.provider_spec.region.as_str());
        }
    }
    regions
}

/// The load balancers of a cluster, with their paths. Omits those that have no pools, or no role (Claudie's term for a
/// listener) that Quorate can forward.
pub(super) fn load_balancers_of<'i>(
    index: &ClaudieIndex<'i>,
    cluster: &ClaudieCluster,
) -> Vec<(&'i LbCluster, Path)> {
    let section = &index.input.spec.load_balancers;
    let forwards = |balancer: &LbCluster| {
        let mut roles = section.roles.iter();
        roles.any(|role| role.is_forwarded() && balancer.roles.contains(&role.name))
    };
    let all = section.clusters.iter().enumerate();
    all.filter(|(_, balancer)| balancer.targeted_k8s == cluster.name)
        .filter(|(_, balancer)| !balancer.pools.is_empty() && forwards(balancer))
        .map(|(n, balancer)| (balancer, load_balancers_path().index(n)))
        .collect()
}

/// Converts a reference to a Secret to Quorate's credentials.
pub(super) fn credentials(reference: &SecretRef) -> Credentials {
    Credentials::Secret(format!("{}/{}", reference.namespace, reference.name))
}
