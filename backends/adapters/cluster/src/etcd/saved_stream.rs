//! Downloads etcd's snapshot stream from a temporary file on a control plane node, so that a broken connection costs only
//! one chunk. `scripts/snapshot.sh` protects the node's disk, and deletes the file if this process does not.
//!
//! Does not know what the stream contains. The caller verifies its checksum.

use crate::detached_jobs::{DetachedJob, NodeJobs};
use quorate_hosts::MachineJob;
use quorate_model::call::{ApiError, ErrorClass};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::time::{Instant, sleep};

const SCRIPT: &str = include_str!("../../scripts/snapshot.sh");

/// The timeout of one job. Chunks are sized to take a few seconds.
const JOB_TIMEOUT: Duration = Duration::from_secs(45);
/// How long a download retries jobs that fail or return no data.
const RETRY_TIMEOUT: Duration = Duration::from_secs(120);

const MIN_CHUNK: usize = 16 << 10;
const FIRST_CHUNK: usize = 512 << 10;
/// The output of a job is limited to 8 MiB.
const MAX_CHUNK: usize = 4 << 20;

/// The result of one read.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum SavedChunk {
    Data(String),
    End,
    /// The node has deleted the file, or could not complete it.
    Gone,
}

/// A stream that a node saves, and the position of its download.
pub(super) struct SavedStream {
    run: NodeJobs,
    id: String,
    offset: usize,
    chunk_len: usize,
    retry_timeout: Duration,
}

impl SavedStream {
    /// Asks the node to save a new snapshot. Returns `None` if the node cannot save one.
    pub(super) async fn start(run: NodeJobs) -> Option<Self> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).ok()?;
        let stream = Self {
            run,
            id: format!("{}-{}", now.as_nanos(), std::process::id()),
            offset: 0,
            chunk_len: FIRST_CHUNK,
            retry_timeout: RETRY_TIMEOUT,
        };
        let output = stream.job("save an etcd snapshot", "save").await.ok()?;
        (output.stdout == "saving\n").then_some(stream)
    }

    /// Reads the next chunk. Retries until there has been no progress for `retry_timeout`.
    pub(super) async fn next(&mut self) -> Result<SavedChunk, ApiError> {
        let mut deadline = None;
        loop {
            let started = Instant::now();
            let error = match self.job("download an etcd snapshot", "read").await {
                Ok(output) => match output.stdout.split_once('\n') {
                    Some(("gone", _)) => return Ok(SavedChunk::Gone),
                    Some(("saved", "")) => return Ok(SavedChunk::End),
                    Some(("saving" | "saved", data)) if !data.is_empty() => {
                        self.advance(data.len(), started.elapsed());
                        return Ok(SavedChunk::Data(data.to_owned()));
                    }
                    _ => ApiError::new(
                        ErrorClass::Retryable,
                        "the node has stopped sending the etcd snapshot",
                    ),
                },
                Err(error) if error.class == ErrorClass::Retryable => {
                    self.chunk_len = (self.chunk_len / 8).max(MIN_CHUNK);
                    error
                }
                Err(error) => return Err(error),
            };
            if Instant::now() >= *deadline.get_or_insert(Instant::now() + self.retry_timeout) {
                return Err(error);
            }
            sleep(self.retry_timeout / 120).await;
        }
    }

    /// Deletes the file. If this fails, the node deletes it later.
    pub(super) async fn remove(self) {
        drop(self.job("delete a saved etcd snapshot", "remove").await);
    }

    fn advance(&mut self, bytes: usize, took: Duration) {
        self.offset += bytes;
        self.chunk_len = match took.as_secs() {
            0..3 if bytes == self.chunk_len => (self.chunk_len * 2).min(MAX_CHUNK),
            0..8 => self.chunk_len,
            8.. => (self.chunk_len / 2).max(MIN_CHUNK),
        };
    }

    fn job(&self, title: &'static str, action: &str) -> DetachedJob {
        let job = MachineJob::reading(title, &[SCRIPT], JOB_TIMEOUT)
            .with("Q_DO", action.to_owned())
            .with("Q_ID", self.id.clone())
            .with("Q_OFFSET", self.offset.to_string())
            .with("Q_LENGTH", self.chunk_len.to_string());
        (self.run)(job)
    }
}

#[cfg(test)]
mod tests;
