use super::*;
use crate::ClusterAccess;
use crate::addons::installed;
use crate::fake::{assert_error, serve_api};
use quorate_fake_cluster::{FakeApi, FakeRunner, call, control_plane, manifest};
use quorate_manifest::manifest::{Domain, Manifest};
use quorate_model::call::{Call, Verb};
use quorate_model::resource::LocalVolumes;
use serde_json::json;

#[test]
fn storage_keeps_the_installed_release() {
    use StorageEngine::{Longhorn, RookCeph};
    let marker = |release: Option<&str>| -> ConfigMap {
        let mut marker = json!({"metadata": {"annotations": {"quorate.dev/fingerprint": "0"}}});
        if let Some(release) = release {
            marker["metadata"]["annotations"][RELEASE_ANNOTATION] = json!(release);
        }
        serde_json::from_value(marker).unwrap()
    };
    for (engine, release, kept) in [
        (Longhorn, Some("longhorn-manager:v1.9.2"), Some("v1.9.2")),
        (Longhorn, None, Some("v1.7.2")),
        (RookCeph, None, Some("v1.15.6")),
        (RookCeph, Some("longhorn-manager:v1.9.2"), None),
        (Longhorn, Some("longhorn-manager:"), None),
    ] {
        let found = marked_release(engine, &marker(release));
        assert_eq!(found.as_deref(), kept, "{engine:?} {release:?}");
    }
}

#[test]
fn rook_release_selects_ceph_and_csi_drivers() {
    for (version, files, ceph) in [("v1.15.6", 3, "v18.2.4"), ("v1.20.6", 4, "v19.2.3")] {
        let all = rook::release_urls(version);
        assert_eq!(all.len(), files, "{all:?}");
        assert!(all[0].contains(version), "{all:?}");
        let cluster = rook::cluster(&[], 3, Domain::Node, version);
        let image = cluster[0]["spec"]["cephVersion"]["image"].as_str().unwrap();
        assert!(image.ends_with(ceph), "{version}: {image}");
    }
}

const LONGHORN: &str = "
{apiVersion: v1, kind: ConfigMap, metadata: {name: longhorn-default-setting}, data: {}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: longhorn-storageclass}, data: {}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: longhorn-manager, namespace: longhorn-system}
spec: {template: {spec: {containers: [{image: 'docker.io/longhornio/longhorn-manager:v1.9.2'}]}}}
";

const ROOK: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: rook-ceph-operator, namespace: rook-ceph}
spec: {template: {spec: {containers: [{image: 'docker.io/rook/ceph:v1.20.6'}]}}}
";

const CLASS: &str = "/apis/storage.k8s.io/v1/storageclasses/longhorn-own";
const MANAGER: &str = "/apis/apps/v1/namespaces/longhorn-system/daemonsets/longhorn-manager";
const MARKER: &str = "/api/v1/namespaces/kube-system/configmaps/quorate-storage";

/// A cluster with all kinds of storage resources, and the call that changes it.
async fn cluster() -> (FakeApi, ClusterAccess<FakeRunner>, Call) {
    let (api, access) = serve_api(Manifest::clone(&manifest())).await;
    for (group, kinds) in [
        ("apps", &["DaemonSet", "Deployment"][..]),
        ("storage.k8s.io", &["StorageClass"]),
        ("ceph.rook.io", &["CephCluster", "CephBlockPool"]),
    ] {
        let plural = |kind: &str| match kind {
            "StorageClass" => "storageclasses".to_owned(),
            _ => format!("{}s", kind.to_lowercase()),
        };
        let resource = |kind: &&str| {
            json!({"name": plural(kind), "singularName": "", "kind": kind,
                "namespaced": *kind != "StorageClass", "verbs": ["get", "patch"]})
        };
        let list = json!({"kind": "APIResourceList", "groupVersion": format!("{group}/v1"),
            "resources": kinds.iter().map(resource).collect::<Vec<_>>()});
        api.put(&format!("/apis/{group}/v1"), list);
    }

    let update = call(Verb::Update, &control_plane(1), &[control_plane(1)]);
    (api, access, update)
}

/// A storage pool whose release is a file with `text`, and with this many local replicas at the provider `own`.
fn pool(
    engine: StorageEngine,
    text: &str,
    replicas: u32,
) -> (tempfile::NamedTempFile, ResourceSpec) {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), text).unwrap();
    let spec = ResourceSpec::StoragePool {
        keeps_pods: false,
        engine,
        replicas: 2,
        spread: Domain::Provider,
        manifest: Some(file.path().to_str().unwrap().to_owned()),
        local_volumes: vec![LocalVolumes {
            provider: "own".to_owned(),
            replicas,
            class: None,
        }],
    };
    (file, spec)
}

