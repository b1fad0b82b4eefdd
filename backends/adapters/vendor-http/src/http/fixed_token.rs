//! The client of providers whose API takes one token that never changes.

use quorate_providers::http::{ApiClient, ApiDialect, ApiTimeouts};
use quorate_providers::{PreflightProblem, ProviderInstance, Secret};

/// A client with the provider's token. Without an `endpoint` it uses the `vendor`'s own.
pub(super) fn token_client(
    site: &ProviderInstance,
    endpoint: Option<String>,
    vendor: &str,
    dialect: ApiDialect,
) -> Result<ApiClient, PreflightProblem> {
    let token = site.secret.as_ref().map(|secret| secret.reveal().trim());
    let Some(token) = token.filter(|token| !token.is_empty()) else {
        return Err(PreflightProblem {
            what: format!("{}: no token for {}", site.provider.name, dialect.vendor),
            fix: dialect.token_fix.to_owned(),
        });
    };
    let endpoint = endpoint.as_deref().unwrap_or(vendor);
    ApiClient::new(
        endpoint,
        Secret::new(token),
        dialect,
        ApiTimeouts::default(),
    )
}
