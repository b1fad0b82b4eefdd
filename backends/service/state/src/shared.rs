//! A state that several people share: its SQLite file is in an object store, and a process that uses
//! it works with a copy in a temporary directory.
//!
//! Every transaction is in the object store before the engine makes a call that follows from it. The
//! log there is also the lock. Reading order: this file, `log` (the protocol), `lease` (who may act),
//! `record` (the format), `requests` (their time limits).

mod lease;
mod log;
mod record;
mod requests;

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
    alive: JoinHandle<()>,
    requests: Background,
}

impl std::fmt::Debug for BucketState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("BucketState(..)")
    }
}

impl BucketState {
    /// Locks the state at this place. If its last holder has died, this waits for the end of its lease.
    pub(crate) fn take(place: &Path, command: &str, if_held: IfHeld) -> Result<Self, LogError> {
        let requests = Background::start();
        let mut log = open_log(place)?;
        let host = nix::unistd::gethostname().ok();
        let holder = LockHolder {
            host: host.map(|host| host.to_string_lossy().into_owned()),
            ..LockHolder::of_this_process(command)
        };
        let writer = format!("{:016x}", random_u64());
        let lease = Arc::new(requests.wait(log.take(&writer, &holder, if_held))?);
        let alive = requests.spawn(log.keep_alive(Arc::clone(&lease)));
        Ok(Self {
            log,
            lease,
            alive,
            requests,
        })
    }

    /// Writes the state's file; returns false, and writes none, if there is no state yet.
    pub(crate) fn write_copy(&self, path: &Path) -> io::Result<bool> {
        write_copy(&self.log, path)
    }

    /// Makes a changed file durable for all, before anything that follows from it is done.
    pub(crate) fn save(&mut self, path: &Path) -> Result<(), SaveError> {
        let file = fs::read(path).map_err(SaveError::Copy)?;
        if file == self.log.file() {
            return Ok(());
        }
        let appended = self.log.append(file, &self.lease);
        Ok(self.requests.wait(appended)?)
    }

    /// The holder before this process.
    pub(crate) fn before(&self) -> Option<&LockHolder> {
        self.log.before()
    }

    /// Calls this when another process asks for the lock.
    pub(crate) fn when_wanted(&self, then: impl FnOnce() + Send + 'static) {
        let wanted = self.log.wanted();
        drop(self.requests.spawn(async {
            wanted.await;
            then();
        }));
    }

    /// The right to act.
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
        // After its end, the others have to wait for requests that may be under way.
        let valid = self.lease.is_valid();
        self.lease.end();
        self.alive.abort();
        if valid {
            self.requests.wait(self.log.release());
        }
    }
}

/// Copies the state at this place into a temporary directory, for reading. None if there is none.
pub(crate) fn copy(place: &Path, name: &str) -> Result<Option<TempDir>, SaveError> {
    let mut log = open_log(place)?;
    Background::start().wait(log.catch_up())?;
    let dir = new_dir().map_err(SaveError::Copy)?;
    let there = write_copy(&log, &dir.path().join(name)).map_err(SaveError::Copy)?;
    Ok(there.then_some(dir))
}

/// A directory that only this user can read, and that ends with the process.
pub(crate) fn new_dir() -> io::Result<TempDir> {
    tempfile::Builder::new().prefix("quorate-state-").tempdir()
}

fn write_copy(log: &SharedLog, path: &Path) -> io::Result<bool> {
    if log.file().is_empty() {
        return Ok(false);
    }
    fs::write(path, log.file())?;
    Ok(true)
}

fn open_log(place: &Path) -> Result<SharedLog, LogError> {
    let url = BucketUrl::parse(&place.to_string_lossy());
    let url = url.map_err(|error| ObjectError::Refused(error.to_string()))?;
    let objects: Arc<dyn ObjectStore> = Arc::new(S3Bucket::from_env(&url)?);
    Ok(SharedLog::new(objects, boot_clock()))
}

/// A thread for requests. It shows signs of life also while the process waits for something else.
/// None only while it is dropped.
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

    /// Waits for a request, also inside another runtime: as with a file, the caller goes on when its
    /// write is durable.
    fn wait<T: Send>(&self, work: impl Future<Output = T> + Send) -> T {
        let runtime = self.runtime();
        thread::scope(|scope| {
            let done = scope.spawn(|| runtime.block_on(work)).join();
            done.unwrap_or_else(|panic| resume_unwind(panic))
        })
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            // Does not block, so it may be dropped inside another runtime.
            runtime.shutdown_background();
        }
    }
}
