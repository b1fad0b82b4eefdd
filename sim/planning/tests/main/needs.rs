//! Reports account for the dependencies of workloads and the replication of databases.

use crate::availability::{few_samples, only_failures, subject};
use crate::common::table_of;
use crate::small_cluster::small_cluster;
use quorate_model::domains::DomainKind;
use quorate_planning::availability::{SubjectKind, availability};
use quorate_planning::design::Design;
use quorate_planning::failures::impact::ImpactLevel;
use quorate_planning::objectives::loss_objectives;
use serde_json::{Value, json};

/// A workload with one pod on each of the two workers.
fn workload(name: &str, needs: &[&str]) -> Value {
    json!({"name": name, "replicas": 2, "needs": needs,
           "requests": {"cpu": "100m", "memory": "128Mi"},
           "spread": {"across": "provider", "whenUnsatisfiable": "ScheduleAnyway"}})
}

fn with_operator() -> Design {
    let workloads = [
        workload("web", &["operator"]),
        workload("operator", &["api"]),
        workload("blog", &[]),
    ];
    small_cluster(&json!({ "workloads": workloads }))
}

#[test]
fn workload_is_down_with_what_it_needs() {
    let table = table_of(&with_operator());
    let mut pairs = table.pairs.iter();
    let members = pairs.find(|row| row.domains.iter().all(|of| of.kind == DomainKind::Node));
    let members = members.expect("two members of etcd are fatal");
    let workloads = &members.impact.workloads;
    let levels: Vec<ImpactLevel> = workloads.iter().map(|served| served.level).collect();
    let down = ImpactLevel::Down;
    assert_eq!(levels, [down, down, ImpactLevel::Unaffected]);
    assert_eq!(workloads[0].missing_needs, ["api"]);
    assert_eq!(members.recovery.workloads, None);
}

#[test]
fn workload_is_no_more_available_than_what_it_needs() {
    let node = 1e-3;
    let found = availability(&with_operator(), &only_failures(0.0, node), &few_samples());
    let down = |name| subject(&found, SubjectKind::Workload, name).unavailability;
    let both_workers = node * node;
    let no_quorum = 3.0 * node * node * (1.0 - node) + node * node * node;
    let either = 1.0 - (1.0 - both_workers) * (1.0 - no_quorum);
    assert!((down("blog") / both_workers - 1.0).abs() < 1e-6);
    assert!((down("web") / either - 1.0).abs() < 1e-6, "{}", down("web"));
}

#[test]
fn failover_of_a_database_takes_time_and_loses_its_last_writes() {
    let met = |rto: &str, rpo: &str| {
        let mut orders = workload("orders", &[]);
        orders["data"] = json!({"size": "1Gi", "replication": {"lag": "500ms", "failover": "2m"}});
        let design = small_cluster(&json!({
            "storage": {"engine": "longhorn", "replicas": 2, "spread": "node"},
            "workloads": [orders], "resilience": {"rto": rto, "rpo": rpo}}));
        let table = table_of(&design);
        let objectives = loss_objectives(&design, &table);
        [objectives[0].met, objectives[1].met]
    };
    assert_eq!(met("2m", "500ms"), [true, true]);
    assert_eq!(met("119s", "499ms"), [false, false]);
}
