//! Chooses the login as AWS's own tools do, from environment variables and from the profiles in `~/.aws`.
//!
//! Choosing a login runs no command; only creating its key source does. The login is passed to the adapter as JSON,
//! with the region: either a static key in the format of `aws configure export-credentials`, or the command that prints
//! a key. The order of precedence follows botocore's `create_credential_resolver`.

#[cfg(test)]
mod tests;

use super::AwsKeySource;
use super::key_command::{KeyCommand, KeyFields, LoginMethod};
use super::profile::{AwsProfile, Settings, read_file, shell_words};
use crate::UserEnvironment;
use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Tells the user how to get valid credentials. Also appended to authentication errors.
pub const KEY_FIX: &str = "set an access key in the provider's `credentials`, or in AWS_ACCESS_KEY_ID and \
     AWS_SECRET_ACCESS_KEY, or use a profile (a key in ~/.aws/credentials, or an AWS CLI login); \
     Quorate uses only the first of these that is set";

const STATIC_KEY_FIX: &str = "remove `credentials` from the provider, and keep the profile in ~/.aws, where \
     the provider's `profile` can select it";

const KEY_ID: &str = "aws_access_key_id";

/// The region that is queried for the list of regions, if the user's settings name none.
const DEFAULT_REGION: &str = "us-east-1";

/// The default regions of AWS's other partitions, by region prefix. Each partition has its own access keys.
const PARTITION_REGIONS: [(&str, &str); 3] = [
    ("cn-", "cn-north-1"),
    ("us-gov-", "us-gov-west-1"),
    ("eusc-", "eusc-de-east-1"),
];

/// A login, and the region that its settings name.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct AwsAccess {
    #[serde(flatten)]
    login: AwsLogin,
    region: Option<String>,
}

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum AwsLogin {
    Key(KeyFields),
    Command(KeyCommand),
}

impl AwsAccess {
    /// Reads the login from the secret of a provider instance.
    ///
    /// # Errors
    /// The credentials are incomplete or cannot be read.
    pub fn from_instance(instance: &ProviderInstance) -> Result<Self, PreflightProblem> {
        let name = &instance.provider.name;
        let secret = instance.secret.as_ref();
        let text = secret.map_or("", |secret| secret.reveal().trim());
        if text.is_empty() {
            return Err(problem(format!("{name}: no access key for AWS")));
        }
        let no_key = || problem(format!("{name}: its credentials are not an AWS access key"));
        serde_json::from_str(text).map_err(|_| no_key())
    }

    /// Returns the region to query for the list of regions. `used_regions` are the regions of the manifest.
    pub fn home_region(&self, used_regions: &BTreeSet<String>) -> &str {
        let is_used = |prefix: &str| used_regions.iter().any(|region| region.starts_with(prefix));
        let mut partitions = PARTITION_REGIONS.iter();
        let partition = partitions.find(|(prefix, _)| is_used(prefix));
        let default = partition.map_or(DEFAULT_REGION, |(_, home)| home);
        self.region.as_deref().unwrap_or(default)
    }

    /// Returns the login's key source. Runs the login's command, if it has one.
    pub fn into_key(self) -> AwsKeySource {
        match self.login {
            AwsLogin::Key(fields) => AwsKeySource::fixed(fields.into()),
            AwsLogin::Command(command) => AwsKeySource::from_command(command),
        }
    }
}

/// Returns the access key of a provider instance, for AWS's other services. Runs the login's command, if it has one.
///
/// # Errors
/// The instance has no login.
pub fn key(instance: &ProviderInstance) -> Result<AwsKeySource, PreflightProblem> {
    Ok(AwsAccess::from_instance(instance)?.into_key())
}

/// An access key from the user's environment or AWS profile.
#[derive(Debug)]
pub struct UserKey {
    /// The key.
    pub key: AwsKeySource,
    /// The region, if the same settings name one.
    pub region: Option<String>,
}

/// Returns the access key that a provider without `credentials` uses, if the user has one. Runs the login's command, if
/// any, and reloads a key that is replaced in its file. `profile` acts like the AWS CLI's `--profile`: the
/// environment's keys, web identity and region are then ignored.
///
/// # Errors
/// The settings of the login are incomplete.
pub fn user_key(
    user: &UserEnvironment,
    profile: Option<&str>,
) -> Result<Option<UserKey>, PreflightProblem> {
    let Some(access) = user_access(user, profile)? else {
        return Ok(None);
    };
    let (user, profile) = (user.clone(), profile.map(str::to_owned));
    let reload = move || match user_access(&user, profile.as_deref()).ok()??.login {
        AwsLogin::Key(fields) => Some(fields.into()),
        AwsLogin::Command(_) => None,
    };
    let key = match access.login {
        AwsLogin::Key(fields) => AwsKeySource::from_files(fields.into(), reload),
        AwsLogin::Command(command) => AwsKeySource::from_command(command),
    };
    let region = access.region;
    Ok(Some(UserKey { region, key }))
}

