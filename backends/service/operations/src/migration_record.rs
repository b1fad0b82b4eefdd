//! Stores the record of a migration. A rollback cannot wait for the state lock, so the new cluster's share of the
//! traffic is also kept in a file beside the state. The newer of the two shares wins.

use crate::state::local_dir_of;
use quorate_model::traffic::TrafficShare;
use quorate_reconcile::journal::JournalState;
use quorate_reconcile::migration::MigrationRecord;
use quorate_state::{StateStore, StoreError};
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::PathBuf;

/// Reads the migration record of the state's current cluster. The record of a destroyed cluster is ignored.
pub(crate) fn read(store: &StateStore) -> Result<MigrationRecord, StoreError> {
    let state = JournalState::replay(&store.journal()?);
    let is_destroyed = state.destroyed && state.created.is_empty();
    let uid = state.uid.filter(|_| !is_destroyed);
    let stored = store.migration()?.filter(|it| it.uid == uid);
    Ok(MigrationRecord {
        uid,
        ..stored.unwrap_or_default()
    })
}

/// Returns a function that reads the recorded share on each call, and so notices a later rollback by another process.
pub(crate) fn share_reader(
    store: &StateStore,
) -> impl Fn() -> Option<TrafficShare> + Send + Sync + use<> {
    let sources = read(store)
        .ok()
        .map(|it| (ShareFile::of(store, &it), it.share));
    move || {
        sources
            .as_ref()
            .map(|(file, stored)| file.read().max(*stored))
    }
}

/// The file with the share of one cluster.
pub(crate) struct ShareFile(PathBuf);

impl ShareFile {
    pub(crate) fn of(store: &StateStore, record: &MigrationRecord) -> Self {
        let name = format!("share-{:016x}.json", record.uid.unwrap_or(0));
        Self(local_dir_of(store).join(name))
    }

    /// If the file is unreadable, returns a share that is older than any in the state or on a load balancer.
    pub(crate) fn read(&self) -> TrafficShare {
        self.try_read().unwrap_or_default()
    }

    /// Fails if the file exists and cannot be read.
    pub(crate) fn try_read(&self) -> io::Result<TrafficShare> {
        match fs::read(&self.0) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(TrafficShare::default()),
            bytes => Ok(serde_json::from_slice(&bytes?)?),
        }
    }

    /// Makes a share durable, unless the file has a newer one.
    pub(crate) fn write(&self, share: TrafficShare) -> io::Result<()> {
        let dir = File::open(self.0.with_file_name("."))?;
        dir.lock()?;
        let temp_path = self.0.with_extension("new");
        let mut file = File::create(&temp_path)?;
        file.write_all(&serde_json::to_vec(&share.max(self.read()))?)?;
        file.sync_all()?;
        fs::rename(temp_path, &self.0)?;
        dir.sync_all()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_reconcile::journal::JournalEntry;

    #[test]
    fn newest_share_wins_and_is_dropped_with_its_cluster() {
        let dir = tempfile::tempdir().unwrap();
        let mut store = StateStore::open(&dir.path().join("state"), "shop", "test").unwrap();
        let share = |epoch, percent| TrafficShare {
            epoch,
            step: 0,
            percent,
        };
        let record = MigrationRecord {
            share: share(1, 10),
            ..read(&store).unwrap()
        };
        store.save_migration(&record).unwrap();
        let (reader, file) = (share_reader(&store), ShareFile::of(&store, &record));
        assert_eq!(reader(), Some(share(1, 10)));
        file.write(share(2, 0)).unwrap();
        file.write(share(1, 50)).unwrap();
        assert_eq!(reader(), Some(share(2, 0)));

        let copy = StateStore::import(
            &dir.path().join("copy"),
            &store.export().unwrap(),
            "test",
            false,
        );
        assert_eq!(read(&copy.unwrap()).unwrap(), record);
        store
            .append(&[JournalEntry::Initialised { uid: 7 }])
            .unwrap();
        assert_eq!(share_reader(&store)(), Some(share(0, 0)));
    }
}
