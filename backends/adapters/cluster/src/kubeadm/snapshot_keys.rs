//! The encryption-at-rest keys of an etcd snapshot, without which its Secrets cannot be read. Backups of snapshots
//! include the keys, and a restore installs them on a control plane node before the data.

use crate::ClusterAdapter;
use crate::access::PublicAddresses;
use crate::etcd::needed_keys;
use quorate_hosts::JobRunner;
use quorate_manifest::manifest::Manifest;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use quorate_node::{EncryptionKey, KEY_FILE, KeyFile, KeySource, SHORT_TIMEOUT, key_file};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::path::Path;
use tokio::task::spawn_blocking;
use zeroize::Zeroizing;

/// The remedy for a missing key.
const MISSING_KEYS_FIX: &str = "pass `/etc/kubernetes/quorate/encryption.yaml` from an old control plane node with \
     `--encryption-keys`, or use another snapshot";

/// Keys for encryption at rest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EncryptionKeys(KeyFile);

impl EncryptionKeys {
    /// The name of the key file, on control plane nodes and in backups of snapshots.
    pub const FILE: &'static str = KEY_FILE;

    /// Parses the key file of a control plane node or a backup. Returns `None` if it is invalid.
    #[must_use]
    pub fn parse(text: &[u8]) -> Option<Self> {
        let file = KeyFile::parse(std::str::from_utf8(text).ok()?)?;
        file.keys
            .iter()
            .all(EncryptionKey::is_valid)
            .then_some(Self(file))
    }

    /// Returns the file's text, in a format that an API server can read.
    #[must_use]
    pub fn text(&self) -> Zeroizing<String> {
        Zeroizing::new(self.0.to_string())
    }

    /// Adds the keys of another file.
    pub fn add(&mut self, others: &Self) {
        add_keys(&mut self.0, &others.0);
    }
}

/// The keys that are stored on a control plane node.
#[derive(Debug, Clone, PartialEq, Eq)]
struct StoredKeys {
    source: KeySource,
    /// The file that Quorate writes. It is kept after encryption is turned off.
    file: Option<KeyFile>,
}

impl StoredKeys {
    fn add(&mut self, others: Option<&KeyFile>) {
        if let Some(others) = others {
            add_keys(self.file.get_or_insert_with(|| others.clone()), others);
        }
    }

    /// Returns the needed keys that are missing.
    fn missing(&self, needed: &BTreeSet<String>) -> Vec<String> {
        match self.source {
            KeySource::User => Vec::new(),
            KeySource::Quorate | KeySource::Nothing => missing(needed, self.file.as_ref()),
        }
    }
}

/// The keys to install on a control plane node before a snapshot is restored on it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoredKeys {
    file: KeyFile,
    /// Whether Secrets in the snapshot are encrypted.
    encrypted: bool,
}

impl<R: JobRunner> ClusterAdapter<R> {
    /// Returns the keys for the Secrets in a snapshot that was taken before this call. An API server writes with a key
    /// only after all control plane nodes have it, and the nodes keep old keys for a long time. Returns `None` if the
    /// cluster has no keys, or uses the user's own key file.
    ///
    /// # Errors
    /// `Retryable`: no control plane node responds. `Invalid`: the snapshot is so old that no control plane node has
    /// its keys any more. Errors of jobs on a machine keep their class.
    pub async fn keys_of_snapshot(
        &self,
        addresses: &[(ResourceId, Ipv4Addr)],
        snapshot: &Path,
    ) -> Result<Option<EncryptionKeys>, ApiError> {
        let first = self.access.route(addresses, None).await?.machine;
        let all = self.access.control_planes(addresses).into_iter();
        let others: Vec<_> = all.filter(|id| **id != first).cloned().collect();
        self.find_backup_keys(addresses, &first, &others, snapshot)
            .await
    }

    async fn find_backup_keys(
        &self,
        addresses: &PublicAddresses,
        first: &ResourceId,
        others: &[ResourceId],
        snapshot: &Path,
    ) -> Result<Option<EncryptionKeys>, ApiError> {
        let needed = read_needed(snapshot).await;
        let found = self.find_keys(addresses, first, others, None, &needed);
        let found = found.await?;
        let missing = found.missing(&needed);
        if !missing.is_empty() {
            let message = format!(
                "Secrets in the snapshot are encrypted with {}, which no control plane node has \
                 anymore: take a new snapshot",
                missing.join(", ")
            );
            return Err(ApiError::new(ErrorClass::Invalid, message));
        }
        let is_ours = found.source != KeySource::User;
        Ok(found.file.filter(|_| is_ours).map(EncryptionKeys))
    }

    /// Finds the keys for a snapshot that will be restored on the node `onto`. Searches that node, `given` and
    /// `others`. Returns `None` if `onto` needs no keys. Changes nothing.
    ///
    /// # Errors
    /// `Invalid`: the Secrets in the snapshot could not be read. Errors of jobs on a machine keep their class.
    pub async fn find_restored_keys(
        &self,
        addresses: &[(ResourceId, Ipv4Addr)],
        onto: &ResourceId,
        others: &[ResourceId],
        snapshot: &Path,
        given: Option<&EncryptionKeys>,
    ) -> Result<Option<RestoredKeys>, ApiError> {
        let needed = read_needed(snapshot).await;
        let found = self.find_keys(addresses, onto, others, given, &needed);
        let found = found.await?;
        let missing = found.missing(&needed);
        let encrypted = !needed.is_empty();
        let message = match found.source {
            KeySource::Quorate if missing.is_empty() => {
                return Ok(found.file.map(|file| RestoredKeys { file, encrypted }));
            }
            KeySource::Quorate => format!(
                "Secrets in the snapshot are encrypted with {}, which no control plane node has: \
                 {MISSING_KEYS_FIX}",
                missing.join(", ")
            ),
            KeySource::Nothing if encrypted => format!(
                "Secrets in the snapshot are encrypted, and the API server on {onto} has no keys: apply \
                 `apiServer: {{ encryption: {{}} }}` first, or use another snapshot"
            ),
            KeySource::Nothing | KeySource::User => return Ok(None),
        };
        Err(ApiError::new(ErrorClass::Invalid, message))
    }