/// Returns the login as JSON. `configured` is the text of a credentials file, or a key as JSON. Without it, the user's
/// environment and profiles are used.
///
/// # Errors
/// The credentials are incomplete or cannot be read.
pub fn credentials(
    configured: Option<String>,
    user: &UserEnvironment,
) -> Result<Option<String>, PreflightProblem> {
    let access = match configured {
        Some(text) => Some(configured_access(&text, user)?),
        // Missing credentials are not an error here: the adapter reports them.
        None => user_access(user, None)?,
    };
    Ok(access.map(|access| serde_json::to_string(&access).expect("texts are plain data")))
}

/// Returns the login of the profile that a provider names, as JSON. Keys in the environment are ignored, because they
/// may belong to another account.
///
/// # Errors
/// The profile does not exist, or its login is incomplete.
pub fn profile_credentials(
    profile: &str,
    user: &UserEnvironment,
) -> Result<String, PreflightProblem> {
    let access = user_access(user, Some(profile))?.ok_or_else(|| PreflightProblem {
        what: format!("the AWS profile `{profile}` does not exist, or has no login"),
        fix: "add it to ~/.aws/config or ~/.aws/credentials, or correct the provider's `profile`"
            .to_owned(),
    })?;
    Ok(serde_json::to_string(&access).expect("texts are plain data"))
}

fn problem(what: String) -> PreflightProblem {
    PreflightProblem::new(what, KEY_FIX)
}

/// Returns the selected profile. Like version 2 of the AWS CLI, it prefers `AWS_PROFILE` if both variables are set.
fn profile_name(user: &UserEnvironment) -> String {
    let name = user.first_var(&["AWS_PROFILE", "AWS_DEFAULT_PROFILE"]);
    name.unwrap_or_else(|| "default".to_owned())
}

fn region_variable(user: &UserEnvironment) -> Option<String> {
    user.first_var(&["AWS_REGION", "AWS_DEFAULT_REGION"])
}

/// Returns the contents of the user's credentials file and config file.
fn read_user_files(user: &UserEnvironment) -> (String, String) {
    (
        read_file(user, "AWS_SHARED_CREDENTIALS_FILE", ".aws/credentials"),
        read_file(user, "AWS_CONFIG_FILE", ".aws/config"),
    )
}

/// Where the key of a profile comes from.
enum KeyOrigin<'a> {
    Fixed(&'a Settings),
    Command(LoginMethod),
}

/// Returns the profile's key source with the highest precedence. `has_token_file` is whether the environment names a
/// web identity token file.
fn origin(profile: &AwsProfile, has_token_file: bool) -> Option<KeyOrigin<'_>> {
    use KeyOrigin::{Command, Fixed};
    let has = |name: &str| profile.get(name).is_some();
    let is_web_identity = has("web_identity_token_file");
    let is_sso = has("sso_role_name") || has("sso_account_id");
    let candidates = [
        (
            has("role_arn") && !is_web_identity,
            Command(LoginMethod::Role),
        ),
        (
            is_web_identity || has_token_file,
            Command(LoginMethod::WebIdentity),
        ),
        (is_sso, Command(LoginMethod::SingleSignOn)),
        (profile.shared.contains_key(KEY_ID), Fixed(&profile.shared)),
        (has("login_session"), Command(LoginMethod::Console)),
        (has("credential_process"), Command(LoginMethod::Process)),
        (profile.config.contains_key(KEY_ID), Fixed(&profile.config)),
    ];
    candidates
        .into_iter()
        .find(|(applies, _)| *applies)
        .map(|(_, it)| it)
}

