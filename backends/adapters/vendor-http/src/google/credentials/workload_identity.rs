//! Workload identity federation: a file or a URL provides an external identity provider's token (the subject token),
//! which Google's Security Token Service exchanges for an access token. The subject token changes, so it is reread.
//!
//! Sources: RFC 8693, and AIP-4117 (external account credentials).

use super::GoogleCredentials;
use crate::google::tokens::{one_off_client, request_token, token_client};
use crate::http::{ApiTimeouts, ExpiringToken, HttpRequest, TokenSource};
use quorate_adapter_contract::{BoxFuture, PreflightProblem, Secret};
use quorate_model::call::{ApiError, ErrorClass};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs;

const GRANT: &str = "urn:ietf:params:oauth:grant-type:token-exchange";
const ACCESS_TOKEN: &str = "urn:ietf:params:oauth:token-type:access_token";

/// The `credential_source` field. The fields of other kinds, such as `executable` and `environment_id`, are rejected.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SubjectSource {
    file: Option<String>,
    url: Option<String>,
    #[serde(default)]
    headers: BTreeMap<String, String>,
    #[serde(default)]
    format: Value,
}

/// Credentials of type `external_account`.
pub(super) struct WorkloadIdentity {
    /// The token exchange request, without the subject token.
    form: Vec<(&'static str, String)>,
    exchange_url: String,
    source: SubjectSource,
    timeouts: ApiTimeouts,
}

impl WorkloadIdentity {
    pub(super) fn new(
        credentials: &GoogleCredentials<'_>,
        scopes: &str,
        timeouts: ApiTimeouts,
    ) -> Result<Self, PreflightProblem> {
        let source = SubjectSource::deserialize(&credentials.fields["credential_source"]).ok();
        let is_supported = |it: &SubjectSource| {
            it.file.is_some() || (it.url.is_some() && it.format["type"] == "json")
        };
        let source = source
            .filter(is_supported)
            .ok_or_else(|| PreflightProblem {
                fix: "write the workload's token to a file and specify that file in \
                 `credential_source`, or set an access token in the provider's `credentials` or, \
                 without that field, in GOOGLE_OAUTH_ACCESS_TOKEN"
                    .to_owned(),
                ..credentials
                    .problem("get the workload's token neither from a file nor as JSON from a URL")
            })?;
        let exchange_url = credentials.url("token_url")?;
        // Only validates the URLs. Each token request creates its own client.
        for url in source.url.iter().chain([&exchange_url]) {
            token_client(url, Vec::new(), timeouts)?;
        }
        let mut form = vec![
            ("grant_type", GRANT.to_owned()),
            ("requested_token_type", ACCESS_TOKEN.to_owned()),
            ("audience", credentials.require("audience")?),
            (
                "subject_token_type",
                credentials.require("subject_token_type")?,
            ),
            ("scope", scopes.to_owned()),
        ];
        if let Ok(project) = credentials.require("workforce_pool_user_project") {
            form.push(("options", json!({"userProject": project}).to_string()));
        }
        Ok(Self {
            form,
            exchange_url,
            source,
            timeouts,
        })
    }

    /// Reads the subject token: a whole file, or a JSON field of a file or of a response.
    async fn subject_token(&self) -> Result<Secret, ApiError> {
        let SubjectSource {
            file,
            url,
            headers,
            format,
        } = &self.source;
        let origin = file.as_deref().unwrap_or("the URL in `credential_source`");
        let auth_error = |why: &str| ApiError::new(ErrorClass::Auth, format!("{origin}: {why}"));
        let content = if let Some(path) = file {
            let content =
                fs::read_to_string(path).map_err(|error| auth_error(&error.to_string()))?;
            if format["type"] != "json" {
                return Ok(Secret::new(content.trim()));
            }
            serde_json::from_str(&content).unwrap_or_default()
        } else {
            let headers: Vec<_> = headers
                .iter()
                .map(|(name, value)| (&**name, &**value))
                .collect();
            let request = HttpRequest {
                headers: &headers,
                action: Some("the request for the workload's token"),
                has_secret_response: true,
                ..HttpRequest::read("")
            };
            let url = url.as_deref().unwrap_or_default();
            one_off_client(url, self.secrets(), self.timeouts)?
                .send(request)
                .await?
                .body
        };
        let field = format["subject_token_field_name"].as_str();
        let token = content[field.unwrap_or_default()].as_str();
        token
            .map(Secret::new)
            .ok_or_else(|| auth_error("it has no token"))
    }

    async fn fetch_token(&self) -> Result<ExpiringToken, ApiError> {
        let subject = self.subject_token().await?;
        let form = self.form.iter().map(|(name, value)| (*name, &**value));
        let form: Vec<_> = form.chain([("subject_token", subject.reveal())]).collect();
        request_token(
            &one_off_client(&self.exchange_url, vec![subject.clone()], self.timeouts)?,
            &form,
        )
        .await
    }
}

impl TokenSource for WorkloadIdentity {
    fn fetch(&self) -> BoxFuture<'_, Result<ExpiringToken, ApiError>> {
        Box::pin(self.fetch_token())
    }

    /// Omits the subject token, which is only sent in the exchange request.
    fn secrets(&self) -> Vec<Secret> {
        let headers = self.source.headers.iter();
        let auth_headers = headers.filter(|(name, _)| name.eq_ignore_ascii_case("authorization"));
        let tokens = auth_headers.filter_map(|(_, value)| value.split_whitespace().next_back());
        tokens.map(Secret::new).collect()
    }
}
