//! The lock of a state directory, which one process at a time can hold.
//!
//! The operating system releases this lock (`flock`) when the process exits, even after SIGKILL or a power failure. The
//! text in the file is only informational. This module does not depend on the directory's contents.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

const LOCK_FILE: &str = "lock";

/// The process that holds a lock, as it describes itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockHolder {
    /// The process ID.
    pub pid: u32,
    /// The command that the process runs, such as `quorate apply`.
    pub command: String,
    /// When the process acquired the lock, in seconds since the Unix epoch.
    pub since_s: u64,
    /// The name of the process's host. Set only for a state in a bucket, which several computers share.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
}

impl LockHolder {
    /// The command of the service that reconciles continuously.
    pub const SERVICE: &str = "quorate run";

    /// The command of a standby on a machine. A standby hands the lock over to any other command that requests it.
    pub const STANDBY: &str = "quorate standby";

    pub(crate) fn is_standby(&self) -> bool {
        self.command == Self::STANDBY
    }

    /// Describes this process, without a host name.
    pub(crate) fn for_this_process(command: &str) -> Self {
        Self {
            pid: std::process::id(),
            command: command.to_owned(),
            since_s: unix_s(),
            host: None,
        }
    }
}

impl fmt::Display for LockHolder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let age_s = unix_s().saturating_sub(self.since_s);
        let Self { pid, command, .. } = self;
        let host = self.host.as_ref().map(|host| format!(" on {host}"));
        let host = host.unwrap_or_default();
        write!(f, "process {pid}{host} (`{command}`, for {age_s} s)")
    }
}

/// Why a lock cannot be acquired.
#[derive(Debug, thiserror::Error)]
pub enum LockError {
    /// Another process holds the lock.
    #[error(
        "{path} is in use by {}: wait until it ends, or stop it (it finishes its running calls)",
        holder_name(.holder)
    )]
    Held {
        /// The lock file.
        path: PathBuf,
        /// The holder, or `None` if the file does not name it.
        holder: Option<LockHolder>,
    },
    /// The file cannot be opened or locked.
    #[error(
        "{path} cannot be locked: {source}; check that the file system is writable and supports locks"
    )]
    Io {
        /// The lock file.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
}

fn holder_name(holder: &Option<LockHolder>) -> String {
    let unknown = || "another process".to_owned();
    holder.as_ref().map_or_else(unknown, ToString::to_string)
}

/// A lock that this process holds until it drops this value or exits.
#[derive(Debug)]
pub struct StateLock {
    path: PathBuf,
    file: File,
    holder: LockHolder,
}

impl StateLock {
    /// Acquires the lock of an existing directory without waiting. `command` is shown to other processes that try to
    /// acquire it, and omits the arguments because they may contain secrets.
    ///
    /// # Errors
    /// If another process holds the lock, or the file cannot be opened or locked.
    pub fn take(dir: &Path, command: &str) -> Result<Self, LockError> {
        let path = dir.join(LOCK_FILE);
        let io_error = |source| LockError::Io {
            path: path.clone(),
            source,
        };
        let mut file = open(&path).map_err(io_error)?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                let holder = read_holder(&mut file);
                return Err(LockError::Held { path, holder });
            }
            Err(TryLockError::Error(source)) => return Err(LockError::Io { path, source }),
        }
        let holder = LockHolder::for_this_process(command);
        let text = serde_json::to_string(&holder).expect("a holder is plain data");
        let lock = Self { path, file, holder };
        if !lock.is_valid() {
            // Between opening and locking, `unlock --force` has replaced the file.
            return Self::take(dir, command);
        }
        let mut lock = lock;
        let written = write_text(&mut lock.file, &text);
        written.map_err(|source| LockError::Io {
            path: lock.path.clone(),
            source,
        })?;
        Ok(lock)
    }

    /// The description of this process that is stored in the lock file.
    #[must_use]
    pub fn holder(&self) -> &LockHolder {
        &self.holder
    }

    /// Whether the lock still protects the directory. `unlock --force` invalidates it.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        let inode = |metadata: io::Result<fs::Metadata>| {
            metadata
                .map(|metadata| (metadata.dev(), metadata.ino()))
                .ok()
        };
        let locked_inode = inode(self.file.metadata());
        locked_inode.is_some() && locked_inode == inode(fs::metadata(&self.path))
    }
}

impl Drop for StateLock {
    fn drop(&mut self) {
        // Errors are ignored, because the text is only informational. Closing the file would not be enough to unlock
        // it: a child process that another thread is just starting has a copy of the descriptor.
        let _ = self.file.set_len(0);
        let _ = self.file.unlock();
    }
}

