//! Uploads a file to a machine. An upload is verified by checksum, resumes after an interruption, and retries transient
//! errors as long as it makes progress.
//!
//! Each chunk is a job of a few seconds, so other jobs and tunnels on the same connection never wait long. The machine
//! keeps the partial file, so this process keeps no state.

use crate::MachineAdapter;
use crate::job::{JobRunner, MachineJob};
use crate::local_file::LocalFile;
use crate::machine::RemoteMachine;
use crate::scripts::RECEIVE;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Duration;
use tempfile::NamedTempFile;
use tokio::time::{Instant, sleep};

/// After this time, a call reports its progress to the engine, which repeats the call with a new deadline.
pub(crate) const REPORT_INTERVAL: Duration = Duration::from_secs(60);

/// The minimum chunk size. Chunk sizes are powers of two from `BLOCK` to `MAX_CHUNK`.
const BLOCK: u64 = 16 << 10;
const FIRST_CHUNK: u64 = 512 << 10;
const MAX_CHUNK: u64 = 32 << 20;

/// An upload fails after this many failed jobs without progress.
const ATTEMPTS: u32 = 3;

/// The response to a call whose transfer has made progress but is not complete.
pub(crate) fn unfinished(detail: String) -> ApiError {
    ApiError {
        made_progress: true,
        ..ApiError::new(ErrorClass::Busy, detail)
    }
}

impl<R: JobRunner> RemoteMachine<'_, R> {
    /// Stores a file at an absolute path. After `until`, returns [`unfinished`] as soon as the upload has made
    /// progress.
    pub(crate) async fn upload(
        &self,
        title: &'static str,
        file: &LocalFile,
        path: &str,
        until: Option<Instant>,
    ) -> Result<(), ApiError> {
        let job = MachineJob::changing(title, &[RECEIVE], file.job_limit())
            .with("Q_TO", path.to_owned())
            .with("Q_SIZE", file.size.to_string())
            .with("Q_SUM", file.digest.clone())
            .with("Q_BLOCK", BLOCK.to_string());
        // Without an offset, the next job only queries the offset.
        let (mut offset, mut max_offset, mut chunk_size, mut failures) =
            (None, None, FIRST_CHUNK, 0);
        let mut has_advanced = false;
        loop {
            let (started, sent_offset) = (Instant::now(), offset.take());
            let error = match self.send_chunk(&job, file, sent_offset, chunk_size).await {
                Ok(None) => return Ok(()),
                Ok(next) => {
                    offset = next;
                    let message =
                        format!("{}: {title}: the machine has stored no data", self.machine);
                    (sent_offset.is_some() && next <= sent_offset)
                        .then(|| ApiError::new(ErrorClass::Retryable, message))
                }
                Err(error) => Some(error),
            };
            if let Some(error) = error {
                failures += 1;
                let is_transient =
                    matches!(error.class, ErrorClass::Retryable | ErrorClass::Unknown);
                if failures == ATTEMPTS || !is_transient {
                    let made_progress = has_advanced && is_transient;
                    return Err(ApiError {
                        made_progress,
                        ..error
                    });
                }
                chunk_size = (chunk_size / 8).max(BLOCK);
                sleep(Duration::from_secs(failures.into())).await;
            } else if sent_offset.is_some() {
                chunk_size = next_length(chunk_size, started.elapsed());
            }
            let advanced = offset.filter(|_| max_offset.is_some() && offset > max_offset);
            max_offset = max_offset.max(offset);
            let Some(stored) = advanced else { continue };
            (failures, has_advanced) = (0, true);
            if until.is_some_and(|until| Instant::now() >= until) {
                let [stored, size] = [stored, file.size].map(|bytes| bytes as f64 / 1e6);
                return Err(unfinished(format!("{title}: {stored:.1} of {size:.1} MB")));
            }
        }
    }

    /// Sends one chunk, and returns the offset of the next chunk, or `None` if the file is complete.
    async fn send_chunk(
        &self,
        job: &MachineJob<'_>,
        file: &LocalFile,
        offset: Option<u64>,
        length: u64,
    ) -> Result<Option<u64>, ApiError> {
        let chunk = match offset {
            Some(offset) => Some(file.chunk(offset, length).await?),
            None => None,
        };
        let job = MachineJob {
            input: chunk.as_ref().map(NamedTempFile::path),
            ..job.clone()
        };
        let job = job.with(
            "Q_OFFSET",
            offset.map(|it| it.to_string()).unwrap_or_default(),
        );
        let output = self.run(job.clone()).await?;
        if output.value("received").is_some() {
            return Ok(None);
        }
        let offset = output.value("wants offset").and_then(|it| it.parse().ok());
        offset.map(Some).ok_or_else(|| {
            let message = format!(
                "{}: {}: the machine did not confirm it",
                self.machine, job.title
            );
            ApiError::new(ErrorClass::Retryable, message)
        })
    }
}

/// Adapts the chunk size so that a chunk takes 3 to 8 seconds.
fn next_length(length: u64, elapsed: Duration) -> u64 {
    match elapsed.as_secs() {
        0..3 => (length * 2).min(MAX_CHUNK),
        3..8 => length,
        8.. => (length / 2).max(BLOCK),
    }
}

impl<R: JobRunner> MachineAdapter<R> {
    /// Stores a local file at an absolute path on a machine, where only root can read it. There is no time limit.
    ///
    /// # Errors
    /// As [`Self::call`]. A retry resumes where the upload stopped.
    pub async fn upload(
        &self,
        machine: &ResourceId,
        addresses: &[(ResourceId, Ipv4Addr)],
        file: &Path,
        path: &str,
    ) -> Result<(), ApiError> {
        let (remote, file) = (
            self.machine(machine, addresses)?,
            LocalFile::open(file).await?,
        );
        remote.upload("upload a file", &file, path, None).await
    }
}

#[cfg(test)]
mod tests;
