//! `quorate providers` and `quorate providers test`.

use crate::harness::{assert_contains, quorate, text};
use crate::simulated_cluster::{SimulatedCluster, TOKEN, manifest};
use quorate_manifest::manifest::{ProviderKind, schema_of_manifest};
use serde_json::Value;
use std::collections::BTreeSet;

const PAGE: &str = include_str!("../../docs/reference/providers.md");

fn kind(word: &str) -> Option<ProviderKind> {
    serde_json::from_value(Value::from(word)).ok()
}

/// Returns the provider types that occur among the strings of a schema.
fn kinds_in(schema: &Value) -> BTreeSet<ProviderKind> {
    match schema {
        Value::String(word) => kind(word).into_iter().collect(),
        Value::Array(parts) => parts.iter().flat_map(kinds_in).collect(),
        Value::Object(parts) => parts.values().flat_map(kinds_in).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) => BTreeSet::new(),
    }
}

#[test]
fn providers_lists_every_type() {
    let listed: Value = serde_json::from_slice(&quorate(&["providers", "--json"]).stdout).unwrap();
    let listed = listed["providers"].as_array().expect("a list");
    let word = |one: &Value| kind(one["type"].as_str().unwrap()).unwrap();
    let all: BTreeSet<ProviderKind> = listed.iter().map(word).collect();
    assert_eq!(all, kinds_in(&schema_of_manifest()));
    assert!(listed.iter().all(|one| one["support"] == "built"));
    for kind in all {
        assert!(PAGE.contains(&format!("`{kind}`")), "{kind}");
    }
    let table = quorate(&["providers"]);
    assert_contains(&text(&table), "HCLOUD_TOKEN");
}

#[test]
fn providers_test_finds_the_problems_of_each_provider() {
    let cluster = SimulatedCluster::new();
    let test = |manifest: &str, token: &str| -> (Option<i32>, Value) {
        cluster.write(manifest);
        let mut test = cluster.command(&["providers", "test", "shop.yaml", "--json"]);
        let output = test.env("QTOKEN", token).output().unwrap();
        let report = serde_json::from_slice(&output.stdout);
        let report = report.unwrap_or_else(|_| panic!("{}", text(&output)));
        (output.status.code(), report)
    };
    let (code, report) = test(&manifest(1, "cx23"), TOKEN);
    assert_eq!(code, Some(0), "{report:#}");
    assert_eq!(report["providers"][0]["problems"], Value::Array(Vec::new()));
    let (code, report) = test(&manifest(1, "cx23"), "wrong");
    assert_eq!(code, Some(1), "{report:#}");
    // A provider without credentials does not hide the problems of the other providers.
    let two = manifest(1, "no-such-type").replace(
        "  nodePools:",
        "    - { name: other, type: verda, endpoint: 'http://127.0.0.1:9', credentials: { env: UNSET } }\n  nodePools:",
    );
    let (code, report) = test(&two, TOKEN);
    assert_eq!(code, Some(1), "{report:#}");
    for (at, what) in [(0, "no-such-type"), (1, "UNSET")] {
        let problem = report["providers"][at]["problems"][0]["what"].to_string();
        assert!(problem.contains(what), "{report:#}");
    }
}
