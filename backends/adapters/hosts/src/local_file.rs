//! Files on this computer that are uploaded to machines.

use crate::LIMIT;
use quorate_model::call::{ApiError, ErrorClass};
use sha2::{Digest as _, Sha256};
use std::fs::File;
use std::io::{self, Read, Seek as _, Write as _};
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tempfile::NamedTempFile;

/// A file on this computer, with its checksum.
#[derive(Clone)]
pub(crate) struct LocalFile {
    file: Arc<File>,
    pub(crate) size: u64,
    pub(crate) digest: String,
}

impl LocalFile {
    pub(crate) fn read(mut file: File) -> io::Result<Self> {
        file.rewind()?;
        Ok(Self {
            digest: sha256(&mut file)?,
            size: file.stream_position()?,
            file: Arc::new(file),
        })
    }

    pub(crate) async fn open(path: &Path) -> Result<Self, ApiError> {
        let (name, path) = (path.display().to_string(), path.to_owned());
        run_blocking(&name, move || Self::read(File::open(path)?)).await
    }

    /// Copies at most `max_bytes` from `offset` into a temporary file.
    pub(crate) async fn chunk(
        &self,
        offset: u64,
        max_bytes: u64,
    ) -> Result<NamedTempFile, ApiError> {
        let (file, length) = (
            Arc::clone(&self.file),
            max_bytes.min(self.size.saturating_sub(offset)),
        );
        let copy = move || {
            let (mut bytes, mut chunk) = (vec![0; length as usize], NamedTempFile::new()?);
            file.read_exact_at(&mut bytes, offset)?;
            chunk.write_all(&bytes).map(|()| chunk)
        };
        run_blocking("a chunk of the upload", copy).await
    }

    /// The time limit for a job that reads the whole file on a busy machine, assuming 5 MB/s.
    pub(crate) fn job_limit(&self) -> Duration {
        LIMIT + Duration::from_secs(self.size / 5_000_000)
    }
}

pub(crate) fn sha256(content: &mut dyn Read) -> io::Result<String> {
    let mut hasher = Sha256::new();
    io::copy(content, &mut hasher)?;
    Ok(format!("{:x}", hasher.finalize()))
}

/// Runs `work`, which reads local files, on another thread. `description` names the files in an error.
pub(crate) async fn run_blocking<T: Send + 'static>(
    description: &str,
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, ApiError> {
    let result = tokio::task::spawn_blocking(work).await;
    let result = result.unwrap_or_else(|error| Err(error.into()));
    result.map_err(|error| {
        ApiError::new(
            ErrorClass::Invalid,
            format!("cannot read {description}: {error}"),
        )
    })
}
