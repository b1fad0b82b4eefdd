//! The state store: one SQLite file in a directory of its own. This module does not depend on the driver.
//!
//! A write is durable when the call returns. SQLite uses a rollback journal and commits by removing it;
//! `synchronous=EXTRA` also syncs that removal. A write-ahead log would be faster, but the state would be in two files,
//! and people would copy only one. Every write transaction increments a counter, the *serial*, and fails if another
//! process has written in the meantime.
//!
//! The store makes its file readable only by the owner. It refuses a directory that others can write to, and does not
//! change that directory's mode, because it may be a shared directory such as `/tmp`.
//!
//! Reading order: this file (opening), `location` (directories and buckets), `transaction` (writing), `schema`,
//! `journal`, `inventory`, `pins`, `runs`, `document` (export and import).

mod accounts;
mod chain;
mod document;
mod error;
mod inventory;
mod journal;
mod location;
mod migration;
mod pins;
mod run_update;
mod runs;
mod schema;
mod transaction;

pub use accounts::Accounts;
pub use document::StateDocument;
pub use error::StoreError;
pub use inventory::{Inventory, MachineFacts, MachineObservation};
pub use location::make_private_dir;
pub use pins::{HostKeyChanged, PinSource, PinnedKey, PinnedKeys};
pub use run_update::RunUpdate;
pub use runs::{MAX_TRACE_BYTES, PROGRAM, RunRecord, TraceLine, unix_ms};

pub(crate) use transaction::WriteTransaction;

use crate::lock::StateLock;
use crate::shared::{BucketState, IfHeld};
use chain::JournalTip;
use error::ErrorContext;
use location::{LockedDir, require_private};
use quorate_bucket::BucketUrl;
use quorate_reconcile::journal::JournalEntry;
use rusqlite::{Connection, OpenFlags};
use std::fs::{self, OpenOptions, Permissions};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tempfile::TempDir;

/// The database in the state directory.
const STATE_FILE: &str = "state.db";

/// Held while this process uses the state file. SQLite uses POSIX locks, which the whole process loses when any of its
/// descriptors of the file is closed. So no thread may open the file to read its header during another's transaction.
static FILE_MUTEX: Mutex<()> = Mutex::new(());

fn lock_file() -> MutexGuard<'static, ()> {
    FILE_MUTEX.lock().unwrap_or_else(PoisonError::into_inner)
}

/// How long a write waits for a reader.
const BUSY_TIMEOUT: Duration = Duration::from_secs(10);

/// The state of one cluster.
#[derive(Debug)]
pub struct StateStore {
    connection: Connection,
    path: PathBuf,
    /// The state's location as users know it: the file, or a bucket.
    location: PathBuf,
    /// `None` for a read-only store.
    lock: Option<StateLock>,
    cluster: String,
    /// See [`Self::lineage`].
    lineage: String,
    serial: u64,
    journal_tip: JournalTip,
    pins: PinnedKeys,
    /// The state in a bucket, if the file is a copy of it.
    shared: Option<BucketState>,
    /// The temporary directory that holds the copy of a state in a bucket.
    _copy: Option<TempDir>,
}

impl StateStore {
    /// Opens the state of `cluster` exclusively, and creates it if there is none. `location` is a directory, or a
    /// bucket as `s3://BUCKET/PREFIX`. `command` describes this process to others, such as `quorate apply`.
    ///
    /// # Errors
    /// If another process holds the lock, the directory cannot be used, or the state is damaged, belongs to another
    /// cluster or has a newer version. In these cases nothing was changed.
    pub fn open(location: &Path, cluster: &str, command: &str) -> Result<Self, StoreError> {
        let locked = Self::lock_location(location, command, IfHeld::Refuse)?;
        Self::open_locked(locked, location, cluster)
    }

    /// Like [`Self::open`], but if another process holds a state in a bucket, waits until that process releases it or
    /// dies.
    ///
    /// # Errors
    /// As with [`Self::open`].
    pub fn open_waiting(location: &Path, cluster: &str, command: &str) -> Result<Self, StoreError> {
        let locked = Self::lock_location(location, command, IfHeld::Wait)?;
        Self::open_locked(locked, location, cluster)
    }

    fn open_locked(locked: LockedDir, location: &Path, cluster: &str) -> Result<Self, StoreError> {
        let path = locked.dir.join(STATE_FILE);
        if !path
            .try_exists()
            .map_err(|e| StoreError::io(&path, "look for", e))?
        {
            create(&locked.dir, &schema::NewState::generate(cluster))?;
        }
        let store = Self::from_locked(locked, location)?;
        if store.cluster != cluster {
            return Err(StoreError::OtherCluster {
                path: store.location.clone(),
                found: store.cluster.clone(),
                expected: cluster.to_owned(),
            });
        }
        Ok(store)
    }

