//! Figures of a world for reports.

use super::view::WorldView;
use crate::cloud::CallerResult;
use quorate_manifest::manifest::{Distance, Manifest, NodePool, ProviderKind};
use quorate_model::call::AdapterId;
use quorate_model::catalog::{normal_name, place_pair};
use quorate_model::etcd_version::etcd_version;
use quorate_model::timing::EtcdTiming;
use std::collections::{BTreeMap, BTreeSet};

/// Parameters whose names begin with this were measured, not drawn.
pub const MEASURED: &str = "round trip ";

impl WorldView<'_> {
    /// The number of machines by pool.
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

    /// The number of etcd's voters by provider.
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

    /// The number of calls so far that a provider's API refused, failed or did not answer.
    pub(super) fn failed_calls(&self) -> BTreeMap<String, u64> {
        let mut providers = BTreeMap::new();
        for ((adapter, _, ended), count) in self.cloud.request_ends() {
            if let (AdapterId::Provider(name), CallerResult::Failed(_) | CallerResult::Unheard) =
                (adapter, ended)
            {
                *providers.entry(name.to_string()).or_insert(0) += count;
            }
        }
        providers
    }

    /// All parameters that are drawn once for each run.
    pub(super) fn parameters(&self) -> Vec<(String, String)> {
        let percent = self.shared.net.stretch_permille() as f64 / 10.0;
        let fsync = self.shared.fsync_median();
        let timing = EtcdTiming::of(self.manifest);
        let mut etcd = etcd_version(self.manifest).to_string();
        if !timing.is_default() {
            etcd.push_str(&format!(", {}", timing.reason()));
        }
        let mut all = vec![
            (
                "network paths".to_owned(),
                format!("{percent}% of the catalog's round-trip times"),
            ),
            ("median fsync of etcd's disks".to_owned(), fsync.to_string()),
            ("etcd".to_owned(), etcd),
        ];
        let places = pool_places(self.manifest);
        let here = |row: &&Distance| {
            let (a, b) = place_pair(row);
            places.contains(&a) && places.contains(&b)
        };
        let rows = self.manifest.spec.distances.iter().filter(here);
        all.extend(rows.map(|row| {
            let [a, b] = &row.between;
            let known = [&row.statistic, &row.source, &row.date].map(String::as_str);
            let known = known.into_iter().filter(|word| !word.is_empty());
            (
                format!("{MEASURED}{} - {}", a.region, b.region),
                format!("{} ({})", row.rtt, known.collect::<Vec<_>>().join(", ")),
            )
        }));
        all
    }
}

/// The places of pools, with the names that measured distances use.
fn pool_places(manifest: &Manifest) -> BTreeSet<(ProviderKind, String)> {
    let spec = &manifest.spec;
    let place = |pool: &NodePool| {
        let provider = spec.providers.iter().find(|p| p.name == pool.provider)?;
        let region = pool.region.as_ref().unwrap_or(&pool.provider);
        Some((provider.kind, normal_name(region)))
    };
    spec.node_pools.iter().filter_map(place).collect()
}
