//! Keys for encryption at rest: the Secrets in a snapshot may have other ones than the control plane on
//! which it is restored.

use super::{RestoreContext, RestoreError};
use quorate_cluster::{EncryptionKeys, RestoreProgress, RestoredKeys};
use quorate_model::resource::ResourceId;
use quorate_node::EtcdRestoreSource;
use std::path::Path;

/// Reads the file of an old control plane.
pub fn read_keys(path: &Path) -> Result<EncryptionKeys, RestoreError> {
    let text = std::fs::read(path).map_err(|error| RestoreError::File(path.to_owned(), error))?;
    EncryptionKeys::parse(&text).ok_or_else(|| RestoreError::NoKeysInFile(path.to_owned()))
}

impl RestoreContext {
    /// Finds the keys for a snapshot, or says why it could not be read. A disk is restored where it is,
    /// and its keys are there.
    pub(super) async fn find_keys(
        &self,
        recovery: &RestoreProgress,
        given: Option<&EncryptionKeys>,
    ) -> Result<Option<RestoredKeys>, RestoreError> {
        let EtcdRestoreSource::Snapshot(snapshot) = &recovery.source else {
            return Ok(None);
        };
        let all = recovery.control_planes.keys();
        let others: Vec<_> = all.filter(|id| **id != recovery.onto).cloned().collect();
        let found = self.cluster.find_restored_keys(
            &self.addresses,
            &recovery.onto,
            &others,
            snapshot,
            given,
        );
        found.await.map_err(RestoreError::FindKeys)
    }

    /// Brings them to the control plane. Done before the first step, because no file here may have
    /// them.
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
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("encryption.yaml");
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