    /// Opens an existing state for reading, even while another process writes. A state of an older version is migrated
    /// first, which needs the lock.
    ///
    /// # Errors
    /// If there is no state, or as with [`Self::open`].
    pub fn open_read_only(location: &Path) -> Result<Self, StoreError> {
        if BucketUrl::is_bucket_path(location) {
            return Self::open_copy(location);
        }
        let path = location.join(STATE_FILE);
        if !path
            .try_exists()
            .map_err(|e| StoreError::io(&path, "look for", e))?
        {
            return Err(StoreError::Absent { path });
        }
        require_private(location)?;
        if schema::version_of(&path)? < schema::VERSION {
            let locked = Self::lock_location(location, "quorate state", IfHeld::Refuse)?;
            drop(Self::from_locked(locked, location)?);
        }
        Self::from_file(path, None)
    }

    fn from_file(path: PathBuf, lock: Option<StateLock>) -> Result<Self, StoreError> {
        schema::version_of(&path)?;
        if lock.is_some() {
            fs::set_permissions(&path, Permissions::from_mode(0o600))
                .map_err(|e| StoreError::io(&path, "restrict access to", e))?;
        }
        let mut connection = connect(&path, lock.is_some())?;
        schema::verify(&connection, &path)?;
        if lock.is_some() {
            schema::migrate(&mut connection, &path)?;
        }
        let meta = schema::StateMeta::read(&connection, &path)?;
        let journal_tip = journal::verify(&connection, &path, &meta)?;
        journal::verify_order(&connection, &path)?;
        let mut store = Self {
            connection,
            location: path.clone(),
            path,
            lock,
            cluster: meta.cluster,
            lineage: meta.lineage,
            serial: meta.serial,
            journal_tip,
            pins: PinnedKeys::default(),
            shared: None,
            _copy: None,
        };
        store.pins = PinnedKeys::from_inventory(&store.inventory()?);
        Ok(store)
    }

    /// The path of the file. For a state in a bucket, it is a copy that is deleted when this value is dropped.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The name of the cluster.
    #[must_use]
    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    /// A random ID that export and import preserve. States with different lineages are unrelated.
    #[must_use]
    pub fn lineage(&self) -> &str {
        &self.lineage
    }

    /// A counter that increases with every write.
    #[must_use]
    pub fn serial(&self) -> u64 {
        self.serial
    }

    /// The command that opened the state, or an empty string for a read-only store.
    #[must_use]
    pub fn command(&self) -> &str {
        let lock = self.lock.as_ref();
        lock.map_or("", |lock| lock.holder().command.as_str())
    }

    /// Appends the entries durably and atomically.
    ///
    /// # Errors
    /// If they cannot be written, or another process has written since.
    pub fn append(&mut self, entries: &[JournalEntry]) -> Result<(), StoreError> {
        self.write("append to the journal of", |transaction| {
            transaction.append(entries)
        })
    }

    /// All entries of the journal, in order.
    ///
    /// # Errors
    /// If it cannot be read, or is damaged.
    pub fn journal(&self) -> Result<Vec<JournalEntry>, StoreError> {
        journal::read(&self.connection, &self.path)
    }
}

/// Creates the file under another name and renames it when it is complete.
fn create(dir: &Path, new_state: &schema::NewState) -> Result<(), StoreError> {
    let (path, temporary) = (dir.join(STATE_FILE), dir.join("state.db.new"));
    let io_error = |error| StoreError::io(&path, "make", error);
    for leftover in [temporary.clone(), dir.join("state.db.new-journal")] {
        match fs::remove_file(&leftover) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                return Err(io_error(error));
            }
            Ok(()) | Err(_) => {}
        }
    }
    let file = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(&temporary);
    drop(file.map_err(io_error)?);
    let mut connection = connect(&temporary, true)?;
    schema::create(&mut connection, &temporary, new_state)?;
    drop(connection);
    fs::rename(&temporary, &path).map_err(io_error)?;
    fs::File::open(dir)
        .and_then(|dir| dir.sync_all())
        .map_err(io_error)
}

fn connect(path: &Path, is_writable: bool) -> Result<Connection, StoreError> {
    let context = ErrorContext::new(path, "open");
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let open = || {
        let connection = Connection::open_with_flags(path, flags)?;
        connection.busy_timeout(BUSY_TIMEOUT)?;
        let pragmas = "PRAGMA foreign_keys = ON; PRAGMA trusted_schema = OFF;";
        connection.execute_batch(pragmas)?;
        connection.execute_batch(if is_writable {
            "PRAGMA synchronous = EXTRA; PRAGMA fullfsync = ON;"
        } else {
            // Opened for writing, because SQLite may have to roll back an interrupted transaction.
            "PRAGMA query_only = ON;"
        })?;
        Ok(connection)
    };
    open().map_err(|error| context.sql(error))
}
