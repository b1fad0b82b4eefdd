//! CloudNativePG Clusters.

use super::*;
use quorate_manifest::manifest::{Replication, WhenUnsatisfiable};

/// Three instances with 10Gi, and these fields.
fn cluster(fields: &Value) -> Value {
    let mut spec = json!({"instances": 3, "storage": {"size": "10Gi"}});
    for (key, value) in fields.as_object().unwrap() {
        spec[key] = value.clone();
    }
    json!({"apiVersion": "postgresql.cnpg.io/v1", "kind": "Cluster", "metadata": {"name": "db"}, "spec": spec})
}

fn database(entries: &Value, fields: &Value) -> (Workload, Vec<&'static str>) {
    let (manifest, codes) = imported(entries, &[cluster(fields)]);
    (named(&manifest, "db").clone(), codes)
}

fn replication(workload: &Workload) -> Replication {
    workload.data.unwrap().replication.unwrap()
}

#[test]
fn cluster_is_a_workload_without_a_description() {
    let fields = json!({
        "resources": {"requests": {"cpu": "2", "memory": "4Gi"}},
        "affinity": {"podAntiAffinityType": "required", "topologyKey": "quorate.dev/provider", "nodeSelector": {"tier": "db"}},
        "walStorage": {"pvcTemplate": {"resources": {"requests": {"storage": "2Gi"}}}},
        "bootstrap": {"initdb": {"database": "app"}},
    });
    let (manifest, codes) = imported(
        &json!([{"name": "cart", "needs": ["db-rw"]}]),
        &[cluster(&fields)],
    );
    assert_eq!((codes, manifest.spec.unknowns()), (vec![], vec![]));
    let db = named(&manifest, "db");
    assert_eq!(
        (db.replicas, db.requests.cpu.0, db.disruption_budget()),
        (3, 2_000, 2)
    );
    assert_eq!(db.data.unwrap().size.0, 12 << 30);
    let spread = db.spread.unwrap();
    assert_eq!(
        (spread.across, spread.when_unsatisfiable),
        (Domain::Provider, WhenUnsatisfiable::DoNotSchedule)
    );
    let object = db.object.as_ref().unwrap();
    assert_eq!(object.pod.node_selector["tier"], "db");
    assert_eq!(
        object.to_string(),
        "Cluster.postgresql.cnpg.io default/db, more.json:1"
    );
    assert_eq!(named(&manifest, "cart").needs, ["db"]);
}

#[test]
fn synchronous_replication_decides_on_the_lag_and_the_needed_pods() {
    let sync = |fields: Value| json!({"postgresql": {"synchronous": fields}});
    let mut unused = sync(json!({"number": 1}));
    unused["postgresql"]["parameters"] = json!({"synchronous_commit": "local"});
    for (fields, lag, needed) in [
        (json!({}), 1, 1),
        (sync(json!({"method": "any", "number": 1})), 0, 2),
        (
            sync(json!({"number": 2, "dataDurability": "required"})),
            0,
            3,
        ),
        (
            sync(json!({"number": 1, "dataDurability": "preferred"})),
            0,
            1,
        ),
        (json!({"minSyncReplicas": 1, "maxSyncReplicas": 1}), 0, 1),
        (unused, 1, 1),
    ] {
        let (db, _) = database(&json!([]), &fields);
        let found = (replication(&db).lag.0.as_secs(), db.needed_pods(&[]));
        assert_eq!(found, (lag, needed), "{fields}");
    }
}

