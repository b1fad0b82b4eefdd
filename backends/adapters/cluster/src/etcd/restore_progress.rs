//! The record of an etcd restore: what was decided, and how many steps are done.
//!
//! The record is one file, which is replaced after every step. After a crash, the restore continues from that file and
//! repeats the interrupted step.

use quorate_model::resource::ResourceId;
use quorate_node::{EtcdRestoreSource, RestoreStep, restore_plan};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::net::Ipv4Addr;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

/// An etcd restore and its progress.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RestoreProgress {
    /// The ID of the restore, which also appears in paths on the machines.
    pub id: String,
    /// The name of the cluster.
    pub cluster: String,
    /// The source of the data.
    pub source: EtcdRestoreSource,
    /// The revision of the data, if it is known.
    pub revision: Option<u64>,
    /// The machine that starts the new cluster.
    pub onto: ResourceId,
    /// All control plane nodes that take part, with their mesh addresses.
    #[serde(rename = "planes")]
    pub control_planes: BTreeMap<ResourceId, Ipv4Addr>,
    /// Unreachable control plane nodes that the user has confirmed as permanently lost.
    pub gone: Vec<ResourceId>,
    /// How many steps are done.
    pub done: usize,
}

impl RestoreProgress {
    /// Returns all steps of the restore.
    #[must_use]
    pub fn steps(&self) -> Vec<RestoreStep> {
        let control_planes: Vec<_> = self.control_planes.keys().cloned().collect();
        restore_plan(&self.source, &self.onto, &control_planes)
    }

    /// The file of a restore in progress, in the state directory.
    #[must_use]
    pub fn file(state_dir: &Path) -> PathBuf {
        state_dir.join("restore.json")
    }

    /// Loads the restore in progress, if there is one.
    ///
    /// # Errors
    /// If the file cannot be read, or is invalid.
    pub fn in_progress(state_dir: &Path) -> io::Result<Option<Self>> {
        match fs::read(Self::file(state_dir)) {
            Ok(bytes) => Ok(Some(serde_json::from_slice(&bytes)?)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Writes the file durably.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn save(&self, state_dir: &Path) -> io::Result<()> {
        let path = Self::file(state_dir);
        let temporary = path.with_extension("json.new");
        let mut file = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&temporary)?;
        file.write_all(&serde_json::to_vec_pretty(self)?)?;
        file.sync_all()?;
        fs::rename(&temporary, &path)?;
        fs::File::open(state_dir)?.sync_all()
    }

    /// Records that one more step is done.
    ///
    /// # Errors
    /// If the file cannot be written. The step is repeated then.
    ///
    /// # Panics
    /// If all steps were done already.
    pub fn advance(&mut self, state_dir: &Path) -> io::Result<()> {
        assert!(self.done < self.steps().len(), "not all steps were done");
        self.done += 1;
        self.save(state_dir)
    }

    /// Finishes the restore: renames the file and returns its new path.
    ///
    /// # Errors
    /// If the file cannot be renamed.
    ///
    /// # Panics
    /// If not all steps are done.
    pub fn close(&self, state_dir: &Path) -> io::Result<PathBuf> {
        assert_eq!(self.done, self.steps().len(), "all steps are done");
        let archived = state_dir.join(format!("restored-{}.json", self.id));
        fs::rename(Self::file(state_dir), &archived)?;
        fs::File::open(state_dir)?.sync_all()?;
        Ok(archived)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_fake_cluster::control_plane;

    #[test]
    fn restore_progress_survives_a_crash() {
        let dir = tempfile::tempdir().unwrap();
        let state_dir = dir.path();
        assert_eq!(RestoreProgress::in_progress(state_dir).unwrap(), None);
        let address = |n| Ipv4Addr::new(10, 88, 0, n);
        let mut recovery = RestoreProgress {
            id: "00000000000000ab".to_owned(),
            cluster: "shop".to_owned(),
            source: EtcdRestoreSource::Snapshot(PathBuf::from("s.db")),
            revision: Some(17),
            onto: control_plane(2),
            control_planes: (1..=3)
                .map(|n| (control_plane(u32::from(n)), address(n)))
                .collect(),
            gone: Vec::new(),
            done: 0,
        };
        recovery.save(state_dir).unwrap();
        let steps = recovery.steps();
        for done in 1..=steps.len() {
            recovery.advance(state_dir).unwrap();
            let found = RestoreProgress::in_progress(state_dir).unwrap().unwrap();
            assert_eq!((found.done, found.steps()), (done, steps.clone()));
        }
        let kept = recovery.close(state_dir).unwrap();
        assert!(kept.exists());
        assert_eq!(RestoreProgress::in_progress(state_dir).unwrap(), None);
        fs::write(RestoreProgress::file(state_dir), "{").unwrap();
        assert!(
            RestoreProgress::in_progress(state_dir).is_err(),
            "an incomplete file is an error"
        );
    }

    #[test]
    fn in_progress_reads_the_file_of_release_0_1() {
        let dir = tempfile::tempdir().unwrap();
        let text = r#"{
  "id": "00000000000000ab",
  "cluster": "shop",
  "source": { "snapshot": "/backup/s.db" },
  "revision": 17,
  "onto": "shop/cp/2",
  "planes": { "shop/cp/1": "10.88.0.1", "shop/cp/2": "10.88.0.2" },
  "gone": ["shop/cp/3"],
  "done": 2
}"#;
        fs::write(RestoreProgress::file(dir.path()), text).unwrap();
        let progress = RestoreProgress::in_progress(dir.path()).unwrap().unwrap();
        assert_eq!(progress.control_planes.len(), 2);
        assert_eq!(progress.gone, [control_plane(3)]);
        assert_eq!(progress.done, 2);
    }
}
