//! The log of a shared state in an object store, which is also its lock.
//!
//! `log/N` is record N. Records are created once and never replaced, so if two processes write number N, only one
//! succeeds. A *term* is the period in which one process holds the lock. A process takes over by writing a record that
//! starts a new term, and the previous writer then finds its next number taken. So no record of an earlier term can
//! enter the log after a takeover.
//!
//! `snapshot/N` is the whole file after record N. Old records are deleted only if a newer snapshot exists. So a process
//! that reaches the end of the log looks for such a snapshot, and continues from it. If the process has just written a
//! record under the number of a deleted one, that record does not count.
//!
//! Reading order: this file (reads and writes records), `takeover` (the lock), `pruning` (snapshots and deletion). This
//! module does not depend on SQLite or threads. Its tests simulate lost responses, delays and crashes.

mod pruning;
mod takeover;

pub(crate) use takeover::IfHeld;

use super::background::{ATTEMPTS_MAX, BucketRequests, RETRY_DELAY};
use super::lease::{Clock, LEASE_DURATION, Lease};
use super::record::{self, LockTerm, RecordError};
use crate::lock::LockHolder;
use pruning::SNAPSHOT_EVERY;
use quorate_bucket::{ObjectError, ObjectStore};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// How many records are read at the same time.
const READ_AHEAD: u64 = 8;
/// The record size that the timeout of a read allows for. Most records are smaller.
const RECORD_BYTES: usize = 1 << 20;

/// Why the log cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LogError {
    /// A running process holds the lock.
    #[error("it is in use by {0}")]
    Held(LockHolder),
    #[error("another process has taken over")]
    Overtaken,
    /// The lease expired before the object store responded.
    #[error("the object store did not respond for {} s", LEASE_DURATION.as_secs())]
    LeaseExpired,
    #[error(transparent)]
    Objects(#[from] ObjectError),
    /// A record is unusable.
    #[error("{key}: {error}")]
    Record { key: String, error: RecordError },
}

/// The log, as far as this process has read it.
pub(super) struct SharedLog {
    requests: BucketRequests,
    clock: Clock,
    /// The state's file after the last record.
    file: Vec<u8>,
    /// The term of the last record, or `None` in an empty log.
    term: Option<LockTerm>,
    /// The process from which this process took the lock.
    previous_holder: Option<LockHolder>,
    /// The number of the next record. Numbers start at 1.
    next_index: u64,
    /// Until this time, no other process can have deleted a record that this process has not read.
    unpruned_until: Duration,
    /// From this time on, this process may delete old records.
    prunes_from: Duration,
    /// The number of the last record that is included in a snapshot.
    snapshot_index: u64,
    /// The number of records after which a new snapshot is stored.
    snapshot_every: u64,
}

fn log_key(number: u64) -> String {
    format!("log/{number:020}")
}

fn snapshot_key(number: u64) -> String {
    format!("snapshot/{number:020}")
}

/// Returns the number at the end of a key, or `None` for an object that Quorate did not write.
fn number_of(key: &str) -> Option<u64> {
    key.rsplit('/').next()?.parse().ok()
}

impl SharedLog {
    pub(super) fn new(objects: Arc<dyn ObjectStore>, clock: Clock) -> Self {
        Self {
            requests: BucketRequests::new(objects),
            clock,
            file: Vec::new(),
            term: None,
            previous_holder: None,
            next_index: 1,
            unpruned_until: Duration::ZERO,
            prunes_from: Duration::MAX,
            snapshot_index: 0,
            snapshot_every: SNAPSHOT_EVERY,
        }
    }

    /// The state's file after the last record; empty if there is no state yet.
    pub(super) fn file(&self) -> &[u8] {
        &self.file
    }

    pub(super) fn previous_holder(&self) -> Option<&LockHolder> {
        self.previous_holder.as_ref()
    }

    fn term_number(&self) -> u64 {
        self.term.as_ref().map_or(0, |term| term.number)
    }

    fn apply(&mut self, key: &str, record: &[u8], number: u64) -> Result<(), LogError> {
        let term = record::apply(record, &mut self.file).map_err(|error| LogError::Record {
            key: key.to_owned(),
            error,
        })?;
        self.term = Some(term);
        self.next_index = number + 1;
        Ok(())
    }

    /// Reads all records that this process has not read yet.
    pub(super) async fn catch_up(&mut self) -> Result<(), LogError> {
        self.load_newer_snapshot().await?;
        loop {
            let result = self.read_records().await;
            // A newer snapshot means that the log continues past the gap or stale record that this process found.
            if !self.load_newer_snapshot().await? {
                return result;
            }
        }
    }

