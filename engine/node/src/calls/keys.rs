//! Encryption at rest: every control plane has the same keys. They are made on a control plane, brought to the others
//! over ssh, and kept nowhere else but in encrypted copies of snapshots.

use super::{CHANGE_TIMEOUT, ClusterStep, NodeCall, SHORT_TIMEOUT};
use crate::config::{KubeadmConfig, ServerFile};
use crate::encryption::{NodeKeys, mark_keys, read_keys, rewrite_secrets, sha256, write_keys};
use crate::key_file::{EncryptionKey, KeyFile, KeyFileState, KeyStep, next_step};
use crate::node::NodeResult;
use quorate_manifest::manifest::EncryptionProvider;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;

/// How long API servers may take to use other keys, and all Secrets to be written again. An API server looks at its
/// file once a minute, and two changes may be needed.
const SETTLE_TIMEOUT: Span = Span::from_secs(200);
/// The time between two looks at them.
const POLL: Span = Span::from_secs(5);
/// Control planes renew their certificates one after the other, and only the first one replaces the key.
const SHORTEST_LIFE: Span = Span::from_secs(30 * 24 * 3_600);

/// The files with which a new cluster encrypts from the beginning; none without encryption.
pub(super) fn first_key(config: &KubeadmConfig<'_>) -> Vec<ServerFile> {
    let Some(provider) = config.encryption() else {
        return Vec::new();
    };
    let file = KeyFile {
        in_clear: provider == EncryptionProvider::Identity,
        keys: vec![EncryptionKey::new()],
    };
    let mark = file
        .in_clear
        .then(|| ServerFile::new("encrypted", "identity\n"));
    [file.file()].into_iter().chain(mark).collect()
}

/// The file with keys that a machine has, if it has one.
///
/// # Errors
/// It cannot be read.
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
    /// The file with keys for a control plane that has none. Until all control planes know them, nobody encrypts.
    pub(super) async fn missing_keys(
        &self,
        config: &KubeadmConfig<'_>,
    ) -> NodeResult<Option<ServerFile>> {
        if config.encryption().is_none() || self.keys_on(&self.machine).await?.file.is_some() {
            return Ok(None);
        }
        let all = self.all_keys().await?;
        let known = all.into_iter().find_map(|(_, state)| state.file);
        let file = known.unwrap_or_else(|| KeyFile {
            in_clear: true,
            keys: vec![EncryptionKey::new()],
        });
        Ok(Some(file.file()))
    }

    /// Lets all control planes encrypt with the newest key, or write in clear, as the manifest says. Does nothing until
    /// each of them has keys.
    pub(super) async fn settle_keys(&self, config: &KubeadmConfig<'_>) -> NodeResult {
        let Some(provider) = config.encryption() else {
            return Ok(());
        };
        let in_clear = provider == EncryptionProvider::Identity;
        let latest = self.cluster.now() + SETTLE_TIMEOUT;
        while self.cluster.now() < latest {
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
                KeyStep::Rewrite(first) => drop(rewrite_secrets(node(0)?, &first).await?),
                KeyStep::Mark(others, first) => {
                    for at in others {
                        mark_keys(node(at)?, &first).await?;
                    }
                }
            }
        }
        let message = "an API server does not use its new encryption keys yet";
        Err(ApiError::new(ErrorClass::Busy, message))
    }

    /// Replaces the key when the certificates of the first control plane are renewed. If the cluster does not answer,
    /// because they had ended, the next renewal does it.
    pub(super) async fn replace_key(&self, config: &KubeadmConfig<'_>) -> NodeResult {
        if config.encryption() != Some(EncryptionProvider::Secretbox) {
            return Ok(());
        }
        let Ok(all) = self.all_keys().await else {
            return Ok(());
        };
        let keys = all.iter().filter_map(|(_, state)| state.file.as_ref());
        let newest = keys.flat_map(|file| &file.keys);
        let newest = newest.filter_map(EncryptionKey::made_s).max();
        let now_s = self.cluster.now().since(Time::ZERO).as_secs();
        let own = all.into_iter().find(|(id, _)| *id == self.machine);
        if let Some(made_s) = newest
            && now_s.saturating_sub(made_s) > SHORTEST_LIFE.as_secs()
            && let Some(mut file) = own.and_then(|(_, state)| state.file)
        {
            file.keys.push(EncryptionKey::new());
            write_keys(self.node(SHORT_TIMEOUT)?, &file.to_string()).await?;
        }
        self.settle_keys(config).await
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
        let sum = found.file.as_deref().map(sha256);
        Ok(KeyFileState {
            file: key_file(machine, &found)?,
            in_use: sum.is_some() && sum == found.in_use,
            encrypted_with: found.encrypted_with,
        })
    }
}
