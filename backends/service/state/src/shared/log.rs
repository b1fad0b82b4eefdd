//! The log of a shared state in an object store, which is also its lock.
//!
//! `log/N` is record N. Records are created once and never replaced, so of two processes that write
//! number N only one succeeds. A process takes over by a record that begins a new term, and whoever
//! wrote before then finds the next number taken. So nothing of an earlier term can get into the log
//! after that.
//!
//! `snapshot/N` is the whole file after record N. Old records are deleted, and then there is a newer
//! snapshot. So a process for which the log ends looks for one: if there is one, it reads on from there,
//! and what it has just written at a number that was free again does not count.
//!
//! Reading order: this file (reads and writes records), `takeover` (the lock), `pruning` (snapshots, and
//! what is deleted). Knows neither SQLite nor threads. The tests simulate it with lost answers, delays
//! and crashes.

mod pruning;
mod takeover;

pub(crate) use takeover::IfHeld;

use super::lease::{Clock, LEASE, Lease};
use super::record::{self, LockTerm, RecordError};
use super::requests::{BucketRequests, RETRY, TRIES};
use crate::lock::LockHolder;
use pruning::SNAPSHOT_EVERY;
use quorate_bucket::{ObjectError, ObjectStore};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// How many records are read at the same time.
const READ_AHEAD: u64 = 8;
/// Most records are smaller than this.
const RECORD_BYTES: usize = 1 << 20;

/// Why the log cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LogError {
    /// Its holder is alive.
    #[error("it is in use by {0}")]
    Held(LockHolder),
    /// Another process has taken over.
    #[error("another process has taken over")]
    Overtaken,
    /// The lease ended before the object store answered.
    #[error("the object store did not respond for {} s", LEASE.as_secs())]
    LeaseOver,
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
    /// Who wrote that; none in an empty log.
    term: Option<LockTerm>,
    /// From whom this process has taken the lock.
    before: Option<LockHolder>,
    /// The number of the next record, from 1.
    next: u64,
    /// Until then, no other process has deleted a record that this one does not know.
    unpruned_until: Duration,
    /// From then on, this process may delete old records.
    prunes_from: Duration,
    /// The last record in a snapshot.
    kept: u64,
    /// How many records may have to be read after a snapshot.
    snapshot_every: u64,
}

fn log_key(number: u64) -> String {
    format!("log/{number:020}")
}

fn snapshot_key(number: u64) -> String {
    format!("snapshot/{number:020}")
}

/// The number at the end of a key; none for objects of others.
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
            before: None,
            next: 1,
            unpruned_until: Duration::ZERO,
            prunes_from: Duration::MAX,
            kept: 0,
            snapshot_every: SNAPSHOT_EVERY,
        }
    }

    /// The state's file after the last record; empty if there is no state yet.
    pub(super) fn file(&self) -> &[u8] {
        &self.file
    }

    /// The holder before this process.
    pub(super) fn before(&self) -> Option<&LockHolder> {
        self.before.as_ref()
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
        self.next = number + 1;
        Ok(())
    }

    /// Reads all records that this process does not know yet.
    pub(super) async fn catch_up(&mut self) -> Result<(), LogError> {
        self.load_newer_snapshot().await?;
        loop {
            let read = self.read_records().await;
            // Then the log went on where this process found a gap, or a record that does not count.
            if !self.load_newer_snapshot().await? {
                return read;
            }
        }
    }

    /// Reads records until one is missing.
    async fn read_records(&mut self) -> Result<(), LogError> {
        loop {
            let numbers = self.next..self.next + READ_AHEAD;
            let reads = numbers.map(|number| {
                let (requests, key) = (self.requests.clone(), log_key(number));
                let read = async move {
                    // The first attempt has a time limit, so that a lost request does not delay a takeover for long.
                    match requests.get(&key, RECORD_BYTES).await {
                        Err(ObjectError::Unanswered(_)) => requests.download(&key).await,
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

    /// Begins again at the newest snapshot. Returns false if it has nothing new.
    async fn load_newer_snapshot(&mut self) -> Result<bool, LogError> {
        for _ in 0..TRIES {
            match self.newest_snapshot().await {
                Ok(number) if number < self.next => return Ok(false),
                Ok(number) => {
                    let key = snapshot_key(number);
                    // One that was deleted meanwhile has a successor.
                    if let Some(record) = self.requests.download(&key).await? {
                        self.apply(&key, &record, number)?;
                        self.kept = number;
                        return Ok(true);
                    }
                }
                Err(ObjectError::Unanswered(_)) => sleep(RETRY).await,
                Err(error) => return Err(error.into()),
            }
        }
        let why = "listing the snapshots returned no usable response";
        Err(ObjectError::Unanswered(why.to_owned()).into())
    }

    /// The last record in a snapshot; 0 if there is none.
    async fn newest_snapshot(&self) -> Result<u64, ObjectError> {
        let keys = self.requests.list("snapshot/").await?;
        let numbers = keys.iter().filter_map(|key| number_of(key));
        Ok(numbers.max().unwrap_or(0))
    }

    /// Creates the next record; false if another process has done so. After a lost answer it
    /// repeats the request as long as `again` says, and recognises its own record.
    async fn create_next(
        &mut self,
        record: &[u8],
        mut again: impl FnMut() -> bool,
    ) -> Result<bool, ObjectError> {
        let sent = (self.clock)();
        loop {
            match self.try_to_create(record).await {
                Ok(true) => break,
                Err(ObjectError::Unanswered(_)) if again() => sleep(RETRY).await,
                response => return response,
            }
        }
        self.next += 1;
        self.unpruned_until = sent + LEASE;
        Ok(true)
    }

    async fn try_to_create(&self, record: &[u8]) -> Result<bool, ObjectError> {
        let key = log_key(self.next);
        if !self.requests.create(&key, record).await? {
            match self.requests.get(&key, record.len()).await? {
                Some(there) if there == record => {}
                Some(_) => return Ok(false),
                None => {
                    return Err(ObjectError::Unanswered(format!(
                        "{key} keeps appearing and disappearing"
                    )));
                }
            }
        }
        if (self.clock)() < self.unpruned_until {
            return Ok(true);
        }
        // Others may have written this number long ago, and deleted it.
        Ok(self.newest_snapshot().await? < self.next)
    }

    /// Makes a change of the file durable. After any error this process must not act any more.
    pub(super) async fn append(&mut self, file: Vec<u8>, lease: &Lease) -> Result<(), LogError> {
        if !lease.is_valid() {
            return Err(LogError::LeaseOver);
        }
        let term = self.term.clone().expect("the lock was taken");
        let record = record::encode(&term, Some(&self.file), &file);
        match self.create_next(&record, || lease.is_valid()).await {
            Ok(true) => {}
            Ok(false) => return Err(LogError::Overtaken),
            Err(ObjectError::Unanswered(_)) => return Err(LogError::LeaseOver),
            Err(error) => return Err(error.into()),
        }
        self.file = file;
        if self.next > self.kept + self.snapshot_every {
            self.keep_snapshot(&term).await;
        }
        // Last, because the caller acts on it.
        if lease.is_valid() {
            Ok(())
        } else {
            Err(LogError::LeaseOver)
        }
    }
}

#[cfg(test)]
mod tests;
