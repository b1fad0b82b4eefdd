//! What this process has learnt about an account: its regions, where machines are, and what is so new that
//! lists lack it.
//!
//! Sends nothing.

use super::AwsApi;
use super::listing::labels_of;
use crate::cloud::{ApiCollection, VendorApi};
use quorate_adapter_contract::labels::ID;
use quorate_model::resource::ResourceId;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Lists may lack a new object for so long.
const SETTLE: Duration = Duration::from_secs(10);

/// So long after its last use, a region in which nothing is found counts as unused.
const USED: Duration = Duration::from_secs(60);

/// What this process has learnt about the account.
#[derive(Debug, Default)]
pub(super) struct Memory(Mutex<Known>);

#[derive(Debug, Default)]
pub(super) struct Known {
    /// All regions of the account.
    pub(super) regions: Vec<String>,
    /// The regions of machines, by the label with their id.
    pub(super) machines: BTreeMap<String, String>,
    /// Regions and collections without an object of ours, and when that was seen.
    unused: BTreeMap<(String, &'static str), Instant>,
    /// When this process last made something in a region.
    used: BTreeMap<String, Instant>,
    /// With the time of their creation, and their collection.
    new: Vec<(Instant, &'static str, Value)>,
    /// Client tokens whose instances were not listed, from the first time on.
    unlisted: BTreeMap<String, Instant>,
    /// The region and the ID of each new instance that no list has shown running, by the label with its machine's id.
    launches: BTreeMap<String, (String, String)>,
}

impl Memory {
    pub(super) fn known(&self) -> MutexGuard<'_, Known> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Keeps an object that lists may not show yet.
    pub(super) fn created(&self, of: &ApiCollection, object: &Value) {
        let mut known = self.known();
        let is_other = |other: &Value| other["id"] != object["id"];
        known
            .new
            .retain(|(since, _, other)| since.elapsed() < SETTLE && is_other(other));
        known.new.push((Instant::now(), of.path, object.clone()));
    }

    pub(super) fn deleted(&self, id: &str) {
        let mut known = self.known();
        known.new.retain(|(_, _, object)| object["id"] != id);
        known.launches.retain(|_, (_, instance)| instance != id);
    }

    /// Keeps the ID of a machine's new instance, because lists omit it if EC2 ends it at once.
    pub(super) fn launched(&self, machine: &str, region: &str, instance: &Value) {
        let id = instance["id"].as_str().unwrap_or_default();
        let launch = (region.to_owned(), id.to_owned());
        self.known().launches.insert(machine.to_owned(), launch);
    }

    /// Returns the region and the ID of a machine's instance that has not run yet.
    pub(super) fn launch_of(&self, machine: &ResourceId) -> Option<(String, String)> {
        let label = machine.as_str().replace('/', "_");
        self.known().launches.get(&label).cloned()
    }

    /// Something is about to be made in a region.
    pub(super) fn use_region(&self, region: &str) {
        let mut known = self.known();
        known.unused.retain(|(other, _), _| other != region);
        known.used.insert(region.to_owned(), Instant::now());
    }

    /// A region was searched for all objects of ours.
    pub(super) fn searched(&self, region: &str, of: &ApiCollection, is_empty: bool) {
        let mut known = self.known();
        let place = (region.to_owned(), of.path);
        let used = known.used.get(region);
        if is_empty && used.is_none_or(|used| used.elapsed() > USED) {
            known.unused.insert(place, Instant::now())
        } else {
            known.unused.remove(&place)
        };
    }

    /// Regions without an object of ours, and when that was seen; none if no region has any.
    pub(super) fn unused_regions(
        &self,
        regions: &[String],
        of: &ApiCollection,
    ) -> BTreeMap<String, Instant> {
        let known = self.known();
        let unused = regions.iter().filter_map(|region| {
            let since = known.unused.get(&(region.clone(), of.path))?;
            Some((region.clone(), *since))
        });
        let unused: BTreeMap<_, _> = unused.collect();
        if unused.len() == regions.len() {
            BTreeMap::new()
        } else {
            unused
        }
    }

    /// Whether the instance of a client token should have been listed long ago. Then it has ended, or was
    /// never made.
    pub(super) fn is_overdue(&self, token: &str) -> bool {
        let mut known = self.known();
        let since = known.unlisted.entry(token.to_owned());
        since.or_insert_with(Instant::now).elapsed() > SETTLE * 3
    }

    /// Adds what is new in a region, and remembers where machines are.
    pub(super) fn complete(&self, region: &str, of: &ApiCollection, found: &mut Vec<Value>) {
        let mut known = self.known();
        for (since, path, object) in &known.new {
            let here = *path == of.path && object["region"] == region && since.elapsed() < SETTLE;
            if here && found.iter().all(|other| other["id"] != object["id"]) {
                found.push(object.clone());
            }
        }
        if *of == AwsApi::MACHINES {
            for object in found.iter() {
                if object["instanceState"]["name"] == "running" {
                    known
                        .launches
                        .retain(|_, (_, id)| object["id"] != id.as_str());
                }
                if let Some(id) = labels_of(object).remove(ID) {
                    known.machines.insert(id, region.to_owned());
                }
            }
        }
    }
}
