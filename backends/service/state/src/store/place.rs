//! Where a state is: in a directory, or in a bucket that several people use. There this process works
//! with a copy.
//!
//! `shared` knows how the copy and the bucket are kept equal.

use super::{STATE_FILE, StateStore, StoreError, gate};
use crate::lock::{StateLock, UnlockResult, unlock};
use crate::shared::{self, BucketState, IfHeld};
use quorate_bucket::BucketUrl;
use std::fs::{self, DirBuilder, OpenOptions};
use std::io::Write as _;
use std::os::unix::fs::{
    DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _,
};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tempfile::TempDir;

/// A directory that this process has locked.
pub(super) struct LockedDir {
    pub(super) dir: PathBuf,
    lock: StateLock,
    /// The state in a bucket of which the directory has a copy.
    shared: Option<(BucketState, TempDir)>,
}

impl StateStore {
    /// Locks the state at this place. For a bucket, the directory is a new one with a copy. Nobody
    /// waits for the lock of a directory.
    pub(super) fn prepare(
        place: &Path,
        command: &str,
        if_held: IfHeld,
    ) -> Result<LockedDir, StoreError> {
        if !BucketUrl::is_meant(place) {
            return Ok(LockedDir {
                dir: place.to_owned(),
                lock: Self::lock_dir(place, command)?,
                shared: None,
            });
        }
        let shared = BucketState::take(place, command, if_held);
        let shared = shared.map_err(|error| StoreError::of_log(place, error))?;
        let io = |error| StoreError::io(place, "copy", error);
        let copy = shared::new_dir().map_err(io)?;
        shared
            .write_copy(&copy.path().join(STATE_FILE))
            .map_err(io)?;
        Ok(LockedDir {
            dir: copy.path().to_owned(),
            lock: Self::lock_dir(copy.path(), command)?,
            shared: Some((shared, copy)),
        })
    }

    /// Creates the directory if necessary, checks its permissions, and locks it.
    fn lock_dir(dir: &Path, command: &str) -> Result<StateLock, StoreError> {
        let io = |error| StoreError::io(dir, "create", error);
        make_private_dir(dir).map_err(io)?;
        require_private(dir)?;
        Ok(StateLock::take(dir, command)?)
    }

    pub(super) fn of_locked(locked: LockedDir, place: &Path) -> Result<Self, StoreError> {
        let LockedDir { dir, lock, shared } = locked;
        let mut store = Self::of_file(dir.join(STATE_FILE), Some(lock))?;
        if let Some((shared, copy)) = shared {
            store.place = place.to_owned();
            (store.shared, store._copy) = (Some(shared), Some(copy));
            // It may be new, or migrated.
            let _gate = gate();
            store.share()?;
        }
        Ok(store)
    }

    /// Makes what is in the file durable for all who share the state.
    pub(super) fn share(&mut self) -> Result<(), StoreError> {
        let Some(shared) = &mut self.shared else {
            return Ok(());
        };
        let saved = shared.save(&self.path);
        saved.map_err(|error| StoreError::of_shared(&self.place, error))
    }

    /// Opens a copy of the state in a bucket, for reading.
    pub(super) fn open_copy(place: &Path) -> Result<Self, StoreError> {
        let copy = shared::copy(place, STATE_FILE);
        let copy = copy.map_err(|error| StoreError::of_shared(place, error))?;
        let copy = copy.ok_or_else(|| StoreError::Absent {
            path: place.to_owned(),
        })?;
        let mut store = Self::open_read_only(copy.path())?;
        store.place = place.to_owned();
        store._copy = Some(copy);
        Ok(store)
    }

    /// The state's place as users know it: the file, or a bucket.
    #[must_use]
    pub fn place(&self) -> &Path {
        &self.place
    }

    /// The directory of the state; none if it is in a bucket.
    #[must_use]
    pub fn dir(&self) -> Option<&Path> {
        if self.shared.is_some() || self._copy.is_some() {
            None
        } else {
            self.path.parent()
        }
    }

    /// Returns when this process has lost a state in a bucket, because it could show no sign of life
    /// there. Then it must not change anything any more. Never returns for other states.
    pub fn lost(&self) -> impl Future<Output = StoreError> + Send + use<> {
        let lease = self
            .shared
            .as_ref()
            .map(|shared| Arc::clone(shared.lease()));
        let place = self.place.clone();
        async move {
            match lease {
                Some(lease) => lease.ended().await,
                None => std::future::pending().await,
            }
            StoreError::LeaseOver { place }
        }
    }

    /// Calls this when another command asks a standby for its state in a bucket.
    pub fn when_wanted(&self, then: impl FnOnce() + Send + 'static) {
        if let Some(shared) = &self.shared {
            shared.when_wanted(then);
        }
    }

    /// Gives the lock back. What is left can be read, and shows the state as this process has left it.
    #[must_use]
    pub fn give_up(mut self) -> Self {
        (self.shared, self.lock) = (None, None);
        self
    }

    /// Whether this process still has the state for itself, for commands that change machines
    /// without a driver.
    ///
    /// # Errors
    /// If it has not.
    pub fn check_lock(&self) -> Result<(), StoreError> {
        let place = || self.place.clone();
        if !self.lock.as_ref().is_some_and(StateLock::is_valid) {
            return Err(StoreError::Overtaken { path: place() });
        }
        match &self.shared {
            Some(shared) if !shared.lease().is_valid() => {
                Err(StoreError::LeaseOver { place: place() })
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Unlocks the state at this place, as [`unlock`] does. In a bucket, the lock of a process that
    /// has died is free when its lease has ended.
    ///
    /// # Errors
    /// If a running process has the lock and `force` is false, or the place cannot be used.
    pub fn unlock(place: &Path, force: bool) -> Result<UnlockResult, StoreError> {
        if !BucketUrl::is_meant(place) {
            return Ok(unlock(place, force)?);
        }
        let if_held = if force { IfHeld::Force } else { IfHeld::Refuse };
        let taken = BucketState::take(place, "quorate state unlock", if_held);
        let taken = taken.map_err(|error| StoreError::of_log(place, error))?;
        let before = taken.before().cloned();
        Ok(if force {
            UnlockResult::Forced(before)
        } else {
            UnlockResult::Free(before)
        })
    }
}

/// Creates a directory, unless it exists, that only this user can read and that git ignores with all
/// that is in it. An existing one stays as it is, because it may be a user's repository.
///
/// # Errors
/// If it cannot be created.
pub fn make_private_dir(dir: &Path) -> std::io::Result<()> {
    if dir.try_exists()? {
        return Ok(());
    }
    DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
    let mut options = OpenOptions::new();
    let options = options.write(true).create(true).truncate(true).mode(0o600);
    options.open(dir.join(".gitignore"))?.write_all(b"*\n")
}

/// Refuses a directory in which others can replace the state: addresses and host keys of machines come
/// from there.
pub(super) fn require_private(dir: &Path) -> Result<(), StoreError> {
    let path = dir.to_owned();
    let found = fs::metadata(dir).map_err(|error| StoreError::io(dir, "inspect", error))?;
    if found.permissions().mode() & 0o022 != 0 {
        return Err(StoreError::TooOpen { path });
    }
    // Root may use the files of any user.
    let own = nix::unistd::geteuid().as_raw();
    if own == 0 || [own, 0].contains(&found.uid()) {
        Ok(())
    } else {
        Err(StoreError::OtherOwner { path })
    }
}
