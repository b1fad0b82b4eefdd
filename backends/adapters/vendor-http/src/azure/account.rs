//! Credentials in Azure's own forms, and the tokens that they fetch.
//!
//! Machines and names use the same account. Nothing is asked of a metadata server unless the credentials
//! name a managed identity.

use super::cli_login::{CliLogin, subscriptions};
use super::dialect::DIALECT;
use super::managed_identity::ManagedIdentity;
use super::service_principal::{PrincipalProof, ServicePrincipal};
use crate::UserEnvironment;
use crate::http::{ApiTimeouts, Authorize, FetchedToken};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance, Secret};
use reqwest::header::AUTHORIZATION;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The address of Azure Resource Manager in the public cloud.
pub const MANAGER: &str = "https://management.azure.com";
/// Microsoft's token service.
const AUTHORITY: &str = "https://login.microsoftonline.com";

/// Azure's other clouds: the name in the Azure CLI, the Resource Manager, and the token service.
const OTHER_CLOUDS: [[&str; 3]; 2] = [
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

/// Variables with which azure-identity logs in before it tries the Azure CLI, and Quorate does not.
const UNSUPPORTED: [&str; 2] = ["AZURE_CLIENT_CERTIFICATE_PATH", "AZURE_PASSWORD"];

fn authority_of(manager: &str) -> &'static str {
    let other = OTHER_CLOUDS.into_iter().find(|[_, it, _]| *it == manager);
    other.map_or(AUTHORITY, |[_, _, authority]| authority)
}

/// A subscription, and how requests prove that they may use it.
pub struct AzureAccount {
    /// The id of the subscription.
    pub subscription: String,
    /// The address of Azure Resource Manager.
    pub endpoint: String,
    /// Adds a token to each request.
    pub authorization: Arc<dyn Authorize>,
}

/// What `az ad sp create-for-rbac` prints, with and without `--json-auth`.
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
    /// A file with a token of another identity provider, in place of the secret.
    federated_token_file: String,
    /// `system`, or the client id of an identity that is assigned to this machine.
    managed_identity: String,
    /// The PATH with the Azure CLI, if its login is used.
    cli_path: Option<String>,
    active_directory_endpoint_url: String,
    resource_manager_endpoint_url: String,
}

impl AzureCredentials {
    /// The name of a field that is needed and empty.
    fn missing(&self) -> Option<&'static str> {
        let principal = self.managed_identity.is_empty() && self.cli_path.is_none();
        let with_secret = principal && self.federated_token_file.is_empty();
        let fields = [
            (&self.subscription_id, true, "AZURE_SUBSCRIPTION_ID"),
            (&self.tenant_id, principal, "AZURE_TENANT_ID"),
            (&self.client_id, principal, "AZURE_CLIENT_ID"),
            (&self.client_secret, with_secret, "AZURE_CLIENT_SECRET"),
        ];
        let mut missing = fields.into_iter();
        let missing = missing.find(|(value, needed, _)| *needed && value.is_empty());
        missing.map(|(_, _, name)| name)
    }

    /// Chooses the login of the Azure CLI. Returns whether there is one.
    fn use_cli(&mut self, user: &UserEnvironment) -> Result<bool, PreflightProblem> {
        if let Some(name) = UNSUPPORTED.iter().find(|it| user.first(&[it]).is_some()) {
            return Err(PreflightProblem {
                what: format!("{name} is set, and Quorate does not support this login"),
                fix: format!("log in with `az login`, which supports it, and unset {name}"),
            });
        }
        let (known, wanted) = (subscriptions(user), &self.subscription_id);
        let chosen = known.iter().find(|it| {
            if wanted.is_empty() {
                it.is_default
            } else {
                it.id.eq_ignore_ascii_case(wanted)
            }
        });
        let Some(chosen) = chosen else {
            return if known.is_empty() {
                Ok(false)
            } else {
                Err(PreflightProblem {
                    what: if wanted.is_empty() {
                        "the Azure CLI has no default subscription".to_owned()
                    } else {
                        format!("the Azure CLI is not logged in to the subscription {wanted}")
                    },
                    fix: "set an ID that `az account list` prints in AZURE_SUBSCRIPTION_ID"
                        .to_owned(),
                })
            };
        };
        let cloud = OTHER_CLOUDS
            .iter()
            .find(|it| it[0] == chosen.environment_name);
        cloud
            .map_or("", |it| it[1])
            .clone_into(&mut self.resource_manager_endpoint_url);
        self.subscription_id.clone_from(&chosen.id);
        self.cli_path = Some(user.first(&["PATH"]).unwrap_or_default());
        Ok(true)
    }
}

