//! Finds credentials as Google's own tools do: a service account key file, application default credentials, or an
//! access token.
//!
//! The credentials stay in the vendor's format, a JSON object, with the project added as `project_id` if it is missing.
//! The metadata server of a Google Cloud machine is never queried.

mod impersonation;
mod workload_identity;

use super::tokens::{SCOPES, ServiceAccount, TOKEN_URI, UserAccount, token_client};
use super::{DIALECT, host};
use crate::UserEnvironment;
use crate::http::{ApiTimeouts, Authorize, BearerToken, FetchedToken, TokenSource, WithHeader};
use impersonation::{Impersonation, PLATFORM_SCOPE, URL_FIELD};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance, Secret};
use reqwest::header::{AUTHORIZATION, HeaderName, HeaderValue};
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use workload_identity::WorkloadIdentity;

/// A project, and the authorization for requests to it.
pub struct GoogleAccount {
    /// The project ID.
    pub project: String,
    /// Authorizes requests to Compute Engine and Cloud DNS.
    pub authorization: Arc<dyn Authorize>,
}

const PROJECT_VARIABLES: [&str; 4] = [
    "GOOGLE_CLOUD_PROJECT",
    "GCLOUD_PROJECT",
    "GOOGLE_PROJECT",
    "CLOUDSDK_CORE_PROJECT",
];

const PROJECT_FIX: &str =
    "set it in GOOGLE_CLOUD_PROJECT, or as `project_id` in the credentials file";

/// The field that names the project which is billed for requests. It does not determine where resources are.
const QUOTA_PROJECT: &str = "quota_project_id";

/// Returns the credentials with their project. `configured` is the secret that the manifest refers to. Its project
/// takes precedence over the environment's, because each provider may use a different project.
///
/// # Errors
/// The credentials are incomplete or cannot be read.
pub fn credentials(
    configured: Option<String>,
    user: &UserEnvironment,
) -> Result<Option<String>, PreflightProblem> {
    let is_configured = configured.is_some();
    let Some(text) = configured.map_or_else(|| default_credentials(user), |text| Ok(Some(text)))?
    else {
        return Ok(None);
    };
    let mut credentials = parse(&text)?;
    let in_file = credentials["project_id"].as_str().map(str::to_owned);
    let in_env = user.first_var(&PROJECT_VARIABLES);
    let project = if is_configured {
        in_file.or(in_env)
    } else {
        in_env.or(in_file)
    };
    let project = project.or_else(|| gcloud_project(user));
    if let Some(project) = project {
        credentials["project_id"] = json!(project);
    }
    if let Some(quota) = quota_project(&credentials, user) {
        credentials[QUOTA_PROJECT] = json!(quota);
    } else if let Some(fields) = credentials.as_object_mut() {
        fields.remove(QUOTA_PROJECT);
    }
    Ok(Some(credentials.to_string()))
}

/// Returns the quota project that google-auth would use with these credentials.
fn quota_project(credentials: &Value, user: &UserEnvironment) -> Option<String> {
    let in_env = user.first_var(&["GOOGLE_CLOUD_QUOTA_PROJECT"]);
    let in_file = credentials[QUOTA_PROJECT].as_str().map(str::to_owned);
    match credentials["type"].as_str()? {
        "authorized_user" | "external_account" | "impersonated_service_account" => {
            in_env.or(in_file)
        }
        "service_account" => in_env,
        _ => None,
    }
}

/// Parses credentials. A text that is not a JSON object is an access token.
fn parse(text: &str) -> Result<Value, PreflightProblem> {
    let text = text.trim();
    if !text.starts_with('{') {
        return Ok(json!({"type": "access_token", "token": text}));
    }
    // The parser's error might quote part of the key.
    serde_json::from_str(text).map_err(|_| {
        let what = "the credentials for Google Cloud are not valid JSON".to_owned();
        PreflightProblem::new(what, DIALECT.token_fix)
    })
}

