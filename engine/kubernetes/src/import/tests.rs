//! Objects become workloads.

mod charts;
mod postgres;
mod routing;
mod volumes;

use super::*;
use quorate_manifest::document::shortest;
use quorate_manifest::manifest::{Domain, load};
use quorate_manifest::yaml::document_text;
use quorate_model::scheduling::{NodeSite, pool_node};
use serde_json::{Value, json};

const CLUSTER: &str = include_str!("../../../../scenarios/objects/cluster.yaml");
const SHOP: &str = include_str!("../../../../scenarios/objects/k8s/shop.yaml");

/// Imports the example with these entries and additional objects. Returns the manifest and the finding codes.
fn imported(entries: &Value, more: &[Value]) -> (Manifest, Vec<&'static str>) {
    let mut manifest = load(CLUSTER.as_bytes(), None).manifest.unwrap();
    let entries: Vec<Workload> = serde_json::from_value(entries.clone()).unwrap();
    manifest.spec.workloads.extend(entries);
    manifest.spec.storage = serde_json::from_value(json!({"engine": "longhorn"})).unwrap();
    let more = json!({"apiVersion": "v1", "kind": "List", "items": more}).to_string();
    let files = [("shop.yaml", SHOP), ("more.json", &more)].map(|(name, text)| ObjectFile {
        name,
        namespace: None,
        bytes: text.as_bytes(),
    });
    let found = import(&mut manifest, &files);
    (manifest, found.iter().map(|it| it.code).collect())
}

/// Like `imported`, without additional entries.
fn with_objects(objects: &[Value]) -> (Manifest, Vec<&'static str>) {
    imported(&json!([]), objects)
}

/// Imports one object, without the objects of the example.
fn import_only(manifest: &mut Manifest, name: &str, object: &Value) {
    let text = object.to_string();
    let file = ObjectFile {
        name,
        namespace: None,
        bytes: text.as_bytes(),
    };
    import(manifest, &[file]);
}

fn controller(kind: &str, name: &str, spec: &Value, pod: &Value) -> Value {
    let group = if kind == "Job" { "batch/v1" } else { "apps/v1" };
    let mut object =
        json!({"apiVersion": group, "kind": kind, "metadata": {"name": name}, "spec": spec});
    object["spec"]["template"] = json!({"metadata": {"labels": {"app": name}}, "spec": pod});
    object
}

/// A controller whose spec and pod template have only default values.
fn default_controller(kind: &str, name: &str) -> Value {
    controller(kind, name, &json!({}), &json!({}))
}

fn named<'a>(manifest: &'a Manifest, name: &str) -> &'a Workload {
    let mut all = manifest.spec.workloads.iter();
    all.find(|it| it.name == name).unwrap()
}

fn claim(class: Option<&str>) -> Value {
    json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"},
           "spec": {"storageClassName": class, "resources": {"requests": {"storage": "10Gi"}}}})
}

#[test]
fn entry_adds_to_its_object_and_the_others_follow() {
    let (manifest, codes) = with_objects(&[]);
    assert_eq!(codes, [""; 0]);
    let [web, cart] = &manifest.spec.workloads[..] else {
        panic!("{:?}", manifest.spec.workloads)
    };
    assert_eq!((web.replicas, web.requests.cpu.0), (3, 500));
    assert_eq!(web.needs, ["cart"], "the Service's workload");
    assert!(web.traffic.is_some());
    assert_eq!((web.disruption_budget(), web.needed_pods(&[])), (2, 1));
    assert_eq!(cart.disruption_budget(), 0);
    assert_eq!(
        cart.object.as_ref().unwrap().to_string(),
        "Deployment shop/cart, shop.yaml:35"
    );
    // With Longhorn across providers, the label for zones has the provider.
    assert_eq!(web.spread.unwrap().across, Domain::Provider);
}

#[test]
fn request_of_ephemeral_storage_is_kept() {
    let requests = json!({"requests": {"ephemeral-storage": "1Gi"}});
    let pod = json!({"containers": [{"name": "c", "resources": requests}]});
    let (manifest, _) = with_objects(&[controller("Deployment", "build", &json!({}), &pod)]);
    let object = named(&manifest, "build").object.as_ref().unwrap();
    assert_eq!(object.pod.requests.get("ephemeral-storage"), 1 << 30);
}

#[test]
fn manifest_with_its_objects_is_read_as_it_is_written() {
    let (manifest, _) = with_objects(&[]);
    let loaded = load(document_text(&shortest(&manifest)).as_bytes(), None);
    assert_eq!(loaded.diagnostics, []);
    assert_eq!(loaded.manifest, Some(manifest));
}

#[test]
fn daemon_set_reserves_resources_and_has_a_pod_on_each_node_if_listed() {
    let (manifest, _) = imported(&json!([{"name": "logs"}]), &[]);
    let site = NodeSite {
        machine: "shop/workers/1",
        region: "r",
        zone: "z",
        machine_type: None,
    };
    let node = pool_node(&manifest, &manifest.spec.node_pools[1], &site);
    assert_eq!(node.allocatable.get("cpu"), 3_600 - 200);
    let logs = named(&manifest, "logs");
    assert_eq!((logs.replicas, logs.unknown_verdict()), (6, None));
}

