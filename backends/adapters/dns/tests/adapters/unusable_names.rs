//! Follows the advice on names that a provider cannot have.

use super::vendor::ZONE;
use super::{advises, creates, record};
use quorate_adapter_contract::ProviderAdapter;

async fn follow(adapter: &dyn ProviderAdapter, wrong: &str, advice: &str, right: &str) {
    let named = |hostname: &str| record(&format!("{hostname}.{ZONE}"), ZONE, 60, &[1]);
    advises(adapter, &named(wrong), advice).await;
    creates(adapter, &named(right)).await;
}

pub(crate) async fn invalid_and_reserved(adapter: &dyn ProviderAdapter) {
    advises(
        adapter,
        &record("www.a..b", "a..b", 60, &[1]),
        "write the zone like",
    )
    .await;
    follow(adapter, &"a".repeat(64), "such as `www`", "www").await;
    follow(
        adapter,
        "_quorate-a",
        "does not begin with `_quorate`",
        "quorate-a",
    )
    .await;
}

pub(crate) async fn wildcard(adapter: &dyn ProviderAdapter) {
    follow(adapter, "*.apps", "list each hostname", "shop.apps").await;
}

/// The name has 248 characters, which leaves no room for that of its ownership record.
pub(crate) async fn too_long(adapter: &dyn ProviderAdapter) {
    let label = "a".repeat(58);
    let long = [label.as_str(); 4].join(".");
    follow(adapter, &long, "choose a shorter hostname", &label).await;
}