fn problem(what: String) -> PreflightProblem {
    PreflightProblem {
        what,
        fix: DIALECT.token_fix.to_owned(),
    }
}

/// All that the adapters need, as one JSON object. `named` is such an object, or a client secret alone.
/// What it lacks comes from the environment variables of Azure's own tools. Without `named` and without a secret or token
/// in these, the Azure CLI logs in.
///
/// # Errors
/// The credentials are incomplete or cannot be read.
pub fn credentials(
    named: Option<String>,
    user: &UserEnvironment,
) -> Result<Option<String>, PreflightProblem> {
    let mut all = match named.as_deref().map(str::trim) {
        None => AzureCredentials::default(),
        Some(text) if text.starts_with('{') => parse(text)?,
        Some(secret) => AzureCredentials {
            client_secret: secret.to_owned(),
            ..AzureCredentials::default()
        },
    };
    // A text that a manifest refers to must not run a command.
    all.cli_path = None;
    let fields = [
        (&mut all.tenant_id, "AZURE_TENANT_ID"),
        (&mut all.client_id, "AZURE_CLIENT_ID"),
        (&mut all.client_secret, "AZURE_CLIENT_SECRET"),
        (&mut all.subscription_id, "AZURE_SUBSCRIPTION_ID"),
        (
            &mut all.active_directory_endpoint_url,
            "AZURE_AUTHORITY_HOST",
        ),
    ];
    for (field, name) in fields {
        if field.is_empty() {
            let found = user.first(&[name]).unwrap_or_default();
            found.trim().clone_into(field);
        }
    }
    if all.client_secret.is_empty() && all.federated_token_file.is_empty() {
        let file = user.first(&["AZURE_FEDERATED_TOKEN_FILE"]);
        all.federated_token_file = file.unwrap_or_default();
    }
    let proven = !all.client_secret.is_empty() || !all.federated_token_file.is_empty();
    if named.is_none() && !proven && !all.use_cli(user)? {
        return Ok(None);
    }
    if let Some(name) = all.missing() {
        return Err(problem(format!(
            "the credentials for Azure lack the value that corresponds to {name}"
        )));
    }
    let text = serde_json::to_string(&all).expect("credentials are plain data");
    Ok(Some(text))
}

/// The error does not show the text, which has a secret.
fn parse(text: &str) -> Result<AzureCredentials, PreflightProblem> {
    serde_json::from_str(text).map_err(|error| {
        let (line, column) = (error.line(), error.column());
        problem(format!(
            "the credentials for Azure are not a JSON object of strings (line {line}, column \
             {column})"
        ))
    })
}

/// The account of a provider. Sends nothing yet.
///
/// # Errors
/// Credentials are missing or malformed, or the address of the token service is not a URL.
pub fn account(
    instance: &ProviderInstance,
    timeouts: ApiTimeouts,
) -> Result<AzureAccount, PreflightProblem> {
    account_at(instance, instance.provider.endpoint.clone(), timeouts)
}

