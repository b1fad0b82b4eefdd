//! Reads the installed replicated storage, and keeps settings that an apply must not undo.

use super::apply::REQUEST_TIMEOUT;
use super::{STORAGE_MARKER, releases, rook, versions};
use crate::api::{ResourceClient, unless_missing, with_timeout};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{ApiResource, DynamicObject};
use kube::core::GroupVersionKind;
use kube::{Api, Client};
use quorate_manifest::manifest::StorageEngine;
use quorate_model::call::ApiError;
use serde_json::{Value, json};

/// Returns the running release, such as `v1.11.2`, or else the release that the storage's marker ConfigMap records.
pub(super) async fn installed_release(
    client: &Client,
    engine: StorageEngine,
) -> Result<Option<String>, ApiError> {
    let (kind, namespace, name) = match engine {
        StorageEngine::Longhorn => ("DaemonSet", "longhorn-system", "longhorn-manager"),
        StorageEngine::RookCeph => ("Deployment", rook::NAMESPACE, "rook-ceph-operator"),
    };
    let controller = json!({
        "apiVersion": "apps/v1", "kind": kind,
        "metadata": {"name": name, "namespace": namespace},
    });
    if let Some(live) = get_object(client, &controller).await? {
        let version = versions::release_version(engine, &[live]);
        if !version.is_empty() {
            return Ok(Some(version));
        }
    }
    let markers = ResourceClient::<ConfigMap>::namespaced(client, "kube-system", REQUEST_TIMEOUT);
    let marker = markers.find(STORAGE_MARKER).await?;
    Ok(marker.and_then(|marker| releases::marked_release(engine, &marker)))
}

/// Copies the settings that must be preserved from the live objects into the new objects.
pub(super) async fn keep_installed(client: &Client, objects: &mut [Value]) -> Result<(), ApiError> {
    for object in objects {
        if matches!(
            object["kind"].as_str(),
            Some("CephCluster" | "CephBlockPool")
        ) && let Some(live) = get_object(client, object).await?
        {
            rook::prevent_downgrade(object, &live);
        }
    }
    Ok(())
}

/// Reads a namespaced object. Returns `None` if it does not exist, or if its kind is unknown.
pub(super) async fn get_object(client: &Client, object: &Value) -> Result<Option<Value>, ApiError> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let (version, metadata) = (text(&object["apiVersion"]), &object["metadata"]);
    let (group, version) = version.rsplit_once('/').unwrap_or(("", &version));
    let gvk = GroupVersionKind::gvk(group, version, &text(&object["kind"]));
    let resource = ApiResource::from_gvk(&gvk);
    let namespace = text(&metadata["namespace"]);
    let api: Api<DynamicObject> = Api::namespaced_with(client.clone(), &namespace, &resource);
    let found = with_timeout(REQUEST_TIMEOUT, false, api.get(&text(&metadata["name"]))).await;
    Ok(unless_missing(found)?.map(|it| serde_json::to_value(it).expect("plain data")))
}
