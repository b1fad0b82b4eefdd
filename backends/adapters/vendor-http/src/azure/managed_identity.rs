//! Tokens of the managed identity of the Azure machine that this program runs on. Used only if the credentials name a
//! managed identity.

use super::service_principal::expiring_token;
use crate::http::{ExpiringToken, TokenSource};
use quorate_adapter_contract::{BoxFuture, Secret};
use quorate_model::call::{ApiError, ErrorClass};
use reqwest::{Client, StatusCode, Url};
use serde_json::Value;
use std::time::Duration;

/// The token endpoint of Azure's instance metadata service, which is reachable only from the machine itself.
const METADATA_URL: &str = "http://169.254.169.254/metadata/identity/oauth2/token";

/// The name of the system-assigned identity. User-assigned identities have a client ID instead.
const SYSTEM_IDENTITY: &str = "system";

/// Fetches tokens from the machine's metadata server.
pub(super) struct ManagedIdentity {
    url: Url,
}

impl ManagedIdentity {
    /// `identity` is `system`, or the client ID of a user-assigned identity.
    pub(super) fn new(identity: &str, resource: &str) -> Self {
        let mut url = Url::parse(METADATA_URL).expect("a constant");
        let resource = format!("{resource}/");
        let mut query = url.query_pairs_mut();
        query.append_pair("api-version", "2018-02-01");
        query.append_pair("resource", &resource);
        if identity != SYSTEM_IDENTITY {
            query.append_pair("client_id", identity);
        }
        drop(query);
        Self { url }
    }

    async fn request_token(&self) -> Result<Value, reqwest::Error> {
        let client = Client::builder()
            .no_proxy()
            .timeout(Duration::from_secs(10));
        let request = client.build()?.get(self.url.clone());
        let response = request.header("metadata", "true").send().await?;
        response.error_for_status()?.json().await
    }
}

impl TokenSource for ManagedIdentity {
    fn fetch(&self) -> BoxFuture<'_, Result<ExpiringToken, ApiError>> {
        Box::pin(async move {
            let response = self.request_token().await.map_err(|error| {
                // The server responds with 400 if the machine has no such identity.
                let class = match error.status() {
                    Some(StatusCode::BAD_REQUEST | StatusCode::FORBIDDEN) => ErrorClass::Auth,
                    Some(_) | None => ErrorClass::Retryable,
                };
                let why = error.without_url();
                let detail = format!("Azure: no token for the managed identity: {why}");
                ApiError::new(class, detail)
            })?;
            expiring_token(&response)
        })
    }

    fn secrets(&self) -> Vec<Secret> {
        Vec::new()
    }
}
