//! Finds the account settings where OpenStack's own tools do: in variables such as `OS_AUTH_URL`, or in an entry of
//! `clouds.yaml`.
//!
//! Sends no request. The settings reach the adapter as JSON, in the secret that holds other vendors' API tokens.

use quorate_adapter_contract::{PreflightProblem, Secret};
use quorate_manifest::yaml::{self, YamlNode, YamlValue};
use quorate_vendor_http::UserEnvironment;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

/// The settings that are read. Their environment variables are in upper case, with the prefix `OS_`.
const SETTINGS: [&str; 26] = [
    "auth_url",
    "auth_type",
    "trust_id",
    "system_scope",
    "domain_id",
    "domain_name",
    "default_domain_id",
    "default_domain_name",
    "username",
    "user_id",
    "password",
    "user_domain_name",
    "user_domain_id",
    "project_name",
    "project_id",
    "tenant_name",
    "tenant_id",
    "project_domain_name",
    "project_domain_id",
    "application_credential_id",
    "application_credential_name",
    "application_credential_secret",
    "region_name",
    "interface",
    "external_network",
    "floating_ip_source",
];

/// Deprecated setting names, each with the current name, which takes precedence.
const DEPRECATED_NAMES: [(&str, &str); 2] =
    [("tenant_name", "project_name"), ("tenant_id", "project_id")];

/// The settings whose values are secret.
const SECRETS: [&str; 2] = ["password", "application_credential_secret"];

/// An account's settings, by name.
#[derive(Default, Clone)]
pub(super) struct Account(BTreeMap<String, String>);

/// Implements `VendorAccess::credentials`. `configured` is the text of a `clouds.yaml`, or a bare secret whose user is
/// set in the environment.
pub(super) fn credentials(
    configured: Option<String>,
    user: &UserEnvironment,
) -> Result<Option<String>, PreflightProblem> {
    let cloud = user.first_var(&["OS_CLOUD"]);
    let mut account = match (configured, &cloud) {
        (Some(text), _) => match parse_clouds(&text) {
            Some(clouds) => account_from_cloud(&clouds, cloud.as_deref())?,
            None => Account::from_environment(user).with_secret(text.trim()),
        },
        (None, Some(cloud)) => account_from_files(cloud, user)?,
        (None, None) => Account::from_environment(user),
    };
    for (deprecated, name) in DEPRECATED_NAMES {
        if let Some(value) = account.0.remove(deprecated)
            && account.get(name).is_none()
        {
            account.0.insert(name.to_owned(), value);
        }
    }
    if let Some(region) = user.first_var(&["OS_REGION_NAME"]) {
        account.0.insert("region_name".to_owned(), region);
    }
    account.choose_auth_method()?;
    // The URL may be in the provider's `endpoint` instead, and the adapter reports any missing setting.
    let mut required = SECRETS.iter().chain(&["auth_url"]);
    let is_configured = required.any(|name| account.get(name).is_some());
    Ok(is_configured.then(|| json!(account.0).to_string()))
}

impl Account {
    /// Parses the JSON that [`credentials`] returned.
    pub(super) fn read(secret: &Secret) -> Option<Self> {
        serde_json::from_str(secret.reveal()).ok().map(Self)
    }

    fn from_environment(user: &UserEnvironment) -> Self {
        let variable = |name: &&str| {
            let value = user.first_var(&[&format!("OS_{}", name.to_uppercase())])?;
            Some(((*name).to_owned(), value))
        };
        Self(SETTINGS.iter().filter_map(variable).collect())
    }

    fn with_secret(mut self, secret: &str) -> Self {
        let application_settings = ["application_credential_id", "application_credential_name"];
        let (name, method) = if application_settings
            .iter()
            .any(|name| self.get(name).is_some())
        {
            ("application_credential_secret", "v3applicationcredential")
        } else {
            ("password", "password")
        };
        self.0.insert(name.to_owned(), secret.to_owned());
        self.0.insert("auth_type".to_owned(), method.to_owned());
        self
    }