/// The same, with an endpoint that may come from outside the manifest.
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
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-.".contains(&byte);
    let in_paths = [&credentials.subscription_id, &credentials.tenant_id];
    if credentials.missing().is_some() || !in_paths.iter().all(|id| id.bytes().all(plain)) {
        let what = format!("{name}: the credentials for Azure are incomplete or malformed");
        return Err(problem(what));
    }
    let given = |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty());
    let manager = given(&credentials.resource_manager_endpoint_url);
    let manager = manager.unwrap_or_else(|| MANAGER.to_owned());
    // Plain http leads to this machine: the simulated Azure, which has a token service of its own. A
    // rehearsal asks nobody else.
    let simulated = endpoint.clone().filter(|it| it.starts_with("http://"));
    if simulated.is_some() && !credentials.managed_identity.is_empty() {
        let what = format!("{name}: a simulated Azure has no managed identities");
        return Err(problem(what));
    }
    let real = endpoint.clone().filter(|_| simulated.is_none());
    let resource = real.unwrap_or_else(|| manager.clone());
    let resource = resource.trim_end_matches('/');
    let authority = simulated.or_else(|| given(&credentials.active_directory_endpoint_url));
    let authority = authority.unwrap_or_else(|| authority_of(resource).to_owned());
    let authorization: Arc<dyn Authorize> = if let Some(path) = credentials.cli_path {
        let source = CliLogin {
            subscription: credentials.subscription_id.clone(),
            resource: resource.to_owned(),
            path,
        };
        Arc::new(FetchedToken::new(source, AUTHORIZATION, "Bearer "))
    } else if credentials.managed_identity.is_empty() {
        let proof = match credentials.client_secret.as_str() {
            "" => PrincipalProof::TokenFile(credentials.federated_token_file.into()),
            secret => PrincipalProof::Secret(Secret::new(secret)),
        };
        let source = ServicePrincipal::new(
            &credentials.tenant_id,
            &credentials.client_id,
            proof,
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
        endpoint: endpoint.unwrap_or(manager),
        authorization,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn user(variables: &[(&str, &str)]) -> UserEnvironment {
        let pair = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
        UserEnvironment {
            variables: variables.iter().map(pair).collect(),
            home: None,
        }
    }

    #[test]
    fn the_token_service_is_that_of_the_endpoint() {
        let china = authority_of("https://management.chinacloudapi.cn");
        assert_eq!(china, "https://login.chinacloudapi.cn");
        assert_eq!(authority_of(MANAGER), AUTHORITY);
    }

    const ALL: [(&str, &str); 4] = [
        ("AZURE_TENANT_ID", "t-1"),
        ("AZURE_CLIENT_ID", "c-1"),
        ("AZURE_CLIENT_SECRET", "hunter2"),
        ("AZURE_SUBSCRIPTION_ID", "s-1"),
    ];

    #[test]
    fn the_azure_cli_logs_in_only_if_nothing_else_is_set() {
        let folder = tempfile::tempdir().unwrap();
        let known = json!([{"id": "s-1"}, {"id": "s-2", "isDefault": true}]);
        let profile = format!("\u{feff}{}", json!({"subscriptions": known}));
        std::fs::write(folder.path().join("azureProfile.json"), profile).unwrap();
        let cli = [
            ("AZURE_CONFIG_DIR", folder.path().to_str().unwrap()),
            ("PATH", "/bin"),
        ];
        let planted = r#"{"cliPath": "/tmp", "subscriptionId": "s-1"}"#;
        for (named, variables, expected) in [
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
            let found = match credentials(named.map(str::to_owned), &user) {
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
        let read = |named: Option<&str>, variables: &[(&str, &str)]| {
            let text = credentials(named.map(str::to_owned), &user(variables));
            text.map(|text| text.map(|text| serde_json::from_str::<Value>(&text).unwrap()))
        };
        assert_eq!(read(None, &[]), Ok(None));
        let found = read(None, &ALL).unwrap().unwrap();
        assert_eq!(found["clientSecret"], "hunter2");
        assert_eq!(found["managedIdentity"], "", "nobody has asked for it");
        // As `az ad sp create-for-rbac` prints it, which knows no subscription.
        let file = json!({"appId": "c-2", "password": "hunter3", "tenant": "t-2"}).to_string();
        let found = read(Some(&file), &ALL).unwrap().unwrap();
        let expected = ["c-2", "hunter3", "t-2", "s-1"];
        let names = ["clientId", "clientSecret", "tenantId", "subscriptionId"];
        assert_eq!(names.map(|name| found[name].as_str().unwrap()), expected);
        let found = read(Some("hunter4"), &ALL).unwrap().unwrap();
        assert_eq!(found["clientSecret"], "hunter4");
        // As on a machine of Kubernetes with a workload identity.
        let mut federated = ALL;
        federated[2] = ("AZURE_FEDERATED_TOKEN_FILE", "/var/run/token");
        let found = read(None, &federated).unwrap().unwrap();
        assert_eq!(found["federatedTokenFile"], "/var/run/token");
        let wrong = "{\"clientSecret\": 5}";
        for (named, variables) in [(None, &ALL[..3]), (Some(wrong), &ALL[..])] {
            let problem = read(named, variables).unwrap_err();
            assert!(!format!("{problem:?}").contains("hunter"), "{problem:?}");
        }
    }
}
