//! Takes snapshots of etcd through the gateway. A file gets its final name only when it is complete and valid.
//!
//! The stream has one JSON object per line, each with a piece of the database in base64. The last 32 bytes are the
//! SHA-256 of the rest. The file is identical to that of `etcdctl snapshot save`. etcd cannot resume the stream,
//! because each request reads a new state of the database. So the node saves the stream if it can, and the download
//! resumes from the saved copy.

use super::saved_stream::{SavedChunk, SavedStream};
use super::snapshot_dir::{CHECKSUM_BYTES, SnapshotDir, snapshot_name};
use super::{EtcdError, EtcdGateway, STATUS_TIMEOUT};
use crate::ClusterAccess;
use crate::access::PublicAddresses;
use crate::detached_jobs::NodeJobs;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use quorate_hosts::JobRunner;
use quorate_model::call::{ApiError, ErrorClass, Verb};
use quorate_model::resource::ResourceId;
use serde::Deserialize;
use serde_json::json;
use sha2::{Digest as _, Sha256};
use std::fs;
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// How long a membership change waits for its snapshot before it responds with `Busy`. The call's deadline is 60 s.
const CHANGE_WAIT: Duration = Duration::from_secs(45);
/// The name of the background task. No add-on can have this name.
pub(super) const SNAPSHOT_TASK: &str = "etcd snapshot";
/// The idle timeout of the stream.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a join waits for its snapshot: 100 MB at 40 Mb/s. Most snapshots finish before the join has its token.
const JOIN_SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(20);
/// A join, or a retried membership change, reuses an existing snapshot up to this age.
const MAX_REUSE_AGE: SignedDuration = SignedDuration::from_hours(1);
/// If a file was written this long after the time in its name, it is assumed to be a copy, not a slow download.
const LONGEST_DOWNLOAD: SignedDuration = SignedDuration::from_hours(12);
/// The size limit of a snapshot: twice etcd's largest recommended database size, so that a machine cannot fill the
/// local disk.
const MAX_SNAPSHOT_BYTES: u64 = 16 << 30;
/// The size limit of a line of the stream. A line normally has 32 kB.
const MAX_LINE_BYTES: usize = 4 << 20;

/// A snapshot that was taken.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TakenSnapshot {
    /// The file.
    pub path: PathBuf,
    /// etcd's revision just before the snapshot was taken.
    pub revision: u64,
    /// The file's size in bytes.
    pub bytes: u64,
}

/// Whether a membership change has been attempted before.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ChangeAttempt {
    First,
    Retry,
}

impl<R: JobRunner> ClusterAccess<R> {
    /// Takes a snapshot.
    ///
    /// # Errors
    /// `Retryable`: no control plane node responds, or the snapshot is corrupt. `Invalid`: the file cannot be written.
    pub async fn snapshot(
        &self,
        addresses: &PublicAddresses,
        dir: &SnapshotDir,
    ) -> Result<TakenSnapshot, ApiError> {
        let route = self.route(addresses, None).await?;
        let gateway = self.local_etcd(&route, addresses).await?;
        let node = self.jobs_on(&gateway.via, addresses);
        take_snapshot(&gateway, Some(node), self.cluster(), dir, |_| ()).await
    }

    /// Takes the snapshot before a membership change, if a snapshot directory is set. Only the first attempt needs a
    /// new one: retries follow within seconds, and each snapshot would displace an older one. A download that takes
    /// longer than one call continues in the background.
    pub(super) async fn snapshot_before_change(
        &self,
        gateway: &EtcdGateway,
        addresses: &PublicAddresses,
        attempt: ChangeAttempt,
    ) -> Result<(), ApiError> {
        let Some(dir) = &self.snapshots else {
            return Ok(());
        };
        if attempt == ChangeAttempt::Retry && self.has_recent(dir) {
            self.background.cancel(SNAPSHOT_TASK);
            self.snapshot_progress.store(0, Ordering::Relaxed);
            return Ok(());
        }
        if !self.background.is_running(SNAPSHOT_TASK)? {
            let (gateway, cluster, dir) = (gateway.clone(), self.cluster().to_owned(), dir.clone());
            let progress = Arc::clone(&self.snapshot_progress);
            let node = self.jobs_on(&gateway.via, addresses);
            let download = async move {
                let report = |bytes| {
                    progress.fetch_max(bytes, Ordering::Relaxed);
                };
                take_snapshot(&gateway, Some(node), &cluster, &dir, report).await?;
                progress.store(0, Ordering::Relaxed);
                Ok(())
            };
            self.background.start(SNAPSHOT_TASK, Box::pin(download));
        }
        let previous = self.snapshot_progress.load(Ordering::Relaxed);
        let deadline = Instant::now() + CHANGE_WAIT;
        if self.background.finishes_by(SNAPSHOT_TASK, deadline).await? {
            return Ok(());
        }
        // A restarted download must get further than the previous one, or the change would be retried forever.
        let bytes = self.snapshot_progress.load(Ordering::Relaxed);
        let message = format!(
            "downloading an etcd snapshot first: {} MB so far",
            bytes / 1_000_000
        );
        Err(ApiError {
            made_progress: bytes > previous,
            ..ApiError::new(ErrorClass::Busy, message)
        })
    }

