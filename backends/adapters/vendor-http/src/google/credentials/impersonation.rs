//! Access tokens of a service account that another identity impersonates.
//!
//! Source: `generateAccessToken` of the IAM Service Account Credentials API.

use super::GoogleCredentials;
use crate::google::dialect;
use crate::http::{
    ApiBody, ApiClient, ApiDialect, ApiTimeouts, ExpiringToken, HttpRequest, SecretsInBody,
    TokenSource,
};
use quorate_adapter_contract::{BoxFuture, PreflightProblem, Secret};
use quorate_model::call::{ApiError, ErrorClass};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

/// The credentials field with the URL that issues the service account's tokens.
pub(super) const URL_FIELD: &str = "service_account_impersonation_url";

/// The scope of a token that is only used to impersonate a service account.
pub(super) const PLATFORM_SCOPE: &str = "https://www.googleapis.com/auth/cloud-platform";

/// The IAM service reports errors in the format of Google's APIs, and not in that of OAuth.
const DIALECT: ApiDialect = ApiDialect {
    vendor: "Google's IAM service",
    token_fix: "grant your identity the role iam.serviceAccountTokenCreator on the service account \
         (iam.workloadIdentityUser for a federated identity), and enable iamcredentials.googleapis.com",
    ..dialect::DIALECT
};

fn client(
    url: &str,
    secrets: Vec<Secret>,
    timeouts: ApiTimeouts,
) -> Result<ApiClient, PreflightProblem> {
    ApiClient::authorized(url, Arc::new(SecretsInBody(secrets)), DIALECT, timeouts)
}

pub(super) struct Impersonation {
    source: Box<dyn TokenSource>,
    url: String,
    request: Value,
    lifetime: Duration,
    timeouts: ApiTimeouts,
}

impl Impersonation {
    /// `source` must provide tokens with the scope [`PLATFORM_SCOPE`].
    pub(super) fn new(
        source: Box<dyn TokenSource>,
        credentials: &GoogleCredentials<'_>,
        timeouts: ApiTimeouts,
    ) -> Result<Self, PreflightProblem> {
        let url = credentials.url(URL_FIELD)?;
        // Only validates the URL. Each token request creates its own client.
        client(&url, Vec::new(), timeouts)?;
        let fields = &credentials.fields;
        let seconds = fields["service_account_impersonation"]["token_lifetime_seconds"].as_u64();
        let seconds = seconds.unwrap_or(3_600);
        let scopes: Vec<_> = credentials.scopes.split(' ').collect();
        let mut request = json!({"scope": scopes, "lifetime": format!("{seconds}s")});
        if fields["delegates"].is_array() {
            request["delegates"] = fields["delegates"].clone();
        }
        Ok(Self {
            source,
            url,
            request,
            lifetime: Duration::from_secs(seconds),
            timeouts,
        })
    }

    async fn fetch_token(&self) -> Result<ExpiringToken, ApiError> {
        let source_token = self.source.fetch().await?.token;
        let bearer = format!("Bearer {}", source_token.reveal());
        let request = HttpRequest {
            headers: &[("authorization", bearer.as_str())],
            action: Some("the request for a service account's token"),
            ..HttpRequest::read_by_post("", ApiBody::Json(&self.request))
        };
        let client = client(&self.url, vec![source_token], self.timeouts);
        let client = client.map_err(|it| ApiError::new(ErrorClass::Invalid, it.what))?;
        let response = client.send(request).await?.body;
        let token = response["accessToken"].as_str().ok_or_else(|| {
            let detail = "Google's IAM service returned no token";
            ApiError::new(ErrorClass::Invalid, detail)
        })?;
        Ok(ExpiringToken {
            token: Secret::new(token),
            valid_for: self.lifetime,
        })
    }
}

impl TokenSource for Impersonation {
    fn fetch(&self) -> BoxFuture<'_, Result<ExpiringToken, ApiError>> {
        Box::pin(self.fetch_token())
    }

    fn secrets(&self) -> Vec<Secret> {
        self.source.secrets()
    }
}
