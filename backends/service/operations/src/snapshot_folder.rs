//! Which folder has the local snapshots of a cluster.
//!
//! Clusters of one name share a directory if the state of one is in a bucket. Neither may prune, copy or
//! restore the snapshots of the other. So `snapshots` belongs to the first that claims it, and every
//! other one has `snapshots-UID`.

use quorate_manifest::manifest::{Manifest, SnapshotSchedule};
use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};

const FOLDER: &str = "snapshots";
/// The file with the uid of the cluster that has [`FOLDER`].
const OWNER: &str = "snapshots.uid";

/// The folder in this directory. Without a uid it is the usual one.
pub fn of(dir: &Path, uid: Option<u64>) -> PathBuf {
    let owner = fs::read_to_string(dir.join(OWNER)).unwrap_or_default();
    match (u64::from_str_radix(owner.trim(), 16), uid) {
        (Ok(owner), Some(uid)) if owner != uid => dir.join(format!("{FOLDER}-{uid:016x}")),
        _ => dir.join(FOLDER),
    }
}

/// The same for a cluster that takes snapshots: it gets the usual folder if that is nobody's yet.
pub fn claim(dir: &Path, uid: u64) -> PathBuf {
    if let Ok(mut owner) = File::create_new(dir.join(OWNER)) {
        // If nothing can be written here, the first snapshot says so.
        drop(owner.write_all(format!("{uid:016x}\n").as_bytes()));
    }
    of(dir, Some(uid))
}

/// How many snapshots are kept.
pub fn kept(manifest: &Manifest) -> usize {
    let kubernetes = manifest.spec.kubernetes.as_ref();
    let schedule = kubernetes.map_or_else(SnapshotSchedule::default, |k| k.etcd.snapshots);
    // Validation already refuses 0.
    schedule.keep.max(1) as usize
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clusters_in_one_directory_have_folders_of_their_own() {
        let dir = tempfile::tempdir().unwrap();
        let (dir, usual) = (dir.path(), dir.path().join("snapshots"));
        assert_eq!(of(dir, Some(8)), usual);
        assert_eq!(claim(dir, 7), usual);
        assert_eq!(claim(dir, 8), dir.join("snapshots-0000000000000008"));
        assert_eq!(of(dir, Some(8)), claim(dir, 8));
        assert_eq!([of(dir, Some(7)), of(dir, None)], [usual.clone(), usual]);
    }
}
