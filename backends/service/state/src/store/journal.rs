//! The stored journal: entries as JSON, each with a checksum over itself and all earlier entries.
//!
//! The checksums reveal entries that a disk or an editor has changed, moved or lost. They do not protect against
//! someone who computes new checksums, so the engine also checks that the entries are possible in this order. This
//! module does not interpret entries.

use super::chain::JournalTip;
use super::error::{ErrorContext, StoreError};
use super::schema::StateMeta;
use super::{StateStore, WriteTransaction};
use quorate_reconcile::journal::{JournalEntry, JournalState};
use rusqlite::{Connection, params};
use std::path::Path;

impl WriteTransaction<'_> {
    pub(crate) fn append(&mut self, entries: &[JournalEntry]) -> Result<(), StoreError> {
        let sql = "INSERT INTO journal (seq, entry, chain) VALUES (?1, ?2, ?3)";
        for entry in entries {
            let text = serde_json::to_string(entry).expect("an entry is plain data");
            self.tip = self.tip.next(&text);
            let chain = format!("{:016x}", self.tip.chain);
            self.execute(sql, params![self.tip.length, text, chain])?;
        }
        Ok(())
    }
}

impl StateStore {
    pub(crate) fn journal_length(&self) -> u64 {
        self.journal_tip.length
    }

    /// The checksum of the last entry.
    pub(super) fn chain(&self) -> u64 {
        self.journal_tip.chain
    }
}

/// Returns the number, JSON text and checksum of every entry.
fn rows(connection: &Connection) -> rusqlite::Result<Vec<(u64, String, String)>> {
    let _guard = super::lock_file();
    let mut statement = connection.prepare("SELECT seq, entry, chain FROM journal ORDER BY seq")?;
    let rows = statement.query_map([], |row| Ok((row.get(0)?, row.get(1)?, row.get(2)?)))?;
    rows.collect()
}

/// Checks all checksums, and returns the end of the journal.
pub(super) fn verify(
    connection: &Connection,
    path: &Path,
    meta: &StateMeta,
) -> Result<JournalTip, StoreError> {
    let mut tip = JournalTip::empty(&meta.lineage);
    let rows =
        rows(connection).map_err(|e| ErrorContext::new(path, "read the journal of").sql(e))?;
    for (seq, entry, chain) in rows {
        tip = tip.next(&entry);
        if seq != tip.length {
            let message = format!("entry {} of the journal is missing", tip.length);
            return Err(StoreError::corrupt(path, message));
        }
        if chain != format!("{:016x}", tip.chain) {
            let message = format!("entry {seq} of the journal does not match its checksum");
            return Err(StoreError::corrupt(path, message));
        }
    }
    if tip != meta.tip {
        let message = format!(
            "the journal should have {} entries and has {}",
            meta.tip.length, tip.length
        );
        return Err(StoreError::corrupt(path, message));
    }
    Ok(tip)
}

/// Checks that the engine accepts the entries in this order.
pub(super) fn verify_order(connection: &Connection, path: &Path) -> Result<(), StoreError> {
    let entries = read(connection, path)?;
    let result = JournalState::read(&entries).map(drop);
    result.map_err(|error| StoreError::corrupt(path, error.to_string()))
}

pub(super) fn read(connection: &Connection, path: &Path) -> Result<Vec<JournalEntry>, StoreError> {
    let rows =
        rows(connection).map_err(|e| ErrorContext::new(path, "read the journal of").sql(e))?;
    let parse = |(seq, text, _): (u64, String, String)| {
        serde_json::from_str(&text).map_err(|error| {
            let message = format!("entry {seq} of the journal is invalid: {error}");
            StoreError::corrupt(path, message)
        })
    };
    rows.into_iter().map(parse).collect()
}
