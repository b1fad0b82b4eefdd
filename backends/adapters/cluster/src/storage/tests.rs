mod backups;
mod ceph_objects;
mod ceph_removal;
mod ceph_upkeep;
mod ceph_view;
mod local;
mod longhorn_objects;
mod longhorn_removal;
mod longhorn_view;
mod moves;
mod writers;

use super::*;
use crate::api::Scope;
use crate::fake::{assert_contains, serve_api};
use quorate_fake_cluster::{
    FakeApi, FakeObjects, FakeRunner, call, control_plane, manifest, merge as merge_json,
};
use quorate_manifest::manifest::Manifest;
use quorate_model::call::VolumeView;
use quorate_model::resource::Kind;
use quorate_node::node_name;
use serde_json::{Value, json};
use std::sync::MutexGuard;

/// An API server with a control plane and the workers 1 to 4.
struct Lab {
    api: FakeApi,
    access: ClusterAccess<FakeRunner>,
}

/// A change to the objects or to Ceph's responses.
type Change = fn(&Lab);

impl Lab {
    async fn start() -> Self {
        Self::with(Manifest::clone(&manifest())).await
    }

    async fn with(manifest: Manifest) -> Self {
        let (api, access) = serve_api(manifest).await;
        Self::with_nodes(api, access)
    }

    fn with_nodes(api: FakeApi, access: ClusterAccess<FakeRunner>) -> Self {
        let plane = json!({"node-role.kubernetes.io/control-plane": ""});
        api.node("shop-cp-1", "10.88.0.1", plane);
        for number in 1..=4 {
            api.node(&node(number), "10.88.0.4", json!({}));
        }
        let lab = Self { api, access };
        let taint = json!({"key": crate::api::CONTROL_PLANE, "effect": "NoSchedule"});
        lab.set("/api/v1/nodes/shop-cp-1", "spec.taints", json!([taint]));
        lab
    }

    async fn try_data(&self) -> Result<DataView, ApiError> {
        let known = [control_plane(1), worker(9)];
        let read = call(Verb::Read, &control_plane(1), &known);
        let view = self.access.kubernetes(&read.addresses, Scope::WithData);
        Ok(view.await?.data)
    }

    async fn data(&self) -> DataView {
        self.try_data().await.unwrap()
    }

    /// Observes the replicas of each volume with this name.
    async fn replicas_of(&self, name: &str) -> Vec<String> {
        volume_replicas_of(&self.data().await, name)
    }

    async fn change(&self, verb: Verb, number: u32) -> CallResult {
        let target = match verb {
            Verb::SwitchOver | Verb::Retire => worker(number).replicas(),
            _ => worker(number).child("storage"),
        };
        self.change_part(verb, target).await
    }

    async fn change_part(&self, verb: Verb, target: ResourceId) -> CallResult {
        let mut call = call(verb, &target.machine(), &[control_plane(1)]);
        (call.target, call.kind) = (target, Kind::StorageNode);
        self.access.change_storage_node(&call).await
    }

    /// Makes a call that has to succeed.
    async fn done(&self, verb: Verb, number: u32) {
        let result = self.change(verb, number).await;
        assert_eq!(result, Ok(Reply::Done), "{verb} of worker {number}");
    }

    /// Makes a call that has to wait, and returns why.
    async fn busy(&self, verb: Verb, number: u32) -> String {
        let error = self.change(verb, number).await.unwrap_err();
        assert_eq!(error.class, ErrorClass::Busy, "{error}");
        error.detail
    }

    /// Whether Quorate has changed an object.
    fn has_written(&self) -> bool {
        let asked = &self.store().requests;
        let writes = |it: &String| it.starts_with("PATCH") || it.starts_with("DELETE");
        asked.iter().any(writes)
    }

    fn edit(&self, path: &str, fields: Value) {
        let mut object = self.api.get(path).expect(path);
        merge_json(&mut object, &fields);
        self.api.put(path, object);
    }

    /// Sets one field of an object, such as `spec.claimRef.uid`, with a merge patch. Null removes the field.
    fn set(&self, path: &str, field: &str, value: impl Into<Value>) {
        let nest = |inner: Value, key: &str| json!({key: inner});
        self.edit(path, field.rsplit('.').fold(value.into(), nest));
    }

    fn annotate(&self, path: &str, key: &str, value: &str) {
        self.set(path, "metadata.annotations", json!({key: value}));
    }