/// Returns an access token from the variable that Terraform reads, or else the application default credentials.
fn default_credentials(user: &UserEnvironment) -> Result<Option<String>, PreflightProblem> {
    if let Some(token) = user.first_var(&["GOOGLE_OAUTH_ACCESS_TOKEN"]) {
        return Ok(Some(token));
    }
    if let Some(path) = user.first_var(&["GOOGLE_APPLICATION_CREDENTIALS"]) {
        let text = fs::read_to_string(&path).map_err(|error| {
            let what = format!("GOOGLE_APPLICATION_CREDENTIALS names {path}: {error}");
            PreflightProblem::new(what, DIALECT.token_fix)
        })?;
        return Ok(Some(text));
    }
    let file = gcloud_dir(user).map(|it| it.join("application_default_credentials.json"));
    Ok(file.and_then(|file| fs::read_to_string(file).ok()))
}

fn gcloud_dir(user: &UserEnvironment) -> Option<PathBuf> {
    let in_env = user.first_var(&["CLOUDSDK_CONFIG"]).map(PathBuf::from);
    in_env.or_else(|| Some(user.home.as_ref()?.join(".config/gcloud")))
}

/// Returns the project that `gcloud config set project` has stored.
fn gcloud_project(user: &UserEnvironment) -> Option<String> {
    let dir = gcloud_dir(user)?;
    let active = user.first_var(&["CLOUDSDK_ACTIVE_CONFIG_NAME"]);
    let active = active.or_else(|| fs::read_to_string(dir.join("active_config")).ok());
    let active = active.unwrap_or_else(|| "default".to_owned());
    let file = format!("configurations/config_{}", active.trim());
    project_in(&dir.join(file))
}

fn project_in(configuration: &Path) -> Option<String> {
    let text = fs::read_to_string(configuration).ok()?;
    let lines = text.lines().map(str::trim);
    let core = lines.skip_while(|line| *line != "[core]").skip(1);
    let mut core = core.take_while(|line| !line.starts_with('['));
    core.find_map(|line| {
        let (name, value) = line.split_once('=')?;
        (name.trim() == "project").then(|| value.trim().to_owned())
    })
}

/// Returns the account of a provider instance, for an API at `endpoint`. Sends no request.
///
/// # Errors
/// The credentials are missing, incomplete or of an unknown type, or no project is known.
pub fn account(
    instance: &ProviderInstance,
    endpoint: Option<&str>,
    timeouts: ApiTimeouts,
) -> Result<GoogleAccount, PreflightProblem> {
    account_with_scopes(instance, endpoint, timeouts, SCOPES)
}

/// Like [`account`], with the OAuth scopes of other APIs.
///
/// # Errors
/// The credentials are incomplete or cannot be read.
pub fn account_with_scopes(
    instance: &ProviderInstance,
    endpoint: Option<&str>,
    timeouts: ApiTimeouts,
    scopes: &'static str,
) -> Result<GoogleAccount, PreflightProblem> {
    let provider = &instance.provider.name;
    let secret = instance.secret.as_ref();
    let secret = secret.map_or("", |secret| secret.reveal().trim());
    if secret.is_empty() {
        let what = format!("{provider}: no credentials for Google Cloud");
        return Err(PreflightProblem::new(what, DIALECT.token_fix));
    }
    let credentials = GoogleCredentials {
        provider,
        fields: parse(secret)?,
        scopes,
        simulated_endpoint: endpoint.filter(|endpoint| endpoint.starts_with("http://")),
    };
    let no_project = |_| {
        PreflightProblem::new(
            format!("{provider}: no project is set for Google Cloud"),
            PROJECT_FIX,
        )
    };
    Ok(GoogleAccount {
        authorization: credentials.authorization(timeouts)?,
        project: credentials.require("project_id").map_err(no_project)?,
    })
}

/// The credentials of one provider.
struct GoogleCredentials<'a> {
    provider: &'a str,
    fields: Value,
    /// The OAuth scopes of the access tokens.
    scopes: &'static str,
    /// The endpoint, if it uses plain HTTP and is therefore a simulated Google Cloud on this machine. The simulation
    /// also issues tokens, so that no request leaves the simulation.
    simulated_endpoint: Option<&'a str>,
}

