//! Records of runs, each with its task and trace. Both are text here: this file does not interpret
//! them.

use super::error::{ErrorContext, StoreError};
use super::{StateStore, WriteTransaction};
use rusqlite::{Row, params};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::{SystemTime, UNIX_EPOCH};

/// The program version that each run records. It includes a checksum of the engine's sources, because two builds of one
/// version can have different engines.
pub const PROGRAM: &str = concat!(env!("CARGO_PKG_VERSION"), "+", env!("ENGINE_CHECKSUM"));

/// How many runs keep their traces; older ones keep only the record.
const MAX_TRACES: usize = 50;
/// The size limit for the trace of one run, and also for the traces of all earlier runs together.
pub const MAX_TRACE_BYTES: usize = 32 << 20;
/// A file with more unused bytes than this is rewritten without them.
const MAX_UNUSED_BYTES: u64 = 16 << 20;
/// A number that is greater than any run's, and still fits an SQLite integer.
pub(super) const NO_RUN: u64 = i64::MAX as u64;

/// One run of the driver.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunRecord {
    /// The number of the run, starting at 1.
    pub id: u64,
    /// The command, such as `quorate apply`.
    pub command: String,
    /// The version of the program. Later releases append `+` and a checksum of their engine.
    pub program: String,
    /// The ID of the process.
    pub pid: u32,
    /// When the run started, in milliseconds since the Unix epoch.
    pub began_ms: u64,
    /// When the run ended, or `None` if it is still running or the process was killed.
    pub ended_ms: Option<u64>,
    /// How the run ended: the engine's `EngineExit` as JSON, or a text if the driver stopped first.
    pub ending: Option<String>,
    /// The number of journal entries at the start of the run.
    pub journal: u64,
    /// The engine's task, as JSON.
    pub task: String,
}

/// One line of a trace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TraceLine {
    /// The number of the run.
    pub run: u64,
    /// The number of the line, starting at 1.
    pub seq: u64,
    /// The engine's time, in nanoseconds.
    pub at: u64,
    /// The event, as JSON.
    pub event: String,
    /// The effects, one per line.
    pub effects: String,
    /// The checksum of all lines so far.
    pub chain: String,
}

impl TraceLine {
    /// The approximate size of the line in the file.
    pub fn bytes(&self) -> usize {
        self.event.len() + self.effects.len() + self.chain.len()
    }
}

/// Returns the oldest run whose trace is kept, given the size of each run's trace in bytes.
pub(super) fn oldest_kept_run(sizes: &BTreeMap<u64, usize>) -> u64 {
    let mut total_bytes = 0;
    let newest = sizes.iter().rev().take(MAX_TRACES);
    let kept = newest.take_while(|(_, bytes)| {
        total_bytes += **bytes;
        total_bytes <= MAX_TRACE_BYTES
    });
    kept.last().map_or(NO_RUN, |(run, _)| *run)
}

/// Milliseconds since the Unix epoch.
#[must_use]
pub fn unix_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| since.as_millis() as u64)
}

impl StateStore {
    /// All runs, oldest first.
    ///
    /// # Errors
    /// If they cannot be read.
    pub fn runs(&self) -> Result<Vec<RunRecord>, StoreError> {
        let sql = "SELECT id, command, program, pid, began_ms, ended_ms, ending, journal, task
                   FROM runs ORDER BY id";
        self.query_all(sql, |row| {
            Ok(RunRecord {
                id: row.get(0)?,
                command: row.get(1)?,
                program: row.get(2)?,
                pid: row.get(3)?,
                began_ms: row.get(4)?,
                ended_ms: row.get(5)?,
                ending: row.get(6)?,
                journal: row.get(7)?,
                task: row.get(8)?,
            })
        })
    }

    /// Returns the oldest run whose trace is still kept after the next run starts.
    pub(super) fn oldest_kept_trace(&self) -> Result<u64, StoreError> {
        let sql = "SELECT run, sum(octet_length(event) + octet_length(effects) + length(chain))
                   FROM trace GROUP BY run";
        let sizes = self.query_all(sql, |row| Ok((row.get(0)?, row.get(1)?)))?;
        Ok(oldest_kept_run(&sizes.into_iter().collect()))
    }

    /// The lines of the traces of these runs, in order.
    pub fn trace(&self, runs: RangeInclusive<u64>) -> Result<Vec<TraceLine>, StoreError> {
        let sql = format!(
            "SELECT run, seq, at, event, effects, chain FROM trace
             WHERE run BETWEEN {} AND {} ORDER BY run, seq",
            runs.start(),
            runs.end()
        );
        self.query_all(&sql, |row| {
            Ok(TraceLine {
                run: row.get(0)?,
                seq: row.get(1)?,
                at: row.get(2)?,
                event: row.get(3)?,
                effects: row.get(4)?,
                chain: row.get(5)?,
            })
        })
    }

