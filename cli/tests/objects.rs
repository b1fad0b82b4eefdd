//! Tests `quorate objects`, which prints the Kubernetes objects that are derived from a manifest.

use crate::harness::{assert_contains, assert_exit, err, quorate};
use serde_json::Value;

fn out(args: &[&str]) -> String {
    let output = quorate(args);
    assert_exit(&output, 0);
    String::from_utf8(output.stdout).unwrap()
}

const THREE: &str = "scenarios/manifests/three-clouds.yaml";

#[test]
fn objects_prints_workloads_budgets_and_storage_classes() {
    insta::assert_snapshot!("objects", out(&["objects", THREE]));
}

#[test]
fn objects_are_equal_in_yaml_and_json() {
    let text = out(&["objects", THREE]);
    let documents: Vec<Value> = serde_saphyr::from_multiple(&text).unwrap();
    let list: Value = serde_json::from_str(&out(&["objects", THREE, "--json"])).unwrap();
    assert_eq!(list["kind"], "List");
    assert_eq!(list["items"], Value::Array(documents));
}

#[test]
fn objects_filters_by_kind() {
    let all = out(&["objects", THREE]);
    let storage = out(&["objects", THREE, "--only", "storage"]);
    let workloads = out(&["objects", THREE, "--only", "workloads"]);
    assert_eq!(all, storage.clone() + &workloads);
    assert_contains(&storage, "kind: StorageClass");
    assert_contains(&workloads, "kind: PodDisruptionBudget");
    assert!(!workloads.contains("StorageClass"), "{workloads}");
}

#[test]
fn objects_refuses_an_invalid_manifest() {
    let output = quorate(&["objects", "Cargo.toml"]);
    assert_exit(&output, 1);
    assert!(output.stdout.is_empty());
    assert!(err(&output).contains("Cargo.toml"));
}
