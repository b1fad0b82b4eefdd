//! A state that several people share: its SQLite file is in an object store, and each process works on a copy in a
//! temporary directory.
//!
//! Every transaction is in the object store before the engine makes a call that depends on it. The log of these
//! transactions also serves as the lock. Reading order: this file, `log` (the protocol), `lease` (who may act),
//! `record` (the format), `background` (timeouts and retries).

mod background;
mod lease;
mod log;
mod record;

pub(crate) use lease::Lease;
pub(crate) use log::{IfHeld, LogError};

use crate::entropy::random_u64;
use crate::lock::LockHolder;
use lease::boot_clock;
use log::SharedLog;
use quorate_bucket::{BucketUrl, ObjectError, ObjectStore, S3Bucket};
use std::fs;
use std::io;
use std::panic::resume_unwind;
use std::path::Path;
use std::sync::Arc;
use std::thread;
use tempfile::TempDir;
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinHandle;

/// A shared state that this process has locked.
pub(crate) struct BucketState {
    log: SharedLog,
    lease: Arc<Lease>,
    heartbeats: JoinHandle<()>,
    background: Background,
}

impl std::fmt::Debug for BucketState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("BucketState(..)")
    }
}

impl BucketState {
    /// Locks the state at `location`. If its last holder has died, this waits for the lease to expire.
    pub(crate) fn take(location: &Path, command: &str, if_held: IfHeld) -> Result<Self, LogError> {
        let background = Background::start();
        let mut log = open_log(location)?;
        let host = nix::unistd::gethostname().ok();
        let holder = LockHolder {
            host: host.map(|host| host.to_string_lossy().into_owned()),
            ..LockHolder::for_this_process(command)
        };
        let writer_id = format!("{:016x}", random_u64());
        let lease = Arc::new(background.wait(log.take(&writer_id, &holder, if_held))?);
        let heartbeats = background.spawn(log.keep_alive(Arc::clone(&lease)));
        Ok(Self {
            log,
            lease,
            heartbeats,
            background,
        })
    }

    /// Writes the state's file to `path`. Returns false and writes nothing if there is no state yet.
    pub(crate) fn write_copy(&self, path: &Path) -> io::Result<bool> {
        write_copy(&self.log, path)
    }

    /// Stores the file's changes in the bucket. Must complete before any action that depends on them.
    pub(crate) fn save(&mut self, path: &Path) -> Result<(), SaveError> {
        let file = fs::read(path).map_err(SaveError::Copy)?;
        if file == self.log.file() {
            return Ok(());
        }
        let appended = self.log.append(file, &self.lease);
        Ok(self.background.wait(appended)?)
    }

    pub(crate) fn previous_holder(&self) -> Option<&LockHolder> {
        self.log.previous_holder()
    }

    /// Calls `callback` when another process requests the lock.
    pub(crate) fn on_lock_requested(&self, callback: impl FnOnce() + Send + 'static) {
        let requested = self.log.lock_requested();
        drop(self.background.spawn(async {
            requested.await;
            callback();
        }));
    }

    pub(crate) fn lease(&self) -> &Arc<Lease> {
        &self.lease
    }
}

/// Why a change is not durable.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SaveError {
    #[error(transparent)]
    Log(#[from] LogError),
    #[error("{0}")]
    Copy(io::Error),
}

impl Drop for BucketState {
    fn drop(&mut self) {
        // After an expired lease, do not release: other processes must wait for requests that may be in flight.
        let was_valid = self.lease.is_valid();
        self.lease.end();
        self.heartbeats.abort();
        if was_valid {
            self.background.wait(self.log.release());
        }
    }
}

/// Copies the state at `location` into a temporary directory, for reading. Returns `None` if there is no state.
pub(crate) fn copy(location: &Path, file_name: &str) -> Result<Option<TempDir>, SaveError> {
    let mut log = open_log(location)?;
    Background::start().wait(log.catch_up())?;
    let dir = new_temp_dir().map_err(SaveError::Copy)?;
    let exists = write_copy(&log, &dir.path().join(file_name)).map_err(SaveError::Copy)?;
    Ok(exists.then_some(dir))
}

/// Creates a temporary directory that only this user can read.
pub(crate) fn new_temp_dir() -> io::Result<TempDir> {
    tempfile::Builder::new().prefix("quorate-state-").tempdir()
}

fn write_copy(log: &SharedLog, path: &Path) -> io::Result<bool> {
    if log.file().is_empty() {
        return Ok(false);
    }
    fs::write(path, log.file())?;
    Ok(true)
}

fn open_log(location: &Path) -> Result<SharedLog, LogError> {
    let url = BucketUrl::parse(&location.to_string_lossy());
    let url = url.map_err(|error| ObjectError::Refused(error.to_string()))?;
    let objects: Arc<dyn ObjectStore> = Arc::new(S3Bucket::from_env(&url)?);
    Ok(SharedLog::new(objects, boot_clock()))
}

/// A thread for requests, which sends heartbeats even while the process waits for something else. The runtime is `None`
/// only during `drop`.
struct Background(Option<Runtime>);

impl Background {
    fn start() -> Self {
        let mut runtime = Builder::new_multi_thread();
        let runtime = runtime.worker_threads(1).thread_name("shared-state");
        let runtime = runtime.enable_all().build();
        Self(Some(runtime.expect("the system can start threads")))
    }

    fn runtime(&self) -> &Runtime {
        self.0.as_ref().expect("it is not dropped yet")
    }

    fn spawn(&self, work: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
        self.runtime().spawn(work)
    }

    /// Blocks on a request, even inside another runtime: as with a file, the caller continues once its write is
    /// durable.
    fn wait<T: Send>(&self, work: impl Future<Output = T> + Send) -> T {
        let runtime = self.runtime();
        thread::scope(|scope| {
            let result = scope.spawn(|| runtime.block_on(work)).join();
            result.unwrap_or_else(|panic| resume_unwind(panic))
        })
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            // This does not block, so the value may be dropped inside another runtime.
            runtime.shutdown_background();
        }
    }
}