    /// Records an attempt to change a member, and returns whether it is the first.
    pub(super) fn record_attempt(&self, verb: Verb, member: u64) -> ChangeAttempt {
        let mut tried = self
            .attempted_changes
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        if tried.insert((verb, member)) {
            ChangeAttempt::First
        } else {
            ChangeAttempt::Retry
        }
    }

    /// Whether the newest snapshot can be reused. Its age counts from the end of its download, which can be very slow.
    fn has_recent(&self, dir: &SnapshotDir) -> bool {
        let completed = || {
            let started = dir.newest(self.cluster()).ok()??;
            let file = dir.files_of(self.cluster()).ok()?.pop()?;
            let written = Timestamp::try_from(file.metadata().ok()?.modified().ok()?).ok()?;
            (written.duration_since(started) < LONGEST_DOWNLOAD).then_some(written)
        };
        completed().is_some_and(|at| Timestamp::now().duration_since(at) < MAX_REUSE_AGE)
    }

    /// Takes the snapshot before a control plane node joins. A join risks no data and may restore redundancy, so it
    /// continues if the snapshot is slow or cannot be written. It also reuses a snapshot from the last hour, so that
    /// repeated joins do not replace all older snapshots.
    pub(crate) async fn snapshot_before_join(
        &self,
        addresses: &PublicAddresses,
        joining: &ResourceId,
    ) {
        let Some(dir) = &self.snapshots else { return };
        if self.has_recent(dir) {
            return;
        }
        let taken = async {
            let route = self.route(addresses, Some(joining)).await?;
            let gateway = self.local_etcd(&route, addresses).await?;
            // There is no time to resume this download.
            take_snapshot(&gateway, None, self.cluster(), dir, |_| ()).await
        };
        drop(tokio::time::timeout(JOIN_SNAPSHOT_TIMEOUT, Box::pin(taken)).await);
    }
}

/// Takes a snapshot, which `node` first saves on its disk if it can. `report` gets the number of bytes so far.
pub(super) async fn take_snapshot(
    gateway: &EtcdGateway,
    node: Option<NodeJobs>,
    cluster: &str,
    dir: &SnapshotDir,
    report: impl Fn(u64),
) -> Result<TakenSnapshot, ApiError> {
    let status = gateway
        .status(STATUS_TIMEOUT)
        .await
        .map_err(|e| e.api_error(false))?;
    let revision = status.header.revision;
    let created = fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(&dir.dir);
    created.map_err(|error| write_error(&dir.dir, &error))?;
    let path = dir
        .dir
        .join(snapshot_name(cluster, Timestamp::now(), revision));
    let saved = match node {
        Some(node) => SavedStream::start(node).await,
        None => None,
    };
    let mut bytes = None;
    if let Some(mut saved) = saved {
        let result = download_saved(&mut saved, &path, &report).await;
        saved.remove().await;
        bytes = result?;
    }
    let bytes = match bytes {
        Some(bytes) => bytes,
        None => download_directly(gateway, &path, &report).await?,
    };
    dir.prune(cluster)
        .map_err(|error| write_error(&dir.dir, &error))?;
    Ok(TakenSnapshot {
        path,
        revision,
        bytes,
    })
}

/// Returns the size of the snapshot, or None if the node no longer has it.
async fn download_saved(
    saved: &mut SavedStream,
    path: &Path,
    report: &impl Fn(u64),
) -> Result<Option<u64>, ApiError> {
    let mut download = Download::new(path)?;
    loop {
        match saved.next().await? {
            SavedChunk::Data(chunk) => report(download.push(chunk.as_bytes())?),
            SavedChunk::End => return download.finish().map(Some),
            SavedChunk::Gone => return Ok(None),
        }
    }
}

