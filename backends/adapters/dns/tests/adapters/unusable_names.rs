//! Checks that following the advice for an unusable host name solves the problem.

use super::vendor::ZONE;
use super::{assert_advice, assert_creates, record};
use quorate_adapter_contract::ProviderAdapter;

async fn follow_advice(adapter: &dyn ProviderAdapter, wrong: &str, advice: &str, right: &str) {
    let named = |hostname: &str| record(&format!("{hostname}.{ZONE}"), ZONE, 60, &[1]);
    assert_advice(adapter, &named(wrong), advice).await;
    assert_creates(adapter, &named(right)).await;
}

pub(crate) async fn invalid_and_reserved(adapter: &dyn ProviderAdapter) {
    let invalid_zone = record("www.a..b", "a..b", 60, &[1]);
    assert_advice(adapter, &invalid_zone, "write the zone like").await;
    follow_advice(adapter, &"a".repeat(64), "such as `www`", "www").await;
    let advice = "does not begin with `_quorate`";
    follow_advice(adapter, "_quorate-a", advice, "quorate-a").await;
}

pub(crate) async fn wildcard(adapter: &dyn ProviderAdapter) {
    follow_advice(adapter, "*.apps", "list each hostname", "shop.apps").await;
}

/// The name has 248 characters, so the name of its ownership record would be too long.
pub(crate) async fn too_long(adapter: &dyn ProviderAdapter) {
    let label = "a".repeat(58);
    let long = [label.as_str(); 4].join(".");
    follow_advice(adapter, &long, "choose a shorter hostname", &label).await;
}
