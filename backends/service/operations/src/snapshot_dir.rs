//! Finds the directory with the local snapshots of a cluster.
//!
//! Clusters with the same name share a local directory if one has its state in a bucket. Neither may prune, copy or
//! restore the other's snapshots. So the subdirectory `snapshots` belongs to the first cluster that claims it, and
//! every other cluster uses `snapshots-UID`.

use quorate_manifest::manifest::{Manifest, SnapshotSchedule};
use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};

const DEFAULT_DIR: &str = "snapshots";
/// The file with the UID of the cluster that owns [`DEFAULT_DIR`].
const OWNER_FILE: &str = "snapshots.uid";

/// Returns the cluster's snapshot directory under `dir`. Without a UID, returns the default directory.
pub fn path(dir: &Path, uid: Option<u64>) -> PathBuf {
    let owner = fs::read_to_string(dir.join(OWNER_FILE)).unwrap_or_default();
    match (u64::from_str_radix(owner.trim(), 16), uid) {
        (Ok(owner), Some(uid)) if owner != uid => dir.join(format!("{DEFAULT_DIR}-{uid:016x}")),
        _ => dir.join(DEFAULT_DIR),
    }
}

/// Like [`path`], for a cluster that takes snapshots: claims the default directory if it has no owner yet.
pub fn claim(dir: &Path, uid: u64) -> PathBuf {
    if let Ok(mut owner) = File::create_new(dir.join(OWNER_FILE)) {
        // If the directory is not writable, the first snapshot reports the error.
        drop(owner.write_all(format!("{uid:016x}\n").as_bytes()));
    }
    path(dir, Some(uid))
}

/// Returns the number of snapshots to keep.
pub fn keep_count(manifest: &Manifest) -> usize {
    let kubernetes = manifest.spec.kubernetes.as_ref();
    let schedule = kubernetes.map_or_else(SnapshotSchedule::default, |k| k.etcd.snapshots);
    // `max` is only a precaution: validation already refuses 0.
    schedule.keep.max(1) as usize
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clusters_with_one_name_have_separate_snapshot_directories() {
        let dir = tempfile::tempdir().unwrap();
        let (dir, default_dir) = (dir.path(), dir.path().join("snapshots"));
        assert_eq!(path(dir, Some(8)), default_dir);
        assert_eq!(claim(dir, 7), default_dir);
        assert_eq!(claim(dir, 8), dir.join("snapshots-0000000000000008"));
        assert_eq!(path(dir, Some(8)), claim(dir, 8));
        assert_eq!(
            [path(dir, Some(7)), path(dir, None)],
            [default_dir.clone(), default_dir]
        );
    }
}
