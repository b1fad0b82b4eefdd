//! What runs report about pods: causes that follow `needs`, timeline entries, and faults that target pods.

use crate::suite_runs::{assert_cause, prepared_from, run_failure, shop, single, web};
use quorate_chaos::outcome::RunOutcome;
use quorate_chaos::results::{
    ChaosCampaign, ScenarioRuns, json, junit, page, review_blocks, summary,
};
use quorate_chaos::suite::FailureDemand;
use quorate_manifest::manifest::Manifest;
use quorate_pages::terminal::Width;
use serde_json::{Value, json};
use std::collections::BTreeMap;

fn scenario_run(manifest: Manifest, phase: &Value, expect: &Value) -> RunOutcome {
    let scenario = json!({
        "apiVersion": "quorate.dev/v1", "kind": "Scenario", "name": "s", "manifest": "m",
        "clients": [{"name": "users", "through": "web/https", "rate": "5/s", "caches": false}],
        "orchestrator": {"restart": "1h"}, "phases": [phase], "expect": [expect],
    });
    prepared_from(&manifest, scenario).run(1)
}

#[test]
fn cause_follows_needs_and_appears_in_every_report() {
    let manifest = shop(|spec| {
        let (mut front, mut backend) = (web("web", 4), web("backend", 4));
        (front["needs"], backend["needs"]) = (json!(["backend"]), json!(["redis"]));
        backend["traffic"] = Value::Null;
        spec["workloads"] = json!([front, backend, single("redis")]);
    });
    let run = run_failure(&manifest, "provider-aws");
    let sentence = "web needs backend, which needs redis; its only pod was on w-a/1";
    assert_cause(&run, sentence, "workloads[2].replicas");
    let lines = |text: &str| {
        let notes = run.notes.iter();
        notes.filter(|it| it.text.starts_with(text)).count()
    };
    assert_eq!(lines("redis: a pod is lost with w-a/1 (0 of 1 serve)"), 1);
    assert_eq!(
        lines("redis: a pod starts to serve on w-a/1 (1 of 1 serve)"),
        1
    );
    let campaign = ChaosCampaign {
        suites: vec![ScenarioRuns {
            demand: Some(FailureDemand {
                must_survive: true,
                within: run.simulated,
            }),
            runs: vec![run],
            ..ScenarioRuns::default()
        }],
        ..ChaosCampaign::default()
    };
    for report in [
        summary(&campaign, Width::Columns(100)),
        quorate_pages::html(&page(&campaign, "Chaos campaign")),
        quorate_pages::markdown_comment(
            "",
            &review_blocks(&campaign, &Default::default(), &BTreeMap::new()),
        ),
        json::json(&campaign),
        junit::junit(&campaign),
    ] {
        assert!(report.contains(sentence), "{report}");
    }
}

#[test]
fn stuck_drain_names_its_budget() {
    let manifest = shop(|spec| spec["workloads"][0]["requests"]["cpu"] = json!("800m"));
    let run = run_failure(&manifest, "upgrade");
    assert_cause(&run, "the drain of w-", "workloads[0].replicas");
    let mut failed = run.notes.iter().filter(|it| it.text.contains("drain w-"));
    assert!(
        failed.any(|it| it.text.contains("PodDisruptionBudget default/web")),
        "{:#?}",
        run.notes
    );
    let mut notes = run.notes.iter();
    assert!(notes.any(|it| it.text.starts_with("web: a pod waits for a node")));
}

#[test]
fn dead_address_stays_while_the_orchestrator_is_dead() {
    let faults = json!([
        {"do": "orchestrator.crash"}, {"do": "node.kill", "where": {"pool": "lb-h"}, "at": "5s"}]);
    let run = scenario_run(
        shop(|_| ()),
        &json!({"name": "out", "for": "4m", "faults": faults}),
        &json!({"measure": "availability", "atLeast": "75%"}),
    );
    let sentence = "www.example.com resolves to lb-h/1, which is lost: the DNS health checks depend on quorate run";
    assert_cause(&run, sentence, "dns[0].healthCheck");
}

#[test]
fn faults_target_the_primary_of_a_database() {
    let manifest = shop(|spec| {
        spec["workloads"] = json!([web("db", 2)]);
        let replication = json!({"lag": "1s", "failover": "2s"});
        spec["workloads"][0]["data"] =
            json!({"size": "1Gi", "writes": "10/s", "replication": replication});
    });
    for verb in ["pod.kill", "node.kill"] {
        let fault = json!({"do": verb, "where": {"workload": "db", "pick": "primary"}});
        let run = scenario_run(
            manifest.clone(),
            &json!({"name": "out", "for": "1m", "faults": [fault]}),
            &json!({"measure": "lost-writes", "of": "db", "atLeast": 1}),
        );
        assert!(run.passes(), "{verb}: {:#?}", run.expectations);
    }
}

#[test]
fn pod_that_waits_for_its_volume_names_the_storage_problem() {
    let manifest = shop(|spec| {
        spec["storage"] = json!({"engine": "rook-ceph", "replicas": 2, "spread": "provider"});
        spec["workloads"] = json!([web("db", 2)]);
        spec["workloads"][0]["data"] = json!({"size": "1Gi"});
        for pool in spec["nodePools"].as_array_mut().unwrap() {
            if pool["roles"] == json!(["worker"]) {
                (pool["count"], pool["disks"]) = (json!(2), json!([{"size": "100Gi"}]));
            }
        }
    });
    let causes =
        ["provider-aws", "provider-gcp"].map(|it| run_failure(&manifest, it).diagnosis.cause);
    let lacks_quorum = |text: &str| text.ends_with("its volume: Ceph's monitors have no quorum");
    let named = causes.iter().flatten().filter(|it| lacks_quorum(&it.text));
    assert_eq!(named.count(), 1, "{causes:?}");
    let waiting = causes
        .iter()
        .flatten()
        .filter(|it| it.text.contains("waits for its volume"));
    assert_eq!(
        waiting.count(),
        1,
        "a lost pod waits for nothing: {causes:?}"
    );
}
