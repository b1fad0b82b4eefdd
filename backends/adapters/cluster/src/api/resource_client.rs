//! Typed requests for the objects of one kind, each with a timeout and with errors in the engine's classes.

use super::error::with_timeout;
use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::api::core::v1::Node;
use kube::api::{DeleteParams, ListParams, Patch, PatchParams};
use kube::{Api, Client, Resource};
use quorate_model::call::ApiError;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::fmt::Debug;
use std::time::Duration;

/// The default timeout of one request.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// A client for the objects of one kind. Requests are boxed, which keeps the futures of its callers small.
pub(crate) struct ResourceClient<K> {
    api: Api<K>,
    timeout: Duration,
}

impl ResourceClient<Node> {
    pub(crate) fn nodes(client: &Client, timeout: Duration) -> Self {
        let api = Api::all(client.clone());
        Self { api, timeout }
    }
}

impl<K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>> ResourceClient<K> {
    pub(crate) fn namespaced(client: &Client, namespace: &str, timeout: Duration) -> Self {
        let api = Api::namespaced(client.clone(), namespace);
        Self { api, timeout }
    }
}

impl<K: Clone + Debug + DeserializeOwned> ResourceClient<K> {
    pub(crate) async fn get(&self, name: &str) -> Result<K, ApiError> {
        with_timeout(self.timeout, false, Box::pin(self.api.get(name))).await
    }

    /// Returns `None` if the object does not exist.
    pub(crate) async fn find(&self, name: &str) -> Result<Option<K>, ApiError> {
        with_timeout(self.timeout, false, Box::pin(self.api.get_opt(name))).await
    }

    /// Reads a short list in one response. [`super::Pages`] reads lists of any length.
    pub(crate) async fn list(&self, params: &ListParams) -> Result<Vec<K>, ApiError> {
        let list = with_timeout(self.timeout, false, Box::pin(self.api.list(params))).await?;
        Ok(list.items)
    }

    /// Sends a JSON merge patch.
    pub(crate) async fn merge(&self, name: &str, fields: &Value) -> Result<(), ApiError> {
        let (params, patch) = (PatchParams::default(), Patch::Merge(fields));
        let request = Box::pin(self.api.patch(name, &params, &patch));
        with_timeout(self.timeout, true, request).await.map(drop)
    }

    pub(crate) async fn delete(&self, name: &str) -> Result<(), ApiError> {
        let params = DeleteParams::default();
        let request = Box::pin(self.api.delete(name, &params));
        with_timeout(self.timeout, true, request).await.map(drop)
    }
}