#[test]
fn claims_are_data_if_each_pod_has_its_own_in_the_storage_of_the_manifest() {
    let mounts =
        json!({"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]});
    let set = |class| json!({"replicas": 3, "volumeClaimTemplates": [claim(class)]});
    let one = |kind, spec: Value, pod: &Value, claims: &[Value]| {
        let objects = [&[controller(kind, "db", &spec, pod)], claims].concat();
        let (manifest, _) = with_objects(&objects);
        let db = named(&manifest, "db");
        db.unknown_verdict()
            .map_or(Ok(db.data.map(|it| it.size.0 >> 30)), Err)
    };
    assert_eq!(one("StatefulSet", set(None), &json!({}), &[]), Ok(Some(10)));
    assert_eq!(
        one("StatefulSet", set(Some("longhorn")), &json!({}), &[]),
        Ok(Some(10))
    );
    assert_eq!(
        one("Deployment", json!({}), &mounts, &[claim(None)]),
        Ok(Some(10))
    );
    for (found, why) in [
        (
            one("StatefulSet", set(Some("local-path")), &json!({}), &[]),
            "StorageClass `local-path`",
        ),
        (
            one("Deployment", json!({}), &mounts, &[]),
            "its PersistentVolumeClaim data is missing",
        ),
        (
            one(
                "Deployment",
                json!({"replicas": 2}),
                &mounts,
                &[claim(None)],
            ),
            "several pods share",
        ),
    ] {
        assert!(
            found.as_ref().is_err_and(|it| it.contains(why)),
            "{found:?}"
        );
    }
}

#[test]
fn unknown_stateful_set_needs_more_than_half_of_its_pods_as_in_a_dump() {
    let spec = json!({"replicas": 6, "volumeClaimTemplates": [claim(None)]});
    let set = controller("StatefulSet", "db", &spec, &json!({}));
    let budget = json!({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "db"},
                        "spec": {"maxUnavailable": 1, "selector": {"matchLabels": {"app": "db"}}}});
    let objects = [set, budget];
    for (objects, needed) in [(&objects[..1], 4), (&objects[..], 4)] {
        let (manifest, _) = with_objects(objects);
        assert_eq!(named(&manifest, "db").needed_pods(&[]), needed);
    }
}

#[test]
fn unknown_rules_are_reported_and_their_workloads_need_no_pod() {
    for pod in [
        json!({"schedulerName": "volcano"}),
        json!({"priorityClassName": "missing"}),
        json!({"nodeName": "a"}),
        json!({"tolerations": [{"operator": "Exists"}]}),
    ] {
        let (manifest, codes) = with_objects(&[controller("Deployment", "x", &json!({}), &pod)]);
        assert_eq!(codes, ["workload-not-judged"], "{pod}");
        assert_eq!(named(&manifest, "x").needed_pods(&[]), 0);
    }
}

#[test]
fn errors_in_entries_and_services_are_reported() {
    let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "s"},
                         "spec": {"selector": {"app": "crat"}}});
    let job = default_controller("Job", "migrate");
    for (entries, more, expected) in [
        (
            json!([{"name": "cart", "replicas": 2}]),
            None,
            Some("said-by-object"),
        ),
        (
            json!([{"name": "cart", "data": {"size": "1Gi"}}]),
            None,
            Some("said-by-object"),
        ),
        (
            json!([{"name": "carts", "needs": ["web"]}]),
            None,
            Some("workload-without-object"),
        ),
        (
            json!([{"name": "other", "requests": {"cpu": "1", "memory": "1Gi"}}]),
            None,
            None,
        ),
        (json!([]), Some(service), Some("service-without-pods")),
        (json!([]), Some(job.clone()), Some("jobs-left-out")),
        (json!([{"name": "migrate"}]), Some(job), None),
    ] {
        let (_, codes) = imported(&entries, more.as_slice());
        assert_eq!(codes, expected.as_slice(), "{entries}");
    }
}

#[test]
fn objects_with_one_name_get_their_namespace_or_their_kind() {
    let more = ["Deployment", "StatefulSet"].map(|kind| default_controller(kind, "a.b"));
    let cart = default_controller("Deployment", "cart");
    let (manifest, _) = with_objects(&[&more[..], &[cart]].concat());
    let names: Vec<_> = manifest.spec.workloads.iter().map(|it| &it.name).collect();
    let expected = [
        "web",
        "deployment-default-a-b",
        "default-cart",
        "shop-cart",
        "statefulset-default-a-b",
    ];
    assert_eq!(names, expected);
    assert_eq!(manifest.spec.workloads[0].needs, ["shop-cart"]);
}

#[test]
fn object_named_api_takes_precedence_over_the_kubernetes_api() {
    let api = default_controller("Deployment", "api");
    let entries =
        json!([{"name": "cart", "needs": ["api", "etcd"]}, {"name": "api", "needs": ["etcd"]}]);
    let (manifest, codes) = imported(&entries, &[api]);
    assert_eq!(codes, [""; 0]);
    assert_eq!(named(&manifest, "cart").needs, ["default-api", "etcd"]);
    assert_eq!(named(&manifest, "default-api").needs, ["etcd"]);
}

#[test]
fn daemon_set_with_clients_is_unknown_until_its_pool_has_a_node() {
    let pod =
        json!({"nodeSelector": {"edge": "yes"}, "containers": [{"ports": [{"hostPort": 443}]}]});
    let ingress = controller("DaemonSet", "ingress", &json!({}), &pod);
    for (min, is_unknown) in [(0, true), (1, false)] {
        let mut manifest = load(CLUSTER.as_bytes(), None).manifest.unwrap();
        let pool = json!({"name": "edge", "provider": manifest.spec.node_pools[0].provider, "roles": ["worker"],
                          "labels": {"edge": "yes"}, "autoscale": {"min": min, "max": 2}});
        let pool = serde_json::from_value(pool).unwrap();
        manifest.spec.node_pools.push(pool);
        import_only(&mut manifest, "ingress.json", &ingress);
        let mut unknown = manifest.spec.unknown.iter();
        assert_eq!(unknown.any(|it| it.key.starts_with("nodes/")), is_unknown);
        let mut workloads = manifest.spec.workloads.iter();
        assert_eq!(workloads.any(|it| it.name == "ingress"), !is_unknown);
    }
}
