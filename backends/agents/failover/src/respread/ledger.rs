//! The ConfigMap in which the witnesses record the Deployments that an outage has displaced.
//!
//! A write applies only to the version that was read, so only one witness can start an eviction.

use crate::api;
use crate::writes::ObjectPatch;
use kube::Client;
use quorate_failover::RespreadBudget;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::io;

pub(crate) const NAME: &str = "quorate-failover-spread";
const COLLECTION: &str = "/api/v1/namespaces/kube-system/configmaps";
/// Limits the load on the API server: each Deployment requires listing the pods in its namespace.
const MAX_PER_ROUND: usize = 5;

/// The record of one Deployment. Agents of different releases share this format. Times are Unix times in seconds.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Entry {
    /// When the outage started. Older pods are never evicted.
    pub(super) since: i64,
    /// The providers at which the Deployment lost pods.
    pub(super) providers: BTreeSet<String>,
    pub(super) budget: RespreadBudget,
    /// The earliest time at which the entry is processed again.
    pub(super) not_before: i64,
    /// The eviction whose result is not known yet.
    pub(super) eviction: Option<Eviction>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Eviction {
    pub(super) at: i64,
    /// The sum of the squared pod counts per provider before the eviction. It falls if the spread improves.
    pub(super) concentration: usize,
}

pub(super) struct Ledger {
    /// The keys have the form `NAMESPACE_DEPLOYMENT`.
    pub(super) entries: BTreeMap<String, Entry>,
    /// The entries as they were read, from which the changes are computed.
    original: BTreeMap<String, Entry>,
    /// The ConfigMap's resource version.
    version: Value,
}

/// Returns a patch that creates the ConfigMap if it is missing, and keeps its data otherwise.
pub(crate) fn creation_patch() -> ObjectPatch {
    ObjectPatch::apply(COLLECTION, "ConfigMap", NAME, json!({"apiVersion": "v1"}))
}

impl Ledger {
    pub(super) async fn read(client: &Client) -> io::Result<Self> {
        let object: Value =
            api::get(client, &format!("{COLLECTION}/{NAME}?resourceVersion=0")).await?;
        let mut entries = BTreeMap::new();
        for (key, text) in object["data"].as_object().into_iter().flatten() {
            let invalid =
                |error| io::Error::other(format!("{key} in the ConfigMap {NAME}: {error}"));
            let entry = serde_json::from_str(text.as_str().unwrap_or_default());
            entries.insert(key.clone(), entry.map_err(invalid)?);
        }
        Ok(Self {
            original: entries.clone(),
            entries,
            version: object["metadata"]["resourceVersion"].clone(),
        })
    }

    /// Returns the entries to process, longest waiting first. During an eviction, all other entries wait.
    pub(super) fn due(&self, now: i64) -> Vec<(String, Entry)> {
        let is_evicting = self.entries.values().any(|it| it.eviction.is_some());
        let due = self
            .entries
            .iter()
            .filter(|(_, it)| it.eviction.is_some() == is_evicting && it.not_before <= now);
        let due: BTreeSet<_> = due.map(|(key, it)| (it.not_before, key)).collect();
        let batch = due.into_iter().take(MAX_PER_ROUND);
        batch
            .map(|(_, key)| (key.clone(), self.entries[key].clone()))
            .collect()
    }

    /// Writes the changed entries to the ConfigMap. Returns false if another witness has written first.
    pub(super) async fn store(self, client: &Client) -> io::Result<bool> {
        if self.entries == self.original {
            return Ok(true);
        }
        let mut patch = json!({"metadata": {"resourceVersion": self.version}});
        for key in self.original.keys().chain(self.entries.keys()) {
            let entry = self.entries.get(key);
            if entry != self.original.get(key) {
                patch["data"][key] = json!(entry.map(|it| json!(it).to_string()));
            }
        }
        api::send(
            client,
            http::Method::PATCH,
            &format!("{COLLECTION}/{NAME}"),
            &patch,
        )
        .await
    }
}
