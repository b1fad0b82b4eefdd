//! Reads credentials in Azure's own formats, and chooses the source of access tokens.
//!
//! Machines and DNS records use the same account. The metadata server is queried only if the credentials name a managed
//! identity.

use super::cli_login::{CliLogin, subscriptions};
use super::dialect::DIALECT;
use super::managed_identity::ManagedIdentity;
use super::service_principal::{PrincipalCredential, ServicePrincipal};
use crate::UserEnvironment;
use crate::http::{ApiTimeouts, Authorize, FetchedToken};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance, Secret};
use reqwest::header::AUTHORIZATION;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The URL of Azure Resource Manager in the public cloud.
pub const MANAGER_URL: &str = "https://management.azure.com";
/// Microsoft's token service.
const AUTHORITY: &str = "https://login.microsoftonline.com";

/// Azure's sovereign clouds: the name in the Azure CLI, the Resource Manager URL, and the token service URL.
const SOVEREIGN_CLOUDS: [[&str; 3]; 2] = [
    [
        "AzureChinaCloud",
        "https://management.chinacloudapi.cn",
        "https://login.chinacloudapi.cn",
    ],
    [
        "AzureUSGovernment",
        "https://management.usgovcloudapi.net",
        "https://login.microsoftonline.us",
    ],
];

/// Variables for logins that azure-identity tries before the Azure CLI, and that Quorate does not support.
const UNSUPPORTED_VARIABLES: [&str; 2] = ["AZURE_CLIENT_CERTIFICATE_PATH", "AZURE_PASSWORD"];

/// Returns the token service of the cloud with this Resource Manager URL.
fn authority_of(manager_url: &str) -> &'static str {
    let cloud = SOVEREIGN_CLOUDS
        .into_iter()
        .find(|[_, it, _]| *it == manager_url);
    cloud.map_or(AUTHORITY, |[_, _, authority]| authority)
}

/// A subscription, and the authorization for requests to it.
pub struct AzureAccount {
    /// The subscription ID.
    pub subscription: String,
    /// The URL of Azure Resource Manager.
    pub endpoint: String,
    /// Adds a token to each request.
    pub authorization: Arc<dyn Authorize>,
}

/// The output of `az ad sp create-for-rbac`, with or without `--json-auth`.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct AzureCredentials {
    #[serde(alias = "tenant")]
    tenant_id: String,
    #[serde(alias = "appId")]
    client_id: String,
    #[serde(alias = "password")]
    client_secret: String,
    subscription_id: String,
    /// A file with a token from another identity provider, which is used instead of the secret.
    federated_token_file: String,
    /// `system`, or the client ID of a user-assigned identity of this machine.
    managed_identity: String,
    /// The PATH in which to find the Azure CLI. Set only if the CLI's login is used.
    cli_path: Option<String>,
    active_directory_endpoint_url: String,
    resource_manager_endpoint_url: String,
}

