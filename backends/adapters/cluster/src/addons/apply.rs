//! Applies objects with server-side apply, in the order of their dependencies.

use crate::ClusterAccess;
use crate::access::PublicAddresses;
use crate::api::{unless_missing, with_timeout};
use kube::api::{ApiResource, DeleteParams, DynamicObject, Patch, PatchParams, PostParams};
use kube::core::GroupVersionKind;
use kube::{Api, Client};
use quorate_hosts::JobRunner;
use quorate_kubernetes::ObjectId;
use quorate_model::call::{ApiError, ErrorClass};
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::Duration;

/// The timeout of one request. The API server needs time for a large CustomResourceDefinition.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);
/// Quorate's field manager for server-side apply.
pub(crate) const FIELD_MANAGER: &str = "quorate";

/// The plural name of each API version and kind, and whether it is namespaced.
type ApiKinds = BTreeMap<(String, String), (String, bool)>;

impl<R: JobRunner> ClusterAccess<R> {
    /// Creates objects or updates existing ones. Fields that other managers own are preserved.
    ///
    /// # Errors
    /// `Busy`: the API server has not processed the definition of a kind yet.
    pub(crate) async fn apply_objects(
        &self,
        addresses: &PublicAddresses,
        objects: &[Value],
    ) -> Result<(), ApiError> {
        let client = self.api(addresses).await?;
        ObjectClient::new(&client)
            .apply_all(objects, "default")
            .await
    }
}

/// Sorts namespaces, CRDs and other prerequisites to the front. All other objects, such as the marker at the end, keep
/// their order.
fn ordered(objects: &[Value]) -> Vec<&Value> {
    let rank = |object: &&Value| match object["kind"].as_str().unwrap_or_default() {
        "Namespace" => 0,
        "CustomResourceDefinition" => 1,
        "ServiceAccount" | "ClusterRole" | "Role" | "PriorityClass" => 2,
        _ => 3,
    };
    let mut all: Vec<_> = objects.iter().collect();
    all.sort_by_key(rank);
    all
}

/// Reads and writes objects of any kind.
pub(super) struct ObjectClient {
    client: Client,
    kinds: ApiKinds,
    /// The field manager for server-side apply.
    pub(super) manager: String,
}

impl ObjectClient {
    pub(super) fn new(client: &Client) -> Self {
        Self {
            client: client.clone(),
            kinds: ApiKinds::new(),
            manager: FIELD_MANAGER.to_owned(),
        }
    }

    async fn api(&mut self, id: &ObjectId) -> Result<Api<DynamicObject>, ApiError> {
        let (plural, namespaced) =
            api_kind(&self.client, &mut self.kinds, &id.api_version, &id.kind).await?;
        let version = id.api_version.rsplit('/').next().unwrap_or_default();
        let gvk = GroupVersionKind::gvk(id.group(), version, &id.kind);
        let resource = ApiResource::from_gvk_with_plural(&gvk, &plural);
        Ok(if namespaced {
            Api::namespaced_with(self.client.clone(), &id.namespace, &resource)
        } else {
            Api::all_with(self.client.clone(), &resource)
        })
    }

    /// Returns `None` if the object or its kind does not exist.
    pub(super) async fn get(&mut self, id: &ObjectId) -> Result<Option<Value>, ApiError> {
        let api = match self.api(id).await {
            Err(error) if error.class == ErrorClass::Busy => return Ok(None),
            api => api?,
        };
        let found = with_timeout(REQUEST_TIMEOUT, false, api.get_opt(&id.name)).await?;
        Ok(found.map(|it| serde_json::to_value(it).expect("plain data")))
    }

    /// Merges fields into an object, if it exists.
    pub(super) async fn merge(&mut self, id: &ObjectId, fields: &Value) -> Result<(), ApiError> {
        let (api, params, patch) = (
            self.api(id).await?,
            PatchParams::default(),
            Patch::Merge(fields),
        );
        let request = api.patch(&id.name, &params, &patch);
        unless_missing(with_timeout(REQUEST_TIMEOUT, true, request).await).map(drop)
    }

