//! Runs failures of the standard suite on variations of one cluster, and compares them with its failure table.

use crate::small_cluster::small_cluster;
use quorate_chaos::outcome::RunOutcome;
use quorate_chaos::run::PreparedScenario;
use quorate_chaos::suite::{SuiteFailure, suite};
use quorate_manifest::manifest::Manifest;
use quorate_planning::suite_check::SuiteCheck;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The small cluster with an ingress, a DNS record and a changed `spec`. Its pools are `cp-h`, `cp-a`, `cp-g`, `w-a`,
/// `w-g`, `lb-h` and `lb-a`. It sends few heartbeats, because they are most of a run's events.
pub(super) fn shop(change: impl FnOnce(&mut Value)) -> Manifest {
    let design = small_cluster(&json!({
        "kubernetes": {"version": "1.35.2", "etcd": {"heartbeat": "300ms"}},
        "loadBalancers": [{"name": "web", "pools": ["lb-h", "lb-a"], "roles": [
            {"name": "https", "kind": "ingress", "port": 443, "targetPort": 30_443}]}],
        "dns": [{"provider": "cf", "zone": "example.com", "hostname": "www", "loadBalancer": "web",
            "ttl": "60s", "healthCheck": {"interval": "10s", "threshold": 3, "timeout": "2s"}}],
        "workloads": [web("web", 4)],
        "resilience": {"survive": "provider", "rto": "2m"},
    }));
    let mut manifest = serde_json::to_value(&*design.manifest).expect("plain data");
    change(&mut manifest["spec"]);
    serde_json::from_value(manifest).expect("a manifest")
}

/// A workload behind the ingress.
pub(super) fn web(name: &str, replicas: u32) -> Value {
    json!({"name": name, "replicas": replicas, "requests": {"cpu": "100m", "memory": "64Mi"},
        "spread": {"across": "provider", "whenUnsatisfiable": "ScheduleAnyway"},
        "traffic": {"rate": "4/s", "through": "web/https"}})
}

/// A workload without users whose only pod is at aws.
pub(super) fn single(name: &str) -> Value {
    json!({"name": name, "requests": {"cpu": "100m", "memory": "64Mi"}, "prefer": {"provider": "aws"}})
}

pub(super) fn failures(manifest: &Manifest) -> Vec<SuiteFailure> {
    suite(&Arc::new(manifest.clone()), "m").expect("the mesh has room")
}

pub(super) fn prepared(manifest: &Manifest, failure: &SuiteFailure) -> PreparedScenario {
    let manifests = BTreeMap::from([("m".to_owned(), manifest.clone())]);
    PreparedScenario::new(failure.scenario.clone(), &manifests)
}

/// Prepares a scenario that calls its manifest `m`.
pub(super) fn prepared_from(manifest: &Manifest, scenario: Value) -> PreparedScenario {
    let manifests = BTreeMap::from([("m".to_owned(), manifest.clone())]);
    let scenario = serde_json::from_value(scenario).expect("a scenario");
    PreparedScenario::new(scenario, &manifests)
}

/// Runs the named failure, and asserts that the failure table agrees with the run.
pub(super) fn run_failure(manifest: &Manifest, name: &str) -> RunOutcome {
    let mut all = failures(manifest).into_iter();
    let failure = all.find(|it| it.scenario.name == name).expect(name);
    let mut run = prepared(manifest, &failure).run(1);
    let table = SuiteCheck::of(manifest).expect("the mesh has room");
    table.compare(&mut run, failure.demand);
    assert_eq!(run.diagnosis.differences, [""; 0]);
    run
}

/// Asserts that a run fails, that its cause starts with `prefix`, and that the cause names this `field` of `spec`.
#[track_caller]
pub(super) fn assert_cause(run: &RunOutcome, prefix: &str, field: &str) {
    assert!(!run.passes(), "{:#?}", run.expectations);
    let cause = run.diagnosis.cause.as_ref();
    let cause = cause.unwrap_or_else(|| panic!("{:#?}", run.expectations));
    assert!(cause.text.starts_with(prefix), "{cause:?}");
    assert_eq!(cause.path, Some(format!("spec.{field}")), "{cause:?}");
}