    /// Drops the secret that openstacksdk would not use, and rejects settings with which openstacksdk would
    /// authenticate differently.
    fn choose_auth_method(&mut self) -> Result<(), PreflightProblem> {
        let unsupported = |setting: &str| PreflightProblem {
            what: format!("Quorate does not support {setting} of OpenStack"),
            fix: "remove that setting and any password, and log in with an application \
                  credential: `openstack application credential create quorate`"
                .to_owned(),
        };
        if let Some(name) = ["trust_id", "system_scope"]
            .iter()
            .find(|it| self.get(it).is_some())
        {
            return Err(unsupported(&format!("the setting `{name}`")));
        }
        let uses_password = match self.get("auth_type") {
            None => self.get("password").is_some(),
            Some("password" | "v3password") => true,
            Some("v3applicationcredential") => false,
            Some(other) => return Err(unsupported(&format!("the `auth_type` {other}"))),
        };
        self.0.remove(if uses_password {
            "application_credential_secret"
        } else {
            "password"
        });
        Ok(())
    }

    /// Returns a setting, or `None` if it is missing or empty.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        let value = self.0.get(name).map(|value| value.trim());
        value.filter(|value| !value.is_empty())
    }

    pub(super) fn secrets(&self) -> Vec<Secret> {
        let secrets = SECRETS.iter().filter_map(|name| self.get(name));
        secrets.map(Secret::new).collect()
    }

    /// Whether machines get an address directly on the public network instead of a floating IP.
    pub(super) fn floating_ips_disabled(&self) -> bool {
        let source = self.get("floating_ip_source").unwrap_or_default();
        source.eq_ignore_ascii_case("none")
    }

    /// Returns a required setting. The error names the setting and its `alternative`.
    fn require(&self, name: &str, alternative: &str) -> Result<&str, String> {
        self.get(name).ok_or_else(|| {
            let variables = format!("OS_{name}, OS_{alternative}").to_uppercase();
            format!("{name} or {alternative} ({variables})")
        })
    }

    /// Builds the body of the token request. The error names the first missing setting.
    pub(super) fn token_request(&self) -> Result<Value, String> {
        if let Some(secret) = self.get("application_credential_secret") {
            let credential = match self.get("application_credential_id") {
                Some(id) => json!({"id": id, "secret": secret}),
                None => json!({
                    "name": self.require("application_credential_name", "application_credential_id")?,
                    "user": self.entity("user", "username")?,
                    "secret": secret,
                }),
            };
            let identity = json!({
                "methods": ["application_credential"],
                "application_credential": credential,
            });
            // An application credential belongs to one project, so the request has no scope.
            return Ok(json!({"auth": {"identity": identity}}));
        }
        let password = self.require("password", "application_credential_secret")?;
        let mut user = self.entity("user", "username")?;
        user["password"] = json!(password);
        let project = self.entity("project", "project_name")?;
        Ok(json!({"auth": {
            "identity": {"methods": ["password"], "password": {"user": user}},
            "scope": {"project": project},
        }}))
    }

    /// Identifies a user or a project by its ID, or by its name and domain.
    fn entity(&self, kind: &str, name_setting: &str) -> Result<Value, String> {
        let id_setting = format!("{kind}_id");
        if let Some(id) = self.get(&id_setting) {
            return Ok(json!({ "id": id }));
        }
        let settings = [
            (&*format!("{kind}_domain_id"), "id"),
            (&*format!("{kind}_domain_name"), "name"),
            ("domain_id", "id"),
            ("domain_name", "name"),
            ("default_domain_id", "id"),
            ("default_domain_name", "name"),
        ]
        .map(|(setting, field)| Some(json!({ field: self.get(setting)? })));
        let domain = settings.into_iter().flatten().next();
        let domain = domain.unwrap_or_else(|| json!({"id": "default"}));
        Ok(json!({"name": self.require(name_setting, &id_setting)?, "domain": domain}))
    }
}