    /// Applies objects. `namespace` is the default for objects that specify none.
    pub(super) async fn apply_all(
        &mut self,
        objects: &[Value],
        namespace: &str,
    ) -> Result<(), ApiError> {
        let params = PatchParams::apply(&self.manager).force();
        for object in ordered(objects) {
            let id = ObjectId::of(object, namespace);
            let api = self.api(&id).await?;
            let mut result = apply_patch(&api, &id.name, &params, object).await;
            // A user's StorageClass is never deleted.
            let is_own_class = id.kind == "StorageClass" && self.manager == FIELD_MANAGER;
            if is_own_class && matches!(&result, Err(error) if is_immutable_field(error)) {
                result = replace(&api, &id.name, &params, object).await;
            }
            result.map_err(|error| ApiError {
                detail: format!("{} {}: {}", id.kind, id.name, error.detail),
                ..error
            })?;
        }
        Ok(())
    }
}

async fn apply_patch(
    api: &Api<DynamicObject>,
    name: &str,
    params: &PatchParams,
    object: &Value,
) -> Result<(), ApiError> {
    let patch = Patch::Apply(object);
    let done = with_timeout(REQUEST_TIMEOUT, true, api.patch(name, params, &patch)).await;
    done.map(drop)
}

/// Whether the API server rejected a change to an immutable field. Matches the messages of `ValidateStorageClassUpdate`
/// (kubernetes/kubernetes, pkg/apis/storage/validation), which differ from those of an admission webhook.
fn is_immutable_field(error: &ApiError) -> bool {
    let mentions = |words| error.detail.contains(words);
    error.class == ErrorClass::Invalid
        && (mentions(": Forbidden: updates to ") || mentions(": field is immutable"))
}

/// Deletes and recreates a StorageClass, which does not affect existing volumes. A dry run first verifies that the API
/// server accepts the new class.
async fn replace(
    api: &Api<DynamicObject>,
    name: &str,
    params: &PatchParams,
    object: &Value,
) -> Result<(), ApiError> {
    let new: DynamicObject = serde_json::from_value(object.clone())
        .map_err(|error| ApiError::new(ErrorClass::Invalid, error.to_string()))?;
    let validate = PostParams {
        dry_run: true,
        field_manager: None,
    };
    match with_timeout(REQUEST_TIMEOUT, false, api.create(&validate, &new)).await {
        // The API server checks the name last, so this error means that it accepts the object.
        Err(error) if error.class != ErrorClass::Exists => return Err(error),
        _ => {}
    }
    with_timeout(
        REQUEST_TIMEOUT,
        true,
        api.delete(name, &DeleteParams::default()),
    )
    .await?;
    apply_patch(api, name, params, object).await
}

/// Returns the plural name of a kind and whether it is namespaced, from the cache `kinds` or from API discovery.
async fn api_kind(
    client: &Client,
    kinds: &mut ApiKinds,
    version: &str,
    kind: &str,
) -> Result<(String, bool), ApiError> {
    let key = (version.to_owned(), kind.to_owned());
    if let Some(known) = kinds.get(&key) {
        return Ok(known.clone());
    }
    let unknown = || {
        let message = format!("the API server does not know {kind} of {version} yet");
        ApiError::new(ErrorClass::Busy, message)
    };
    let discovery = async {
        if version.contains('/') {
            client.list_api_group_resources(version).await
        } else {
            client.list_core_api_resources(version).await
        }
    };
    let discovery = with_timeout(REQUEST_TIMEOUT, false, discovery).await;
    let discovery = unless_missing(discovery)?.ok_or_else(unknown)?;
    for resource in discovery
        .resources
        .iter()
        .filter(|resource| !resource.name.contains('/'))
    {
        let key = (version.to_owned(), resource.kind.clone());
        kinds.insert(key, (resource.name.clone(), resource.namespaced));
    }
    kinds.get(&key).cloned().ok_or_else(unknown)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn ordered_puts_definitions_first_and_the_marker_last() {
        let object = |kind: &str, name: &str| json!({"kind": kind, "metadata": {"name": name}});
        let objects = [
            object("DaemonSet", "d"),
            object("CustomResourceDefinition", "c"),
            object("Namespace", "n"),
            object("ServiceAccount", "s"),
            object("ConfigMap", "mark"),
        ];
        let names: Vec<_> = ordered(&objects)
            .into_iter()
            .map(|object| object["metadata"]["name"].as_str().unwrap())
            .collect();
        assert_eq!(names, ["n", "c", "s", "d", "mark"]);
    }
}
