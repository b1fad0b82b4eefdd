//! Providers that this version can only plan and simulate are named wherever users look first.

use crate::simulated_cluster::{SimulatedCluster, TOKEN, manifest, text};
use quorate_manifest::manifest::{ProviderKind, schema_of_manifest};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Output;

const README: &str = include_str!("../../README.md");
const PAGE: &str = include_str!("../../docs/reference/providers.md");
const UNSUPPORTED: &str = "cli/tests/without-adapter.yaml";

fn quorate(args: &[&str]) -> Output {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut command = crate::bare_program();
    command.args(args).current_dir(root);
    command.output().expect("the program starts")
}

fn kind(word: &str) -> Option<ProviderKind> {
    serde_json::from_value(Value::from(word)).ok()
}

/// The provider types among all words of a schema.
fn kinds_in(schema: &Value) -> BTreeSet<ProviderKind> {
    match schema {
        Value::String(word) => kind(word).into_iter().collect(),
        Value::Array(parts) => parts.iter().flat_map(kinds_in).collect(),
        Value::Object(parts) => parts.values().flat_map(kinds_in).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) => BTreeSet::new(),
    }
}

#[test]
fn readme_lists_every_type_without_an_adapter() {
    let mut items = README.split("\n- ");
    let item = items.find(|item| item.contains("only plan and simulate"));
    let item = item.expect("README names such providers in its limits");
    let quoted = item.split('`').skip(1).step_by(2);
    let listed: BTreeSet<ProviderKind> = quoted.filter_map(kind).collect();
    let mut without = kinds_in(&schema_of_manifest());
    assert!(
        ProviderKind::WITH_ADAPTER
            .iter()
            .all(|kind| without.remove(kind))
    );
    assert_eq!(listed, without);
}

#[test]
fn check_and_offline_plans_name_providers_without_an_adapter() {
    for (line, code) in [("check", 0), ("plan --offline", 2)] {
        let args: Vec<&str> = line.split(' ').chain([UNSUPPORTED]).collect();
        let output = quorate(&args);
        let text = String::from_utf8(output.stdout).expect("text");
        assert_eq!(output.status.code(), Some(code), "{text}");
        assert!(text.contains("can only plan and simulate"), "{text}");
        assert!(text.contains(": oracle\n"), "{text}");
    }
}

#[test]
fn providers_lists_every_type_and_what_can_be_built() {
    let listed: Value = serde_json::from_slice(&quorate(&["providers", "--json"]).stdout).unwrap();
    let listed = listed["providers"].as_array().expect("a list");
    let word = |one: &Value| kind(one["type"].as_str().unwrap()).unwrap();
    let all: BTreeSet<ProviderKind> = listed.iter().map(word).collect();
    assert_eq!(all, kinds_in(&schema_of_manifest()));
    let built = listed.iter().filter(|one| one["support"] == "built");
    let built: BTreeSet<ProviderKind> = built.map(word).collect();
    assert_eq!(built, BTreeSet::from(ProviderKind::WITH_ADAPTER));
    for kind in ProviderKind::WITH_ADAPTER {
        assert!(PAGE.contains(&format!("`{kind}`")), "{kind}");
    }
    let table = quorate(&["providers"]);
    assert!(text(&table).contains("HCLOUD_TOKEN"), "{}", text(&table));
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
    // A provider that cannot be built hides nothing of the others.
    let two = manifest(1, "no-such-type").replace(
        "  nodePools:",
        "    - { name: other, type: verda, networkCidr: 10.9.0.0/16 }\n  nodePools:",
    );
    let (code, report) = test(&two, TOKEN);
    assert_eq!(code, Some(1), "{report:#}");
    for (at, what) in [(0, "no-such-type"), (1, "verda")] {
        let problem = report["providers"][at]["problems"][0]["what"].to_string();
        assert!(problem.contains(what), "{report:#}");
    }
}
