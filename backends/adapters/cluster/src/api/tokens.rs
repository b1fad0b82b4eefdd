//! Deletes the bootstrap token of a finished join.

use super::error::unless_missing;
use super::resource_client::ResourceClient;
use crate::ClusterAccess;
use crate::access::PublicAddresses;
use k8s_openapi::api::core::v1::Secret;
use quorate_hosts::JobRunner;
use quorate_model::call::ApiError;
use std::time::Duration;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The total timeout, including the search for an API server.
const DELETE_TIMEOUT: Duration = Duration::from_secs(10);

impl<R: JobRunner> ClusterAccess<R> {
    /// Deletes a token, with which other machines could join for the rest of its 30-minute lifetime. Because the token
    /// expires anyway, a failure here does not fail the join.
    pub(crate) async fn delete_token(&self, addresses: &PublicAddresses, token: &str) {
        let deletion = self.try_delete_token(addresses, token);
        match tokio::time::timeout(DELETE_TIMEOUT, deletion).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::debug!(%error, "cannot delete the bootstrap token"),
            Err(_) => tracing::debug!("timed out deleting the bootstrap token"),
        }
    }

    async fn try_delete_token(
        &self,
        addresses: &PublicAddresses,
        token: &str,
    ) -> Result<(), ApiError> {
        let (id, _) = token.split_once('.').unwrap_or((token, ""));
        let name = format!("bootstrap-token-{id}");
        let client = self.api(addresses).await?;
        let secrets = ResourceClient::<Secret>::namespaced(&client, "kube-system", REQUEST_TIMEOUT);
        unless_missing(secrets.delete(&name).await).map(drop)
    }
}
