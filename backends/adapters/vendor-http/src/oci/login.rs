//! Finds credentials as the `oci` CLI does: variables override a profile of its configuration file.

use crate::http::{Authorize, sign_request};
use crate::ini::{expand_path, read_file, section};
use crate::{UserEnvironment, rsa};
use quorate_adapter_contract::{BoxFuture, PreflightProblem, Secret};
use quorate_model::call::{ApiError, ErrorClass};
use reqwest::Request;
use ring::signature::RsaKeyPair;
use serde::Deserialize;
use serde_json::json;

const FIX: &str = "run `oci setup config` or `oci session authenticate`, and select the profile with \
    OCI_CLI_PROFILE; or set the provider's `credentials` to such a configuration file";

/// Credentials as JSON. The aliases are the keys of Claudie's Secret.
#[derive(Deserialize)]
pub(super) struct OciLogin {
    #[serde(alias = "tenancyocid")]
    pub(super) tenancy: String,
    #[serde(alias = "privatekey")]
    pub(super) key_content: String,
    #[serde(alias = "userocid")]
    pub(super) user: Option<String>,
    #[serde(alias = "keyfingerprint")]
    pub(super) fingerprint: Option<String>,
    #[serde(rename = "compartment-id", alias = "compartmentocid")]
    pub(super) compartment: Option<String>,
    pub(super) region: Option<String>,
    pub(super) security_token_file: Option<String>,
}

fn problem(why: &str) -> PreflightProblem {
    let what = format!("cannot log in to OCI: {why}");
    let fix = FIX.to_owned();
    PreflightProblem { what, fix }
}

impl OciLogin {
    pub(super) fn parse(text: &str) -> Result<Self, PreflightProblem> {
        let login = serde_json::from_str(text);
        login.map_err(|_| problem("there are no credentials with a tenancy and a private key"))
    }
}

/// Returns the credentials as JSON. `configured` is the secret that the manifest refers to: JSON, or a configuration
/// file. Environment variables do not override its settings.
///
/// # Errors
/// The profile or its key cannot be read, or the authentication method is not supported.
pub fn credentials(
    configured: Option<String>,
    user: &UserEnvironment,
) -> Result<Option<String>, PreflightProblem> {
    let variable = |name: &str| user.first_var(&[&format!("OCI_CLI_{}", name.to_uppercase())]);
    let is_configured = configured.is_some();
    let text = configured.unwrap_or_else(|| read_file(user, "OCI_CLI_CONFIG_FILE", ".oci/config"));
    let text = text.trim_start_matches('\u{feff}');
    let rc_text = (!is_configured).then(|| read_file(user, "OCI_CLI_RC_FILE", ".oci/oci_cli_rc"));
    let rc_section = |name: &str| {
        section(rc_text.as_ref()?, |header| {
            header == name || header == "DEFAULT"
        })
    };
    let preferred = || rc_section("OCI_CLI_SETTINGS")?.remove("default_profile");
    let chosen = variable("profile").or_else(preferred);
    let name = chosen.as_deref().unwrap_or("DEFAULT");
    let mut settings = match section(text, |header| header == name) {
        _ if text.trim_start().starts_with('{') => serde_json::from_str(text)
            .map_err(|_| problem("the credentials are not a JSON object of strings"))?,
        None if chosen.is_some() => return Err(problem(&format!("there is no profile {name}"))),
        profile => profile.unwrap_or_default(),
    };
    settings.extend(rc_section(name).unwrap_or_default());
    let names = "auth user tenancy fingerprint region key_file key_content security_token_file";
    let variables = names.split(' ').map(|name| (name, variable(name)));
    for (name, value) in
        variables.chain([("compartment-id", user.first_var(&["OCI_COMPARTMENT_ID"]))])
    {
        if !is_configured || (name == "region" && !settings.contains_key(name)) {
            settings.extend(value.map(|value| (name.to_owned(), value.trim().to_owned())));
        }
    }
    let is_session = match settings.get("auth").map(String::as_str) {
        None => !settings.contains_key("user"),
        Some("api_key") => false,
        Some("security_token") if settings.contains_key("security_token_file") => true,
        Some("security_token") => return Err(problem("`security_token_file` is not set")),
        Some(other) => return Err(problem(&format!("OCI_CLI_AUTH={other} is not supported"))),
    };
    let token_file = settings.remove("security_token_file");
    let mut login = json!(settings);
    if let Some(path) = token_file.filter(|_| is_session) {
        login["security_token_file"] = expand_path(&path, user).to_string_lossy().into();
    }
    if let (Some(path), None) = (settings.get("key_file"), settings.get("key_content")) {
        let key = std::fs::read_to_string(expand_path(path, user));
        let key = key.map_err(|error| problem(&format!("cannot read `key_file`: {error}")))?;
        login["key_content"] = key.into();
    }
    Ok(Some(login.to_string()))
}

