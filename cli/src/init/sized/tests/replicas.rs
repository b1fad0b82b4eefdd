//! StatefulSets and databases must survive the same losses in the design as in the dump.

use super::*;

const LARGE: &str = "500Gi";

fn stateful_set(name: &str, replicas: u32) -> Value {
    let requests = json!({"cpu": "100m", "memory": "1Gi"});
    controller("StatefulSet", name, replicas, requests, json!({}))
}

/// Three CloudNativePG instances in different zones, and a PodDisruptionBudget for the primary.
fn postgres(size: &str) -> Vec<Value> {
    let selector = json!({"matchLabels": {"cnpg.io/instanceRole": "primary"}});
    let mut items = vec![
        json!({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget",
        "metadata": {"name": "db-primary"}, "spec": {"minAvailable": 1, "selector": selector}}),
    ];
    for (name, role) in [
        ("db-1", "primary"),
        ("db-2", "replica"),
        ("db-3", "replica"),
    ] {
        let owner = json!({"apiVersion": "postgresql.cnpg.io/v1", "kind": "Cluster", "name": "db", "controller": true});
        let labels = json!({"cnpg.io/podRole": "instance", "cnpg.io/instanceRole": role});
        let term = json!({"topologyKey": "topology.kubernetes.io/zone", "labelSelector": {"matchLabels": {"cnpg.io/podRole": "instance"}}});
        let spec = json!({
            "containers": [{"name": "postgres", "resources": {"requests": {"cpu": "1", "memory": "2Gi"}}}],
            "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}},
            "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": name}}],
        });
        items.push(json!({"apiVersion": "v1", "kind": "Pod", "spec": spec,
            "metadata": {"name": name, "labels": labels, "ownerReferences": [owner]}}));
        items.push(
            json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name},
            "spec": {"resources": {"requests": {"storage": size}}}}),
        );
    }
    items
}

fn with_operator(mut items: Vec<Value>) -> Vec<Value> {
    let requests = json!({"cpu": "100m"});
    let operator = controller("Deployment", "cloudnative-pg", 1, requests, json!({}));
    items.push(operator);
    items
}

/// The manifest with its workloads, and the codes of its findings.
fn checked(files: &StarterFiles) -> (Manifest, Vec<&'static str>) {
    let workloads = &files.workloads.as_ref().unwrap().1;
    let (manifest, mut findings) = load_manifest(&files.manifest, "workloads", workloads).unwrap();
    findings.extend(quorate_validate::validate(&manifest));
    (manifest, findings.iter().map(|it| it.code).collect())
}

#[test]
fn single_pod_that_a_cloud_replaces_is_replaced_in_the_design() {
    let items = [
        node("a", "aws:///a/i-1"),
        stateful_set("controller", 1),
        stateful_set("alertmanager", 1),
    ];
    let files = design(&list(&items), "").0;
    says(
        &files,
        "keeps enough of them after the loss of any one provider. This requires the changes to 2 workloads below.",
    );
    says(
        &files,
        "Make them Deployments, because a StatefulSet keeps its pod on a lost node: default/controller.",
    );
    let workloads = checked(&files).0.spec.workloads;
    let named = |name: &str| workloads.iter().find(|it| it.name == name).unwrap();
    assert!(named("controller").is_object("Deployment"));
    let alerts = named("alertmanager");
    assert_eq!(
        (alerts.replicas, alerts.spread.unwrap().across),
        (2, Domain::Provider)
    );
    let (_, objects) = files.workloads.unwrap();
    assert!(objects.contains("#   default/controller\n"));
}

#[test]
fn single_pod_with_data_in_memory_stays_a_stateful_set() {
    let items = [node("a", "aws:///a/i-1"), stateful_set("redis", 1)];
    let files = design(&list(&items), "").0;
    says(&files, "but 1 workload may lack pods");
    says(
        &files,
        "no cloud controller deletes lost Nodes (add replicas): default/redis.",
    );
}

#[test]
fn majority_gets_three_nodes_at_a_single_provider() {
    let (files, pools) = design_at("hetzner", &list(&[stateful_set("etcd", 3)]), "");
    says(
        &files,
        "keeps enough of them after the loss of any one node.",
    );
    assert_eq!(pools[0].count, Some(3));
}