    /// Reads records until one is missing.
    async fn read_records(&mut self) -> Result<(), LogError> {
        loop {
            let numbers = self.next_index..self.next_index + READ_AHEAD;
            let reads = numbers.map(|number| {
                let (requests, key) = (self.requests.clone(), log_key(number));
                let read = async move {
                    // The first attempt has a time limit, so that a lost request does not delay a takeover for long.
                    match requests.get(&key, RECORD_BYTES).await {
                        Err(ObjectError::Transient(_)) => requests.download(&key).await,
                        response => response,
                    }
                };
                (number, tokio::spawn(read))
            });
            for (number, read) in reads.collect::<Vec<_>>() {
                match read.await.expect("reading does not panic")? {
                    Some(record) => self.apply(&log_key(number), &record, number)?,
                    None => return Ok(()),
                }
            }
        }
    }

    /// Restarts from the newest snapshot. Returns false if that snapshot contains nothing new.
    async fn load_newer_snapshot(&mut self) -> Result<bool, LogError> {
        for _ in 0..ATTEMPTS_MAX {
            match self.newest_snapshot().await {
                Ok(number) if number < self.next_index => return Ok(false),
                Ok(number) => {
                    let key = snapshot_key(number);
                    // If the snapshot was deleted meanwhile, a newer one exists.
                    if let Some(record) = self.requests.download(&key).await? {
                        self.apply(&key, &record, number)?;
                        self.snapshot_index = number;
                        return Ok(true);
                    }
                }
                Err(ObjectError::Transient(_)) => sleep(RETRY_DELAY).await,
                Err(error) => return Err(error.into()),
            }
        }
        let why = "listing the snapshots returned no usable response";
        Err(ObjectError::Transient(why.to_owned()).into())
    }

    /// Returns the number of the last record in the newest snapshot, or 0 if there is no snapshot.
    async fn newest_snapshot(&self) -> Result<u64, ObjectError> {
        let keys = self.requests.list("snapshot/").await?;
        let numbers = keys.iter().filter_map(|key| number_of(key));
        Ok(numbers.max().unwrap_or(0))
    }

    /// Creates the next record, or returns false if another process has done so. After a lost response, it retries
    /// while `should_retry` returns true. A record that an earlier attempt has created counts as success.
    async fn create_next(
        &mut self,
        record: &[u8],
        mut should_retry: impl FnMut() -> bool,
    ) -> Result<bool, ObjectError> {
        let sent_at = (self.clock)();
        loop {
            match self.try_to_create(record).await {
                Ok(true) => break,
                Err(ObjectError::Transient(_)) if should_retry() => sleep(RETRY_DELAY).await,
                response => return response,
            }
        }
        self.next_index += 1;
        self.unpruned_until = sent_at + LEASE_DURATION;
        Ok(true)
    }

    async fn try_to_create(&self, record: &[u8]) -> Result<bool, ObjectError> {
        let key = log_key(self.next_index);
        if !self.requests.create(&key, record).await? {
            match self.requests.get(&key, record.len()).await? {
                Some(existing) if existing == record => {}
                Some(_) => return Ok(false),
                None => {
                    return Err(ObjectError::Transient(format!(
                        "{key} keeps appearing and disappearing"
                    )));
                }
            }
        }
        if (self.clock)() < self.unpruned_until {
            return Ok(true);
        }
        // Another process may have written a record with this number long ago, and pruned it since.
        Ok(self.newest_snapshot().await? < self.next_index)
    }

    /// Makes a change of the file durable. After any error, this process must stop acting.
    pub(super) async fn append(&mut self, file: Vec<u8>, lease: &Lease) -> Result<(), LogError> {
        if !lease.is_valid() {
            return Err(LogError::LeaseExpired);
        }
        let term = self.term.clone().expect("the lock was taken");
        let record = record::encode(&term, Some(&self.file), &file);
        match self.create_next(&record, || lease.is_valid()).await {
            Ok(true) => {}
            Ok(false) => return Err(LogError::Overtaken),
            Err(ObjectError::Transient(_)) => return Err(LogError::LeaseExpired),
            Err(error) => return Err(error.into()),
        }
        self.file = file;
        if self.next_index > self.snapshot_index + self.snapshot_every {
            self.store_snapshot(&term).await;
        }
        // Check the lease last, because the caller acts on the result.
        if lease.is_valid() {
            Ok(())
        } else {
            Err(LogError::LeaseExpired)
        }
    }
}

#[cfg(test)]
mod tests;
