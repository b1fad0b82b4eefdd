//! The schema of the file: its versions, their migrations, and the checks before any write.
//!
//! The version is read from the first 100 bytes before SQLite opens the file, so that a newer or
//! foreign file stays unchanged (sqlite.org/fileformat2.html, section 1.3).

use super::chain::JournalTip;
use super::error::{ErrorContext, StoreError};
use crate::entropy::random_u64;
use rusqlite::{Connection, OptionalExtension as _, Transaction, TransactionBehavior};
use std::fs::File;
use std::io::Read as _;
use std::path::Path;

/// The newest version of the schema.
pub(super) const VERSION: u32 = 2;

/// The ASCII bytes "quor", which identify Quorate's files.
const APPLICATION_ID: u32 = 0x7175_6F72;

/// The migration from each version to the next. The first one creates version 1.
const MIGRATIONS: [&str; VERSION as usize] = [V1, V2];

const V1: &str = "
CREATE TABLE meta (key TEXT PRIMARY KEY, value TEXT NOT NULL) STRICT, WITHOUT ROWID;
CREATE TABLE journal (
  seq INTEGER PRIMARY KEY,
  entry TEXT NOT NULL,
  chain TEXT NOT NULL
) STRICT;
";

const V2: &str = "
CREATE TABLE runs (
  id INTEGER PRIMARY KEY,
  command TEXT NOT NULL,
  program TEXT NOT NULL,
  pid INTEGER NOT NULL,
  began_ms INTEGER NOT NULL,
  ended_ms INTEGER,
  ending TEXT,
  journal INTEGER NOT NULL,
  task TEXT NOT NULL
) STRICT;
CREATE TABLE trace (
  run INTEGER NOT NULL REFERENCES runs (id) ON DELETE CASCADE,
  seq INTEGER NOT NULL,
  at INTEGER NOT NULL,
  event TEXT NOT NULL,
  effects TEXT NOT NULL,
  chain TEXT NOT NULL,
  PRIMARY KEY (run, seq)
) STRICT, WITHOUT ROWID;
CREATE TABLE inventory (machine TEXT PRIMARY KEY, facts TEXT NOT NULL) STRICT, WITHOUT ROWID;
";

/// Reads the schema version from the file's header.
pub(super) fn version_of(path: &Path) -> Result<u32, StoreError> {
    let mut header = [0u8; 100];
    let guard = super::lock_file();
    let read = File::open(path).and_then(|mut file| file.read_exact(&mut header));
    drop(guard);
    match read {
        Ok(()) => {}
        Err(error) if error.kind() == std::io::ErrorKind::UnexpectedEof => {
            return Err(StoreError::corrupt(path, "it is incomplete"));
        }
        Err(error) => return Err(StoreError::io(path, "read", error)),
    }
    let u32_at = |at: usize| {
        let bytes = header[at..at + 4].try_into().expect("four bytes");
        u32::from_be_bytes(bytes)
    };
    let path = path.to_owned();
    if !header.starts_with(b"SQLite format 3\0") || u32_at(68) != APPLICATION_ID {
        return Err(StoreError::Foreign { path });
    }
    match u32_at(60) {
        0 => Err(StoreError::Foreign { path }),
        found if found > VERSION => Err(StoreError::Newer {
            path,
            found,
            supported: VERSION,
        }),
        version => Ok(version),
    }
}

/// Runs SQLite's own check of every page, row and index.
pub(super) fn verify(connection: &Connection, path: &Path) -> Result<(), StoreError> {
    let first_column = |row: &rusqlite::Row<'_>| row.get(0);
    let verdict: String = connection
        .query_row("PRAGMA integrity_check(1)", [], first_column)
        .map_err(|e| ErrorContext::new(path, "check").sql(e))?;
    if verdict != "ok" {
        return Err(StoreError::corrupt(path, verdict));
    }
    Ok(())
}

/// The identity of a new state.
pub(super) struct NewState {
    cluster: String,
    lineage: String,
}

impl NewState {
    /// Generates a new lineage: the random ID that distinguishes this state from unrelated ones.
    pub(super) fn generate(cluster: &str) -> Self {
        let lineage = format!("{:016x}{:016x}", random_u64(), random_u64());
        Self::with_lineage(cluster, &lineage)
    }

