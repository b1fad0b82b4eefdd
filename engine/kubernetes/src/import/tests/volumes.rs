//! The size and the StorageClass of claims, and the assumptions about other objects.

use super::*;

fn stateful_set(claims: &[Value]) -> Value {
    let spec = json!({"replicas": 3, "volumeClaimTemplates": claims});
    controller("StatefulSet", "db", &spec, &json!({}))
}

#[test]
fn entry_without_a_size_takes_that_of_its_object() {
    let spec = json!({"instances": 3, "storage": {"size": "10Gi"}});
    let cluster = json!({"apiVersion": "postgresql.cnpg.io/v1", "kind": "Cluster", "metadata": {"name": "db"}, "spec": spec});
    let entry = json!([{"name": "db", "data": {"replication": {"lag": "1s", "failover": "30s"}}}]);
    for object in [stateful_set(&[claim(None)]), cluster] {
        let (manifest, codes) = imported(&entry, &[object]);
        let db = named(&manifest, "db");
        assert_eq!((db.data.unwrap().size.0, codes), (10 << 30, vec![]));
        assert!(db.is_database());
    }
    let (_, codes) = imported(&entry, &[stateful_set(&[])]);
    let expected = ["said-by-object", "majority-assumed"];
    assert_eq!(codes, expected, "it has no claim with a size");
}

#[test]
fn claims_of_local_storage_are_local_beside_replicated_storage() {
    let mut log = claim(None);
    log["metadata"]["name"] = json!("log");
    let local = || claim(Some("local-path"));
    for (claims, is_local) in [
        (vec![local()], Some(true)),
        (vec![claim(None)], Some(false)),
        (vec![local(), log], None),
    ] {
        let mut manifest = load(CLUSTER.as_bytes(), None).manifest.unwrap();
        manifest.spec.storage = serde_json::from_value(json!({"engine": "longhorn"})).unwrap();
        let kubernetes = manifest.spec.kubernetes.as_mut().unwrap();
        kubernetes.local_storage = serde_json::from_value(json!({})).unwrap();
        import_only(&mut manifest, "db.json", &stateful_set(&claims));
        let db = named(&manifest, "db");
        let is_evaluated = db.unknown_verdict().is_none();
        let found = is_evaluated.then(|| manifest.spec.has_local_volumes(db));
        assert_eq!(found, is_local, "{claims:?}");
    }
}

#[test]
fn assumptions_about_objects_stay_with_the_manifest() {
    let policy = json!({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "deny"}});
    let count = |more: &[Value]| with_objects(more).0.spec.assumptions.len();
    assert_eq!(count(&[policy]), count(&[]) + 1);
}
