//! Areas of providers that can have an outage, and the support services that a cluster has in them.

use crate::catalog::normalize_name;
use quorate_manifest::manifest::{Cluster, OrchestratorPlace};
use std::collections::BTreeSet;
use std::fmt;

/// A provider, or one of its regions or zones.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct OutageArea {
    /// The provider's name.
    pub provider: String,
    /// `None` means all regions, and the provider's global services: DNS and buckets.
    pub region: Option<String>,
    /// `None` means all zones.
    pub zone: Option<String>,
}

impl OutageArea {
    /// Creates an area.
    #[must_use]
    pub fn new(provider: &str, region: Option<&str>, zone: Option<&str>) -> Self {
        Self {
            provider: provider.to_owned(),
            region: region.map(str::to_owned),
            zone: zone.map(str::to_owned),
        }
    }

    /// Whether the area is the whole of `provider`.
    #[must_use]
    pub fn is_all_of(&self, provider: &str) -> bool {
        self.provider == provider && self.region.is_none() && self.zone.is_none()
    }

    /// Whether a location may lie in this area. An unknown region or zone matches any.
    #[must_use]
    pub fn may_contain(&self, provider: &str, region: Option<&str>, zone: Option<&str>) -> bool {
        let may_match = |own: &Option<String>, other: Option<&str>| {
            let both = own.as_deref().zip(other);
            both.is_none_or(|(own, other)| {
                own == other || normalize_name(own) == normalize_name(other)
            })
        };
        self.provider == provider && may_match(&self.region, region) && may_match(&self.zone, zone)
    }
}

impl fmt::Display for OutageArea {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.provider)?;
        let mut parts = self.region.iter().chain(&self.zone);
        parts.try_for_each(|part| write!(f, "/{part}"))
    }
}

/// A service that maintains or restores a cluster, but serves none of its users.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SupportService {
    /// A `quorate run` process, identified by the index of its location.
    Orchestrator(usize),
    /// The bucket with the orchestrator's state.
    StateBucket,
    /// The bucket with etcd's backups.
    BackupBucket,
}

/// The support services that an outage makes unavailable.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct LostServices(pub BTreeSet<SupportService>);

impl LostServices {
    /// Returns the services that are located in these areas.
    pub fn within<'a>(spec: &Cluster, areas: impl IntoIterator<Item = &'a OutageArea>) -> Self {
        let mut lost = BTreeSet::new();
        let orchestrator = spec.orchestrator.as_ref();
        let state_provider = orchestrator.and_then(|it| it.bucket.as_deref());
        for area in areas {
            for (at, location) in orchestrator_locations(spec).iter().enumerate() {
                let (region, zone) = (location.region.as_deref(), location.zone.as_deref());
                if area.may_contain(&location.provider, region, zone) {
                    lost.insert(SupportService::Orchestrator(at));
                }
            }
            for (bucket, provider) in [
                (SupportService::StateBucket, state_provider),
                (SupportService::BackupBucket, spec.backup_provider()),
            ] {
                if provider.is_some_and(|provider| area.is_all_of(provider)) {
                    lost.insert(bucket);
                }
            }
        }
        Self(lost)
    }

    /// Whether all `quorate run` processes are lost, and with them the etcd snapshots on their disks.
    #[must_use]
    pub fn has_all_orchestrators(&self, spec: &Cluster) -> bool {
        let count = orchestrator_locations(spec).len();
        count > 0 && (0..count).all(|at| self.0.contains(&SupportService::Orchestrator(at)))
    }

    /// Whether the loss of these services stops `quorate run`.
    #[must_use]
    pub fn stops_orchestrator(&self, spec: &Cluster) -> bool {
        self.has_all_orchestrators(spec) || self.0.contains(&SupportService::StateBucket)
    }

    /// Whether every etcd snapshot is lost with these services.
    #[must_use]
    pub fn has_all_snapshots(&self, spec: &Cluster) -> bool {
        let has_backup = spec.kubernetes.iter().any(|it| it.etcd.backup.is_some());
        self.has_all_orchestrators(spec)
            && (!has_backup || self.0.contains(&SupportService::BackupBucket))
    }
}

fn orchestrator_locations(spec: &Cluster) -> Vec<OrchestratorPlace> {
    let names = spec.standbys.iter().flat_map(|it| &it.pools);
    let pools = names.filter_map(|name| spec.node_pools.iter().find(|it| it.name == *name));
    let standbys = pools.map(|pool| OrchestratorPlace {
        provider: pool.provider.clone(),
        region: pool.region.clone(),
        zone: None,
    });
    let declared = spec.orchestrator.iter().flat_map(|it| it.at.clone());
    declared.chain(standbys).collect()
}
