//! Access keys in AWS's own way: environment variables, and the profiles in the files of its tools.
//!
//! Between here and the adapter they are in the JSON form that `aws configure export-credentials` prints,
//! with the region beside them. Roles and single sign-on stay with AWS's own program, which makes keys of
//! them.

use super::AwsKey;
use crate::{PreflightProblem, ProviderInstance, Secret, UserEnvironment};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// How a user gets valid credentials; part of refusals, too.
pub(super) const KEY_FIX: &str = "give an access key in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, in \
    ~/.aws/credentials, or by the provider's `credentials`";

const EXPORT_FIX: &str = "get keys for it by `eval \"$(aws configure export-credentials --format env)\"`, \
    and run again";

const NAMED_EXPORT_FIX: &str = "remove `credentials` from the provider, get keys by `eval \"$(aws configure \
    export-credentials --format env)\"`, and run again";

/// The region that is asked for the list of all, if the user's settings name none.
const HOME: &str = "us-east-1";

/// The same for AWS's separate clouds, by the beginning of their regions: each has keys of its own.
const OTHER_HOMES: [(&str, &str); 3] = [
    ("cn-", "cn-north-1"),
    ("us-gov-", "us-gov-west-1"),
    ("eusc-", "eusc-de-east-1"),
];

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct AwsAccess {
    access_key_id: String,
    secret_access_key: String,
    #[serde(default)]
    session_token: Option<String>,
    #[serde(default)]
    region: Option<String>,
}

impl AwsAccess {
    pub(super) fn of(instance: &ProviderInstance) -> Result<Self, PreflightProblem> {
        let name = &instance.provider.name;
        let problem = |what: &str| PreflightProblem {
            what: format!("{name}: {what}"),
            fix: KEY_FIX.to_owned(),
        };
        let secret = instance.secret.as_ref();
        let text = secret.map_or("", |secret| secret.reveal().trim());
        if text.is_empty() {
            return Err(problem("no access key for AWS"));
        }
        serde_json::from_str(text).map_err(|_| problem("its credentials are no access key of AWS"))
    }

    /// The region whose API lists all others. `used` are those of the manifest.
    pub(super) fn home(&self, used: &BTreeSet<String>) -> &str {
        let is_used = |begin: &str| used.iter().any(|region| region.starts_with(begin));
        let mut others = OTHER_HOMES.iter();
        let other = others.find(|(begin, _)| is_used(begin));
        let usual = other.map_or(HOME, |(_, home)| home);
        self.region.as_deref().unwrap_or(usual)
    }

    pub(super) fn key(&self) -> AwsKey {
        AwsKey {
            id: self.access_key_id.clone(),
            secret: Secret::new(self.secret_access_key.as_str()),
            session: self.session_token.as_deref().map(Secret::new),
        }
    }

    /// `None` if the profile has no key.
    fn of_profile(profile: &Settings) -> Option<Self> {
        Some(Self {
            access_key_id: profile.get("aws_access_key_id")?.clone(),
            secret_access_key: profile.get("aws_secret_access_key")?.clone(),
            session_token: profile.get("aws_session_token").cloned(),
            region: profile.get("region").cloned(),
        })
    }
}

/// The access key of a provider instance, for AWS's other services.
///
/// # Errors
/// The instance has none.
pub fn key(instance: &ProviderInstance) -> Result<AwsKey, PreflightProblem> {
    Ok(AwsAccess::of(instance)?.key())
}

/// An access key of the user's own settings.
#[derive(Debug)]
pub struct UserKey {
    /// The key.
    pub key: AwsKey,
    /// The region, if these settings name one.
    pub region: Option<String>,
}

/// The access key that a provider without `credentials` uses; none if the user has none.
///
/// # Errors
/// The profile is one whose keys AWS's own program has to fetch.
pub fn user_key(user: &UserEnvironment) -> Result<Option<UserKey>, PreflightProblem> {
    let access = find_access(None, user)?;
    Ok(access.map(|access| UserKey {
        key: access.key(),
        region: access.region,
    }))
}

/// The names and values of one profile.
type Settings = BTreeMap<String, String>;

/// `named` is a credentials file, or the JSON form; without it, the user's own settings count.
pub(super) fn find(
    named: Option<String>,
    user: &UserEnvironment,
) -> Result<Option<String>, PreflightProblem> {
    let text = |access| serde_json::to_string(&access).expect("texts are plain data");
    Ok(find_access(named, user)?.map(text))
}

fn find_access(
    named: Option<String>,
    user: &UserEnvironment,
) -> Result<Option<AwsAccess>, PreflightProblem> {
    let profile = user.first(&["AWS_PROFILE", "AWS_DEFAULT_PROFILE"]);
    let profile = profile.unwrap_or_else(|| "default".to_owned());
    let config = profile_in(&file(user, "AWS_CONFIG_FILE", ".aws/config"), &profile);
    let export = if named.is_some() {
        NAMED_EXPORT_FIX
    } else {
        EXPORT_FIX
    };
    let mut found = match named {
        Some(text) if text.trim_start().starts_with('{') => serde_json::from_str(&text).ok(),
        Some(text) => AwsAccess::of_profile(&profile_in(&text, &profile)),
        None => {
            let shared = file(user, "AWS_SHARED_CREDENTIALS_FILE", ".aws/credentials");
            let own = AwsAccess::of_profile(&of_environment(user));
            let own = own.or_else(|| AwsAccess::of_profile(&profile_in(&shared, &profile)));
            let own = own.or_else(|| AwsAccess::of_profile(&config));
            // Nothing at all is no mistake here: the adapter says what it needs.
            if own.is_none() && config.keys().all(|name| !is_source(name)) {
                return Ok(None);
            }
            own
        }
    };
    let Some(access) = &mut found else {
        let role = config.keys().any(|name| is_source(name));
        return Err(PreflightProblem {
            what: format!("the AWS profile `{profile}` has no access key"),
            fix: if role { export } else { KEY_FIX }.to_owned(),
        });
    };
    let region = user.first(&["AWS_REGION", "AWS_DEFAULT_REGION"]);
    let region = region.or_else(|| access.region.take());
    access.region = region.or_else(|| config.get("region").cloned());
    Ok(found)
}