    fn store(&self) -> MutexGuard<'_, FakeObjects> {
        self.api.store.lock().unwrap()
    }

    fn remove(&self, path: &str) {
        let removed = self.store().objects.remove(path);
        assert!(removed.is_some(), "{path}");
    }

    fn make_unreachable(&self, number: u32) {
        let unreachable = json!([{"type": "Ready", "status": "Unknown"}]);
        self.set(&node_path(number), "status.conditions", unreachable);
    }

    /// Adds a PersistentVolume of 1 GiB for the claim `default/NAME`.
    fn volume(&self, name: &str, phase: &str, mut spec: Value) {
        spec["capacity"] = json!({"storage": "1Gi"});
        spec["claimRef"] = json!({"namespace": "default", "name": name});
        let name = format!("pv-{name}");
        let volume = json!({"metadata": {"name": name}, "spec": spec, "status": {"phase": phase}});
        self.api
            .put(&format!("/api/v1/persistentvolumes/{name}"), volume);
    }

    /// Adds a ready pod, and returns its path.
    fn ready_pod(&self, namespace: &str, app: &str) -> String {
        let path = format!("/api/v1/namespaces/{namespace}/pods/{app}-x");
        let pod = json!({
            "metadata": {"name": format!("{app}-x"), "namespace": namespace, "labels": {"app": app}},
            "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
        });
        self.api.put(&path, pod);
        path
    }
}

fn worker(number: u32) -> ResourceId {
    ResourceId::new(format!("shop/w/{number}"))
}

fn node(number: u32) -> String {
    node_name(&worker(number))
}

fn node_path(number: u32) -> String {
    format!("/api/v1/nodes/{}", node(number))
}

/// Formats the replicas of a volume as `1:Good 2:Unknown`.
fn replicas_text(volume: &VolumeView) -> String {
    let replicas = volume.replicas.iter().map(|replica| {
        let machine = replica.machine.as_str().trim_start_matches("shop/w/");
        format!("{machine}:{:?}", replica.state)
    });
    replicas.collect::<Vec<_>>().join(" ")
}

/// Formats the replicas of each volume with this name.
fn volume_replicas_of(data: &DataView, name: &str) -> Vec<String> {
    let volumes = data.volumes.iter().filter(|volume| volume.name == name);
    volumes.map(replicas_text).collect()
}

fn storage_nodes(data: &DataView) -> Vec<ResourceId> {
    data.nodes.iter().map(|node| node.machine.clone()).collect()
}

#[tokio::test]
async fn cluster_without_storage_has_no_data_after_one_round_of_requests() {
    let lab = Lab::start().await;
    assert_eq!(lab.data().await, DataView::default());
    let asked = lab.store().requests.clone();
    let custom = (asked.iter()).filter(|it| it.contains(".io/") && !it.contains(".k8s.io/"));
    assert_eq!(custom.count(), 2, "{asked:?}");
}

#[tokio::test]
async fn observation_of_data_fails_without_the_list_of_volumes() {
    let lab = Lab::start().await;
    lab.store().unlistable = vec!["persistentvolumes"];
    let error = lab.try_data().await.unwrap_err();
    assert_eq!(error.class, ErrorClass::Retryable);
    let read = call(Verb::Read, &control_plane(1), &[control_plane(1)]);
    let nodes = lab.access.kubernetes(&read.addresses, Scope::WithoutData);
    assert_eq!(nodes.await.unwrap().nodes.len(), 5);
}

#[tokio::test]
async fn storage_that_cannot_be_listed_may_be_on_any_worker() {
    for (group, kind) in [
        ("longhorn.io", "replicas"),
        ("ceph.rook.io", "cephclusters"),
    ] {
        let lab = Lab::start().await;
        lab.store().groups = vec![group];
        lab.store().unlistable = vec![kind];
        let data = lab.data().await;
        assert!(data.unread.as_ref().unwrap().contains("timed out"));
        assert_eq!(
            storage_nodes(&data),
            [1, 2, 3, 4, 9].map(worker),
            "9 has no node"
        );
    }
}

#[tokio::test]
async fn both_systems_are_guarded_if_both_are_installed() {
    let lab = Lab::with_longhorn().await;
    lab.install_ceph();
    let data = lab.data().await;
    for name in ["pv-db", "replicated"] {
        assert_eq!(volume_replicas_of(&data, name), ["1:Good 2:Good 3:Good"]);
    }
    assert_eq!(storage_nodes(&data), [1, 2, 3, 4].map(worker));
}