    /// Installs keys on the control plane node that receives the snapshot. Idempotent.
    ///
    /// # Errors
    /// The job on the machine fails.
    pub async fn put_restored_keys(
        &self,
        addresses: &[(ResourceId, Ipv4Addr)],
        onto: &ResourceId,
        keys: &RestoredKeys,
    ) -> Result<(), ApiError> {
        let (node, file) = (
            self.access.node(onto, addresses, SHORT_TIMEOUT)?,
            keys.file.to_string(),
        );
        Box::pin(quorate_node::restore_keys(node, &file, keys.encrypted))
            .await
            .map(drop)
    }

    /// Collects the keys of the node `first` and those in `given`. Queries `others` only if keys are still missing.
    async fn find_keys(
        &self,
        addresses: &PublicAddresses,
        first: &ResourceId,
        others: &[ResourceId],
        given: Option<&EncryptionKeys>,
        needed: &BTreeSet<String>,
    ) -> Result<StoredKeys, ApiError> {
        let mut found = self.stored_keys(first, addresses).await?;
        found.add(given.map(|given| &given.0));
        for other in others {
            if found.missing(needed).is_empty() {
                break;
            }
            // If this node does not respond, the next one may have the keys.
            if let Ok(theirs) = self.stored_keys(other, addresses).await {
                found.add(theirs.file.as_ref());
            }
        }
        Ok(found)
    }

    async fn stored_keys(
        &self,
        machine: &ResourceId,
        addresses: &PublicAddresses,
    ) -> Result<StoredKeys, ApiError> {
        let node = self.access.node(machine, addresses, SHORT_TIMEOUT)?;
        let found = Box::pin(quorate_node::read_keys(node, false)).await?.value;
        Ok(StoredKeys {
            source: found.source,
            file: key_file(machine, &found)?,
        })
    }
}

/// Why a new cluster cannot read the Secrets in a snapshot.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UnreadableSecrets {
    /// The manifest has no encryption.
    #[error(
        "its Secrets are encrypted, and the API servers would have no keys: add \
         `apiServer: {{ encryption: {{}} }}` to `spec.kubernetes`"
    )]
    NoEncryption,
    /// These keys are missing.
    #[error("its Secrets are encrypted with {}, which the backup does not contain: {MISSING_KEYS_FIX}", .0.join(", "))]
    MissingKeys(Vec<String>),
}

/// Checks that a new cluster with this manifest and these keys can read the Secrets in a snapshot.
///
/// # Errors
/// Why the Secrets would be unreadable, with the remedy.
pub fn check_keys(
    manifest: &Manifest,
    snapshot: &Path,
    keys: Option<&EncryptionKeys>,
) -> Result<(), UnreadableSecrets> {
    let needed = needed_or_none(snapshot);
    let kubernetes = manifest.spec.kubernetes.as_ref();
    let encrypts = kubernetes.is_some_and(|one| one.api_server.encryption.is_some());
    if needed.is_empty() || has_own_keys(manifest) {
        return Ok(());
    }
    if !encrypts {
        return Err(UnreadableSecrets::NoEncryption);
    }
    let missing = missing(&needed, keys.map(|keys| &keys.0));
    if missing.is_empty() {
        Ok(())
    } else {
        Err(UnreadableSecrets::MissingKeys(
            missing.iter().map(ToString::to_string).collect(),
        ))
    }
}

/// Whether the user supplies the API servers' key file.
fn has_own_keys(manifest: &Manifest) -> bool {
    let kubernetes = manifest.spec.kubernetes.as_ref();
    kubernetes.is_some_and(|kubernetes| {
        let arguments = kubernetes.api_server.extra_args.pairs();
        let mut names = arguments.iter().map(|(name, _)| *name);
        names.any(|name| name == "encryption-provider-config")
    })
}

async fn read_needed(snapshot: &Path) -> BTreeSet<String> {
    let snapshot = snapshot.to_owned();
    let read = spawn_blocking(move || needed_or_none(&snapshot));
    read.await.expect("reading does not panic")
}

/// Returns the keys that a snapshot needs. If it cannot be parsed here, returns none and leaves validation to etcd.
fn needed_or_none(snapshot: &Path) -> BTreeSet<String> {
    needed_keys(snapshot).unwrap_or_else(|error| {
        let file = snapshot.display();
        tracing::warn!(%file, %error, "cannot read which keys the Secrets in a snapshot need");
        BTreeSet::new()
    })
}

fn missing(needed: &BTreeSet<String>, file: Option<&KeyFile>) -> Vec<String> {
    let keys = || file.into_iter().flat_map(|file| &file.keys);
    let is_missing = |name: &&String| !keys().any(|key| key.is_named(name));
    needed.iter().filter(is_missing).cloned().collect()
}

fn add_keys(to: &mut KeyFile, others: &KeyFile) {
    for key in &others.keys {
        if !to.keys.contains(key) {
            to.keys.push(key.clone());
        }
    }
}

#[cfg(test)]
mod tests;