/// Returns the size of the snapshot.
async fn download_directly(
    gateway: &EtcdGateway,
    path: &Path,
    report: &impl Fn(u64),
) -> Result<u64, ApiError> {
    let mut download = Download::new(path)?;
    let body = json!({});
    let response = gateway.open("maintenance/snapshot", &body, None);
    let response = with_stall_timeout(response).await?;
    let mut response = response.map_err(|e| e.api_error(false))?;
    loop {
        let chunk = with_stall_timeout(response.chunk()).await?;
        match chunk.map_err(|error| gateway.transport_error(&error).api_error(false))? {
            Some(chunk) => report(download.push(&chunk)?),
            None => return download.finish(),
        }
    }
}

/// Decodes a stream into a file. Its methods return the number of bytes in that file.
struct Download<'a> {
    path: &'a Path,
    file: PartialFile,
    stream: SnapshotStream,
}

impl<'a> Download<'a> {
    fn new(path: &'a Path) -> Result<Self, ApiError> {
        Ok(Self {
            path,
            file: PartialFile::new(path).map_err(|error| write_error(path, &error))?,
            stream: SnapshotStream::default(),
        })
    }

    fn push(&mut self, chunk: &[u8]) -> Result<u64, ApiError> {
        let pieces = self.stream.push(chunk).map_err(|e| e.api_error(false))?;
        let written = self.file.write(&pieces);
        written.map_err(|error| write_error(self.path, &error))?;
        Ok(self.stream.bytes)
    }

    fn finish(mut self) -> Result<u64, ApiError> {
        self.stream.finish().map_err(|e| e.api_error(false))?;
        let finished = self.file.finish();
        finished.map_err(|error| write_error(self.path, &error))?;
        Ok(self.stream.bytes)
    }
}

async fn with_stall_timeout<T>(read: impl Future<Output = T>) -> Result<T, ApiError> {
    let read = tokio::time::timeout(STALL_TIMEOUT, read).await;
    read.map_err(|_| damaged("etcd stopped sending it").api_error(false))
}

fn write_error(path: &Path, error: &io::Error) -> ApiError {
    let message = format!(
        "cannot write the etcd snapshot to {}: {error}",
        path.display()
    );
    ApiError::new(ErrorClass::Invalid, message)
}

/// A temporary file that is renamed when it is complete.
struct PartialFile {
    file: fs::File,
    partial: PathBuf,
    path: PathBuf,
    done: bool,
}

impl PartialFile {
    fn new(path: &Path) -> io::Result<Self> {
        let partial = path.with_extension(format!("partial-{}", std::process::id()));
        let file = fs::OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&partial)?;
        Ok(Self {
            file,
            partial,
            path: path.to_owned(),
            done: false,
        })
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.write_all(bytes)
    }

    fn finish(mut self) -> io::Result<()> {
        self.file.sync_all()?;
        fs::rename(&self.partial, &self.path)?;
        self.done = true;
        let dir = self.path.parent().expect("a file is in a folder");
        fs::File::open(dir)?.sync_all()
    }
}

impl Drop for PartialFile {
    fn drop(&mut self) {
        if !self.done {
            // The file is not named like a snapshot, so a leftover only takes up space.
            drop(fs::remove_file(&self.partial));
        }
    }
}

/// Decodes the stream and checks its checksum.
#[derive(Default)]
struct SnapshotStream {
    line: Vec<u8>,
    sum: Sha256,
    tail: Vec<u8>,
    bytes: u64,
}

#[derive(Deserialize)]
struct StreamPiece {
    #[serde(default)]
    result: Option<StreamBlob>,
    #[serde(default)]
    error: Option<serde_json::Value>,
}

#[derive(Deserialize)]
struct StreamBlob {
    #[serde(default)]
    blob: String,
}

impl SnapshotStream {
    /// Takes a chunk of the response and returns the decoded bytes.
    fn push(&mut self, chunk: &[u8]) -> Result<Vec<u8>, EtcdError> {
        let mut bytes = Vec::new();
        for part in chunk.split_inclusive(|byte| *byte == b'\n') {
            self.line.extend_from_slice(part);
            if part.ends_with(b"\n") {
                let line = std::mem::take(&mut self.line);
                bytes.extend(self.decode_line(&line)?);
            } else if self.line.len() > MAX_LINE_BYTES {
                return Err(damaged("a line is too long"));
            }
        }
        Ok(bytes)
    }

