//! Reads and writes the configuration file in a local directory.

use quorate_model::call::{ApiError, ErrorClass};
use std::fs;
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

/// The file that name servers read.
pub(super) const FILE_NAME: &str = "zones.json";

#[derive(Debug, Clone)]
pub(super) struct LocalDirectory {
    directory: PathBuf,
}

/// A lock for reading and replacing the file. The kernel releases it when the process dies.
pub(super) struct DirectoryLock(#[expect(dead_code, reason = "held, not looked at")] fs::File);

impl LocalDirectory {
    pub(super) fn new(directory: &str) -> Self {
        Self {
            directory: PathBuf::from(directory),
        }
    }

    pub(super) fn path(&self) -> PathBuf {
        self.directory.join(FILE_NAME)
    }

    pub(super) fn lock(&self) -> Result<DirectoryLock, ApiError> {
        let path = self.directory.join(".zones.lock");
        let lock = fs::File::options()
            .create(true)
            .truncate(false)
            .write(true)
            .open(&path);
        let lock = lock.map_err(|error| api_error(&path, &error))?;
        lock.lock().map_err(|error| api_error(&path, &error))?;
        Ok(DirectoryLock(lock))
    }

    /// Returns the file's contents, which are empty if the file does not exist yet.
    pub(super) fn read(&self) -> Result<Vec<u8>, ApiError> {
        let path = self.path();
        match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound && self.directory.is_dir() => {
                Ok(Vec::new())
            }
            read => read.map_err(|error| api_error(&path, &error)),
        }
    }

    /// Replaces the file, and releases the lock.
    pub(super) fn write(&self, text: &[u8], lock: DirectoryLock) -> Result<(), ApiError> {
        let path = self.path();
        let replaced = replace_file(&self.directory, &path, text);
        drop(lock);
        replaced.map_err(|error| api_error(&path, &error))
    }
}

fn replace_file(directory: &Path, path: &Path, text: &[u8]) -> io::Result<()> {
    let temporary = directory.join(".zones.json.new");
    let mut file = fs::File::create(&temporary)?;
    // The name server may run as another user, and a service that writes here may have a strict
    // umask.
    file.set_permissions(fs::Permissions::from_mode(0o644))?;
    file.write_all(text)?;
    file.sync_all()?;
    fs::rename(&temporary, path)?;
    // The new name is durable only after the directory is synced.
    fs::File::open(directory)?.sync_all()
}

fn api_error(path: &Path, error: &io::Error) -> ApiError {
    let class = match error.kind() {
        io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => ErrorClass::Auth,
        io::ErrorKind::NotFound | io::ErrorKind::NotADirectory => ErrorClass::Invalid,
        _ => ErrorClass::Retryable,
    };
    ApiError::new(class, format!("{}: {error}", path.display()))
}
