//! Checks that `ssh` can use the key that new machines accept, without prompting.
//!
//! The SSH configuration can provide keys in ways that only a login can test. In that case, the result is a note.

use super::credentials::{agent_keys, default_key, key_data, login_keys, ssh_identity};
use quorate_adapter_contract::{PreflightProblem, PreflightReport};
use quorate_hosts::{SshIdentity, expand_home};
use quorate_manifest::manifest::Ssh;
use std::path::Path;
use std::process::Command;
use std::{env, fs, io};

/// A placeholder for a machine whose address is not known yet. `ssh -G` does not connect to it.
const EXAMPLE_ADDRESS: &str = "192.0.2.1";

const UNLOCK_FIX: &str = "add the key to an SSH agent with `ssh-add`, or specify a key without a passphrase in \
    `spec.ssh.credentials`";
const OTHER_KEY_FIX: &str =
    "restore the key pair, or specify another private key in `spec.ssh.credentials`";

/// Checks the key of `spec.ssh`. Opening the providers already reports a missing public key.
pub(crate) fn check_login_key(ssh: &Ssh) -> PreflightReport {
    let mut report = PreflightReport::default();
    if env::var_os("PATH")
        .is_some_and(|path| env::split_paths(&path).all(|it| !it.join("ssh").is_file()))
    {
        return vec![problem("`ssh` is not in PATH", "install an OpenSSH client")].into();
    }
    let accepted_keys = login_keys(ssh, &mut Vec::new()).join("\n");
    let identity = ssh_identity(ssh.credentials.as_ref(), "spec.ssh");
    let Some(identity) = identity.ok().filter(|_| !accepted_keys.is_empty()) else {
        return report;
    };
    if let SshIdentity::File(path) = &identity
        && let Err(error) = fs::File::open(path)
    {
        let what = format!("{} cannot be read: {error}", path.display());
        return vec![problem(&what, OTHER_KEY_FIX)].into();
    }
    if agent_keys()
        .iter()
        .any(|it| contains_key(&accepted_keys, it))
    {
        return report;
    }
    let (path, key_problem) = match identity {
        SshIdentity::Text(text) => {
            let is_locked =
                ssh_key::PrivateKey::from_openssh(text).is_ok_and(|it| it.is_encrypted());
            (
                "/dev/null".into(),
                Ok(is_locked.then(|| passphrase_problem("the key"))),
            )
        }
        SshIdentity::File(path) => (path.clone(), file_problem(&path, &accepted_keys)),
        SshIdentity::Agent => {
            let (path, _) = default_key().unwrap_or_default();
            (path.clone(), file_problem(&path, &accepted_keys))
        }
    };
    match key_problem {
        Ok(None) => {}
        Ok(Some(key_problem)) => match other_key_source(&configuration(ssh, &path), &path) {
            Some(option) => report.note_unchecked(
                "the SSH login",
                &format!(
                    "{}, but the SSH option `{option}` might provide a key",
                    key_problem.what
                ),
            ),
            None => report.problems.push(key_problem),
        },
        Err(error) => report.note_unchecked(
            "the SSH key",
            &format!("`ssh-keygen` cannot be run: {error}"),
        ),
    }
    report
}

fn problem(what: &str, fix: &str) -> PreflightProblem {
    PreflightProblem {
        what: format!("spec.ssh: {what}"),
        fix: fix.to_owned(),
    }
}

fn passphrase_problem(key: &str) -> PreflightProblem {
    problem(
        &format!("{key} has a passphrase and is not in an SSH agent"),
        UNLOCK_FIX,
    )
}

fn contains_key(lines: &str, public: &str) -> bool {
    key_data(public).is_some_and(|data| lines.contains(data))
}

/// Returns the public key of a private key file, or the error that OpenSSH prints for it.
fn derive_public_key(path: &Path) -> io::Result<Result<String, String>> {
    let mut keygen = Command::new("ssh-keygen");
    let output = keygen.args(["-y", "-P", "", "-f"]).arg(path).output()?;
    Ok(if output.status.success() {
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    } else {
        Err(String::from_utf8_lossy(&output.stderr).into_owned())
    })
}

fn file_problem(path: &Path, accepted_keys: &str) -> io::Result<Option<PreflightProblem>> {
    let name = path.display();
    Ok(Some(match derive_public_key(path)? {
        Ok(public) if contains_key(accepted_keys, &public) => return Ok(None),
        Ok(_) => problem(
            &format!("{name}.pub is not the public key of {name}"),
            &format!("run `ssh-keygen -y -f {name} >{name}.pub`"),
        ),
        Err(why) if why.contains("incorrect passphrase") => passphrase_problem(&name.to_string()),
        Err(why) if why.contains("bad permissions") => problem(
            &format!("ssh ignores {name}, because other users can access it"),
            &format!("run `chmod 600 {name}`"),
        ),
        Err(why) => problem(why.trim(), OTHER_KEY_FIX),
    }))
}

/// Returns the effective options for any address, and the user's options for specific hosts.
fn configuration(ssh: &Ssh, key: &Path) -> String {
    let mut query = Command::new("ssh");
    query.args(["-G", "-l", &ssh.user]);
    if ssh.credentials.is_some() {
        query.arg("-i").arg(key);
    }
    let effective = query
        .arg(EXAMPLE_ADDRESS)
        .output()
        .map(|it| it.stdout)
        .unwrap_or_default();
    let user_config = fs::read_to_string(expand_home("~/.ssh/config")).unwrap_or_default();
    format!("{user_config}\n{}", String::from_utf8_lossy(&effective))
}

/// Finds an option through which `ssh` might log in although it cannot load the `unusable` key.
fn other_key_source<'a>(configuration: &'a str, unusable: &Path) -> Option<&'a str> {
    configuration.lines().map(str::trim).find(|line| {
        let (option, value) = line.split_once([' ', '\t', '=']).unwrap_or_default();
        let value = value.trim_matches([' ', '\t', '=', '"']);
        match option.to_ascii_lowercase().as_str() {
            "identityagent" | "include" | "pkcs11provider" | "usekeychain" => {
                !matches!(value, "no" | "none")
            }
            "identityfile" => {
                let path = expand_home(value);
                value.contains(['%', '$'])
                    || (path != unusable && matches!(derive_public_key(&path), Ok(Ok(_))))
            }
            _ => false,
        }
    })
}
