//! The requests of a REST API with collections: what a vendor gets that has no requests of its own.

use super::{ApiChange, ApiCollection, CloudAdapter, CloudObject, VendorApi};
use quorate_model::call::ApiError;
use reqwest::Method;
use serde::de::DeserializeOwned;
use serde_json::Value;

impl<V: VendorApi> CloudAdapter<V> {
    /// `GET /servers?...`, with all pages.
    pub(crate) async fn list_by_get<T: DeserializeOwned>(
        &self,
        of: &ApiCollection,
        query: &[(String, String)],
    ) -> Result<Vec<T>, ApiError> {
        let whole = [("per_page", V::PER_PAGE)];
        let query = query.iter().map(|(name, value)| (&**name, &**value));
        let query: Vec<_> = query.chain(whole).collect();
        self.api().list(of.path, &query, of.many).await
    }

    /// `POST /servers`.
    pub(super) async fn create_by_post(
        &self,
        of: &ApiCollection,
        body: &Value,
    ) -> Result<Value, ApiError> {
        self.api().change(Method::POST, of.path, Some(body)).await
    }

    /// `DELETE /servers/1`.
    pub(crate) async fn delete_by_id(
        &self,
        of: &ApiCollection,
        object: &CloudObject,
    ) -> Result<Value, ApiError> {
        let path = format!("{}/{}", of.path, object.id);
        self.api().change(Method::DELETE, &path, None).await
    }

    /// The change as it is written.
    pub(crate) async fn change_as_written(&self, change: &ApiChange) -> Result<Value, ApiError> {
        let ApiChange { method, path, body } = change;
        let body = Some(body).filter(|body| !body.is_null());
        self.api().change(method.clone(), path, body).await
    }
}