#[test]
fn replicated_database_is_stored_once_at_each_provider() {
    let (files, pools) = design(&list(&postgres(LARGE)), "");
    let (manifest, codes) = checked(&files);
    let spec = &manifest.spec;
    assert!(spec.storage.is_none() && files.manifest.contains("localStorage:"));
    assert!(spec.workloads[0].is_database());
    assert_eq!(pools.len(), 3);
    for pool in &pools {
        // Local volumes are on the system disk, and additional disks stay empty.
        assert!(
            spec.boot_disk(pool).bytes().unwrap() > 550 << 30,
            "{pool:?}"
        );
        assert_eq!((pool.count, pool.disks.len()), (Some(1), 0));
    }
    for code in [
        "database-not-spread",
        "object-without-target",
        "volume-exceeds-disks",
    ] {
        assert!(!codes.contains(&code), "{codes:?}");
    }
    says(&files, "it is unknown whether");
    says(
        &files,
        "the operator that replaces the primary of default/db is missing",
    );
}

#[test]
fn only_a_large_database_gets_its_own_nodes() {
    let (files, pools) = design(&list(&with_operator(postgres(LARGE))), "");
    says(
        &files,
        "keeps enough of them after the loss of any one provider.",
    );
    assert!(files.manifest.contains("operator: cloudnative-pg\n"));
    for pool in &pools {
        let is_large = checked(&files).0.spec.boot_disk(pool).bytes() > Some(500 << 30);
        assert_eq!(pool.name.starts_with("db"), is_large, "{pool:?}");
    }
    let (_, pools) = design(&list(&with_operator(postgres("10Gi"))), "");
    assert!(pools.iter().all(|it| it.name.starts_with("workers")));
}

fn with_volume(mut set: Value) -> Value {
    set["spec"]["volumeClaimTemplates"] = json!([{"metadata": {"name": "data"}, "spec": {"resources": {"requests": {"storage": "1Gi"}}}}]);
    set
}

#[test]
fn database_stays_local_beside_the_claims_of_other_workloads() {
    for size in ["10Gi", LARGE] {
        let items = [postgres(size), vec![with_volume(stateful_set("files", 1))]];
        let (files, pools) = design(&list(&items.concat()), "");
        says(&files, "Use the StorageClass local-path");
        let (manifest, codes) = checked(&files);
        let spec = &manifest.spec;
        for workload in &spec.workloads {
            assert_eq!(spec.has_local_volumes(workload), workload.name == "db");
            assert!(workload.is_stateful() && workload.unknown_verdict().is_none());
        }
        // Longhorn gets a small disk on the database's nodes, so that it does not use their system disks.
        let prefix = if size == LARGE { "db" } else { "workers" };
        let own = pools.iter().filter(|it| it.name.starts_with(prefix));
        let disks = Vec::from_iter(own.map(|it| it.disks[0].size.0 >> 30));
        assert_eq!(disks, [10; 3], "{size}");
        for code in ["capacity-short-after-loss", "volume-exceeds-disks"] {
            assert!(!codes.contains(&code), "{codes:?}");
        }
    }
}

#[test]
fn database_on_longhorn_comes_with_the_reason() {
    let files = design(&list(&postgres("1Ti")), "").0;
    says(&files, "no system disk is large enough: default/db.");
    let spec = checked(&files).0.spec;
    assert!(spec.storage.is_some() && spec.workloads[0].is_database());
}

#[test]
fn second_line_names_what_only_the_old_cluster_survives() {
    let second = |dump: &str| {
        let summary = design(dump, "").0.summary;
        summary.lines().nth(1).unwrap().to_owned()
    };
    let dump = |provider_id: &str| {
        let set = stateful_set("redis", 1);
        let mut spec = set["spec"]["template"]["spec"].clone();
        spec["nodeName"] = json!("a");
        let owner = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "redis", "controller": true});
        let ready = json!([{"type": "Ready", "status": "True"}]);
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "spec": spec, "status": {"phase": "Running", "conditions": ready},
            "metadata": {"name": "redis-0", "labels": {"app": "redis"}, "ownerReferences": [owner]}});
        let nodes = ["a", "b"].map(|name| {
            let mut node = node(name, provider_id);
            node["status"]["conditions"] = ready.clone();
            node["status"]["allocatable"] = json!({"cpu": "24", "memory": "175Gi", "pods": "110"});
            node
        });
        list(&[nodes.to_vec(), vec![set, pod]].concat())
    };
    assert_eq!(
        second(&dump("aws:///a/i-1")),
        "Weaker than the old cluster: the loss of a node can take down default/redis for more than 10 minutes."
    );
    // Without a cloud controller, the old cluster does not replace the pod either.
    assert!(second(&dump("")).starts_with("Created"));
}