/// Returns the login and the region from the user's environment and profile, or `None` if there is no login.
fn user_access(
    user: &UserEnvironment,
    explicit_profile: Option<&str>,
) -> Result<Option<AwsAccess>, PreflightProblem> {
    let name = explicit_profile.map_or_else(|| profile_name(user), str::to_owned);
    let (shared, config) = read_user_files(user);
    let profile = AwsProfile::read(&name, &shared, &config);
    let empty = UserEnvironment::default();
    let environment = if explicit_profile.is_some() {
        &empty
    } else {
        user
    };
    let token_file = environment.first_var(&["AWS_WEB_IDENTITY_TOKEN_FILE"]);
    let profile_origin = origin(&profile, token_file.is_some());
    let login = match (key_from_environment(environment)?, profile_origin) {
        (Some(key), _) => AwsLogin::Key(key),
        (None, Some(KeyOrigin::Fixed(settings))) => {
            AwsLogin::Key(key_from_settings(settings, &name)?)
        }
        (None, Some(KeyOrigin::Command(method))) => {
            let line = command_line(method, &profile, explicit_profile).unwrap_or_default();
            let (program, arguments) = line.split_first().ok_or_else(|| PreflightProblem {
                what: format!(
                    "`credential_process` of the AWS profile `{name}` is not a valid command"
                ),
                fix: "specify a command there, and close all quotation marks".to_owned(),
            })?;
            AwsLogin::Command(KeyCommand {
                profile: name,
                method,
                program: program.clone(),
                arguments: arguments.to_vec(),
                path: user.first_var(&["PATH"]),
            })
        }
        (None, None) => return Ok(None),
    };
    let region = region_variable(environment);
    let region = region.or_else(|| profile.get("region").map(str::to_owned));
    Ok(Some(AwsAccess { login, region }))
}

/// Returns the program and its arguments. The AWS CLI gets `--profile` only for an explicit profile, because that flag
/// makes it ignore the environment's web identity.
fn command_line(
    method: LoginMethod,
    profile: &AwsProfile,
    explicit: Option<&str>,
) -> Option<Vec<String>> {
    if method == LoginMethod::Process {
        return shell_words(profile.get("credential_process")?);
    }
    let mut line = shell_words("aws configure export-credentials --format process")?;
    if let Some(name) = explicit {
        line.extend(["--profile".to_owned(), name.to_owned()]);
    }
    Some(line)
}

/// Parses the manifest's credentials. They must be a static key, because credentials from a manifest must never run a
/// command.
fn configured_access(text: &str, user: &UserEnvironment) -> Result<AwsAccess, PreflightProblem> {
    let name = profile_name(user);
    let (shared, config) = read_user_files(user);
    let no_key = || problem(format!("the AWS profile `{name}` has no access key"));
    let (key, region) = if text.trim_start().starts_with('{') {
        let access: AwsAccess = serde_json::from_str(text).map_err(|_| no_key())?;
        match access.login {
            AwsLogin::Key(key) => (key, access.region),
            AwsLogin::Command(_) => return Err(no_key()),
        }
    } else {
        // If the text is the user's own credentials file, the config file may say that its key only assumes a role.
        let is_user_file = !text.is_empty() && text == shared;
        let config_text = if is_user_file { config.as_str() } else { "" };
        let profile = AwsProfile::read(&name, text, config_text);
        let region = profile.get("region").map(str::to_owned);
        match origin(&profile, false).ok_or_else(no_key)? {
            KeyOrigin::Fixed(settings) => (key_from_settings(settings, &name)?, region),
            KeyOrigin::Command(method) => {
                let method = method.name();
                return Err(PreflightProblem {
                    what: format!(
                        "the AWS profile `{name}` uses {method}, but `credentials` supports only \
                         static keys"
                    ),
                    fix: STATIC_KEY_FIX.to_owned(),
                });
            }
        }
    };
    let config_region = AwsProfile::read(&name, "", &config).config.remove("region");
    Ok(AwsAccess {
        login: AwsLogin::Key(key),
        region: region_variable(user).or(region).or(config_region),
    })
}

/// Reads a key from the environment. An incomplete key is an error, because the next credential source may belong to
/// another identity.
fn key_from_environment(user: &UserEnvironment) -> Result<Option<KeyFields>, PreflightProblem> {
    let Some(access_key_id) = user.first_var(&["AWS_ACCESS_KEY_ID"]) else {
        return Ok(None);
    };
    let incomplete = || PreflightProblem {
        what: "AWS_ACCESS_KEY_ID is set, but AWS_SECRET_ACCESS_KEY is not".to_owned(),
        fix: "set both variables, or neither".to_owned(),
    };
    Ok(Some(KeyFields {
        access_key_id,
        secret_access_key: user
            .first_var(&["AWS_SECRET_ACCESS_KEY"])
            .ok_or_else(incomplete)?,
        session_token: user.first_var(&["AWS_SECURITY_TOKEN", "AWS_SESSION_TOKEN"]),
    }))
}

fn key_from_settings(settings: &Settings, profile: &str) -> Result<KeyFields, PreflightProblem> {
    let get = |name: &str| settings.get(name).cloned();
    let require = |name: &str| {
        get(name).ok_or_else(|| PreflightProblem {
            what: format!("the AWS profile `{profile}` has no `{name}`"),
            fix: "add that setting to the profile".to_owned(),
        })
    };
    Ok(KeyFields {
        access_key_id: require(KEY_ID)?,
        secret_access_key: require("aws_secret_access_key")?,
        session_token: get("aws_security_token").or_else(|| get("aws_session_token")),
    })
}
