//! CloudRift's credentials: an API key, and optionally the team that owns the machines.

use super::protocol::{DIALECT, ENDPOINT, VERSION, check_version};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance, Secret};
use quorate_vendor_http::UserEnvironment;
use quorate_vendor_http::http::{ApiClient, ApiTimeouts, SecretsInBody, WithHeader};
use reqwest::header::{HeaderName, HeaderValue};
use serde::Deserialize;
use serde_json::json;
use std::sync::Arc;

/// The credentials in JSON. Unknown fields are errors, because a misspelled `teamid` would select the personal account.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Credentials {
    token: String,
    teamid: Option<String>,
}

/// Reads credentials from the environment variables of the vendor's tools and of the Terraform provider.
pub(super) fn from_environment(user: &UserEnvironment) -> Option<String> {
    let token = user.first_var(&["CLOUDRIFT_API_KEY", "CLOUDRIFT_TOKEN"])?;
    let team = user.first_var(&["CLOUDRIFT_TEAM_ID"]);
    Some(json!({"token": token, "teamid": team}).to_string())
}

/// Returns the client and the team.
pub(super) fn connect(
    instance: &ProviderInstance,
    endpoint: Option<String>,
    timeouts: ApiTimeouts,
) -> Result<(ApiClient, Option<String>), PreflightProblem> {
    check_version(&VERSION)?;
    let problem = |what: &str, fix: &str| PreflightProblem {
        what: format!("{}: {what}", instance.provider.name),
        fix: fix.to_owned(),
    };
    let malformed = || {
        problem(
            "the credentials for CloudRift are malformed",
            r#"use only the API key, or {"token": "KEY", "teamid": "ID"}"#,
        )
    };
    let text = instance.secret.as_ref().map_or("", Secret::reveal);
    let text = text.trim_start_matches('\u{feff}').trim();
    let credentials: Credentials = if text.starts_with('{') {
        // Discard the parser's error message, because it can quote the API key.
        serde_json::from_str(text).map_err(|_| malformed())?
    } else {
        Credentials {
            token: text.to_owned(),
            teamid: None,
        }
    };
    let token = credentials.token.trim();
    if token.is_empty() {
        return Err(problem("no API key for CloudRift", DIALECT.token_fix));
    }
    let mut value = HeaderValue::from_str(token).map_err(|_| malformed())?;
    value.set_sensitive(true);
    let authorization = WithHeader {
        name: HeaderName::from_static("x-api-key"),
        value,
        // `SecretsInBody` keeps the key out of logs and errors.
        inner: Arc::new(SecretsInBody(vec![Secret::new(token)])),
    };
    let endpoint = endpoint.as_deref().unwrap_or(ENDPOINT);
    let api = ApiClient::authorized(endpoint, Arc::new(authorization), DIALECT, timeouts)?;
    let team = credentials.teamid.map(|id| id.trim().to_lowercase());
    Ok((api, team.filter(|id| !id.is_empty())))
}
