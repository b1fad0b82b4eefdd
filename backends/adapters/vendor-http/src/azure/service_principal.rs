//! Fetches a service principal's tokens from Microsoft's token service. The principal authenticates with a secret, or
//! with a token from another identity provider that Azure trusts (workload identity federation).

use super::dialect::DIALECT;
use crate::http::{
    ApiBody, ApiClient, ApiTimeouts, ExpiringToken, HttpRequest, SecretsInBody, TokenSource,
};
use quorate_adapter_contract::{BoxFuture, PreflightProblem, Secret};
use quorate_model::call::{ApiError, ErrorClass};
use serde_json::Value;
use std::path::PathBuf;
use std::sync::Arc;

/// The assertion type of a token that is used instead of a secret (RFC 7523).
const ASSERTION_TYPE: &str = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";

/// How a service principal authenticates.
pub(super) enum PrincipalCredential {
    /// With a client secret.
    Secret(Secret),
    /// With the token in this file, which another program renews.
    TokenFile(PathBuf),
}

/// Fetches the tokens of a service principal.
pub(super) struct ServicePrincipal {
    api: ApiClient,
    path: String,
    form: Vec<(String, String)>,
    credential: PrincipalCredential,
}

fn pair(name: &str, value: &str) -> (String, String) {
    (name.to_owned(), value.to_owned())
}

impl ServicePrincipal {
    /// `authority` is the URL of the token service, and `resource` is the URL of the API that the tokens are for.
    pub(super) fn new(
        tenant: &str,
        client_id: &str,
        credential: PrincipalCredential,
        authority: &str,
        resource: &str,
        timeouts: ApiTimeouts,
    ) -> Result<Self, PreflightProblem> {
        let secrets = match &credential {
            PrincipalCredential::Secret(secret) => vec![secret.clone()],
            PrincipalCredential::TokenFile(_) => Vec::new(),
        };
        let redactor = Arc::new(SecretsInBody(secrets));
        // AZURE_AUTHORITY_HOST is often a bare host name.
        let authority = if authority.contains("://") {
            authority.to_owned()
        } else {
            format!("https://{authority}")
        };
        Ok(Self {
            api: ApiClient::authorized(&authority, redactor, DIALECT, timeouts)?,
            path: format!("/{tenant}/oauth2/v2.0/token"),
            form: vec![
                pair("grant_type", "client_credentials"),
                pair("client_id", client_id),
                pair("scope", &format!("{resource}/.default")),
            ],
            credential,
        })
    }

    /// Builds the form of a token request, including the credential.
    async fn token_form(&self) -> Result<Vec<(String, String)>, ApiError> {
        let mut form = self.form.clone();
        match &self.credential {
            PrincipalCredential::Secret(secret) => {
                form.push(pair("client_secret", secret.reveal()))
            }
            PrincipalCredential::TokenFile(path) => {
                let token = tokio::fs::read_to_string(path).await.map_err(|error| {
                    let detail = format!("Azure: {}: {error}", path.display());
                    ApiError::new(ErrorClass::Auth, detail)
                })?;
                form.push(pair("client_assertion_type", ASSERTION_TYPE));
                form.push(pair("client_assertion", token.trim()));
            }
        }
        Ok(form)
    }
}

impl TokenSource for ServicePrincipal {
    fn fetch(&self) -> BoxFuture<'_, Result<ExpiringToken, ApiError>> {
        Box::pin(async move {
            let form = self.token_form().await?;
            let request = HttpRequest {
                action: Some("the request for a token"),
                ..HttpRequest::read_by_post(&self.path, ApiBody::Form(&form))
            };
            expiring_token(&self.api.send(request).await?.body)
        })
    }

    fn secrets(&self) -> Vec<Secret> {
        match &self.credential {
            PrincipalCredential::Secret(secret) => vec![secret.clone()],
            PrincipalCredential::TokenFile(_) => Vec::new(),
        }
    }
}

/// Extracts the access token from a response.
pub(super) fn expiring_token(response: &Value) -> Result<ExpiringToken, ApiError> {
    let Some(token) = response["access_token"].as_str() else {
        let detail = "Azure: the token service returned no token";
        return Err(ApiError::new(ErrorClass::Invalid, detail));
    };
    Ok(ExpiringToken {
        token: Secret::new(token),
        valid_for: ExpiringToken::lifetime(response),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_testing::fake_server::{FakeHttpServer, FakeReaction, ReceivedRequest};
    use serde_json::json;
    use std::time::Duration;

    #[tokio::test]
    async fn a_token_file_is_read_for_each_token() {
        let fake = FakeHttpServer::start(|_: &ReceivedRequest| {
            FakeReaction::json(200, &json!({"access_token": "a", "expires_in": 3_599}))
        })
        .await;
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("token");
        let credential = PrincipalCredential::TokenFile(file.clone());
        let (url, timeouts) = (fake.url(), ApiTimeouts::default());
        let resource = "https://management.azure.com";
        let source = ServicePrincipal::new("t", "c", credential, &url, resource, timeouts);
        let source = source.unwrap_or_else(|problem| panic!("{problem:?}"));
        assert_eq!(source.fetch().await.unwrap_err().class, ErrorClass::Auth);
        for token in ["first", "second"] {
            std::fs::write(&file, format!("{token}\n")).unwrap();
            source.fetch().await.unwrap();
        }
        let requests = fake.requests();
        assert_eq!(requests.len(), 2);
        assert_eq!(requests[0].path, "/v1/t/oauth2/v2.0/token");
        assert!(requests[0].text.contains("client_assertion=first"));
        assert!(requests[1].text.ends_with("client_assertion=second"));
        assert!(requests[1].text.contains("management.azure.com%2F.default"));
    }

    #[test]
    fn tokens_have_a_lifetime() {
        for seconds in [json!(3_599), json!("3599")] {
            let response = json!({"access_token": "a", "expires_in": seconds});
            let token = expiring_token(&response).unwrap();
            assert_eq!(token.valid_for, Duration::from_secs(3_599));
        }
        let short = expiring_token(&json!({"access_token": "a"})).unwrap();
        assert_eq!(short.valid_for, Duration::from_secs(300));
        assert!(expiring_token(&json!({"expires_in": 3_599})).is_err());
    }
}
