//! The default requests, for vendors that have a conventional REST API with collections.

use super::{ApiChange, ApiCollection, CloudAdapter, CloudObject, VendorApi};
use quorate_model::call::ApiError;
use reqwest::Method;
use serde::de::DeserializeOwned;
use serde_json::Value;

impl<V: VendorApi> CloudAdapter<V> {
    /// Lists a collection with all its pages, as in `GET /servers?...`.
    pub(crate) async fn list_by_get<T: DeserializeOwned>(
        &self,
        collection: &ApiCollection,
        query: &[(String, String)],
    ) -> Result<Vec<T>, ApiError> {
        let page_size = [("per_page", V::PER_PAGE)];
        let query = query.iter().map(|(name, value)| (&**name, &**value));
        let query: Vec<_> = query.chain(page_size).collect();
        self.api()
            .list(collection.path, &query, collection.plural)
            .await
    }

    /// Creates an object, as in `POST /servers`.
    pub(super) async fn create_by_post(
        &self,
        collection: &ApiCollection,
        body: &Value,
    ) -> Result<Value, ApiError> {
        self.api()
            .change(Method::POST, collection.path, Some(body))
            .await
    }

    /// Deletes an object, as in `DELETE /servers/1`.
    pub(crate) async fn delete_by_id(
        &self,
        collection: &ApiCollection,
        object: &CloudObject,
    ) -> Result<Value, ApiError> {
        let path = format!("{}/{}", collection.path, object.id);
        self.api().change(Method::DELETE, &path, None).await
    }

    /// Sends the change without modifying it.
    pub(crate) async fn change_as_written(&self, change: &ApiChange) -> Result<Value, ApiError> {
        let ApiChange { method, path, body } = change;
        let body = Some(body).filter(|body| !body.is_null());
        self.api().change(method.clone(), path, body).await
    }
}
