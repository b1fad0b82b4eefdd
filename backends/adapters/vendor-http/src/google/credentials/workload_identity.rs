//! Access tokens for a workload that another system knows: a file or a URL gives that system's token, and Google's
//! security token service exchanges it. The token is read each time, because it changes.
//!
//! Sources: RFC 8693, and AIP-4117 (external account credentials).

use super::GoogleCredentials;
use crate::google::tokens::{fetch, secret_client, token_client};
use crate::http::{ApiTimeouts, ExpiringToken, HttpRequest, TokenSource};
use quorate_adapter_contract::{BoxFuture, PreflightProblem, Secret};
use quorate_model::call::{ApiError, ErrorClass};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs;

const GRANT: &str = "urn:ietf:params:oauth:grant-type:token-exchange";
const ACCESS_TOKEN: &str = "urn:ietf:params:oauth:token-type:access_token";

/// `credential_source`. The fields of its other kinds, such as `executable` and `environment_id`, are refused.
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
    /// The request for the exchange, without the other system's token.
    form: Vec<(&'static str, String)>,
    /// Where the tokens are exchanged.
    exchange: String,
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
        let is_known = |it: &SubjectSource| {
            it.file.is_some() || (it.url.is_some() && it.format["type"] == "json")
        };
        let source = source.filter(is_known).ok_or_else(|| PreflightProblem {
            fix: "write the workload's token to a file and specify that file in \
                 `credential_source`, or set an access token in the provider's `credentials` or, \
                 without that field, in GOOGLE_OAUTH_ACCESS_TOKEN"
                .to_owned(),
            ..credentials
                .problem("get the workload's token neither from a file nor as JSON from a URL")
        })?;
        let exchange = credentials.url("token_url")?;
        for url in source.url.iter().chain([&exchange]) {
            token_client(url, Vec::new(), timeouts)?;
        }
        let mut form = vec![
            ("grant_type", GRANT.to_owned()),
            ("requested_token_type", ACCESS_TOKEN.to_owned()),
            ("audience", credentials.text("audience")?),
            (
                "subject_token_type",
                credentials.text("subject_token_type")?,
            ),
            ("scope", scopes.to_owned()),
        ];
        if let Ok(project) = credentials.text("workforce_pool_user_project") {
            form.push(("options", json!({"userProject": project}).to_string()));
        }
        Ok(Self {
            form,
            exchange,
            source,
            timeouts,
        })
    }

    /// The other system's token: a whole file, or a field of a file or of an answer.
    async fn subject_token(&self) -> Result<Secret, ApiError> {
        let SubjectSource {
            file,
            url,
            headers,
            format,
        } = &self.source;
        let place = file.as_deref().unwrap_or("the URL in `credential_source`");
        let wrong = |why: &str| ApiError::new(ErrorClass::Auth, format!("{place}: {why}"));
        let content = if let Some(path) = file {
            let content = fs::read_to_string(path).map_err(|error| wrong(&error.to_string()))?;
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
                is_secret: true,
                ..HttpRequest::read("")
            };
            let url = url.as_deref().unwrap_or_default();
            secret_client(url, self.secrets(), self.timeouts)?
                .send(request)
                .await?
                .body
        };
        let field = format["subject_token_field_name"].as_str();
        let token = content[field.unwrap_or_default()].as_str();
        token
            .map(Secret::new)
            .ok_or_else(|| wrong("it has no token"))
    }

    async fn fetch_token(&self) -> Result<ExpiringToken, ApiError> {
        let subject = self.subject_token().await?;
        let form = self.form.iter().map(|(name, value)| (*name, &**value));
        let form: Vec<_> = form.chain([("subject_token", subject.reveal())]).collect();
        fetch(
            &secret_client(&self.exchange, vec![subject.clone()], self.timeouts)?,
            &form,
        )
        .await
    }
}

impl TokenSource for WorkloadIdentity {
    fn fetch(&self) -> BoxFuture<'_, Result<ExpiringToken, ApiError>> {
        Box::pin(self.fetch_token())
    }

    /// The other system's token is sent only where it is exchanged.
    fn secrets(&self) -> Vec<Secret> {
        let headers = self.source.headers.iter();
        let proofs = headers.filter(|(name, _)| name.eq_ignore_ascii_case("authorization"));
        let tokens = proofs.filter_map(|(_, value)| value.split_whitespace().next_back());
        tokens.map(Secret::new).collect()
    }
}