impl AzureCredentials {
    /// Returns the environment variable for the first required field that is empty.
    fn missing_variable(&self) -> Option<&'static str> {
        let is_principal = self.managed_identity.is_empty() && self.cli_path.is_none();
        let needs_secret = is_principal && self.federated_token_file.is_empty();
        let fields = [
            (&self.subscription_id, true, "AZURE_SUBSCRIPTION_ID"),
            (&self.tenant_id, is_principal, "AZURE_TENANT_ID"),
            (&self.client_id, is_principal, "AZURE_CLIENT_ID"),
            (&self.client_secret, needs_secret, "AZURE_CLIENT_SECRET"),
        ];
        let mut missing = fields.into_iter();
        let missing = missing.find(|(value, needed, _)| *needed && value.is_empty());
        missing.map(|(_, _, name)| name)
    }

    /// Switches to the Azure CLI's login. Returns `false` if the CLI is not logged in.
    fn use_cli(&mut self, user: &UserEnvironment) -> Result<bool, PreflightProblem> {
        if let Some(name) = UNSUPPORTED_VARIABLES
            .iter()
            .find(|it| user.first_var(&[it]).is_some())
        {
            return Err(PreflightProblem {
                what: format!("{name} is set, and Quorate does not support this login"),
                fix: format!("log in with `az login`, which supports it, and unset {name}"),
            });
        }
        let (available, requested) = (subscriptions(user), &self.subscription_id);
        let chosen = available.iter().find(|it| {
            if requested.is_empty() {
                it.is_default
            } else {
                it.id.eq_ignore_ascii_case(requested)
            }
        });
        let Some(chosen) = chosen else {
            return if available.is_empty() {
                Ok(false)
            } else {
                Err(PreflightProblem {
                    what: if requested.is_empty() {
                        "the Azure CLI has no default subscription".to_owned()
                    } else {
                        format!("the Azure CLI is not logged in to the subscription {requested}")
                    },
                    fix: "set an ID that `az account list` prints in AZURE_SUBSCRIPTION_ID"
                        .to_owned(),
                })
            };
        };
        let cloud = SOVEREIGN_CLOUDS
            .iter()
            .find(|it| it[0] == chosen.environment_name);
        cloud
            .map_or("", |it| it[1])
            .clone_into(&mut self.resource_manager_endpoint_url);
        self.subscription_id.clone_from(&chosen.id);
        self.cli_path = Some(user.first_var(&["PATH"]).unwrap_or_default());
        Ok(true)
    }
}

fn problem(what: String) -> PreflightProblem {
    PreflightProblem::new(what, DIALECT.token_fix)
}

/// Returns the complete credentials as a JSON object. `configured` is such an object, or a bare client secret. Missing
/// fields come from the environment variables of Azure's own tools. Without `configured`, and without a secret or token
/// file in the environment, the Azure CLI's login is used.
///
/// # Errors
/// The credentials are incomplete or cannot be read.
pub fn credentials(
    configured: Option<String>,
    user: &UserEnvironment,
) -> Result<Option<String>, PreflightProblem> {
    let mut login = match configured.as_deref().map(str::trim) {
        None => AzureCredentials::default(),
        Some(text) if text.starts_with('{') => parse(text)?,
        Some(secret) => AzureCredentials {
            client_secret: secret.to_owned(),
            ..AzureCredentials::default()
        },
    };
    // Credentials from a manifest must not run a command, so only `use_cli` may set this field.
    login.cli_path = None;
    let fields = [
        (&mut login.tenant_id, "AZURE_TENANT_ID"),
        (&mut login.client_id, "AZURE_CLIENT_ID"),
        (&mut login.client_secret, "AZURE_CLIENT_SECRET"),
        (&mut login.subscription_id, "AZURE_SUBSCRIPTION_ID"),
        (
            &mut login.active_directory_endpoint_url,
            "AZURE_AUTHORITY_HOST",
        ),
    ];
    for (field, name) in fields {
        if field.is_empty() {
            let found = user.first_var(&[name]).unwrap_or_default();
            found.trim().clone_into(field);
        }
    }
    if login.client_secret.is_empty() && login.federated_token_file.is_empty() {
        let file = user.first_var(&["AZURE_FEDERATED_TOKEN_FILE"]);
        login.federated_token_file = file.unwrap_or_default();
    }
    let has_credential = !login.client_secret.is_empty() || !login.federated_token_file.is_empty();
    if configured.is_none() && !has_credential && !login.use_cli(user)? {
        return Ok(None);
    }
    if let Some(name) = login.missing_variable() {
        return Err(problem(format!(
            "the credentials for Azure lack the value that corresponds to {name}"
        )));
    }
    let text = serde_json::to_string(&login).expect("credentials are plain data");
    Ok(Some(text))
}

/// Parses credentials. The error does not quote the text, which contains a secret.
fn parse(text: &str) -> Result<AzureCredentials, PreflightProblem> {
    serde_json::from_str(text).map_err(|error| {
        let (line, column) = (error.line(), error.column());
        problem(format!(
            "the credentials for Azure are not a JSON object of strings (line {line}, column \
             {column})"
        ))
    })
}

