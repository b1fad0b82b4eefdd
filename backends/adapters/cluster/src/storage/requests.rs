//! Requests to the Kubernetes API that share one deadline and address objects of any kind by path.

use crate::api::{PAGE_TIMEOUT, Pages, unless_missing, with_timeout};
use k8s_openapi::api::core::v1::Pod;
use kube::api::{DeleteParams, GetParams, ListParams, Patch, PatchParams, Preconditions};
use kube::core::Request;
use kube::{Client, ResourceExt as _};
use quorate_model::call::{ApiError, ErrorClass};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// A client, and the deadline for all its responses.
pub(super) struct ApiRequests {
    pub(super) client: Client,
    deadline: Mutex<Instant>,
}

impl ApiRequests {
    pub(super) fn new(client: &Client, timeout: Duration) -> Self {
        Self {
            client: client.clone(),
            deadline: Mutex::new(Instant::now() + timeout),
        }
    }

    pub(super) fn time_left(&self) -> Duration {
        self.lock_deadline()
            .saturating_duration_since(Instant::now())
    }

    fn lock_deadline(&self) -> MutexGuard<'_, Instant> {
        self.deadline.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Lists the objects of a collection that match a label selector.
    pub(super) async fn list<T: DeserializeOwned>(
        &self,
        collection: &str,
        labels: &str,
    ) -> Result<Vec<T>, ApiError> {
        let params = match labels {
            "" => ListParams::default(),
            labels => ListParams::default().labels(labels),
        };
        let mut pages = Pages::new(&self.client, collection, params);
        let first_page = async { Ok(pages.objects(self.time_left()).await) };
        let mut all = with_timeout(self.time_left(), false, first_page).await??;
        while pages.has_more() {
            let started = Instant::now();
            all.append(&mut pages.objects(PAGE_TIMEOUT).await?);
            // The deadline only guards against a server that hangs, so the time for further pages does not count.
            *self.lock_deadline() += started.elapsed();
        }
        Ok(all)
    }

    /// Lists all objects of a collection. Returns `None` if the API server does not know their kind.
    pub(super) async fn list_custom<T: DeserializeOwned>(
        &self,
        collection: &str,
    ) -> Result<Option<Vec<T>>, ApiError> {
        unless_missing(self.list(collection, "").await)
    }

    pub(super) async fn get<T: DeserializeOwned>(
        &self,
        collection: &str,
        name: &str,
    ) -> Result<T, ApiError> {
        let request = Request::new(collection).get(name, &GetParams::default());
        serde_json::from_str(&self.send(request, false).await?)
            .map_err(|error| ApiError::new(ErrorClass::Invalid, format!("{name}: {error}")))
    }

    /// Like [`Self::get`], but returns `None` if the object does not exist.
    pub(super) async fn find<T: DeserializeOwned>(
        &self,
        collection: &str,
        name: &str,
    ) -> Result<Option<T>, ApiError> {
        unless_missing(self.get(collection, name).await)
    }

    /// Merges fields into an object, if it exists.
    pub(super) async fn merge(
        &self,
        collection: &str,
        name: &str,
        fields: Value,
    ) -> Result<(), ApiError> {
        let (params, patch) = (PatchParams::default(), Patch::Merge(fields));
        let request = Request::new(collection).patch(name, &params, &patch);
        unless_missing(self.send(request, true).await).map(drop)
    }

    /// Creates or updates an object with server-side apply.
    pub(super) async fn apply(&self, collection: &str, object: &Value) -> Result<(), ApiError> {
        let name = object["metadata"]["name"].as_str().unwrap_or_default();
        let params = PatchParams::apply(crate::addons::FIELD_MANAGER).force();
        let request = Request::new(collection).patch(name, &params, &Patch::Apply(object));
        self.send(request, true).await.map(drop)
    }

    /// Deletes an object, if it exists.
    pub(super) async fn delete(&self, collection: &str, name: &str) -> Result<(), ApiError> {
        let request = Request::new(collection).delete(name, &DeleteParams::default());
        unless_missing(self.send(request, true).await).map(drop)
    }

    /// Sets fields of a node's status on behalf of its kubelet.
    pub(super) async fn patch_node_status(
        &self,
        name: &str,
        status: Value,
    ) -> Result<(), ApiError> {
        let (params, patch) = (
            PatchParams::default(),
            Patch::Strategic(serde_json::json!({"status": status})),
        );
        let request =
            Request::new("/api/v1/nodes").patch_subresource("status", name, &params, &patch);
        unless_missing(self.send(request, true).await).map(drop)
    }

    /// Deletes exactly this pod, never a later pod with the same name.
    pub(super) async fn delete_pod(&self, pod: &Pod, grace_s: u32) -> Result<(), ApiError> {
        let same_uid = Preconditions {
            uid: pod.uid(),
            resource_version: None,
        };
        let params = DeleteParams::default()
            .grace_period(grace_s)
            .preconditions(same_uid);
        let pods = format!(
            "/api/v1/namespaces/{}/pods",
            pod.namespace().unwrap_or_default()
        );
        let request = Request::new(pods).delete(&pod.name_any(), &params);
        unless_missing(self.send(request, true).await).map(drop)
    }

    async fn send(
        &self,
        request: Result<http::Request<Vec<u8>>, kube::core::request::Error>,
        mutates: bool,
    ) -> Result<String, ApiError> {
        let request =
            request.map_err(|error| ApiError::new(ErrorClass::Invalid, error.to_string()))?;
        let response = with_timeout(self.time_left(), mutates, self.client.request_text(request));
        response.await.map_err(|error| {
            // Longhorn's webhook rejects changes, with various status codes, until its controllers are ready for them.
            if error.detail.contains("admission webhook") {
                ApiError::new(ErrorClass::Busy, error.detail)
            } else {
                error
            }
        })
    }
}