/// Adds an HTTP signature to each request.
pub struct OciSigner {
    login: OciLogin,
    key: RsaKeyPair,
}

impl OciSigner {
    /// Reads the JSON that [`credentials`] returns.
    ///
    /// # Errors
    /// The credentials are incomplete, or the key is unreadable.
    pub fn new(credentials: &str) -> Result<Self, PreflightProblem> {
        let login = OciLogin::parse(credentials)?;
        let key = rsa::private_key(&login.key_content).ok_or_else(|| PreflightProblem {
            fix: "use the private key; remove a passphrase with `openssl rsa -in KEY`".to_owned(),
            ..problem("the key is not an unencrypted RSA key of 2048 to 4096 bits")
        })?;
        let signer = Self { login, key };
        signer.key_id().map_err(|why| problem(&why))?;
        Ok(signer)
    }

    /// Returns the signature's key ID. A session token is read each time, because `oci session refresh` replaces it.
    fn key_id(&self) -> Result<String, String> {
        let login = &self.login;
        match (&login.security_token_file, &login.user, &login.fingerprint) {
            (Some(path), ..) => std::fs::read_to_string(path)
                .map(|token| format!("ST${}", token.trim()))
                .map_err(|error| format!("cannot read `security_token_file`: {error}")),
            (None, Some(user), Some(fingerprint)) => {
                Ok(format!("{}/{user}/{fingerprint}", login.tenancy))
            }
            _ => Err("`user` or `fingerprint` is not set".to_owned()),
        }
    }
}

impl Authorize for OciSigner {
    fn authorize<'a>(&'a self, request: &'a mut Request) -> BoxFuture<'a, Result<(), ApiError>> {
        let id = self.key_id();
        let id = id.map_err(|why| ApiError::new(ErrorClass::Auth, why));
        Box::pin(async move { sign_request(request, &self.key, &id?) })
    }

    fn secrets(&self) -> Vec<Secret> {
        let id = self.key_id().unwrap_or_default();
        vec![Secret::new(id.trim_start_matches("ST$"))]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONFIG: &str = "\u{feff}[DEFAULT]\r\ntenancy=t\r\nuser=ann\r\nkey_file=~/key\r\n\
        [work]\r\nuser=bob\r\nsecurity_token_file=~/token\r\n";

    fn login(configured: Option<&str>, variables: &str) -> Result<OciLogin, String> {
        let home = tempfile::tempdir().unwrap();
        std::fs::create_dir(home.path().join(".oci")).unwrap();
        let rc = "[OCI_CLI_SETTINGS]\ndefault_profile=work\n[work]\ncompartment-id=c\n";
        for (name, text) in [
            (".oci/config", CONFIG),
            (".oci/oci_cli_rc", rc),
            ("key", "k"),
        ] {
            std::fs::write(home.path().join(name), text).unwrap();
        }
        let pairs = variables.split(' ').filter_map(|it| it.split_once('='));
        let user = UserEnvironment {
            variables: pairs
                .map(|(name, value)| (format!("OCI_CLI_{name}"), value.to_owned()))
                .collect(),
            home: Some(home.path().to_owned()),
        };
        let text = credentials(configured.map(str::to_owned), &user);
        text.and_then(|text| OciLogin::parse(&text.unwrap()))
            .map_err(|problem| problem.what)
    }

    #[test]
    fn variables_override_the_profile_but_not_the_manifest() {
        let secret = r#"{"tenancyocid": "t", "userocid": "dan", "privatekey": "k"}"#;
        for (configured, variables, user, compartment) in [
            (None, "", "bob", Some("c")),
            (None, "PROFILE=DEFAULT", "ann", None),
            (None, "USER=eve", "eve", Some("c")),
            (Some(CONFIG), "USER=eve", "ann", None),
            (Some(secret), "USER=eve KEY_CONTENT=other", "dan", None),
        ] {
            let found = login(configured, variables).unwrap();
            assert_eq!(found.user.as_deref(), Some(user));
            assert_eq!(found.compartment.as_deref(), compartment);
            assert_eq!(found.key_content, "k");
            assert_eq!(found.security_token_file, None);
        }
        let session = login(None, "AUTH=security_token").unwrap();
        assert!(session.security_token_file.unwrap().starts_with('/'));
    }

    #[test]
    fn a_login_that_cannot_work_never_falls_back_to_another_one() {
        for (variables, why) in [
            ("PROFILE=typo", "no profile typo"),
            ("AUTH=instance_principal", "not supported"),
            ("AUTH=security_token PROFILE=DEFAULT", "is not set"),
            ("KEY_FILE=~/none", "cannot read `key_file`"),
        ] {
            let what = login(None, variables).err().unwrap();
            assert!(what.contains(why), "{what}");
        }
    }
}
