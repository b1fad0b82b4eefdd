//! The summary of a report says why a design fails and what it assumes, and advice removes the cause.

use crate::changes::forecast;
use crate::common::{assert_contains, report_on, report_options};
use crate::kubernetes_fixtures::import_objects;
use crate::small_cluster::small_cluster;
use quorate_manifest::manifest::Manifest;
use quorate_pages::terminal::{self, Width};
use quorate_planning::advice::{SearchLimits, advice};
use quorate_planning::change::price_sentence;
use quorate_planning::data::PlanningData;
use quorate_planning::report::{PlanningReport, report_after_change};
use serde_json::{Value, json};
use std::sync::Arc;

const TODAY: &str = "2026-11-22";

fn summary(manifest: Manifest) -> (PlanningReport, String) {
    let made = report_on(&Arc::new(manifest), TODAY);
    let text = terminal::summary(&made.summary(), Width::Unlimited);
    (made, text)
}

/// A design that must survive the loss of a provider. Its workers are at aws and gcp, and `w-h` is at htz.
fn three_providers(workloads: &Value) -> Manifest {
    let parts = json!({"workloads": workloads, "resilience": {"survive": "provider"}});
    let mut manifest = Manifest::clone(&small_cluster(&parts).manifest);
    let pools = &mut manifest.spec.node_pools;
    pools.truncate(5);
    let pool = json!({"name": "w-h", "provider": "htz", "region": "fsn1", "machineType": "cx33",
                      "image": "debian-12", "count": 1, "roles": ["worker"]});
    pools.push(serde_json::from_value(pool).expect("a pool"));
    manifest
}

fn database(size: &str) -> Value {
    json!([{"name": "db", "replicas": 3, "spread": {"across": "provider"},
            "data": {"size": size, "writes": "200/s", "replication": {"lag": "0s", "failover": "30s"}}}])
}

#[test]
fn cloudnative_pg_cluster_decides_and_not_its_description() {
    for (instances, cause) in [
        (1, Some("`db` has 0 of 1 pods, and needs 1")),
        (2, Some("`db` has 1 of 2 pods, and needs 2")),
        (3, None),
    ] {
        let synchronous = (instances > 1).then(|| json!({"method": "any", "number": 1}));
        let object = json!({"apiVersion": "postgresql.cnpg.io/v1", "kind": "Cluster", "metadata": {"name": "db"},
            "spec": {"instances": instances, "storage": {"size": "10Gi"}, "postgresql": {"synchronous": synchronous},
                     "affinity": {"podAntiAffinityType": "required", "topologyKey": "quorate.dev/provider"}}});
        let mut manifest = three_providers(&database("10Gi"));
        import_objects(&mut manifest, &object);
        let (made, text) = summary(manifest);
        assert_eq!(made.meets_objectives(), cause.is_none(), "{text}");
        let expected = cause.unwrap_or("Assumed: the operator of `db`");
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn volumes_that_do_not_fit_are_the_cause_and_get_larger_disks() {
    let manifest = three_providers(&database("200Gi"));
    let (_, text) = summary(manifest.clone());
    let cause =
        "The disks of w-a, w-g and w-h have no room for 3 of 3 volumes of `db` (200Gi each).";
    assert!(
        text.contains(cause) && !text.contains("All pods fit"),
        "{text}"
    );
    let limits = SearchLimits {
        depth: 1,
        width: 1,
        designs: 2,
    };
    let (manifest, data) = (Arc::new(manifest), PlanningData::built_in());
    let found = advice(&manifest, &data, 1, limits, &mut |_, _, _| ());
    let proposed = &found.proposals.first().expect("a proposal").point;
    let expected = [
        "nodes of w-a get a system disk of 220Gi",
        "nodes of w-g get a system disk of 220Gi",
        "nodes of w-h get the machine type cx53, for its larger disk",
    ];
    assert_eq!(proposed.changes, expected);
    assert_eq!(proposed.missed, 0);
}

#[test]
fn pods_that_do_not_fit_an_assumed_capacity_are_the_cause() {
    let mut manifest =
        three_providers(&json!([{"name": "web", "requests": {"cpu": 8, "memory": "1Gi"}}]));
    manifest.spec.node_pools[5].machine_type = Some("unlisted".to_owned());
    let (_, text) = summary(manifest);
    for part in [
        "There is no node for 1 of 1 pods of `web`: ",
        "Assumed: each node of w-h has 2 CPUs",
    ] {
        assert!(text.contains(part), "{text}");
    }
}

#[test]
fn change_has_one_price_for_the_placement_that_it_leaves() {
    let mut new = three_providers(&database("10Gi"));
    let mut old = new.clone();
    old.spec.node_pools.drain(3..5);
    old.spec.node_pools[3].count = Some(3);
    new.spec.node_pools[5].count = Some(3);
    let (old, new, data) = (Arc::new(old), Arc::new(new), PlanningData::built_in());
    let options = report_options(TODAY);
    let after = report_after_change((&old, &new), &data, &options, &mut |_, _, _| ());
    let total = after.expect("a report").price.normal.total;
    let as_new_cluster = summary(Manifest::clone(&new)).0.price.normal.total;
    assert!(as_new_cluster > total + 1.0, "{as_new_cluster} {total}");
    let change = forecast(&old, &new);
    assert!((change.monthly.1 - total).abs() < 0.005, "{change:?}");
    let sentence = price_sentence(Some(&old), &new, &data).expect("a price");
    assert_contains(&sentence, &format!("{total:.2} EUR after"));
}

#[test]
fn new_ssh_port_needs_sshd_first() {
    let old = Arc::new(three_providers(&json!([])));
    for (port, is_needed) in [(22, false), (2200, true)] {
        let mut new = Manifest::clone(&old);
        new.spec.ssh.port = port;
        let change = forecast(&old, &Arc::new(new));
        let text = terminal::section(&change.section(), Width::Unlimited);
        assert_eq!(text.contains("make sshd listen on it"), is_needed, "{text}");
    }
}

#[test]
fn price_starts_with_totals_that_add_up() {
    let (made, _) = summary(three_providers(&database("10Gi")));
    let section = made.price.section(&PlanningData::built_in());
    let first = section.tables().next().expect("a table");
    let amounts: Vec<f64> = first.rows.iter().filter_map(|row| row[1].value).collect();
    assert_eq!(first.rows[0][0].text, "total");
    assert!(
        (amounts[0] - amounts[1..].iter().sum::<f64>()).abs() < 0.005,
        "{first:?}"
    );
}
