//! Parts of providers, and what a cluster has there beside nodes and names.

use crate::catalog::normal_name;
use quorate_manifest::manifest::{Cluster, OrchestratorPlace};
use std::collections::BTreeSet;
use std::fmt;

/// A provider, or one of its regions or zones.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct OutageArea {
    /// The provider's name.
    pub provider: String,
    /// None: all regions, and what the provider serves as a whole: names and buckets.
    pub region: Option<String>,
    /// None: all zones.
    pub zone: Option<String>,
}

impl OutageArea {
    /// The area with these names.
    #[must_use]
    pub fn new(provider: &str, region: Option<&str>, zone: Option<&str>) -> Self {
        Self {
            provider: provider.to_owned(),
            region: region.map(str::to_owned),
            zone: zone.map(str::to_owned),
        }
    }

    /// Whether it is this provider as a whole.
    #[must_use]
    pub fn is_all_of(&self, provider: &str) -> bool {
        self.provider == provider && self.region.is_none() && self.zone.is_none()
    }

    /// Whether a place may be in it. What is not known of the place may be anything.
    #[must_use]
    pub fn may_contain(&self, provider: &str, region: Option<&str>, zone: Option<&str>) -> bool {
        let agrees = |own: &Option<String>, other: Option<&str>| {
            let both = own.as_deref().zip(other);
            both.is_none_or(|(own, other)| own == other || normal_name(own) == normal_name(other))
        };
        self.provider == provider && agrees(&self.region, region) && agrees(&self.zone, zone)
    }
}

impl fmt::Display for OutageArea {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.provider)?;
        let mut parts = self.region.iter().chain(&self.zone);
        parts.try_for_each(|part| write!(f, "/{part}"))
    }
}

/// What keeps or restores a cluster, and serves none of its users.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SupportService {
    /// A process of `quorate run`, by the index of its place.
    Orchestrator(usize),
    /// The bucket with its state.
    StateBucket,
    /// The bucket with etcd's backups.
    BackupBucket,
}

/// Such services that are lost.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct LostServices(pub BTreeSet<SupportService>);

impl LostServices {
    /// Those in these areas.
    pub fn within<'a>(spec: &Cluster, areas: impl IntoIterator<Item = &'a OutageArea>) -> Self {
        let mut lost = BTreeSet::new();
        let orchestrator = spec.orchestrator.as_ref();
        let state = orchestrator.and_then(|it| it.bucket.as_deref());
        for area in areas {
            for (at, place) in places(spec).iter().enumerate() {
                let (region, zone) = (place.region.as_deref(), place.zone.as_deref());
                if area.may_contain(&place.provider, region, zone) {
                    lost.insert(SupportService::Orchestrator(at));
                }
            }
            for (bucket, keeper) in [
                (SupportService::StateBucket, state),
                (SupportService::BackupBucket, spec.backup_provider()),
            ] {
                if keeper.is_some_and(|keeper| area.is_all_of(keeper)) {
                    lost.insert(bucket);
                }
            }
        }
        Self(lost)
    }

    /// Whether no process of `quorate run` is left, and so none of the snapshots on their disks.
    #[must_use]
    pub fn has_all_orchestrators(&self, spec: &Cluster) -> bool {
        let count = places(spec).len();
        count > 0 && (0..count).all(|at| self.0.contains(&SupportService::Orchestrator(at)))
    }

    /// Whether `quorate run` does nothing without them.
    #[must_use]
    pub fn stops_orchestrator(&self, spec: &Cluster) -> bool {
        self.has_all_orchestrators(spec) || self.0.contains(&SupportService::StateBucket)
    }

    /// Whether every snapshot of etcd is among them.
    #[must_use]
    pub fn has_all_snapshots(&self, spec: &Cluster) -> bool {
        let has_backup = spec.kubernetes.iter().any(|it| it.etcd.backup.is_some());
        self.has_all_orchestrators(spec)
            && (!has_backup || self.0.contains(&SupportService::BackupBucket))
    }
}

fn places(spec: &Cluster) -> Vec<OrchestratorPlace> {
    let names = spec.standbys.iter().flat_map(|it| &it.pools);
    let pools = names.filter_map(|name| spec.node_pools.iter().find(|it| it.name == *name));
    let standbys = pools.map(|pool| OrchestratorPlace {
        provider: pool.provider.clone(),
        region: pool.region.clone(),
        zone: None,
    });
    let named = spec.orchestrator.iter().flat_map(|it| it.at.clone());
    named.chain(standbys).collect()
}
