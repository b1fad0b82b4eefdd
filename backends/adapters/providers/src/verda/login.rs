//! Finds Verda's client credentials, and exchanges them for access tokens.

use super::api::{DIALECT, ENDPOINT};
use quorate_adapter_contract::{BoxFuture, PreflightProblem, ProviderInstance, Secret};
use quorate_model::call::ApiError;
use quorate_vendor_http::http::{
    ApiBody, ApiClient, ApiTimeouts, ExpiringToken, FetchedToken, HttpRequest, SecretsInBody,
    TokenSource, typed_field,
};
use quorate_vendor_http::{UserEnvironment, ini};
use reqwest::header::AUTHORIZATION;
use serde::Deserialize;
use serde_json::json;
use std::fs;
use std::sync::Arc;

/// The fields have the names that Claudie's Secret uses.
#[derive(Deserialize)]
struct ClientCredentials {
    #[serde(alias = "client_id")]
    clientid: String,
    #[serde(alias = "client_secret")]
    clientsecret: String,
    #[serde(alias = "base_url")]
    baseurl: Option<String>,
}

const FORMAT_FIX: &str = "use a JSON object with `clientid` and `clientsecret`, or a profile with \
     `verda_client_id` and `verda_client_secret`; VERDA_PROFILE selects the profile";

/// Returns the credentials as JSON: from the text that the manifest names, from the environment, or
/// from the file of Verda's CLI.
pub(super) fn find_credentials(
    configured: Option<String>,
    user: &UserEnvironment,
) -> Result<Option<String>, PreflightProblem> {
    let variables = ["VERDA_CLIENT_ID", "VERDA_CLIENT_SECRET"].map(|name| user.first_var(&[name]));
    let text = match (configured, variables) {
        (Some(text), _) => Some(text),
        (None, [Some(id), Some(secret)]) => {
            Some(json!({"clientid": id, "clientsecret": secret}).to_string())
        }
        (None, [None, None]) => {
            let text = ini::read_file(user, "VERDA_SHARED_CREDENTIALS_FILE", ".verda/credentials");
            Some(text).filter(|text| !text.is_empty())
        }
        (None, _) => {
            let what = "only one of VERDA_CLIENT_ID and VERDA_CLIENT_SECRET is set";
            return Err(PreflightProblem::new(
                what,
                "set both variables, or neither",
            ));
        }
    };
    let Some(text) = text else { return Ok(None) };
    let text = text.trim_start_matches('\u{feff}').trim();
    if text.starts_with('{') {
        Ok(Some(text.to_owned()))
    } else {
        profile_json(text, &profile_name(user)).map(Some)
    }
}

fn unquoted(value: &str) -> &str {
    value.trim().trim_matches(['"', '\'', '`'])
}

/// Returns the profile from the environment, or the one that `verda auth use` has selected.
fn profile_name(user: &UserEnvironment) -> String {
    let selected = || {
        let text = fs::read_to_string(user.home.as_ref()?.join(".verda/config.yaml")).ok()?;
        let name = text
            .lines()
            .find_map(|it| it.trim().strip_prefix("profile:"))?;
        Some(unquoted(name).to_owned())
    };
    let name = user.first_var(&["VERDA_PROFILE"]).or_else(selected);
    name.unwrap_or_else(|| "default".to_owned())
}

fn profile_json(text: &str, name: &str) -> Result<String, PreflightProblem> {
    let settings = ini::section(text, |header| header == name).unwrap_or_default();
    let keys = ["verda_client_id", "verda_client_secret", "verda_base_url"];
    let [Some(id), Some(secret), url] = keys.map(|key| settings.get(key).map(|it| unquoted(it)))
    else {
        let what = format!("the credentials for Verda have no complete profile `{name}`");
        return Err(PreflightProblem::new(what, FORMAT_FIX));
    };
    Ok(json!({"clientid": id, "clientsecret": secret, "baseurl": url}).to_string())
}

/// Returns a client that logs in on its first request. `endpoint` overrides the URL in the credentials.
pub(super) fn client(
    instance: &ProviderInstance,
    endpoint: Option<String>,
    timeouts: ApiTimeouts,
) -> Result<ApiClient, PreflightProblem> {
    let name = &instance.provider.name;
    let Some(text) = &instance.secret else {
        let what = format!("{name}: no credentials for Verda");
        return Err(PreflightProblem::new(what, DIALECT.token_fix));
    };
    // Discard the parser's error message, because it could quote the secret.
    let Ok(credentials) = serde_json::from_str::<ClientCredentials>(text.reveal()) else {
        let what = format!("{name}: the credentials for Verda are malformed or incomplete");
        return Err(PreflightProblem::new(what, FORMAT_FIX));
    };
    let endpoint = endpoint.or(credentials.baseurl).filter(|it| !it.is_empty());
    let endpoint = endpoint.as_deref().unwrap_or(ENDPOINT).trim();
    let secret = Secret::new(credentials.clientsecret.trim());
    let redactor = Arc::new(SecretsInBody(vec![secret.clone()]));
    let login = VerdaLogin {
        api: ApiClient::authorized(endpoint, redactor, DIALECT, timeouts)?,
        client_id: credentials.clientid.trim().to_owned(),
        secret,
    };
    let tokens = Arc::new(FetchedToken::new(login, AUTHORIZATION, "Bearer "));
    ApiClient::authorized(endpoint, tokens, DIALECT, timeouts)
}

struct VerdaLogin {
    api: ApiClient,
    client_id: String,
    secret: Secret,
}

impl TokenSource for VerdaLogin {
    fn fetch(&self) -> BoxFuture<'_, Result<ExpiringToken, ApiError>> {
        Box::pin(async move {
            let body = json!({
                "grant_type": "client_credentials",
                "client_id": self.client_id,
                "client_secret": self.secret.reveal(),
            });
            let request = HttpRequest {
                has_secret_response: true,
                ..HttpRequest::read_by_post("/oauth2/token", ApiBody::Json(&body))
            };
            let response = self.api.send(request).await?.body;
            Ok(ExpiringToken {
                token: Secret::new(typed_field::<String>(&response, "access_token")?),
                valid_for: ExpiringToken::lifetime(&response),
            })
        })
    }

    fn secrets(&self) -> Vec<Secret> {
        vec![self.secret.clone()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_selected_profile_is_read_from_a_file_saved_on_windows() {
        let home = tempfile::tempdir().unwrap();
        let dir = home.path().join(".verda");
        fs::create_dir(&dir).unwrap();
        let text = "\u{feff}[default]\r\nverda_client_id = a\r\nverda_client_secret = b=\r\n\
            [work]\r\nverda_client_id=c\r\nverda_client_secret=\"d\"\r\nverda_base_url=http://localhost\r\n";
        fs::write(dir.join("credentials"), text).unwrap();
        let user = UserEnvironment {
            home: Some(home.path().to_owned()),
            ..UserEnvironment::default()
        };
        let found = || {
            let text = find_credentials(None, &user).unwrap().unwrap();
            let it: ClientCredentials = serde_json::from_str(&text).unwrap();
            [it.clientid, it.clientsecret, it.baseurl.unwrap_or_default()]
        };
        assert_eq!(found(), ["a", "b=", ""]);
        fs::write(dir.join("config.yaml"), "auth:\n  profile: work\n").unwrap();
        assert_eq!(found(), ["c", "d", "http://localhost"]);
    }
}
