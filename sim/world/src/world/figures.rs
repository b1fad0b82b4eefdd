//! Statistics of a world, for reports.

use super::view::WorldView;
use crate::cloud::CallerResult;
use quorate_manifest::manifest::{Distance, Manifest, NodePool, ProviderKind};
use quorate_model::call::AdapterId;
use quorate_model::catalog::{location_pair, normalize_name};
use quorate_model::etcd_version::etcd_version;
use quorate_model::timing::EtcdTiming;
use std::collections::{BTreeMap, BTreeSet};

/// The name prefix of parameters that were measured, not drawn at random.
pub const MEASURED_PREFIX: &str = "round trip ";

impl WorldView<'_> {
    pub(super) fn machines_by_pool(&self) -> BTreeMap<String, u64> {
        let mut pools = BTreeMap::new();
        for fact in self.cloud.machines() {
            let pool = fact
                .resource
                .id
                .as_str()
                .split('/')
                .nth(1)
                .unwrap_or_default();
            *pools.entry(pool.to_owned()).or_insert(0) += 1;
        }
        pools
    }

    pub(super) fn voters_by_provider(&self) -> BTreeMap<String, u64> {
        let mut providers = BTreeMap::new();
        let Some(etcd) = self.etcd else {
            return providers;
        };
        for voter in etcd.config().voters {
            let machine = self.shared.machine(self.shared.machine_of(voter));
            let provider = machine.map_or(String::new(), |machine| machine.place.provider.clone());
            *providers.entry(provider).or_insert(0) += 1;
        }
        providers
    }

    /// For each provider, the number of calls so far that were refused, failed or got no response.
    pub(super) fn failed_calls(&self) -> BTreeMap<String, u64> {
        let mut providers = BTreeMap::new();
        for ((adapter, _, result), count) in self.cloud.request_results() {
            if let (AdapterId::Provider(name), CallerResult::Failed(_) | CallerResult::NoResponse) =
                (adapter, result)
            {
                *providers.entry(name.to_string()).or_insert(0) += count;
            }
        }
        providers
    }

    /// The names and values of the run's parameters: random draws, etcd's settings and measured round trips.
    pub(super) fn parameters(&self) -> Vec<(String, String)> {
        let percent = self.shared.net.stretch_permille() as f64 / 10.0;
        let fsync = self.shared.fsync_median();
        let timing = EtcdTiming::of(self.manifest);
        let mut etcd = etcd_version(self.manifest).to_string();
        if !timing.is_default() {
            etcd.push_str(&format!(", {}", timing.reason()));
        }
        let mut parameters = vec![
            (
                "network paths".to_owned(),
                format!("{percent}% of the catalog's round-trip times"),
            ),
            ("median fsync of etcd's disks".to_owned(), fsync.to_string()),
            ("etcd".to_owned(), etcd),
        ];
        let locations = pool_locations(self.manifest);
        let is_relevant = |row: &&Distance| {
            let (a, b) = location_pair(row);
            locations.contains(&a) && locations.contains(&b)
        };
        let rows = self.manifest.spec.distances.iter().filter(is_relevant);
        parameters.extend(rows.map(|row| {
            let [a, b] = &row.between;
            let details = [&row.statistic, &row.source, &row.date].map(String::as_str);
            let details = details.into_iter().filter(|word| !word.is_empty());
            (
                format!("{MEASURED_PREFIX}{} - {}", a.region, b.region),
                format!("{} ({})", row.rtt, details.collect::<Vec<_>>().join(", ")),
            )
        }));
        parameters
    }
}

/// The locations of the pools, with the region names that measured distances use.
fn pool_locations(manifest: &Manifest) -> BTreeSet<(ProviderKind, String)> {
    let spec = &manifest.spec;
    let place = |pool: &NodePool| {
        let provider = spec.providers.iter().find(|p| p.name == pool.provider)?;
        let region = pool.region.as_ref().unwrap_or(&pool.provider);
        Some((provider.kind, normalize_name(region)))
    };
    spec.node_pools.iter().filter_map(place).collect()
}