/// Settings of profiles whose keys AWS's own program has to fetch.
fn is_source(name: &str) -> bool {
    name == "role_arn" || name == "credential_process" || name.starts_with("sso_")
}

fn of_environment(user: &UserEnvironment) -> Settings {
    let names = [
        "AWS_ACCESS_KEY_ID",
        "AWS_SECRET_ACCESS_KEY",
        "AWS_SESSION_TOKEN",
    ];
    let set = names
        .into_iter()
        .filter_map(|name| Some((name.to_ascii_lowercase(), user.first(&[name])?)));
    set.collect()
}

/// The text of a file of AWS's tools; empty if there is none.
fn file(user: &UserEnvironment, variable: &str, in_home: &str) -> String {
    let named = user.first(&[variable]).map(PathBuf::from);
    let path = named.or_else(|| Some(user.home.as_ref()?.join(in_home)));
    let text = path.and_then(|path| std::fs::read_to_string(path).ok());
    text.unwrap_or_default()
}

/// One profile of an INI file: `[name]`, or `[profile name]` as in `~/.aws/config`.
fn profile_in(text: &str, profile: &str) -> Settings {
    let (mut settings, mut here) = (Settings::new(), false);
    for line in text.lines() {
        // Nested settings are indented; none of them is needed.
        if line.starts_with([' ', '\t', '#', ';']) {
            continue;
        }
        let line = line.trim_end();
        if let Some(section) = line.strip_prefix('[') {
            let section = section.trim_end_matches(']').trim();
            let name = section.strip_prefix("profile ").unwrap_or(section);
            here = name.trim() == profile;
        } else if here && let Some((name, value)) = line.split_once('=') {
            settings.insert(name.trim().to_owned(), value.trim().to_owned());
        }
    }
    settings
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "# keys\n[default]\naws_access_key_id = AKIA1\naws_secret_access_key=a/b=\n\
        s3 =\n  max_queue_size = 1\n\n[ci]\naws_access_key_id = ASIA2\naws_secret_access_key = c\n\
        aws_session_token = d\nregion = eu-west-1\n";

    fn user(variables: &[(&str, &str)]) -> UserEnvironment {
        let variables = variables.iter();
        UserEnvironment {
            variables: variables
                .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
                .collect(),
            home: None,
        }
    }

    fn found(named: Option<&str>, variables: &[(&str, &str)]) -> AwsAccess {
        let text = find(named.map(str::to_owned), &user(variables)).unwrap();
        serde_json::from_str(&text.unwrap()).unwrap()
    }

    #[test]
    fn find_reads_profiles_and_exported_credentials() {
        let default = found(Some(FILE), &[("AWS_REGION", "eu-central-1")]);
        assert_eq!(
            (default.key().id.as_str(), default.home(&BTreeSet::new())),
            ("AKIA1", "eu-central-1")
        );
        assert_eq!(default.key().secret.reveal(), "a/b=");
        let ci = found(Some(FILE), &[("AWS_PROFILE", "ci")]);
        assert_eq!(ci.key().session, Some(Secret::new("d")));
        assert_eq!(ci.home(&BTreeSet::new()), "eu-west-1");
        let exported = r#"{"Version": 1, "AccessKeyId": "ASIA3", "SecretAccessKey": "e"}"#;
        assert_eq!(found(Some(exported), &[]).key().id, "ASIA3");
    }

    #[test]
    fn find_reads_the_environment_without_named_credentials() {
        let keys = [
            ("AWS_ACCESS_KEY_ID", "AKIA4"),
            ("AWS_SECRET_ACCESS_KEY", "f"),
            ("AWS_SESSION_TOKEN", ""),
        ];
        let access = found(None, &keys);
        let home = |region: &str| access.home(&BTreeSet::from([region.to_owned()]));
        assert_eq!(access.key().id, "AKIA4");
        assert_eq!(home("eu-central-1"), HOME);
        assert_eq!(home("cn-northwest-1"), "cn-north-1");
        assert_eq!(access.key().session, None);
        assert_eq!(find(None, &user(&[])), Ok(None));
    }

    #[test]
    fn find_says_how_to_get_keys_for_a_role() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("config");
        std::fs::write(&path, "[profile ops]\nrole_arn = arn:aws:iam::1:role/ops\n").unwrap();
        let path = path.to_str().unwrap();
        let role = user(&[("AWS_CONFIG_FILE", path), ("AWS_PROFILE", "ops")]);
        let problem = find(None, &role).unwrap_err();
        assert!(problem.fix.contains("export-credentials"), "{problem:?}");
        let missing = find(Some(FILE.to_owned()), &user(&[("AWS_PROFILE", "x")]));
        assert!(missing.unwrap_err().what.contains("`x`"));
    }
}
