//! The policy that determines the topology hints of an EndpointSlice.
//!
//! Each slice stores its policy, so the webhook can calculate hints for changed endpoints without any other input.
//! kube-proxy uses all ready endpoints if one of them has no hint, or if no hint names its node or zone. So a missing
//! or outdated hint never leaves a caller without endpoints.

use quorate_failover::Locality;
use quorate_model::locality::HintNames;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The hint of an endpoint that no caller prefers. An empty hint would disable the hints of all other endpoints.
const NO_CALLER_HINT: &str = "none.quorate.dev";

/// The number of ready endpoints at each provider.
pub(super) type EndpointCounts = BTreeMap<String, u16>;

/// The input from which a slice's hints are calculated. Agents of different releases read this format, so new fields
/// need a default.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct Policy {
    /// The zone and node names with which a hint addresses the callers at each provider.
    pub(super) providers: BTreeMap<String, HintNames>,
    /// The expected share of requests that come from each provider, in parts per million.
    pub(super) shares: BTreeMap<String, u32>,
    /// An avoided provider that still gets clients, and whose pods may stay reserved for them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) draining: Option<String>,
    /// The endpoint counts of a Service with several slices, so that all its slices reach the same decision.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) counts: Option<EndpointCounts>,
    /// Whether the hints replace those of the Service's own `trafficDistribution`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) overrides: bool,
}

impl Policy {
    pub(super) fn provider_of(&self, node: &str, zone: &str) -> Option<&str> {
        let mut providers = self.providers.iter();
        let found = providers.find(|(_, it)| it.nodes.contains(node) || it.zones.contains(zone));
        found.map(|(name, _)| name.as_str())
    }

    pub(super) fn locality<'a>(&'a self, counts: &'a EndpointCounts) -> Locality<&'a str> {
        let endpoints = counts
            .iter()
            .flat_map(|(it, count)| (0..*count).map(|_| it.as_str()));
        let shares = self.shares.iter().map(|(it, share)| (it.as_str(), *share));
        Locality::of(endpoints, &shares.collect(), self.draining.as_deref())
    }

    /// Returns the `hints` field for the endpoints at each provider. The result is empty if all callers use all
    /// endpoints, or if a hint would have more names than the API server accepts.
    pub(super) fn hints(&self, counts: &EndpointCounts) -> BTreeMap<String, Value> {
        let locality = self.locality(counts);
        let mut callers = BTreeMap::<_, HintNames>::new();
        for (caller, names) in &self.providers {
            let uses_all = counts.keys().all(|it| locality.uses(caller, it));
            for provider in counts.keys() {
                let caller_names = callers.entry(provider).or_default();
                if !uses_all && locality.uses(caller, provider) {
                    caller_names.zones.extend(names.zones.iter().cloned());
                    caller_names.nodes.extend(names.nodes.iter().cloned());
                }
            }
        }
        let has_zones = callers.values().any(|it| !it.zones.is_empty());
        let has_nodes = callers.values().any(|it| !it.nodes.is_empty());
        if !((has_zones || has_nodes) && callers.values().all(HintNames::fits)) {
            return BTreeMap::new();
        }
        let field = |(provider, names): (&String, HintNames)| {
            let zones = has_zones.then(|| ("forZones", name_list(&names.zones)));
            let nodes = has_nodes.then(|| ("forNodes", name_list(&names.nodes)));
            (provider.clone(), zones.into_iter().chain(nodes).collect())
        };
        callers.into_iter().map(field).collect()
    }
}

fn name_list(names: &BTreeSet<String>) -> Value {
    let nobody = names.is_empty().then_some(NO_CALLER_HINT);
    let names = names.iter().map(String::as_str).chain(nobody);
    names.map(|it| json!({"name": it})).collect()
}