/// The result of [`unlock`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UnlockResult {
    /// No process held the lock. Contains the last holder if it died without clearing the file.
    Free(Option<LockHolder>),
    /// The lock was taken from its holder, which is still running and whose next write fails.
    Forced(Option<LockHolder>),
}

impl fmt::Display for UnlockResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Free(None) => {
                f.write_str("no process holds the lock: there is nothing to unlock")
            }
            Self::Free(Some(holder)) => write!(
                f,
                "no process holds the lock: {} has ended, which released it; the next command \
                 continues where that one stopped",
                holder_name(&Some(holder.clone()))
            ),
            Self::Forced(holder) => write!(
                f,
                "the lock was taken from {}. That process was not stopped and may still change \
                 machines, but it cannot write to the state any more. Stop it before you run \
                 another command",
                holder_name(holder)
            ),
        }
    }
}

/// Unlocks a directory. If the holder has exited, there is nothing to do. With `force`, the lock is taken from a
/// running process: the lock file is removed, and the store refuses that process's next write.
///
/// # Errors
/// If a running process holds the lock and `force` is false, or the file cannot be opened or
/// locked.
pub fn unlock(dir: &Path, force: bool) -> Result<UnlockResult, LockError> {
    let path = dir.join(LOCK_FILE);
    let io_error = |source| LockError::Io {
        path: path.clone(),
        source,
    };
    let mut file = match OpenOptions::new().read(true).open(&path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            return Ok(UnlockResult::Free(None));
        }
        Err(source) => return Err(io_error(source)),
    };
    match file.try_lock() {
        Ok(()) => Ok(UnlockResult::Free(read_holder(&mut file))),
        Err(TryLockError::WouldBlock) => {
            let holder = read_holder(&mut file);
            if !force {
                return Err(LockError::Held { path, holder });
            }
            fs::remove_file(&path).map_err(io_error)?;
            Ok(UnlockResult::Forced(holder))
        }
        Err(TryLockError::Error(source)) => Err(io_error(source)),
    }
}

fn open(path: &Path) -> io::Result<File> {
    OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .mode(0o600)
        .open(path)
}

fn read_holder(file: &mut File) -> Option<LockHolder> {
    let mut text = String::new();
    file.rewind().ok()?;
    file.read_to_string(&mut text).ok()?;
    serde_json::from_str(&text).ok()
}

fn write_text(file: &mut File, text: &str) -> io::Result<()> {
    file.set_len(0)?;
    file.rewind()?;
    file.write_all(text.as_bytes())?;
    file.flush()
}

fn unix_s() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| since.as_secs())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn take_refuses_a_second_process_and_names_the_first() {
        let dir = tempfile::tempdir().unwrap();
        let first = StateLock::take(dir.path(), "quorate apply").unwrap();
        let Err(LockError::Held { holder, .. }) = StateLock::take(dir.path(), "quorate plan")
        else {
            panic!("the lock is taken");
        };
        assert_eq!(holder.as_ref(), Some(first.holder()));
        let message = StateLock::take(dir.path(), "x").unwrap_err().to_string();
        let pid = std::process::id().to_string();
        assert!(
            message.contains("quorate apply") && message.contains(&pid),
            "{message}"
        );
        drop(first);
        StateLock::take(dir.path(), "quorate plan").expect("the first process has released it");
    }

    #[test]
    fn drop_releases_the_lock_although_a_child_process_has_the_file() {
        let dir = tempfile::tempdir().unwrap();
        let first = StateLock::take(dir.path(), "quorate apply").unwrap();
        let copy = first.file.try_clone().unwrap();
        drop(first);
        StateLock::take(dir.path(), "quorate plan").expect("it is released");
        drop(copy);
    }

    #[test]
    fn unlock_takes_the_lock_of_a_running_process_only_by_force() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(unlock(dir.path(), false).unwrap(), UnlockResult::Free(None));
        let lock = StateLock::take(dir.path(), "quorate apply").unwrap();
        assert!(matches!(
            unlock(dir.path(), false),
            Err(LockError::Held { .. })
        ));
        assert!(lock.is_valid(), "a refused unlock changes nothing");
        let forced = unlock(dir.path(), true).unwrap();
        assert_eq!(forced, UnlockResult::Forced(Some(lock.holder().clone())));
        assert!(forced.to_string().contains("not stopped"), "{forced}");
        assert!(!lock.is_valid());
        let second = StateLock::take(dir.path(), "quorate destroy").unwrap();
        drop(lock);
        assert!(
            second.is_valid(),
            "the end of the old lock does not release the new one"
        );
        assert_eq!(
            read_holder(&mut open(&dir.path().join(LOCK_FILE)).unwrap()),
            Some(second.holder().clone())
        );
        drop(second);
        assert_eq!(unlock(dir.path(), false).unwrap(), UnlockResult::Free(None));
    }
}
