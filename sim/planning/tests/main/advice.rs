//! Advice that needs several steps, or an additional provider.

use crate::suite_runs::shop;
use quorate_planning::advice::{longer_changes, single_changes};
use quorate_planning::data::PlanningData;
use serde_json::json;

#[test]
fn search_continues_while_each_step_places_more_pods() {
    let manifest = shop(|spec| {
        spec["resilience"] = json!({"survive": "provider"});
        spec["nodePools"][3]["count"] = json!(5);
        let workload = &mut spec["workloads"][0];
        (workload["replicas"], workload["minAvailable"]) = (json!(6), json!(5));
        workload["requests"]["cpu"] = json!("1200m");
    });
    let changes = longer_changes(&manifest.into(), &PlanningData::built_in(), 1);
    let best = &changes.first().expect("there is advice").figures;
    assert_eq!(best.missed, 0, "four more workers are enough: {best:?}");
    assert!(!best.changes.concat().contains("at aws"), "{best:?}");
}

#[test]
fn new_dns_name_is_not_hosted_by_a_provider_with_machines() {
    let manifest = shop(|spec| {
        spec["resilience"] = json!({"survive": "provider"});
        spec["dns"] = json!([]);
        spec["providers"].as_array_mut().expect("a list").pop();
    });
    let changes = single_changes(&manifest.into(), &PlanningData::built_in(), 1);
    let named = changes.iter().find(|it| !it.manifest.spec.dns.is_empty());
    assert_eq!(named.expect("it gets a name").figures.missed, 0);
}
