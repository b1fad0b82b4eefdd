//! Tests which login is chosen. Stub scripts replace the AWS CLI and a `credential_process`.

use super::*;
use crate::aws::AwsKey;
use quorate_adapter_contract::Secret;
use quorate_testing::write_program;
use std::fs;
use tempfile::TempDir;

const FILE: &str = "# keys\n[default]\naws_access_key_id = AKIA1\naws_secret_access_key=a/b=\n\
    s3 =\n  max_queue_size = 1\n\n[ci]\naws_access_key_id = ASIA2\naws_secret_access_key = c\n\
    aws_session_token = d\nregion = eu-west-1\n";

const SHARED_KEY: &str = "aws_access_key_id = shared\naws_secret_access_key = a\n";
const CONFIG_KEY: &str = "aws_access_key_id = config\naws_secret_access_key = b\n";
const ROLE: &str = "role_arn = arn:aws:iam::2:role/deploy\nsource_profile = prod\n";
const SSO: &str = "sso_session = a\nsso_account_id = 2\nsso_role_name = deploy\n";
const WEB: &str = "role_arn = arn:aws:iam::2:role/deploy\nweb_identity_token_file = token\n";
const LOGIN: &str = "login_session = arn:aws:iam::2:user/ann\n";
const PROCESS: &str = "credential_process = keys 'of process'\n";

const KEY_VARIABLES: [(&str, &str); 2] = [
    ("AWS_ACCESS_KEY_ID", "variable"),
    ("AWS_SECRET_ACCESS_KEY", "c"),
];
const WEB_VARIABLES: [(&str, &str); 2] = [
    ("AWS_ROLE_ARN", "arn:aws:iam::2:role/deploy"),
    ("AWS_WEB_IDENTITY_TOKEN_FILE", "token"),
];

/// A script that prints a key whose ID is the script's arguments.
const STUB_SCRIPT: &str = r#"#!/bin/sh
case $0 in */aws) [ "$AWS_EC2_METADATA_DISABLED" = true ] || exit 1 ;; esac
echo "{\"Version\": 1, \"AccessKeyId\": \"$*\", \"SecretAccessKey\": \"d\"}""#;

/// The key ID that the stub of the AWS CLI prints.
const CLI: &str = "configure export-credentials --format process";

fn user(variables: &[(&str, &str)]) -> UserEnvironment {
    UserEnvironment::from_variables(variables)
}

/// Creates a home directory with the stub scripts. It is also the only directory in PATH.
fn home() -> TempDir {
    let home = tempfile::tempdir().unwrap();
    fs::create_dir(home.path().join(".aws")).unwrap();
    write_program(&home.path().join("aws"), STUB_SCRIPT);
    write_program(&home.path().join("keys"), STUB_SCRIPT);
    home
}

/// A user whose profile `prod` has these settings.
fn prod(home: &TempDir, shared: &str, config: &str, more: &[(&str, &str)]) -> UserEnvironment {
    let write = |name: &str, text: String| fs::write(home.path().join(name), text).unwrap();
    write(".aws/credentials", format!("[prod]\n{shared}"));
    write(".aws/config", format!("[profile prod]\n{config}"));
    let path = home.path().to_str().unwrap();
    let mut variables = vec![("AWS_PROFILE", "prod"), ("PATH", path)];
    variables.extend_from_slice(more);
    UserEnvironment {
        home: Some(home.path().to_owned()),
        ..user(&variables)
    }
}

fn load_access(configured: Option<&str>, user: &UserEnvironment) -> AwsAccess {
    let text = credentials(configured.map(str::to_owned), user).unwrap();
    serde_json::from_str(&text.unwrap()).unwrap()
}

fn key_of(access: AwsAccess) -> AwsKey {
    access.into_key().current().unwrap()
}

#[test]
fn find_reads_profiles_and_exported_credentials() {
    let default = load_access(Some(FILE), &user(&[("AWS_REGION", "eu-central-1")]));
    assert_eq!(default.home_region(&BTreeSet::new()), "eu-central-1");
    let key = key_of(default);
    assert_eq!((key.id.as_str(), key.secret.reveal()), ("AKIA1", "a/b="));
    let ci = load_access(Some(FILE), &user(&[("AWS_PROFILE", "ci")]));
    assert_eq!(ci.home_region(&BTreeSet::new()), "eu-west-1");
    assert_eq!(key_of(ci).session_token, Some(Secret::new("d")));
    let exported = r#"{"Version": 1, "AccessKeyId": "ASIA3", "SecretAccessKey": "e"}"#;
    assert_eq!(key_of(load_access(Some(exported), &user(&[]))).id, "ASIA3");
    let missing = credentials(Some(FILE.to_owned()), &user(&[("AWS_PROFILE", "x")]));
    assert!(missing.unwrap_err().what.contains("`x`"));
}

