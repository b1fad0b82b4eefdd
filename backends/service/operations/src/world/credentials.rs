//! Reads credentials from the source in the manifest, or from where the vendor's own tools read them.
//!
//! Only the adapter that needs a secret gets it.

use crate::secrets;
use quorate_adapter_contract::{PreflightProblem, Secret};
use quorate_hosts::{SshIdentity, expand_home};
use quorate_manifest::manifest::{Credentials, Manifest, Provider, Ssh};
use quorate_manifest::opaque::Opaque;
use quorate_vendor_http::UserEnvironment;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

/// The key files that ssh tries by default, in its current order of preference.
const KEY_FILES: [&str; 3] = ["id_ed25519", "id_ecdsa", "id_rsa"];

/// The token or key of a provider, if it needs one.
pub fn token(
    provider: &Provider,
    user_env: &UserEnvironment,
    problems: &mut Vec<PreflightProblem>,
) -> Option<Secret> {
    let mut user_env = user_env.clone();
    let configured = match &provider.credentials {
        Some(Credentials::Secret(name)) => {
            // The Secret is a complete login. These OpenStack variables would select another cloud or region.
            user_env.variables.remove("OS_CLOUD");
            user_env.variables.remove("OS_REGION_NAME");
            secrets::provider_login(provider, name, &user_env).map(Some)
        }
        Some(credentials) => read_credentials(credentials, &format!("provider {}", provider.name)),
        None => Ok(None),
    };
    match configured
        .and_then(|configured| quorate_providers::credentials(provider, configured, &user_env))
    {
        Ok(secret) => secret,
        Err(problem) => {
            problems.push(problem);
            None
        }
    }
}

/// Returns the current tokens and keys by provider name. Omits those that are empty or unreadable.
pub fn provider_secrets(manifest: &Manifest) -> BTreeMap<String, Secret> {
    let user = UserEnvironment::of_process();
    let secrets = manifest.spec.providers.iter().filter_map(|provider| {
        let secret = token(provider, &user, &mut Vec::new()).filter(|it| !it.reveal().is_empty());
        Some((provider.name.clone(), secret?))
    });
    secrets.collect()
}

/// Returns the SSH identity for logging in to machines. `owner` names the key's user in messages.
pub(super) fn ssh_identity(
    credentials: Option<&Credentials>,
    owner: &str,
) -> Result<SshIdentity, PreflightProblem> {
    match credentials {
        None => Ok(SshIdentity::Agent),
        Some(Credentials::File(path)) => Ok(SshIdentity::File(expand_home(path))),
        Some(other) => Ok(SshIdentity::Text(
            read_credentials(other, owner)?.unwrap_or_default(),
        )),
    }
}

/// Public keys that new machines accept from their first boot.
pub(super) fn login_keys(ssh: &Ssh, problems: &mut Vec<PreflightProblem>) -> Vec<String> {
    let authorized = ssh.authorized_keys.as_deref().unwrap_or_default();
    let found = match &ssh.credentials {
        None => offered_keys().map(|keys| prefer_authorized(keys, authorized)),
        Some(Credentials::File(path)) => public_key_of_file(&expand_home(path)),
        Some(other) => {
            read_credentials(other, "spec.ssh").and_then(|t| public_key_of(&t.unwrap_or_default()))
        }
    };
    match found {
        Ok(keys) => keys,
        Err(problem) => {
            problems.push(problem);
            Vec::new()
        }
    }
}

/// Returns those of the user's keys that the manifest authorizes, because the others may be meant for other machines.
/// If the manifest authorizes none of them, returns all, because some key must be able to log in.
fn prefer_authorized(keys: Vec<String>, authorized: &[String]) -> Vec<String> {
    let authorized: BTreeSet<_> = authorized
        .iter()
        .filter_map(|line| key_data(line))
        .collect();
    let is_listed = |key: &&String| key_data(key).is_some_and(|data| authorized.contains(&data));
    let preferred: Vec<_> = keys.iter().filter(is_listed).cloned().collect();
    if preferred.is_empty() {
        keys
    } else {
        preferred
    }
}

/// Returns a public key without its type, options and comment.
pub(super) fn key_data(line: &str) -> Option<&str> {
    line.split_whitespace()
        .find(|word| word.starts_with("AAAA"))
}