#[tokio::test]
async fn storage_marker_has_the_release_and_classes_exist_for_each_provider() {
    let (api, access, update) = cluster().await;
    let replicas = || api.get(CLASS).unwrap()["parameters"]["numberOfReplicas"].clone();
    // The parameters of a class cannot be changed, so it is replaced.
    for desired in [1, 2] {
        let (_file, pool) = pool(StorageEngine::Longhorn, LONGHORN, desired);
        access.install_storage(&update, &pool).await.unwrap();
        assert_eq!(replicas(), desired.to_string());
    }
    let annotations = &api.get(MARKER).unwrap()["metadata"]["annotations"];
    assert_eq!(annotations[RELEASE_ANNOTATION], "longhorn-manager:v1.9.2");

    // A webhook refuses the change, or only the new class. The old class stays.
    api.store.lock().unwrap().denied = vec!["longhorn-own".to_owned()];
    for desired in [2, 1] {
        let (_file, pool) = pool(StorageEngine::Longhorn, LONGHORN, desired);
        let error = access.install_storage(&update, &pool).await.unwrap_err();
        assert!(error.detail.contains("webhook"), "{error}");
        assert_eq!(replicas(), "2");
    }
}

#[tokio::test]
async fn storage_refuses_an_older_release() {
    let (api, access, update) = cluster().await;
    let client = access.api(&update.addresses).await.unwrap();
    let release = async || {
        let found = installed::installed_release(&client, StorageEngine::Longhorn).await;
        found.unwrap()
    };
    assert_eq!(release().await, None);
    api.put(MARKER, json!({"metadata": {"name": "quorate-storage"}}));
    assert_eq!(release().await.as_deref(), Some("v1.7.2"));
    // A user has upgraded Longhorn without Quorate, so the marker has the old release.
    let containers = json!([{"image": "longhornio/longhorn-manager:v1.10.0"}]);
    let manager = json!({
        "apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": "longhorn-manager"},
        "spec": {"template": {"spec": {"containers": containers}}},
    });
    api.put(MANAGER, manager.clone());
    assert_eq!(release().await.as_deref(), Some("v1.10.0"));

    let (_file, pool) = pool(StorageEngine::Longhorn, LONGHORN, 1);
    let error = access.install_storage(&update, &pool).await.unwrap_err();
    assert_error(&error, ErrorClass::Invalid, "v1.9.2");
    assert_eq!(api.get(MANAGER), Some(manager));

    assert!(error.detail.ends_with("of that release or of a later one"));
    for version in ["v1.10.0", "v1.11.3"] {
        let text = LONGHORN.replace("v1.9.2", version);
        let (_file, pool) = self::pool(StorageEngine::Longhorn, &text, 1);
        access.install_storage(&update, &pool).await.unwrap();
        assert_eq!(release().await.as_deref(), Some(version));
    }
}

#[tokio::test]
async fn rook_keeps_the_replica_count() {
    let (api, access, update) = cluster().await;
    let get = |path: &str| {
        let path = format!("/apis/ceph.rook.io/v1/namespaces/rook-ceph/{path}");
        (api.get(&path).unwrap()["spec"].clone(), path)
    };
    for (desired, kept) in [(2, 2), (3, 3), (2, 3), (1, 3)] {
        let (_file, pool) = pool(StorageEngine::RookCeph, ROOK, desired);
        access.install_storage(&update, &pool).await.unwrap();
        let replicated = &get("cephblockpools/replicated-own").0["replicated"];
        let expected = json!({"size": kept, "requireSafeReplicaSize": true});
        assert_eq!(*replicated, expected, "{desired} wanted");
    }

    let (mut spec, path) = get("cephclusters/rook-ceph");
    spec["cephVersion"]["image"] = json!("quay.io/ceph/ceph:v19.2.10");
    let newer = json!({"apiVersion": "ceph.rook.io/v1", "kind": "CephCluster",
        "metadata": {"name": "rook-ceph"}, "spec": spec});
    api.put(&path, newer);
    let (_file, pool) = pool(StorageEngine::RookCeph, ROOK, 2);
    access.install_storage(&update, &pool).await.unwrap();
    assert_eq!(get("cephclusters/rook-ceph").0, spec);
}