#[test]
fn find_reads_the_environment_without_named_credentials() {
    let keys = [
        ("AWS_ACCESS_KEY_ID", "AKIA4"),
        ("AWS_SECRET_ACCESS_KEY", "f"),
        ("AWS_SESSION_TOKEN", ""),
    ];
    let access = load_access(None, &user(&keys));
    let home = |region: &str| access.home_region(&BTreeSet::from([region.to_owned()]));
    assert_eq!(home("eu-central-1"), DEFAULT_REGION);
    assert_eq!(home("cn-northwest-1"), "cn-north-1");
    let key = key_of(access);
    assert_eq!((key.id.as_str(), key.session_token), ("AKIA4", None));
    assert_eq!(credentials(None, &user(&[])), Ok(None));
}

#[test]
fn sources_have_the_order_of_botocore() {
    let home = home();
    let id = |shared: &str, config: &[&str], variables: &[(&str, &str)]| {
        let user = prod(&home, shared, &config.concat(), variables);
        key_of(load_access(None, &user)).id
    };
    assert_eq!(id(SHARED_KEY, &[ROLE], &KEY_VARIABLES), "variable");
    for before in [ROLE, WEB, SSO] {
        assert_eq!(id(SHARED_KEY, &[before, PROCESS], &[]), CLI, "{before}");
    }
    assert_eq!(id(&[SHARED_KEY, ROLE].concat(), &[], &[]), CLI);
    assert_eq!(id(SHARED_KEY, &[], &WEB_VARIABLES), CLI);
    assert_eq!(id(SHARED_KEY, &[LOGIN, PROCESS, CONFIG_KEY], &[]), "shared");
    assert_eq!(id("", &[LOGIN, PROCESS, CONFIG_KEY], &[]), CLI);
    assert_eq!(id("", &[PROCESS, CONFIG_KEY], &[]), "of process");
    // Neither of these selects a login by itself.
    let session = "sso_session = a\n";
    assert_eq!(
        id("", &[session, CONFIG_KEY], &WEB_VARIABLES[..1]),
        "config"
    );
}

#[test]
fn explicit_profile_ignores_the_logins_of_the_environment() {
    let (home, variables) = (home(), [KEY_VARIABLES, WEB_VARIABLES].concat());
    let id = |config: &str| {
        let user = prod(&home, SHARED_KEY, config, &variables);
        let own = user_key(&user, Some("prod")).unwrap().unwrap();
        own.key.current().unwrap().id
    };
    assert_eq!(id(""), "shared");
    assert_eq!(id(ROLE), format!("{CLI} --profile prod"));
}

#[test]
fn login_that_fails_never_falls_back_to_a_fixed_key() {
    let home = home();
    let refusal = |config: &str| {
        let access = load_access(None, &prod(&home, SHARED_KEY, config, &[]));
        access.into_key().current().unwrap_err()
    };
    write_program(&home.path().join("aws"), "#!/bin/sh\nexit 255");
    let failed = refusal(SSO);
    let advice = "aws sso login --profile prod";
    assert!(failed.fix.contains(advice), "{failed:?}");
    fs::remove_file(home.path().join("aws")).unwrap();
    let missing = refusal(ROLE);
    assert!(missing.what.contains("`prod` uses a role"), "{missing:?}");
    assert!(missing.fix.contains("install"), "{missing:?}");
}

#[test]
fn half_a_key_is_refused() {
    let home = home();
    let half = credentials(None, &prod(&home, SHARED_KEY, "", &KEY_VARIABLES[..1]));
    assert!(half.unwrap_err().what.contains("AWS_SECRET_ACCESS_KEY"));
    let half = credentials(None, &prod(&home, "aws_access_key_id = a", CONFIG_KEY, &[]));
    assert!(half.unwrap_err().what.contains("aws_secret_access_key"));
}

#[test]
fn named_credentials_are_a_fixed_key_and_run_no_command() {
    let home = home();
    let user = prod(&home, SHARED_KEY, ROLE, &[]);
    let other = format!("[prod]\n{CONFIG_KEY}");
    assert_eq!(key_of(load_access(Some(&other), &user)).id, "config");
    // The first case is the user's own file, whose key is only used to assume the role.
    for settings in [SHARED_KEY, PROCESS] {
        let problem = credentials(Some(format!("[prod]\n{settings}")), &user).unwrap_err();
        assert_eq!(problem.fix, STATIC_KEY_FIX);
    }
    let command = credentials(None, &user).unwrap().unwrap();
    assert!(credentials(Some(command), &user).is_err());
}

#[test]
fn profile_of_a_provider_never_falls_back_to_another_login() {
    let home = home();
    let key = |profile: &str, shared: &str, config: &str| {
        let text = profile_credentials(profile, &prod(&home, shared, config, &KEY_VARIABLES));
        text.map(|text| key_of(serde_json::from_str(&text).unwrap()).id)
    };
    assert_eq!(key("prod", SHARED_KEY, "").unwrap(), "shared");
    assert_eq!(
        key("prod", "", SSO).unwrap(),
        format!("{CLI} --profile prod")
    );
    assert!(
        key("dns", SHARED_KEY, "")
            .unwrap_err()
            .what
            .contains("`dns`")
    );
}