    pub(super) fn with_lineage(cluster: &str, lineage: &str) -> Self {
        Self {
            cluster: cluster.to_owned(),
            lineage: lineage.to_owned(),
        }
    }
}

/// Creates a state in an empty file.
pub(super) fn create(
    connection: &mut Connection,
    path: &Path,
    new_state: &NewState,
) -> Result<(), StoreError> {
    migrate_once(connection, path, 0, |transaction| {
        let mut insert = transaction.prepare("INSERT INTO meta (key, value) VALUES (?1, ?2)")?;
        insert.execute(["cluster", &new_state.cluster])?;
        insert.execute(["lineage", &new_state.lineage])?;
        drop(insert);
        write_meta(
            transaction,
            &new_state.lineage,
            0,
            JournalTip::empty(&new_state.lineage),
        )
    })?;
    migrate(connection, path)
}

/// Migrates an older state, each version in one transaction.
pub(super) fn migrate(connection: &mut Connection, path: &Path) -> Result<(), StoreError> {
    let first_column = |row: &rusqlite::Row<'_>| row.get(0);
    let from_version: u32 = connection
        .query_row("PRAGMA user_version", [], first_column)
        .map_err(|e| ErrorContext::new(path, "read the version of").sql(e))?;
    assert!(
        (1..=VERSION).contains(&from_version),
        "the header was checked"
    );
    for version in from_version..VERSION {
        migrate_once(connection, path, version, |_| Ok(()))?;
    }
    Ok(())
}

fn migrate_once(
    connection: &mut Connection,
    path: &Path,
    from_version: u32,
    insert_rows: impl FnOnce(&Transaction<'_>) -> rusqlite::Result<()>,
) -> Result<(), StoreError> {
    let work = || {
        let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
        transaction.execute_batch(MIGRATIONS[from_version as usize])?;
        insert_rows(&transaction)?;
        transaction.pragma_update(None, "application_id", APPLICATION_ID)?;
        transaction.pragma_update(None, "user_version", from_version + 1)?;
        transaction.commit()
    };
    work().map_err(|e| ErrorContext::new(path, "migrate").sql(e))
}

/// The metadata of the file.
pub(super) struct StateMeta {
    pub(super) cluster: String,
    pub(super) lineage: String,
    pub(super) serial: u64,
    pub(super) tip: JournalTip,
}

impl StateMeta {
    pub(super) fn read(connection: &Connection, path: &Path) -> Result<Self, StoreError> {
        let read_text = |key: &str| -> Result<String, StoreError> {
            let mut statement = connection
                .prepare_cached("SELECT value FROM meta WHERE key = ?1")
                .map_err(|e| ErrorContext::new(path, "read").sql(e))?;
            let value = statement.query_row([key], |row| row.get(0)).optional();
            let value = value.map_err(|e| ErrorContext::new(path, "read").sql(e))?;
            value.ok_or_else(|| StoreError::corrupt(path, format!("its {key} is missing")))
        };
        let read_number = |key: &str, radix: u32| {
            let value = read_text(key)?;
            let invalid =
                |_| StoreError::corrupt(path, format!("its {key} is not a number: {value}"));
            u64::from_str_radix(&value, radix).map_err(invalid)
        };
        let tip = JournalTip {
            length: read_number("length", 10)?,
            chain: read_number("chain", 16)?,
        };
        Ok(Self {
            cluster: read_text("cluster")?,
            lineage: read_text("lineage")?,
            serial: read_number("serial", 10)?,
            tip,
        })
    }
}

/// Writes the metadata that changes with every transaction.
pub(super) fn write_meta(
    transaction: &Transaction<'_>,
    lineage: &str,
    serial: u64,
    tip: JournalTip,
) -> rusqlite::Result<()> {
    let sql = "INSERT INTO meta (key, value) VALUES (?1, ?2)
               ON CONFLICT (key) DO UPDATE SET value = excluded.value";
    let mut insert = transaction.prepare_cached(sql)?;
    insert.execute(["lineage", lineage])?;
    insert.execute(["serial", &serial.to_string()])?;
    insert.execute(["length", &tip.length.to_string()])?;
    insert.execute(["chain", &format!("{:016x}", tip.chain)])?;
    Ok(())
}