/// Returns a provider's account. Sends no request.
///
/// # Errors
/// Credentials are missing or malformed, or the address of the token service is not a URL.
pub fn account(
    instance: &ProviderInstance,
    timeouts: ApiTimeouts,
) -> Result<AzureAccount, PreflightProblem> {
    account_at(instance, instance.provider.endpoint.clone(), timeouts)
}

/// Like [`account`], with an endpoint that may come from outside the manifest.
///
/// # Errors
/// The credentials are incomplete or cannot be read.
pub fn account_at(
    instance: &ProviderInstance,
    endpoint: Option<String>,
    timeouts: ApiTimeouts,
) -> Result<AzureAccount, PreflightProblem> {
    let name = &instance.provider.name;
    let secret = instance
        .secret
        .as_ref()
        .map(|secret| secret.reveal().trim());
    let Some(secret) = secret.filter(|secret| !secret.is_empty()) else {
        return Err(problem(format!("{name}: no credentials for Azure")));
    };
    let credentials = parse(secret)?;
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-.".contains(&byte);
    let path_ids = [&credentials.subscription_id, &credentials.tenant_id];
    if credentials.missing_variable().is_some()
        || !path_ids.iter().all(|id| id.bytes().all(is_allowed))
    {
        let what = format!("{name}: the credentials for Azure are incomplete or malformed");
        return Err(problem(what));
    }
    let non_empty = |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty());
    let manager_url = non_empty(&credentials.resource_manager_endpoint_url);
    let manager_url = manager_url.unwrap_or_else(|| MANAGER_URL.to_owned());
    // A plain HTTP endpoint is the simulated Azure on this machine. The simulation also issues the tokens, so that no
    // request leaves the simulation.
    let simulated = endpoint.clone().filter(|it| it.starts_with("http://"));
    if simulated.is_some() && !credentials.managed_identity.is_empty() {
        let what = format!("{name}: a simulated Azure has no managed identities");
        return Err(problem(what));
    }
    let real_endpoint = endpoint.clone().filter(|_| simulated.is_none());
    let resource = real_endpoint.unwrap_or_else(|| manager_url.clone());
    let resource = resource.trim_end_matches('/');
    let authority = simulated.or_else(|| non_empty(&credentials.active_directory_endpoint_url));
    let authority = authority.unwrap_or_else(|| authority_of(resource).to_owned());
    let authorization: Arc<dyn Authorize> = if let Some(path) = credentials.cli_path {
        let source = CliLogin {
            subscription: credentials.subscription_id.clone(),
            resource: resource.to_owned(),
            path,
        };
        Arc::new(FetchedToken::new(source, AUTHORIZATION, "Bearer "))
    } else if credentials.managed_identity.is_empty() {
        let credential = match credentials.client_secret.as_str() {
            "" => PrincipalCredential::TokenFile(credentials.federated_token_file.into()),
            secret => PrincipalCredential::Secret(Secret::new(secret)),
        };
        let source = ServicePrincipal::new(
            &credentials.tenant_id,
            &credentials.client_id,
            credential,
            &authority,
            resource,
            timeouts,
        )?;
        Arc::new(FetchedToken::new(source, AUTHORIZATION, "Bearer "))
    } else {
        let source = ManagedIdentity::new(&credentials.managed_identity, resource);
        Arc::new(FetchedToken::new(source, AUTHORIZATION, "Bearer "))
    };
    Ok(AzureAccount {
        subscription: credentials.subscription_id.to_ascii_lowercase(),
        endpoint: endpoint.unwrap_or(manager_url),
        authorization,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn user(variables: &[(&str, &str)]) -> UserEnvironment {
        UserEnvironment::from_variables(variables)
    }

    #[test]
    fn the_token_service_is_that_of_the_endpoint() {
        let china = authority_of("https://management.chinacloudapi.cn");
        assert_eq!(china, "https://login.chinacloudapi.cn");
        assert_eq!(authority_of(MANAGER_URL), AUTHORITY);
    }

    const ALL: [(&str, &str); 4] = [
        ("AZURE_TENANT_ID", "t-1"),
        ("AZURE_CLIENT_ID", "c-1"),
        ("AZURE_CLIENT_SECRET", "hunter2"),
        ("AZURE_SUBSCRIPTION_ID", "s-1"),
    ];

    #[test]
    fn the_azure_cli_logs_in_only_if_nothing_else_is_set() {
        let dir = tempfile::tempdir().unwrap();
        let known = json!([{"id": "s-1"}, {"id": "s-2", "isDefault": true}]);
        let profile = format!("\u{feff}{}", json!({"subscriptions": known}));
        std::fs::write(dir.path().join("azureProfile.json"), profile).unwrap();
        let cli = [
            ("AZURE_CONFIG_DIR", dir.path().to_str().unwrap()),
            ("PATH", "/bin"),
        ];
        let planted = r#"{"cliPath": "/tmp", "subscriptionId": "s-1"}"#;
        for (configured, variables, expected) in [
            (None, &[][..], "s-2 Some(\"/bin\")"),
            (
                None,
                &[("AZURE_SUBSCRIPTION_ID", "S-1")],
                "s-1 Some(\"/bin\")",
            ),
            (
                None,
                &[("AZURE_SUBSCRIPTION_ID", "s-3")],
                "not logged in to",
            ),
            (
                None,
                &[("AZURE_CLIENT_CERTIFICATE_PATH", "c.pem")],
                "does not support",
            ),
            (None, &ALL, "s-1 None"),
            (Some(planted), &[], "corresponds to AZURE_TENANT_ID"),
        ] {
            let user = user(&[variables, &cli].concat());
            let found = match credentials(configured.map(str::to_owned), &user) {
                Ok(text) => {
                    let all = parse(&text.unwrap()).unwrap();
                    format!("{} {:?}", all.subscription_id, all.cli_path)
                }
                Err(problem) => problem.what,
            };
            assert!(found.contains(expected), "{variables:?}: {found}");
        }
    }

    #[test]
    fn credentials_come_from_a_file_or_from_the_environment() {
        let read = |configured: Option<&str>, variables: &[(&str, &str)]| {
            let text = credentials(configured.map(str::to_owned), &user(variables));
            text.map(|text| text.map(|text| serde_json::from_str::<Value>(&text).unwrap()))
        };
        assert_eq!(read(None, &[]), Ok(None));
        let found = read(None, &ALL).unwrap().unwrap();
        assert_eq!(found["clientSecret"], "hunter2");
        assert_eq!(found["managedIdentity"], "", "nobody has asked for it");
        // The output of `az ad sp create-for-rbac`, which has no subscription.
        let file = json!({"appId": "c-2", "password": "hunter3", "tenant": "t-2"}).to_string();
        let found = read(Some(&file), &ALL).unwrap().unwrap();
        let expected = ["c-2", "hunter3", "t-2", "s-1"];
        let names = ["clientId", "clientSecret", "tenantId", "subscriptionId"];
        assert_eq!(names.map(|name| found[name].as_str().unwrap()), expected);
        let found = read(Some("hunter4"), &ALL).unwrap().unwrap();
        assert_eq!(found["clientSecret"], "hunter4");
        // As in Kubernetes with a workload identity.
        let mut federated = ALL;
        federated[2] = ("AZURE_FEDERATED_TOKEN_FILE", "/var/run/token");
        let found = read(None, &federated).unwrap().unwrap();
        assert_eq!(found["federatedTokenFile"], "/var/run/token");
        let wrong = "{\"clientSecret\": 5}";
        for (configured, variables) in [(None, &ALL[..3]), (Some(wrong), &ALL[..])] {
            let problem = read(configured, variables).unwrap_err();
            assert!(!format!("{problem:?}").contains("hunter"), "{problem:?}");
        }
    }
}