    /// The latest time in any trace, in nanoseconds.
    pub fn latest_trace_time(&self) -> Result<u64, StoreError> {
        let sql = "SELECT coalesce(max(at), 0) FROM trace";
        Ok(self.query_all(sql, |row| row.get(0))?.pop().unwrap_or(0))
    }

    /// Records the start of a run and returns its number. Only a service passes `converged_task`, which replaces `task`
    /// once the cluster converges. If the last run had the same command and task as a service's new run and changed
    /// nothing, the new run replaces its record. The new record keeps the old task text, so that an earlier convergence
    /// stays recorded.
    pub fn start_run(
        &mut self,
        task: String,
        converged_task: Option<&str>,
    ) -> Result<u64, StoreError> {
        let last = self.runs()?.pop();
        let id = last.as_ref().map_or(1, |run| run.id + 1);
        let idle_run = last.filter(|run| {
            converged_task.is_some_and(|converged| run.task == converged || run.task == task)
                && run.command == self.command()
                && run.journal == self.journal_length()
        });
        let task = idle_run.as_ref().map_or(task, |run| run.task.clone());
        let run = RunRecord {
            id,
            command: self.command().to_owned(),
            program: PROGRAM.to_owned(),
            pid: std::process::id(),
            began_ms: unix_ms(),
            ended_ms: None,
            ending: None,
            journal: self.journal_length(),
            task,
        };
        let oldest_kept = self.oldest_kept_trace()?;
        self.write("begin a run in", |transaction| {
            if let Some(idle_run) = idle_run {
                transaction.execute("DELETE FROM runs WHERE id = ?1", [idle_run.id])?;
            }
            transaction.execute("DELETE FROM trace WHERE run < ?1", [oldest_kept])?;
            transaction.put_run(&run)
        })?;
        self.compact()?;
        Ok(id)
    }

    /// Shrinks the file after large deletions, because each command downloads all of a state in a bucket.
    fn compact(&mut self) -> Result<(), StoreError> {
        let sql = "SELECT freelist_count * page_size FROM pragma_freelist_count, pragma_page_size";
        let unused_bytes: Vec<u64> = self.query_all(sql, |row| row.get(0))?;
        if unused_bytes.iter().all(|bytes| *bytes <= MAX_UNUSED_BYTES) {
            return Ok(());
        }
        let _guard = super::lock_file();
        // `VACUUM` needs free space for a copy. If it fails, the file stays as it is.
        drop(self.connection.execute_batch("VACUUM"));
        self.save_to_bucket()
    }

    pub(super) fn query_all<T>(
        &self,
        sql: &str,
        map_row: impl FnMut(&Row<'_>) -> rusqlite::Result<T>,
    ) -> Result<Vec<T>, StoreError> {
        let _guard = super::lock_file();
        let query = || {
            let mut query = self.connection.prepare_cached(sql)?;
            let rows = query.query_map([], map_row)?;
            rows.collect::<rusqlite::Result<Vec<T>>>()
        };
        query().map_err(|e| ErrorContext::new(&self.path, "read").sql(e))
    }
}

impl WriteTransaction<'_> {
    pub(super) fn put_run(&self, run: &RunRecord) -> Result<(), StoreError> {
        let sql = "INSERT INTO runs
            (id, command, program, pid, began_ms, ended_ms, ending, journal, task)
            VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9)";
        self.execute(
            sql,
            params![
                run.id,
                run.command,
                run.program,
                run.pid,
                run.began_ms,
                run.ended_ms,
                run.ending,
                run.journal,
                run.task
            ],
        )?;
        Ok(())
    }

    pub(crate) fn put_line(&self, line: &TraceLine) -> Result<(), StoreError> {
        let sql = "INSERT INTO trace (run, seq, at, event, effects, chain)
                   VALUES (?1, ?2, ?3, ?4, ?5, ?6)";
        self.execute(
            sql,
            params![
                line.run,
                line.seq,
                line.at,
                line.event,
                line.effects,
                line.chain
            ],
        )?;
        Ok(())
    }

    pub(crate) fn set_task(&self, run: u64, task: &str) -> Result<(), StoreError> {
        let sql = "UPDATE runs SET task = ?2 WHERE id = ?1";
        let changed = self.execute(sql, params![run, task])?;
        assert_eq!(changed, 1, "run {run} has a record");
        Ok(())
    }

    pub(crate) fn end_run(&self, run: u64, ending: &str) -> Result<(), StoreError> {
        let sql = "UPDATE runs SET ended_ms = ?2, ending = ?3 WHERE id = ?1";
        let changed = self.execute(sql, params![run, unix_ms(), ending])?;
        assert_eq!(changed, 1, "run {run} has a record");
        Ok(())
    }
}