    fn decode_line(&mut self, line: &[u8]) -> Result<Vec<u8>, EtcdError> {
        if line.iter().all(u8::is_ascii_whitespace) {
            return Ok(Vec::new());
        }
        let piece: StreamPiece =
            serde_json::from_slice(line).map_err(|_| damaged("it is not JSON"))?;
        if let Some(error) = piece.error {
            let message = error.get("message").and_then(|message| message.as_str());
            return Err(damaged(message.unwrap_or("etcd reported an error")));
        }
        let blob = piece.result.map(|result| result.blob).unwrap_or_default();
        let bytes = STANDARD
            .decode(blob)
            .map_err(|_| damaged("it is not base64"))?;
        self.bytes += bytes.len() as u64;
        if self.bytes > MAX_SNAPSHOT_BYTES {
            return Err(damaged("it is too large"));
        }
        self.tail.extend_from_slice(&bytes);
        let body = self.tail.len().saturating_sub(CHECKSUM_BYTES);
        self.sum.update(&self.tail[..body]);
        self.tail.drain(..body);
        Ok(bytes)
    }

    fn finish(&mut self) -> Result<(), EtcdError> {
        if !self.line.is_empty() {
            let line = std::mem::take(&mut self.line);
            return Err(damaged(&format!(
                "it ends after {} bytes of a line",
                line.len()
            )));
        }
        let sum = std::mem::take(&mut self.sum).finalize();
        if self.bytes <= CHECKSUM_BYTES as u64 || self.tail != sum.as_slice() {
            return Err(damaged("its checksum does not match"));
        }
        Ok(())
    }
}

fn damaged(why: &str) -> EtcdError {
    EtcdError::NoResponse(format!("the snapshot is damaged: {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(pieces: &[&[u8]]) -> Vec<u8> {
        let line = |piece: &&[u8]| {
            let blob = STANDARD.encode(piece);
            format!(
                "{}\n",
                json!({"result": {"remaining_bytes": "1", "blob": blob}})
            )
        };
        pieces.iter().map(line).collect::<String>().into_bytes()
    }

    fn read(text: &[u8], chunk: usize) -> Result<Vec<u8>, EtcdError> {
        let mut stream = SnapshotStream::default();
        let mut all = Vec::new();
        for chunk in text.chunks(chunk) {
            all.extend(stream.push(chunk)?);
        }
        stream.finish()?;
        Ok(all)
    }

    #[test]
    fn age_of_a_snapshot_counts_from_the_end_of_its_download() {
        let access = crate::fake::access(&Arc::default());
        let ago = |minutes| Timestamp::now() - SignedDuration::from_mins(minutes);
        for (started, written, is_recent) in [(80, 5, true), (80, 70, false), (1_440, 5, false)] {
            let temp = tempfile::tempdir().unwrap();
            let path = temp.path().join(snapshot_name("shop", ago(started), 5));
            let file = fs::File::create(path).unwrap();
            file.set_modified(ago(written).into()).unwrap();
            let dir = SnapshotDir::new(temp.path(), 1);
            assert_eq!(access.has_recent(&dir), is_recent, "{started}, {written}");
        }
    }

    #[test]
    fn snapshot_stream_accepts_any_chunk_size() {
        let (a, b) = ([7_u8; 700], [9_u8; 40]);
        let sum = Sha256::digest([&a[..], &b[..]].concat());
        let text = lines(&[&a, &b, &sum[..5], &sum[5..]]);
        let whole = [&a[..], &b[..], &sum[..]].concat();
        for chunk in [1, 7, 100, 10_000] {
            assert_eq!(read(&text, chunk).as_ref(), Ok(&whole), "by {chunk}");
        }
    }

    #[test]
    fn snapshot_stream_refuses_damaged_data() {
        let body = [7_u8; 700];
        let sum = Sha256::digest(body);
        let mut other = body;
        other[3] ^= 1;
        let whole = lines(&[&body, &sum]);
        assert!(read(&whole, 64).is_ok());
        assert!(read(&lines(&[&other, &sum]), 64).is_err(), "a bit");
        assert!(read(&lines(&[&body]), 64).is_err(), "the sum is missing");
        assert!(read(&lines(&[&sum]), 64).is_err(), "nothing but a sum");
        assert!(read(&whole[..whole.len() - 9], 64).is_err(), "half a line");
        let broken = b"{\"error\":{\"grpc_code\":14,\"message\":\"etcdserver: stopped\"}}\n";
        let refusal = read(broken, 64).unwrap_err();
        assert!(
            refusal.to_string().contains("etcdserver: stopped"),
            "{refusal}"
        );
    }
}
