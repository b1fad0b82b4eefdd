//! Caches what this process knows about an account: its regions, the region of each machine, and objects that are too
//! new to be listed.
//!
//! This module sends no requests.

use super::AwsApi;
use super::listing::labels_of;
use crate::cloud::{ApiCollection, VendorApi};
use quorate_adapter_contract::labels::ID;
use quorate_model::resource::ResourceId;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// How long a new object may be missing from lists.
const PROPAGATION_DELAY: Duration = Duration::from_secs(10);

/// A region in which nothing is found counts as unused only this long after its last use.
const UNUSED_AFTER: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(super) struct AccountCache(Mutex<CacheData>);

#[derive(Debug, Default)]
pub(super) struct CacheData {
    /// All regions of the account.
    pub(super) regions: Vec<String>,
    /// The region of each machine, by the value of its ID label.
    pub(super) machine_regions: BTreeMap<String, String>,
    /// The regions and collections that have none of our objects, and when that was observed.
    unused: BTreeMap<(String, &'static str), Instant>,
    /// When this process last created an object in each region.
    last_used: BTreeMap<String, Instant>,
    /// Recently created objects, each with its creation time and its collection.
    new_objects: Vec<(Instant, &'static str, Value)>,
    /// Client tokens whose instances were not listed, and when that was first observed.
    unlisted: BTreeMap<String, Instant>,
    /// The region and the ID of each new instance that no list has shown as running, by its machine's ID label.
    launches: BTreeMap<String, (String, String)>,
}

impl AccountCache {
    pub(super) fn lock(&self) -> MutexGuard<'_, CacheData> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Caches a new object, which lists may not show yet because EC2 is eventually consistent.
    pub(super) fn record_created(&self, collection: &ApiCollection, object: &Value) {
        let mut cache = self.lock();
        let is_other = |other: &Value| other["id"] != object["id"];
        cache
            .new_objects
            .retain(|(since, _, other)| since.elapsed() < PROPAGATION_DELAY && is_other(other));
        cache
            .new_objects
            .push((Instant::now(), collection.path, object.clone()));
    }

    pub(super) fn record_deleted(&self, id: &str) {
        let mut cache = self.lock();
        cache
            .new_objects
            .retain(|(_, _, object)| object["id"] != id);
        cache.launches.retain(|_, (_, instance)| instance != id);
    }

    /// Records the ID of a machine's new instance, because lists omit the instance if EC2 terminates it immediately.
    pub(super) fn record_launch(&self, machine: &str, region: &str, instance: &Value) {
        let id = instance["id"].as_str().unwrap_or_default();
        let launch = (region.to_owned(), id.to_owned());
        self.lock().launches.insert(machine.to_owned(), launch);
    }

    /// Returns the region and the ID of a machine's instance that has not run yet.
    pub(super) fn launch_of(&self, machine: &ResourceId) -> Option<(String, String)> {
        let label = machine.as_str().replace('/', "_");
        self.lock().launches.get(&label).cloned()
    }

    /// Records that an object is about to be created in a region.
    pub(super) fn record_region_use(&self, region: &str) {
        let mut cache = self.lock();
        cache.unused.retain(|(other, _), _| other != region);
        cache.last_used.insert(region.to_owned(), Instant::now());
    }

    /// Records the result of searching a region for all of our objects.
    pub(super) fn record_search(&self, region: &str, collection: &ApiCollection, is_empty: bool) {
        let mut cache = self.lock();
        let key = (region.to_owned(), collection.path);
        let last_use = cache.last_used.get(region);
        if is_empty && last_use.is_none_or(|last_use| last_use.elapsed() > UNUSED_AFTER) {
            cache.unused.insert(key, Instant::now())
        } else {
            cache.unused.remove(&key)
        };
    }

    /// Returns the regions without our objects, and when that was observed. Empty if all regions are unused.
    pub(super) fn unused_regions(
        &self,
        regions: &[String],
        collection: &ApiCollection,
    ) -> BTreeMap<String, Instant> {
        let cache = self.lock();
        let unused = regions.iter().filter_map(|region| {
            let since = cache.unused.get(&(region.clone(), collection.path))?;
            Some((region.clone(), *since))
        });
        let unused: BTreeMap<_, _> = unused.collect();
        if unused.len() == regions.len() {
            BTreeMap::new()
        } else {
            unused
        }
    }

    /// Returns whether the instance of a client token has been missing from lists for much longer than the propagation
    /// delay. If so, the instance has terminated or was never created.
    pub(super) fn is_overdue(&self, token: &str) -> bool {
        let mut cache = self.lock();
        let since = cache.unlisted.entry(token.to_owned());
        since.or_insert_with(Instant::now).elapsed() > PROPAGATION_DELAY * 3
    }

    /// Adds the region's new objects to `found`, and records the region of each machine.
    pub(super) fn merge_with_listing(
        &self,
        region: &str,
        collection: &ApiCollection,
        found: &mut Vec<Value>,
    ) {
        let mut cache = self.lock();
        for (since, path, object) in &cache.new_objects {
            let applies = *path == collection.path
                && object["region"] == region
                && since.elapsed() < PROPAGATION_DELAY;
            if applies && found.iter().all(|other| other["id"] != object["id"]) {
                found.push(object.clone());
            }
        }
        if *collection == AwsApi::MACHINES {
            for object in found.iter() {
                if object["instanceState"]["name"] == "running" {
                    cache
                        .launches
                        .retain(|_, (_, id)| object["id"] != id.as_str());
                }
                if let Some(id) = labels_of(object).remove(ID) {
                    cache.machine_regions.insert(id, region.to_owned());
                }
            }
        }
    }
}
