//! Keys for encryption at rest. The Secrets in a snapshot may be encrypted with keys that the target control plane node
//! does not have.

use super::{RestoreContext, RestoreError};
use quorate_cluster::{EncryptionKeys, RestoreProgress, RestoredKeys};
use quorate_model::resource::ResourceId;
use quorate_node::EtcdRestoreSource;
use std::path::Path;

/// Reads an encryption key file that was copied from an old control plane node.
pub fn read_keys(path: &Path) -> Result<EncryptionKeys, RestoreError> {
    let text = std::fs::read(path).map_err(|error| RestoreError::File(path.to_owned(), error))?;
    EncryptionKeys::parse(&text).ok_or_else(|| RestoreError::NoKeysInFile(path.to_owned()))
}

impl RestoreContext {
    /// Finds the keys for a snapshot, or fails if its Secrets could not be decrypted. A restore from a disk needs no
    /// keys, because they are already on that node.
    pub(super) async fn find_keys(
        &self,
        progress: &RestoreProgress,
        user_keys: Option<&EncryptionKeys>,
    ) -> Result<Option<RestoredKeys>, RestoreError> {
        let EtcdRestoreSource::Snapshot(snapshot) = &progress.source else {
            return Ok(None);
        };
        let nodes = progress.control_planes.keys();
        let others: Vec<_> = nodes.filter(|id| **id != progress.onto).cloned().collect();
        let found = self.cluster.find_restored_keys(
            &self.addresses,
            &progress.onto,
            &others,
            snapshot,
            user_keys,
        );
        found.await.map_err(RestoreError::FindKeys)
    }

    /// Copies the keys to the control plane node. This happens before the first step: the keys must not be stored in
    /// the local progress file, so a resumed restore would not have them.
    pub(super) async fn put_keys(
        &self,
        onto: &ResourceId,
        keys: &RestoredKeys,
    ) -> Result<(), RestoreError> {
        self.messages.write(&format!(
            "    copying the encryption keys for the Secrets in the snapshot to {onto} ...\n"
        ));
        let put = self.cluster.put_restored_keys(&self.addresses, onto, keys);
        put.await.map_err(RestoreError::PutKeys)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn read_keys_refuses_other_files() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("encryption.yaml");
        assert!(
            read_keys(&path)
                .unwrap_err()
                .to_string()
                .contains("encryption.yaml: ")
        );
        let text = |secret: &str| {
            format!("  - secretbox:\n      keys:\n      - name: key17\n        secret: {secret}\n")
        };
        let secret = format!("{}=", "A".repeat(43));
        std::fs::write(&path, text(&secret)).unwrap();
        assert!(read_keys(&path).unwrap().text().contains(&secret));
        std::fs::write(&path, text("legible")).unwrap();
        let refused = read_keys(&path).unwrap_err().to_string();
        assert!(refused.contains("has no keys") && !refused.contains("legible"));
    }
}
