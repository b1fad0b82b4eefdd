//! The client for providers whose API uses one static token.

use super::{ApiClient, ApiDialect, ApiTimeouts};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance, Secret};

/// Returns a client that sends the provider's token to `endpoint`, or else to `default_endpoint`.
///
/// # Errors
/// The token is missing or malformed, or the endpoint is not a URL.
pub fn token_client(
    instance: &ProviderInstance,
    endpoint: Option<String>,
    default_endpoint: &str,
    dialect: ApiDialect,
    timeouts: ApiTimeouts,
) -> Result<ApiClient, PreflightProblem> {
    let token = instance
        .secret
        .as_ref()
        .map(|secret| secret.reveal().trim());
    let Some(token) = token.filter(|token| !token.is_empty()) else {
        return Err(PreflightProblem {
            what: format!(
                "{}: no token for {}",
                instance.provider.name, dialect.vendor
            ),
            fix: dialect.token_fix.to_owned(),
        });
    };
    let endpoint = endpoint.as_deref().unwrap_or(default_endpoint);
    ApiClient::new(endpoint, Secret::new(token), dialect, timeouts)
}
