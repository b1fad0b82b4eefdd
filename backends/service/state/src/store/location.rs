//! The location of a state: a directory, or a bucket that several people use. For a bucket, this process works on a
//! copy.
//!
//! `shared` keeps the copy and the bucket in sync.

use super::{STATE_FILE, StateStore, StoreError, lock_file};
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
    /// The state in a bucket, if the directory holds a copy of it.
    shared: Option<(BucketState, TempDir)>,
}

impl StateStore {
    /// Locks the state at `location`. For a bucket, the returned directory is a temporary directory with a copy of the
    /// state. `if_held` applies only to buckets: the lock of a directory is never waited for.
    pub(super) fn lock_location(
        location: &Path,
        command: &str,
        if_held: IfHeld,
    ) -> Result<LockedDir, StoreError> {
        if !BucketUrl::is_bucket_path(location) {
            return Ok(LockedDir {
                dir: location.to_owned(),
                lock: Self::lock_dir(location, command)?,
                shared: None,
            });
        }
        let shared = BucketState::take(location, command, if_held);
        let shared = shared.map_err(|error| StoreError::from_log_error(location, error))?;
        let io_error = |error| StoreError::io(location, "copy", error);
        let copy = shared::new_temp_dir().map_err(io_error)?;
        shared
            .write_copy(&copy.path().join(STATE_FILE))
            .map_err(io_error)?;
        Ok(LockedDir {
            dir: copy.path().to_owned(),
            lock: Self::lock_dir(copy.path(), command)?,
            shared: Some((shared, copy)),
        })
    }

    /// Creates the directory if necessary, checks its permissions, and locks it.
    fn lock_dir(dir: &Path, command: &str) -> Result<StateLock, StoreError> {
        let io_error = |error| StoreError::io(dir, "create", error);
        make_private_dir(dir).map_err(io_error)?;
        require_private(dir)?;
        Ok(StateLock::take(dir, command)?)
    }

    pub(super) fn from_locked(locked: LockedDir, location: &Path) -> Result<Self, StoreError> {
        let LockedDir { dir, lock, shared } = locked;
        let mut store = Self::from_file(dir.join(STATE_FILE), Some(lock))?;
        if let Some((shared, copy)) = shared {
            store.location = location.to_owned();
            (store.shared, store._copy) = (Some(shared), Some(copy));
            // The file may have just been created or migrated.
            let _guard = lock_file();
            store.save_to_bucket()?;
        }
        Ok(store)
    }

    /// Stores the file's changes in the bucket, if the state is in one.
    pub(super) fn save_to_bucket(&mut self) -> Result<(), StoreError> {
        let Some(shared) = &mut self.shared else {
            return Ok(());
        };
        let saved = shared.save(&self.path);
        saved.map_err(|error| StoreError::from_save_error(&self.location, error))
    }

    /// Opens a copy of the state in a bucket, for reading.
    pub(super) fn open_copy(location: &Path) -> Result<Self, StoreError> {
        let copy = shared::copy(location, STATE_FILE);
        let copy = copy.map_err(|error| StoreError::from_save_error(location, error))?;
        let copy = copy.ok_or_else(|| StoreError::Absent {
            path: location.to_owned(),
        })?;
        let mut store = Self::open_read_only(copy.path())?;
        store.location = location.to_owned();
        store._copy = Some(copy);
        Ok(store)
    }

    /// The state's location as users know it: the file, or a bucket.
    #[must_use]
    pub fn location(&self) -> &Path {
        &self.location
    }

    /// The directory of the state, or `None` if it is in a bucket.
    #[must_use]
    pub fn dir(&self) -> Option<&Path> {
        if self.shared.is_some() || self._copy.is_some() {
            None
        } else {
            self.path.parent()
        }
    }

    /// Completes when this process's lease on a state in a bucket has expired because its heartbeats failed. The
    /// process must then make no more changes. Never completes for other states.
    pub fn lease_lost(&self) -> impl Future<Output = StoreError> + Send + use<> {
        let lease = self
            .shared
            .as_ref()
            .map(|shared| Arc::clone(shared.lease()));
        let location = self.location.clone();
        async move {
            match lease {
                Some(lease) => lease.expired().await,
                None => std::future::pending().await,
            }
            StoreError::LeaseExpired { location }
        }
    }

    /// Calls `callback` when another command asks this standby for the lock of a state in a bucket.
    pub fn on_lock_requested(&self, callback: impl FnOnce() + Send + 'static) {
        if let Some(shared) = &self.shared {
            shared.on_lock_requested(callback);
        }
    }

    /// Releases the lock. The returned store is read-only, and shows the state as this process left it.
    #[must_use]
    pub fn release(mut self) -> Self {
        (self.shared, self.lock) = (None, None);
        self
    }

    /// Checks that this process still holds the lock. For commands that change machines without a driver.
    ///
    /// # Errors
    /// If the lock was lost.
    pub fn check_lock(&self) -> Result<(), StoreError> {
        let location = || self.location.clone();
        if !self.lock.as_ref().is_some_and(StateLock::is_valid) {
            return Err(StoreError::Overtaken { path: location() });
        }
        match &self.shared {
            Some(shared) if !shared.lease().is_valid() => Err(StoreError::LeaseExpired {
                location: location(),
            }),
            Some(_) | None => Ok(()),
        }
    }

    /// Unlocks the state at `location`, as [`unlock`] does. In a bucket, the lock of a dead process becomes free when
    /// its lease expires.
    ///
    /// # Errors
    /// If a running process holds the lock and `force` is false, or the location cannot be used.
    pub fn unlock(location: &Path, force: bool) -> Result<UnlockResult, StoreError> {
        if !BucketUrl::is_bucket_path(location) {
            return Ok(unlock(location, force)?);
        }
        let if_held = if force { IfHeld::Force } else { IfHeld::Refuse };
        let bucket = BucketState::take(location, "quorate state unlock", if_held);
        let bucket = bucket.map_err(|error| StoreError::from_log_error(location, error))?;
        let previous_holder = bucket.previous_holder().cloned();
        Ok(if force {
            UnlockResult::Forced(previous_holder)
        } else {
            UnlockResult::Free(previous_holder)
        })
    }
}

/// Creates a directory that only this user can read and whose contents git ignores. An existing directory is left
/// unchanged, because it may be a user's repository.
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

/// Refuses a directory in which other users can replace the state, because the state provides the addresses and host
/// keys of machines.
pub(super) fn require_private(dir: &Path) -> Result<(), StoreError> {
    let path = dir.to_owned();
    let metadata = fs::metadata(dir).map_err(|error| StoreError::io(dir, "inspect", error))?;
    if metadata.permissions().mode() & 0o022 != 0 {
        return Err(StoreError::TooOpen { path });
    }
    // Root may use the files of any user.
    let own_uid = nix::unistd::geteuid().as_raw();
    if own_uid == 0 || [own_uid, 0].contains(&metadata.uid()) {
        Ok(())
    } else {
        Err(StoreError::OtherOwner { path })
    }
}
