//! Reads the Kubernetes Secrets that a manifest refers to, from files or from a cluster.
//!
//! A cluster is contacted only if the user names its context. No message contains a Secret's value.

mod cluster;
mod files;
mod logins;
#[cfg(test)]
mod tests;
mod values;

use quorate_adapter_contract::PreflightProblem;
use quorate_manifest::manifest::Provider;
use quorate_vendor_http::UserEnvironment;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use values::{SecretValues, problem};

/// The path of this process's manifest, and its contents in case it is a pipe. `Manifest` does not contain the path,
/// because manifests are stored in the state and used on other machines.
static MANIFEST: Mutex<Option<(PathBuf, Vec<u8>)>> = Mutex::new(None);

/// Makes Secret lookups search this manifest file and its directory. Until this is called, they search the current
/// directory.
pub fn set_manifest_file(file: &Path, contents: &[u8]) {
    let manifest = (file.to_owned(), contents.to_vec());
    *MANIFEST.lock().unwrap_or_else(PoisonError::into_inner) = Some(manifest);
}

/// Returns a provider's Secret in the format of the credentials file that its adapter reads.
pub(crate) fn provider_login(
    provider: &Provider,
    reference: &str,
    user_env: &UserEnvironment,
) -> Result<String, PreflightProblem> {
    let login =
        read(reference, user_env).and_then(|it| logins::login(provider.kind, &it, user_env));
    login.map_err(|it| with_context(&format!("provider {}", provider.name), reference, it))
}

/// Returns the private SSH key in a Secret. `owner` names the key's user in messages.
pub(crate) fn private_key(reference: &str, owner: &str) -> Result<String, PreflightProblem> {
    let key = read(reference, &UserEnvironment::of_process()).and_then(|it| logins::ssh_key(&it));
    key.map_err(|it| with_context(owner, reference, it))
}

fn with_context(owner: &str, reference: &str, cause: PreflightProblem) -> PreflightProblem {
    let what = format!("{owner}: the Secret {reference} {}", cause.what);
    PreflightProblem { what, ..cause }
}

fn read(reference: &str, user_env: &UserEnvironment) -> Result<SecretValues, PreflightProblem> {
    let Some((namespace, name)) = reference.split_once('/') else {
        return Err(problem(
            "has no namespace",
            "write `secret: NAMESPACE/NAME`",
        ));
    };
    let context = user_env.first_var(&["QUORATE_SECRETS_CONTEXT"]);
    let search = match (user_env.first_var(&["QUORATE_SECRETS"]), context) {
        (Some(_), Some(_)) => {
            let fix = "set only one of QUORATE_SECRETS and QUORATE_SECRETS_CONTEXT";
            return Err(problem("has two sources", fix));
        }
        (None, Some(context)) => return cluster::read(&context, namespace, name),
        (Some(path), None) => files::SecretFiles::at_path(quorate_hosts::expand_home(&path)),
        (None, None) => match &*MANIFEST.lock().unwrap_or_else(PoisonError::into_inner) {
            Some((file, contents)) => files::SecretFiles::near_manifest(file, contents),
            None => files::SecretFiles::at_path(".".into()),
        },
    };
    search.find(namespace, name)
}
