//! The encryption-at-rest keys on one control plane node. This module does not know the order in which nodes get them.

use crate::files::FileChange;
use crate::node::{Finished, LockMode, NodeResult, NodeSession};
use crate::paths;
use crate::static_pod::Component;
use crate::step::{ApiRoute, ClusterRequest, NodeStep};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_model::call::ErrorClass;
use sha2::{Digest as _, Sha256};

const TITLE: &str = "set up encryption at rest";

/// The placeholder for the name of a key that the machine generates: `key` and its creation time in seconds.
pub const NEW_KEY_NAME: &str = "@NAME@";
/// The placeholder for that key's secret.
pub const NEW_KEY_SECRET: &str = "@SECRET@";

/// Where an API server gets its encryption keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeySource {
    /// The key file that Quorate writes.
    Quorate,
    /// A file of the user's own, which Quorate does not touch.
    User,
    /// The API server has no keys.
    Nothing,
}

/// Encryption at rest on a control plane.
#[derive(Clone, PartialEq, Eq)]
pub struct NodeKeys {
    /// Which file its API server reads.
    pub source: KeySource,
    /// The content of the file that Quorate writes. The file remains after encryption is turned off.
    pub file: Option<String>,
    /// The SHA-256 of the file that the API server last loaded, if queried. The server checks the file once a minute.
    pub in_use: Option<String>,
    /// The name of the key with which all Secrets were written, or `identity`, as far as this machine knows.
    pub encrypted_with: Option<String>,
}

/// Returns the SHA-256 of a text, in the form in which an API server reports the hash of its key file.
#[must_use]
pub fn sha256(text: &str) -> String {
    format!("{:x}", Sha256::digest(text))
}

pub(crate) async fn random_bytes(node: &mut NodeSession<'_>) -> NodeResult<[u8; 32]> {
    let text = node.require(NodeStep::Random, "generate a key").await?;
    match STANDARD
        .decode(text.trim())
        .ok()
        .and_then(|it| it.try_into().ok())
    {
        Some(bytes) => Ok(bytes),
        None => node.fail(ErrorClass::Retryable, "the machine did not generate a key"),
    }
}

pub(crate) fn needs_key(file: &str) -> bool {
    file.contains(NEW_KEY_SECRET)
}

/// Returns `file` with the placeholders replaced by a key that this machine generates.
pub(crate) async fn with_new_key(node: &mut NodeSession<'_>, file: &str) -> NodeResult<String> {
    if !needs_key(file) {
        return Ok(file.to_owned());
    }
    let secret = STANDARD.encode(random_bytes(node).await?);
    let name = format!("key{}", node.now().0 / 1_000_000_000);
    Ok(file
        .replace(NEW_KEY_NAME, &name)
        .replace(NEW_KEY_SECRET, &secret))
}

/// Reads the keys of a control plane node. Unless `query_server` is set, its API server need not be running.
///
/// # Errors
/// Any error of the driver.
pub async fn read_keys(
    mut node: NodeSession<'_>,
    query_server: bool,
) -> NodeResult<Finished<NodeKeys>> {
    node.start(TITLE, LockMode::Shared).await?;
    let mut in_use = None;
    if node.files().exists(paths::KEYS) {
        node.read_texts(vec![paths::KEYS.to_owned()]).await?;
        if query_server {
            let metric = node
                .step(NodeStep::Api(ApiRoute::Local, ClusterRequest::KeysInUse))
                .await?;
            let hash = metric.output.split_once(",hash=\"sha256:");
            let hash = hash.or(metric.output.split_once("{hash=\"sha256:"));
            in_use = hash.and_then(|(_, rest)| Some(rest.split_once('"')?.0.to_owned()));
        }
    }
    // An interrupted restore may have moved the manifest of the API server away.
    let pod = node.pod(Component::ApiServer).ok();
    let source = match pod.as_ref().map(|it| it.flag("encryption-provider-config")) {
        None | Some(Some(paths::KEYS)) => KeySource::Quorate,
        Some(Some(_)) => KeySource::User,
        Some(None) => KeySource::Nothing,
    };
    let file = node.files().texts.get(paths::KEYS).cloned();
    let marker = node.files().trimmed_text(paths::ENCRYPTED);
    let encrypted_with = (file.is_some() && !marker.is_empty()).then(|| marker.to_owned());
    node.finish(NodeKeys {
        source,
        file,
        in_use,
        encrypted_with,
    })
    .await
}

/// Replaces the keys. The API server reads them within a minute.
///
/// # Errors
/// Any error of the driver.
pub async fn write_keys(mut node: NodeSession<'_>, file: &str) -> NodeResult<Finished> {
    node.start_without_facts(TITLE);
    let file = with_new_key(&mut node, file).await?;
    node.write(paths::KEYS, file);
    node.finish(()).await
}

/// Rewrites all Secrets, which the API server encrypts with the key named `key_name`.
///
/// # Errors
/// A Secret cannot be written.
pub async fn rewrite_secrets(mut node: NodeSession<'_>, key_name: &str) -> NodeResult<Finished> {
    node.start_without_facts(TITLE);
    let rewrite = NodeStep::Api(ApiRoute::Local, ClusterRequest::RewriteSecrets);
    node.require(rewrite, "rewrite all Secrets").await?;
    mark_keys(node, key_name).await
}

/// Records that all Secrets are written with the key named `key_name`.
///
/// # Errors
/// Any error of the driver.
pub async fn mark_keys(mut node: NodeSession<'_>, key_name: &str) -> NodeResult<Finished> {
    node.start_without_facts(TITLE);
    node.write(paths::ENCRYPTED, format!("{key_name}\n"));
    node.finish(()).await
}

/// Writes the keys for a snapshot that will be restored, whose Secrets may use other keys than the current ones.
/// Removes the record of the key in use, so that every key is kept until all Secrets have been rewritten.
///
/// # Errors
/// Any error of the driver.
pub async fn restore_keys(
    mut node: NodeSession<'_>,
    file: &str,
    is_encrypted: bool,
) -> NodeResult<Finished> {
    node.start(TITLE, LockMode::Shared).await?;
    if is_encrypted || node.files().trimmed_text(paths::ENCRYPTED) != "identity" {
        node.change(FileChange::Remove(paths::ENCRYPTED.to_owned()));
    }
    write_keys(node, file).await
}