fn read_credentials(
    credentials: &Credentials,
    owner: &str,
) -> Result<Option<String>, PreflightProblem> {
    match credentials {
        Credentials::Env(name) => env::var(name).map(Some).map_err(|_| PreflightProblem {
            what: format!("{owner}: the environment variable {name} is not set"),
            fix: format!("export {name}, or name a file with `credentials: {{ file: ... }}`"),
        }),
        Credentials::File(path) => read_plaintext(&expand_home(path))
            .map(Some)
            .map_err(|error| PreflightProblem {
                what: format!("{owner}: {path} cannot be read: {error}"),
                fix: "specify a readable file".to_owned(),
            }),
        Credentials::Secret(name) => secrets::private_key(name, owner).map(Some),
    }
}

fn read_plaintext(path: &Path) -> io::Result<String> {
    let bytes = fs::read(path)?;
    match Opaque::of(&bytes) {
        Some(opaque) => Err(io::Error::other(format!("it {opaque}"))),
        None => io::read_to_string(&bytes[..]),
    }
}

/// The public key of a key file: from the `.pub` file next to it, or from the private key.
fn public_key_of_file(path: &Path) -> Result<Vec<String>, PreflightProblem> {
    let mut public_path = path.as_os_str().to_owned();
    public_path.push(".pub");
    if let Ok(text) = read_plaintext(public_path.as_ref()) {
        return Ok(vec![text.trim().to_owned()]);
    }
    let text = read_plaintext(path).map_err(|error| PreflightProblem {
        what: format!("spec.ssh: {} cannot be read: {error}", path.display()),
        fix: "specify a readable private key file".to_owned(),
    })?;
    public_key_of(&text)
}

fn public_key_of(text: &str) -> Result<Vec<String>, PreflightProblem> {
    let key = ssh_key::PrivateKey::from_openssh(text).map_err(|error| PreflightProblem {
        what: format!("spec.ssh: the private key cannot be read: {error}"),
        fix: "create one with `ssh-keygen -t ed25519`".to_owned(),
    })?;
    let public = key.public_key().to_openssh();
    Ok(vec![public.expect("a key that was read can be written")])
}

/// The public keys that the SSH agent holds.
pub(super) fn agent_keys() -> Vec<String> {
    let agent = Command::new("ssh-add").arg("-L").output();
    let loaded = agent.ok().filter(|output| output.status.success());
    let loaded = loaded.map(|output| output.stdout).unwrap_or_default();
    String::from_utf8_lossy(&loaded)
        .lines()
        .map(|line| line.trim().to_owned())
        .collect()
}

/// The path of the user's first default key that has a `.pub` file, and the public key.
pub(super) fn default_key() -> Option<(PathBuf, String)> {
    let home = env::home_dir().unwrap_or_default().join(".ssh");
    KEY_FILES.iter().find_map(|name| {
        let public = fs::read_to_string(home.join(format!("{name}.pub"))).ok()?;
        Some((home.join(name), public.trim().to_owned()))
    })
}

/// Returns the keys of the SSH agent, or the user's default key if the agent has none.
fn offered_keys() -> Result<Vec<String>, PreflightProblem> {
    let loaded = agent_keys();
    if !loaded.is_empty() {
        return Ok(loaded);
    }
    let keys = default_key().map(|(_, public)| vec![public]);
    keys.ok_or_else(|| PreflightProblem {
        what: "there is no SSH key to log in to machines".to_owned(),
        fix: "load one into the agent (`ssh-add`), create one (`ssh-keygen -t ed25519`), or \
             specify one in `spec.ssh.credentials`"
            .to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listed_keys_leaves_out_keys_for_other_machines() {
        let loaded = ["ssh-ed25519 AAAAa me", "ssh-rsa AAAAb me@customer"].map(str::to_owned);
        let keys = |listed: &[&str]| {
            let listed: Vec<_> = listed.iter().map(|line| (*line).to_owned()).collect();
            prefer_authorized(loaded.to_vec(), &listed)
        };
        assert_eq!(
            keys(&["restrict,pty ssh-ed25519 AAAAa ann", "ssh-rsa AAAAc"]),
            loaded[..1]
        );
        assert_eq!(keys(&["ssh-rsa AAAAc"]), loaded);
        assert_eq!(keys(&[]), loaded);
    }
}