impl GoogleCredentials<'_> {
    fn problem(&self, what: &str) -> PreflightProblem {
        let provider = self.provider;
        let what = format!("{provider}: the credentials for Google Cloud {what}");
        PreflightProblem::new(what, DIALECT.token_fix)
    }

    /// Returns a required field.
    fn require(&self, field: &str) -> Result<String, PreflightProblem> {
        let text = self.fields[field].as_str().filter(|text| !text.is_empty());
        text.map(str::to_owned)
            .ok_or_else(|| self.problem(&format!("have no `{field}`")))
    }

    /// Returns a field with a URL that tokens are sent to. In a simulation, the URL must not be a real server.
    fn url(&self, field: &str) -> Result<String, PreflightProblem> {
        let url = self.require(field)?;
        if self.simulated_endpoint.is_some() && !url.starts_with("http://") {
            return Err(self.problem(&format!(
                "refer to a real server in `{field}`, but the endpoint is a simulated Google Cloud"
            )));
        }
        Ok(url)
    }

    fn authorization(&self, timeouts: ApiTimeouts) -> Result<Arc<dyn Authorize>, PreflightProblem> {
        self.with_quota_project(if self.fields["type"] == "access_token" {
            let token = BearerToken::new(Secret::new(self.require("token")?));
            Arc::new(token.map_err(|_| self.problem("have invalid characters"))?)
        } else {
            let source = self.token_source(timeouts)?;
            Arc::new(FetchedToken::new(source, AUTHORIZATION, "Bearer "))
        })
    }

    fn token_source(
        &self,
        timeouts: ApiTimeouts,
    ) -> Result<Box<dyn TokenSource>, PreflightProblem> {
        if self
            .require("universe_domain")
            .is_ok_and(|it| it != "googleapis.com")
        {
            return Err(self.problem("are for a `universe_domain` other than googleapis.com"));
        }
        let token_uri = match self.simulated_endpoint {
            Some(endpoint) => format!("{}/token", host(endpoint)),
            None => self
                .require("token_uri")
                .unwrap_or_else(|_| TOKEN_URI.to_owned()),
        };
        Ok(match self.require("type")?.as_str() {
            "service_account" => {
                let private_key = Secret::new(self.require("private_key")?);
                let client = token_client(&token_uri, vec![private_key.clone()], timeouts)?;
                let email = self.require("client_email")?;
                let key_id = self.require("private_key_id").ok();
                let source =
                    ServiceAccount::new(client, email, key_id, private_key, token_uri, self.scopes);
                Box::new(source.ok_or_else(|| self.problem("have no RSA key"))?)
            }
            "authorized_user" => {
                let secrets = [
                    self.require("client_secret")?,
                    self.require("refresh_token")?,
                ];
                let secrets = secrets.map(Secret::new);
                let client = token_client(&token_uri, secrets.to_vec(), timeouts)?;
                Box::new(UserAccount::new(
                    client,
                    self.require("client_id")?,
                    secrets,
                ))
            }
            "external_account" if self.require(URL_FIELD).is_ok() => {
                let source = Box::new(WorkloadIdentity::new(self, PLATFORM_SCOPE, timeouts)?);
                Box::new(Impersonation::new(source, self, timeouts)?)
            }
            "external_account" => Box::new(WorkloadIdentity::new(self, self.scopes, timeouts)?),
            "impersonated_service_account" => {
                let source = GoogleCredentials {
                    fields: self.fields["source_credentials"].clone(),
                    scopes: PLATFORM_SCOPE,
                    ..*self
                };
                Box::new(Impersonation::new(
                    source.token_source(timeouts)?,
                    self,
                    timeouts,
                )?)
            }
            other => return Err(self.problem(&format!("are of the unknown type `{other}`"))),
        })
    }

    fn with_quota_project(
        &self,
        inner: Arc<dyn Authorize>,
    ) -> Result<Arc<dyn Authorize>, PreflightProblem> {
        let Ok(project) = self.require(QUOTA_PROJECT) else {
            return Ok(inner);
        };
        let value = HeaderValue::from_str(&project);
        let value = value.map_err(|_| self.problem("have an invalid quota project"))?;
        let name = HeaderName::from_static("x-goog-user-project");
        Ok(Arc::new(WithHeader { name, value, inner }))
    }
}
