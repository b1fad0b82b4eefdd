//! A provider's API fails while one of its pools scales up. Its machines keep running.

use super::scenario::{Failure, FailureCourse};
use quorate_manifest::manifest::{Manifest, NodePool, ProviderKind, Role};
use serde_json::{Value, json};

/// How long the API fails.
const OUTAGE_DURATION: &str = "2m";

pub(super) fn failures(manifest: &Manifest) -> Vec<Failure> {
    let mut failures = Vec::new();
    for provider in &manifest.spec.providers {
        let pools = manifest.spec.node_pools.iter();
        let is_created = |pool: &&NodePool| pool.provider == provider.name && pool.hosts.is_empty();
        let pools: Vec<&NodePool> = pools.filter(is_created).collect();
        if provider.kind == ProviderKind::Static || pools.is_empty() {
            continue;
        }
        let growth = scale_up(&pools);
        let name = &provider.name;
        let api_failures = [
            (
                "api-down",
                format!("API of {name} down"),
                json!({"do": "provider.outage", "where": {"provider": name}, "planes": ["control"]}),
            ),
            (
                "api-throttled",
                format!("API of {name} throttled"),
                json!({"do": "provider.api-throttle", "where": {"provider": name}, "rate": "20/m"}),
            ),
            (
                "no-stock",
                format!("{name} out of capacity"),
                json!({"do": "provider.stock-out", "where": {"provider": name}}),
            ),
        ];
        // Without a scale-up, no machine is created, so only the first failure, the API outage, can matter.
        let count = if growth.is_some() { 3 } else { 1 };
        for (prefix, title, mut fault) in api_failures.into_iter().take(count) {
            fault["for"] = json!(OUTAGE_DURATION);
            failures.push(Failure {
                name: format!("{prefix}-{name}"),
                title: match growth {
                    Some(_) => format!("{title} during a scale-up"),
                    None => title,
                },
                course: FailureCourse::Unnoticed,
                faults: vec![fault],
                changes: growth.iter().cloned().collect(),
            });
        }
    }
    failures
}

/// Returns a change that adds a worker or, if the provider has none, a load balancer. Another control plane node would
/// change the quorum.
fn scale_up(pools: &[&NodePool]) -> Option<Value> {
    let pool_with = |role: Role| {
        let mut pools = pools.iter();
        pools.find(|pool| pool.roles == [role])
    };
    let pool = pool_with(Role::Worker).or_else(|| pool_with(Role::LoadBalancer))?;
    let nodes = pool.node_range().0 + 1;
    Some(json!({"at": "5s", "resize": {"pool": pool.name, "nodes": nodes}}))
}
