//! Errors of the state store. Each message names the file and what to do.

use crate::lock::LockError;
use crate::shared::{LogError, SaveError};
use quorate_bucket::ObjectError;
use rusqlite::ErrorCode;
use std::io;
use std::path::{Path, PathBuf};

/// An error of the state store.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// There is no state.
    #[error(
        "there is no state at {path}: `quorate apply` creates one, `--state DIR` selects another"
    )]
    Absent {
        /// The file that is missing.
        path: PathBuf,
    },
    /// Other users can write to the directory, and could replace the state.
    #[error(
        "other users can write to {path}: run `chmod go-w {path}`, or use another `--state DIR`"
    )]
    TooOpen {
        /// The directory.
        path: PathBuf,
    },
    /// Another user owns the directory, and could replace the state.
    #[error("{path} belongs to another user: use another `--state DIR`")]
    OtherOwner {
        /// The directory.
        path: PathBuf,
    },
    /// The file belongs to another program.
    #[error("{path} is not a Quorate state: use another `--state DIR`; nothing was changed")]
    Foreign {
        /// The file.
        path: PathBuf,
    },
    /// The file was written by a newer version.
    #[error(
        "{path} has version {found}, and this binary reads versions up to {supported}: use the newer \
         release that wrote the state; nothing was changed"
    )]
    Newer {
        /// The file.
        path: PathBuf,
        /// The file's schema version.
        found: u32,
        /// The newest version that this program reads.
        supported: u32,
    },
    /// The file is damaged.
    #[error(
        "{path} is damaged: {message}. Nothing was changed. Move the file away and import an export \
         (`quorate state import FILE --state DIR`)"
    )]
    Corrupt {
        /// The file.
        path: PathBuf,
        /// What is wrong.
        message: String,
    },
    /// The state belongs to another cluster.
    #[error(
        "{path} is the state of the cluster `{found}`, not of `{expected}`: use another `--state DIR`; if you have \
         renamed the cluster in its manifest, write `previousName: {found}` under `metadata`"
    )]
    OtherCluster {
        /// The file.
        path: PathBuf,
        /// The cluster that the file belongs to.
        found: String,
        /// The expected cluster.
        expected: String,
    },
    /// Another process has written to the state or taken the lock, so this process is out of date.
    #[error(
        "another process took over the lock of {path}, so this command stopped: wait for the \
         other process, then run this command again"
    )]
    Overtaken {
        /// The file.
        path: PathBuf,
    },
    /// The bucket did not respond for so long that another process may have taken over.
    #[error(
        "the lock expired because {location} did not respond, and another process may be using the \
         state now, so this command stopped: run this command again"
    )]
    LeaseExpired {
        /// The location of the state.
        location: PathBuf,
    },
    /// The bucket cannot be used.
    #[error("{location}: {source}")]
    ObjectStore {
        /// The location of the state.
        location: PathBuf,
        /// The underlying error.
        source: ObjectError,
    },
    /// The document cannot be imported.
    #[error("the document cannot be imported: {0}")]
    Document(String),
    /// The document is from an unrelated state: its lineage, the random ID of a state, differs.
    #[error(
        "{path} has the lineage {ours}, and the document has {theirs}: it belongs to another \
         cluster, or to a state that was lost; `--force` replaces this state with it"
    )]
    Lineage {
        /// The file.
        path: PathBuf,
        /// The lineage of the existing state.
        ours: String,
        /// The document's lineage.
        theirs: String,
    },
    /// The document is not newer than the state, according to their serials, which count writes.
    #[error(
        "{path} has the serial {ours}, and the document has {theirs}, so it is not newer; \
         `--force` replaces the state with it and discards all later changes"
    )]
    Older {
        /// The file.
        path: PathBuf,
        /// The file's serial.
        ours: u64,
        /// The document's serial.
        theirs: u64,
    },
    /// The lock cannot be acquired.
    #[error(transparent)]
    Lock(#[from] LockError),
    /// A file system operation failed.
    #[error("cannot {operation} {path}: {source}")]
    Io {
        /// The file.
        path: PathBuf,
        /// The operation.
        operation: &'static str,
        /// The underlying error.
        source: io::Error,
    },
    /// An SQLite operation failed.
    #[error("cannot {operation} {path}: {source}{}", hint(.source))]
    Sql {
        /// The file.
        path: PathBuf,
        /// The operation.
        operation: &'static str,
        /// The underlying error.
        source: rusqlite::Error,
    },
}

/// Returns a remedy for the error, if one is known.
fn hint(error: &rusqlite::Error) -> &'static str {
    match error.sqlite_error_code() {
        Some(ErrorCode::DiskFull) => "; free space on that file system and run the command again",
        Some(ErrorCode::ReadOnly | ErrorCode::PermissionDenied) => {
            "; you need write permission for the file and its directory"
        }
        Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked) => {
            "; another program keeps the file open: close that program"
        }
        Some(_) | None => "",
    }
}

impl StoreError {
    pub(super) fn io(path: &Path, operation: &'static str, source: io::Error) -> Self {
        let path = path.to_owned();
        Self::Io {
            path,
            operation,
            source,
        }
    }

    pub(crate) fn from_log_error(location: &Path, error: LogError) -> Self {
        let path = location.to_owned();
        match error {
            LogError::Held(holder) => {
                let holder = Some(holder);
                Self::Lock(LockError::Held { path, holder })
            }
            LogError::Overtaken => Self::Overtaken { path },
            LogError::LeaseExpired => Self::LeaseExpired { location: path },
            LogError::Objects(source) => Self::ObjectStore {
                location: path,
                source,
            },
            LogError::Record { .. } => Self::corrupt(location, error.to_string()),
        }
    }

    pub(super) fn from_save_error(location: &Path, error: SaveError) -> Self {
        match error {
            SaveError::Log(error) => Self::from_log_error(location, error),
            SaveError::Copy(error) => Self::io(location, "copy", error),
        }
    }

    pub(super) fn corrupt(path: &Path, message: impl Into<String>) -> Self {
        Self::Corrupt {
            path: path.to_owned(),
            message: message.into(),
        }
    }
}

/// The file and the operation that an error is about.
#[derive(Debug, Clone, Copy)]
pub(super) struct ErrorContext<'a> {
    path: &'a Path,
    operation: &'static str,
}

impl<'a> ErrorContext<'a> {
    pub(super) fn new(path: &'a Path, operation: &'static str) -> Self {
        Self { path, operation }
    }

    pub(super) fn sql(self, source: rusqlite::Error) -> StoreError {
        match source.sqlite_error_code() {
            Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase) => {
                StoreError::corrupt(self.path, source.to_string())
            }
            Some(_) | None => StoreError::Sql {
                path: self.path.to_owned(),
                operation: self.operation,
                source,
            },
        }
    }
}
