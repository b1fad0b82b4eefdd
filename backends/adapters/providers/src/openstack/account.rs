//! The account at a cloud, as OpenStack's own tools find it: variables like `OS_AUTH_URL`, or a cloud
//! of a `clouds.yaml`.
//!
//! Sends nothing. The settings travel as JSON, in place of a token.

use quorate_adapter_contract::{PreflightProblem, Secret};
use quorate_manifest::yaml::{self, YamlNode, YamlValue};
use quorate_vendor_http::UserEnvironment;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

/// The settings that are read. As variables they are in capitals, after `OS_`.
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

/// Older names of settings, each with the present one, which has priority.
const OLDER_NAMES: [(&str, &str); 2] =
    [("tenant_name", "project_name"), ("tenant_id", "project_id")];

/// The settings whose values are secret.
const SECRETS: [&str; 2] = ["password", "application_credential_secret"];

/// Names and values of settings.
#[derive(Default, Clone)]
pub(super) struct Account(BTreeMap<String, String>);

/// For `VendorAccess`: `named` is the text of a `clouds.yaml`, or a secret alone whose user is in the
/// environment.
pub(super) fn credentials(
    named: Option<String>,
    user: &UserEnvironment,
) -> Result<Option<String>, PreflightProblem> {
    let cloud = user.first(&["OS_CLOUD"]);
    let mut account = match (named, &cloud) {
        (Some(text), _) => match clouds(&text) {
            Some(clouds) => of_cloud(&clouds, cloud.as_deref())?,
            None => Account::of_variables(user).with_secret(text.trim()),
        },
        (None, Some(cloud)) => of_files(cloud, user)?,
        (None, None) => Account::of_variables(user),
    };
    for (older, name) in OLDER_NAMES {
        if let Some(value) = account.0.remove(older)
            && account.get(name).is_none()
        {
            account.0.insert(name.to_owned(), value);
        }
    }
    if let Some(region) = user.first(&["OS_REGION_NAME"]) {
        account.0.insert("region_name".to_owned(), region);
    }
    account.choose_method()?;
    // The provider's `endpoint` may have the address, and the adapter names what is missing.
    let mut needed = SECRETS.iter().chain(&["auth_url"]);
    let found = needed.any(|name| account.get(name).is_some());
    Ok(found.then(|| json!(account.0).to_string()))
}

impl Account {
    /// From the text that [`credentials`] made.
    pub(super) fn read(secret: &Secret) -> Option<Self> {
        serde_json::from_str(secret.reveal()).ok().map(Self)
    }

    fn of_variables(user: &UserEnvironment) -> Self {
        let variable = |name: &&str| {
            let value = user.first(&[&format!("OS_{}", name.to_uppercase())])?;
            Some(((*name).to_owned(), value))
        };
        Self(SETTINGS.iter().filter_map(variable).collect())
    }

    fn with_secret(mut self, secret: &str) -> Self {
        let of_application = ["application_credential_id", "application_credential_name"];
        let (name, method) = if of_application.iter().any(|name| self.get(name).is_some()) {
            ("application_credential_secret", "v3applicationcredential")
        } else {
            ("password", "password")
        };
        self.0.insert(name.to_owned(), secret.to_owned());
        self.0.insert("auth_type".to_owned(), method.to_owned());
        self
    }

    /// Drops the secret that openstacksdk would not use, and refuses a login that it would make as somebody else.
    fn choose_method(&mut self) -> Result<(), PreflightProblem> {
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

    /// A setting; none if it is missing or empty.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        let value = self.0.get(name).map(|value| value.trim());
        value.filter(|value| !value.is_empty())
    }

    pub(super) fn secrets(&self) -> Vec<Secret> {
        let secrets = SECRETS.iter().filter_map(|name| self.get(name));
        secrets.map(Secret::new).collect()
    }

    /// Whether machines get an address of the public network itself.
    pub(super) fn no_floating_addresses(&self) -> bool {
        let source = self.get("floating_ip_source").unwrap_or_default();
        source.eq_ignore_ascii_case("none")
    }

    /// A setting that must be there. The error names it, and the `other` one that would do as well.
    fn needed(&self, name: &str, other: &str) -> Result<&str, String> {
        self.get(name).ok_or_else(|| {
            let variables = format!("OS_{name}, OS_{other}").to_uppercase();
            format!("{name} or {other} ({variables})")
        })
    }