#[test]
fn object_overrules_its_description() {
    let entry = json!([{"name": "db", "replicas": 3, "spread": {"across": "provider"}, "minAvailable": 1, "operator": "cart",
        "data": {"size": "10Gi", "writes": "10/s", "replication": {"lag": "0s", "failover": "30s"}}}]);
    let mut same = json!({
        "affinity": {"podAntiAffinityType": "required", "topologyKey": "quorate.dev/provider"},
        "postgresql": {"synchronous": {"number": 1, "dataDurability": "preferred"}},
    });
    let (db, codes) = database(&entry, &same);
    assert_eq!(codes, [""; 0]);
    assert_eq!(replication(&db).failover.0.as_secs(), 30);
    assert!(db.data.unwrap().writes.is_some() && db.operator.is_some());
    for (field, value, warnings) in [
        ("affinity", json!({}), 1),
        ("postgresql", json!({}), 1),
        ("postgresql", json!({"synchronous": {"number": 1}}), 1),
        ("storage", json!({"size": "20Gi"}), 1),
        ("failoverDelay", json!(60), 1),
        ("instances", json!(1), 2),
    ] {
        let mut fields = same.clone();
        fields[field] = value;
        let (other, codes) = database(&entry, &fields);
        assert_eq!(codes, vec!["contradicts-object"; warnings], "{fields}");
        assert_ne!(other, db);
    }
    same["instances"] = json!(1);
    let (alone, _) = database(&entry, &same);
    assert_eq!(
        (alone.replicas, alone.is_database(), alone.operator),
        (1, false, None)
    );
}

#[test]
fn failover_waits_for_the_operator_if_the_files_have_it() {
    let operator = default_controller("Deployment", "cnpg-controller-manager");
    let (manifest, _) = with_objects(&[cluster(&json!({})), operator]);
    let db = named(&manifest, "db");
    assert_eq!(db.operator.as_deref(), Some("cnpg-controller-manager"));
    assert_eq!(replication(db).failover.0.as_secs(), 42);
    let (without, _) = database(&json!([]), &json!({"failoverDelay": 100}));
    let detection =
        quorate_rules::Timers::of(manifest.spec.kubernetes.as_ref().unwrap()).detection_time();
    assert_eq!(
        replication(&without).failover.0.as_secs(),
        detection.as_secs() + 142
    );
}

#[test]
fn settings_that_are_not_modeled_make_the_verdict_unknown() {
    for (fields, why) in [
        (json!({"newField": 1}), "`spec.newField`"),
        (
            json!({"replica": {"enabled": true}}),
            "a replica of another",
        ),
        (
            json!({"postgresql": {"synchronous": {"number": 3}}}),
            "more standbys",
        ),
        (
            json!({"postgresql": {"synchronous": {"number": 1, "standbyNamesPre": ["a"]}}}),
            "named",
        ),
        (
            json!({"storage": {"size": "1Gi", "storageClass": "gp3"}}),
            "`gp3`",
        ),
        (json!({"storage": {}}), "has no size"),
    ] {
        let (db, codes) = database(&json!([{"name": "db", "operator": "cart"}]), &fields);
        assert_eq!(codes, ["workload-not-judged"], "{fields}");
        assert!(db.unknown_verdict().unwrap().contains(why), "{db:?}");
        assert_eq!(db.operator.is_some(), db.is_database());
    }
    let (_, codes) = with_objects(&[cluster(&json!({"instances": "many"}))]);
    assert_eq!(codes, ["objects-unreadable"]);
    let twice = [cluster(&json!({})), cluster(&json!({"instances": 1}))];
    assert_eq!(with_objects(&twice).1, ["input-not-understood"]);
}

#[test]
fn cluster_renames_no_other_workload_and_takes_the_name_of_its_description() {
    let app = default_controller("Deployment", "db");
    let entries = json!([{"name": "default-db", "replicas": 3}]);
    let (manifest, codes) = imported(&entries, &[cluster(&json!({})), app]);
    assert_eq!(codes, [""; 0]);
    assert!(named(&manifest, "db").is_object("Deployment"));
    assert!(named(&manifest, "default-db").is_database());
}

#[test]
fn size_of_a_stateful_set_is_that_of_its_claims() {
    let spec = json!({"replicas": 3, "volumeClaimTemplates": [claim(None)]});
    let set = [controller("StatefulSet", "db", &spec, &json!({}))];
    for (size, expected) in [("10Gi", None), ("1Gi", Some("contradicts-object"))] {
        let data = json!({"size": size, "replication": {"lag": "1s", "failover": "30s"}});
        let (manifest, codes) = imported(&json!([{"name": "db", "data": data}]), &set);
        assert_eq!(codes, expected.as_slice());
        let db = named(&manifest, "db");
        assert_eq!(
            (db.data.unwrap().size.0, db.is_database()),
            (10 << 30, true)
        );
    }
}
