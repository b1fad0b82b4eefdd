//! Local copies of upstream manifests, which are used instead of downloads.

use quorate_manifest::yaml::MAX_BYTES;
use sha2::{Digest, Sha256};
use std::path::Path;

/// The environment variable that names the directory of the local copies.
pub(super) const ENV_VAR: &str = "QUORATE_RELEASE_FILES";

/// Searches `directory` recursively, and returns the text of the file with this SHA-256. Links to directories are not
/// followed, because they can form a loop.
pub(super) fn find(directory: &Path, checksum: &str) -> Option<String> {
    directory.read_dir().ok()?.flatten().find_map(|entry| {
        let path = entry.path();
        if entry.file_type().ok()?.is_dir() {
            return find(&path, checksum);
        }
        let metadata = path.metadata().ok()?;
        if !metadata.is_file() || metadata.len() > MAX_BYTES as u64 {
            return None;
        }
        let text = std::fs::read_to_string(path).ok()?;
        (format!("{:x}", Sha256::digest(&text)) == checksum).then_some(text)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_is_found_by_its_content() {
        let root = tempfile::tempdir().unwrap();
        let checksum = format!("{:x}", Sha256::digest("kind: Pod"));
        std::fs::write(root.path().join("pod.yaml"), "kind: Job").unwrap();
        assert_eq!(find(root.path(), &checksum), None);
        std::fs::create_dir(root.path().join("below")).unwrap();
        std::fs::write(root.path().join("below/any name"), "kind: Pod").unwrap();
        assert_eq!(find(root.path(), &checksum).as_deref(), Some("kind: Pod"));
    }
}