    /// The body of the request for a token. The error names the first setting that is missing.
    pub(super) fn token_request(&self) -> Result<Value, String> {
        if let Some(secret) = self.get("application_credential_secret") {
            let credential = match self.get("application_credential_id") {
                Some(id) => json!({"id": id, "secret": secret}),
                None => json!({
                    "name": self.needed("application_credential_name", "application_credential_id")?,
                    "user": self.entity("user", "username")?,
                    "secret": secret,
                }),
            };
            let identity = json!({
                "methods": ["application_credential"],
                "application_credential": credential,
            });
            // It belongs to one project, so the request names none.
            return Ok(json!({"auth": {"identity": identity}}));
        }
        let password = self.needed("password", "application_credential_secret")?;
        let mut user = self.entity("user", "username")?;
        user["password"] = json!(password);
        let project = self.entity("project", "project_name")?;
        Ok(json!({"auth": {
            "identity": {"methods": ["password"], "password": {"user": user}},
            "scope": {"project": project},
        }}))
    }

    /// A user or a project: by its id, or by its name within a domain.
    fn entity(&self, kind: &str, name: &str) -> Result<Value, String> {
        let by_id = format!("{kind}_id");
        if let Some(id) = self.get(&by_id) {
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
        Ok(json!({"name": self.needed(name, &by_id)?, "domain": domain}))
    }
}

/// The clouds of a `clouds.yaml`; `None` if the text is something else.
fn clouds(text: &str) -> Option<YamlNode> {
    let documents = yaml::parse(text.as_bytes()).documents;
    documents.first()?.get("clouds").cloned()
}

/// One cloud; without a name the only one.
fn of_cloud(clouds: &YamlNode, name: Option<&str>) -> Result<Account, PreflightProblem> {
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
        let own = cloud.get("auth").and_then(|auth| auth.get(name));
        let value = own.or_else(|| cloud.get(name))?.text()?;
        Some(((*name).to_owned(), value.to_owned()))
    };
    let mut account = Account(SETTINGS.iter().filter_map(setting).collect());
    if let Some(YamlValue::Sequence(networks)) = cloud.get("networks").map(|list| &list.value) {
        let is = |network: &YamlNode, flag: &str| {
            let text = network.get(flag).and_then(YamlNode::text);
            text.is_some_and(|text| text.eq_ignore_ascii_case("true"))
        };
        let external = networks
            .iter()
            .filter(|network| is(network, "routes_externally"))
            .min_by_key(|network| !is(network, "default_interface"));
        if let Some(name) = external.and_then(|network| network.get("name")?.text()) {
            let setting = "external_network".to_owned();
            account.0.insert(setting, name.to_owned());
        }
    }
    Ok(account)
}

fn problem(what: &str, names: &str) -> PreflightProblem {
    PreflightProblem {
        what: what.to_owned(),
        fix: match names {
            "" => "write it as OpenStack's documentation of openstacksdk shows".to_owned(),
            names => format!("set one of these in OS_CLOUD: {names}"),
        },
    }
}

/// A cloud of the first `clouds.yaml` that exists. A `secure.yaml` beside it may have the secrets.
fn of_files(cloud: &str, user: &UserEnvironment) -> Result<Account, PreflightProblem> {
    let below = |folder: PathBuf| folder.join("clouds.yaml");
    let here = user.first(&["PWD"]).map(|folder| below(folder.into()));
    let home = user.home.as_ref();
    let places = [
        user.first(&["OS_CLIENT_CONFIG_FILE"]).map(PathBuf::from),
        here,
        home.map(|home| below(home.join(".config/openstack"))),
        Some(PathBuf::from("/etc/openstack/clouds.yaml")),
    ];
    let read = |path: &Path| clouds(&fs::read_to_string(path).ok()?);
    let mut found = places.into_iter().flatten();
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
    let mut account = of_cloud(&clouds, Some(cloud))?;
    if let Some(secure) = read(&path.with_file_name("secure.yaml"))
        && let Ok(secrets) = of_cloud(&secure, Some(cloud))
    {
        account.0.extend(secrets.0);
    }
    Ok(account)
}