/// Returns the `clouds` entry of a `clouds.yaml`, or `None` if the text is not such a file.
fn parse_clouds(text: &str) -> Option<YamlNode> {
    let documents = yaml::parse(text.as_bytes()).documents;
    documents.first()?.get("clouds").cloned()
}

/// Returns the account of the cloud `name` or, without a name, of the only cloud.
fn account_from_cloud(clouds: &YamlNode, name: Option<&str>) -> Result<Account, PreflightProblem> {
    let YamlValue::Mapping(entries) = &clouds.value else {
        return Err(problem("`clouds` is not a mapping in clouds.yaml", ""));
    };
    let found = match (name, entries.as_slice()) {
        (Some(name), _) => clouds.get(name),
        (None, [only]) => Some(&only.value),
        (None, _) => None,
    };
    let Some(cloud) = found else {
        let names: Vec<_> = entries.iter().map(|entry| entry.key.as_str()).collect();
        let what = match name {
            Some(name) => format!("clouds.yaml has no cloud `{name}`"),
            None => "clouds.yaml has several clouds".to_owned(),
        };
        return Err(problem(&what, &names.join(", ")));
    };
    let setting = |name: &&str| {
        let in_auth = cloud.get("auth").and_then(|auth| auth.get(name));
        let value = in_auth.or_else(|| cloud.get(name))?.text()?;
        Some(((*name).to_owned(), value.to_owned()))
    };
    let mut account = Account(SETTINGS.iter().filter_map(setting).collect());
    if let Some(YamlValue::Sequence(networks)) = cloud.get("networks").map(|list| &list.value) {
        let has_flag = |network: &YamlNode, flag: &str| {
            let text = network.get(flag).and_then(YamlNode::text);
            text.is_some_and(|text| text.eq_ignore_ascii_case("true"))
        };
        let external = networks
            .iter()
            .filter(|network| has_flag(network, "routes_externally"))
            .min_by_key(|network| !has_flag(network, "default_interface"));
        if let Some(name) = external.and_then(|network| network.get("name")?.text()) {
            let setting = "external_network".to_owned();
            account.0.insert(setting, name.to_owned());
        }
    }
    Ok(account)
}

fn problem(what: &str, cloud_names: &str) -> PreflightProblem {
    PreflightProblem {
        what: what.to_owned(),
        fix: match cloud_names {
            "" => "write it as OpenStack's documentation of openstacksdk shows".to_owned(),
            cloud_names => format!("set one of these in OS_CLOUD: {cloud_names}"),
        },
    }
}

/// Reads a cloud's account from the first `clouds.yaml` that exists. A `secure.yaml` beside it may hold the secrets.
fn account_from_files(cloud: &str, user: &UserEnvironment) -> Result<Account, PreflightProblem> {
    let file_in = |dir: PathBuf| dir.join("clouds.yaml");
    let in_working_dir = user.first_var(&["PWD"]).map(|dir| file_in(dir.into()));
    let home = user.home.as_ref();
    let candidates = [
        user.first_var(&["OS_CLIENT_CONFIG_FILE"])
            .map(PathBuf::from),
        in_working_dir,
        home.map(|home| file_in(home.join(".config/openstack"))),
        Some(PathBuf::from("/etc/openstack/clouds.yaml")),
    ];
    let read = |path: &Path| parse_clouds(&fs::read_to_string(path).ok()?);
    let mut found = candidates.into_iter().flatten();
    let found = found.find_map(|path| {
        let clouds = read(&path)?;
        Some((path, clouds))
    });
    let Some((path, clouds)) = found else {
        return Err(PreflightProblem {
            what: format!("OS_CLOUD is {cloud}, and there is no clouds.yaml"),
            fix: "write ~/.config/openstack/clouds.yaml, or set its path in OS_CLIENT_CONFIG_FILE"
                .to_owned(),
        });
    };
    let mut account = account_from_cloud(&clouds, Some(cloud))?;
    if let Some(secure) = read(&path.with_file_name("secure.yaml"))
        && let Ok(secrets) = account_from_cloud(&secure, Some(cloud))
    {
        account.0.extend(secrets.0);
    }
    Ok(account)
}
