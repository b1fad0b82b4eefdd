//! Encryption at rest: every control plane node has the same keys. They are generated on one node and copied to the
//! others over SSH. Elsewhere they are stored only in the encrypted copies of etcd snapshots.

use super::{CHANGE_TIMEOUT, ClusterStep, NodeCall, SHORT_TIMEOUT};
use crate::config::{KubeadmConfig, ServerFile};
use crate::encryption::{NodeKeys, mark_keys, read_keys, rewrite_secrets, sha256, write_keys};
use crate::key_file::{EncryptionKey, KeyFile, KeyFileState, KeyStep, next_step};
use crate::node::NodeResult;
use quorate_manifest::manifest::EncryptionProvider;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;

/// The time allowed for API servers to load new keys and for all Secrets to be rewritten. An API server checks its file
/// once a minute, and two changes may be needed.
const CONVERGE_TIMEOUT: Span = Span::from_secs(200);
/// The interval at which the API servers' keys are checked.
const POLL: Span = Span::from_secs(5);
/// The minimum age at which a key is rotated. When the control plane nodes renew their certificates one after another,
/// only the first finds a key this old, so the key is rotated once.
const MIN_KEY_AGE: Span = Span::from_secs(30 * 24 * 3_600);

/// Returns the files with which a new cluster encrypts from the start; empty without encryption.
pub(super) fn first_key(config: &KubeadmConfig<'_>) -> Vec<ServerFile> {
    let Some(provider) = config.encryption() else {
        return Vec::new();
    };
    let file = KeyFile {
        in_clear: provider == EncryptionProvider::Identity,
        keys: vec![EncryptionKey::new()],
    };
    let marker = file
        .in_clear
        .then(|| ServerFile::new("encrypted", "identity\n"));
    [file.file()].into_iter().chain(marker).collect()
}

/// Returns the first key file of a running cluster. It writes plaintext, because no node may encrypt until all of them
/// have the key.
pub(super) fn new_key_file() -> ServerFile {
    let file = KeyFile {
        in_clear: true,
        keys: vec![EncryptionKey::new()],
    };
    file.file()
}

/// Parses the key file that was read from a machine, if it has one.
///
/// # Errors
/// The file cannot be parsed.
pub fn key_file(machine: &ResourceId, found: &NodeKeys) -> NodeResult<Option<KeyFile>> {
    let unreadable = || {
        let message = format!("{machine}: cannot read its encryption keys");
        ApiError::new(ErrorClass::Retryable, message)
    };
    let file = found.file.as_deref();
    file.map(|it| KeyFile::parse(it).ok_or_else(unreadable))
        .transpose()
}

impl NodeCall<'_> {
    /// Returns a key file for a control plane node that has none: a copy of another node's, or else one with a new key.
    pub(super) async fn key_file_if_missing(
        &self,
        config: &KubeadmConfig<'_>,
    ) -> NodeResult<Option<ServerFile>> {
        if config.encryption().is_none() || self.keys_on(&self.machine).await?.file.is_some() {
            return Ok(None);
        }
        let all = self.all_keys().await?;
        let existing = all.into_iter().find_map(|(_, state)| state.file);
        Ok(Some(existing.map_or_else(new_key_file, |it| it.file())))
    }

    /// Makes all control plane nodes encrypt with the newest key, or write plaintext, as the manifest says. Does
    /// nothing until each of them has a key file.
    pub(super) async fn converge_keys(&self, config: &KubeadmConfig<'_>) -> NodeResult {
        let Some(provider) = config.encryption() else {
            return Ok(());
        };
        let in_clear = provider == EncryptionProvider::Identity;
        let deadline = self.cluster.now() + CONVERGE_TIMEOUT;
        while self.cluster.now() < deadline {
            let (machines, states): (Vec<_>, Vec<_>) = self.all_keys().await?.into_iter().unzip();
            let node = |at: usize| self.cluster.node(&machines[at], CHANGE_TIMEOUT);
            match next_step(&states, in_clear) {
                KeyStep::Done => return Ok(()),
                KeyStep::Wait => self.cluster.step(ClusterStep::Pause(POLL)).await?,
                KeyStep::Write(files) => {
                    for (at, file) in files {
                        write_keys(node(at)?, &file.to_string()).await?;
                    }
                }
                KeyStep::Rewrite(key_name) => drop(rewrite_secrets(node(0)?, &key_name).await?),
                KeyStep::Mark(others, key_name) => {
                    for at in others {
                        mark_keys(node(at)?, &key_name).await?;
                    }
                }
            }
        }
        let message = "an API server does not use its new encryption keys yet";
        Err(ApiError::new(ErrorClass::Busy, message))
    }

    /// Rotates the encryption key when the first control plane node's certificates are renewed. If the cluster does not
    /// respond because its certificates had expired, the next renewal rotates the key.
    pub(super) async fn rotate_key(&self, config: &KubeadmConfig<'_>) -> NodeResult {
        if config.encryption() != Some(EncryptionProvider::Secretbox) {
            return Ok(());
        }
        let Ok(all) = self.all_keys().await else {
            return Ok(());
        };
        let keys = all.iter().filter_map(|(_, state)| state.file.as_ref());
        let newest = keys.flat_map(|file| &file.keys);
        let newest = newest.filter_map(EncryptionKey::created_s).max();
        let now_s = self.cluster.now().since(Time::ZERO).as_secs();
        let own = all.into_iter().find(|(id, _)| *id == self.machine);
        if let Some(created_s) = newest
            && now_s.saturating_sub(created_s) > MIN_KEY_AGE.as_secs()
            && let Some(mut file) = own.and_then(|(_, state)| state.file)
        {
            file.keys.push(EncryptionKey::new());
            write_keys(self.node(SHORT_TIMEOUT)?, &file.to_string()).await?;
        }
        self.converge_keys(config).await
    }

    /// The keys of all control planes whose member of etcd has started.
    async fn all_keys(&self) -> NodeResult<Vec<(ResourceId, KeyFileState)>> {
        let mut all = Vec::new();
        let members = self.cluster.members().await?;
        for member in members.into_iter().filter(|member| member.started) {
            let state = self.keys_on(&member.machine).await?;
            all.push((member.machine, state));
        }
        Ok(all)
    }

    async fn keys_on(&self, machine: &ResourceId) -> NodeResult<KeyFileState> {
        let node = self.cluster.node(machine, SHORT_TIMEOUT)?;
        let found = Box::pin(read_keys(node, true)).await?.value;
        let checksum = found.file.as_deref().map(sha256);
        Ok(KeyFileState {
            file: key_file(machine, &found)?,
            in_use: checksum.is_some() && checksum == found.in_use,
            encrypted_with: found.encrypted_with,
        })
    }
}
