//! Write transactions: each one raises the serial, and fails if another process has written since.

use super::chain::JournalTip;
use super::error::{ErrorContext, StoreError};
use super::{PinnedKeys, StateStore, gate, schema};
use rusqlite::{OptionalExtension as _, Row, Transaction, TransactionBehavior};

/// A running write transaction.
pub(crate) struct WriteTransaction<'a> {
    transaction: Transaction<'a>,
    at: ErrorContext<'a>,
    pub(super) tip: JournalTip,
    pub(super) lineage: String,
    pub(super) serial: u64,
    pub(super) pins: &'a PinnedKeys,
}

impl WriteTransaction<'_> {
    /// Runs one statement.
    pub(crate) fn run(
        &self,
        sql: &str,
        values: impl rusqlite::Params,
    ) -> Result<usize, StoreError> {
        let mut statement = self
            .transaction
            .prepare_cached(sql)
            .map_err(|e| self.at.sql(e))?;
        statement.execute(values).map_err(|e| self.at.sql(e))
    }

    /// The single row of a query, if there is one.
    pub(super) fn query_row<T>(
        &self,
        sql: &str,
        values: impl rusqlite::Params,
        row: impl FnOnce(&Row<'_>) -> rusqlite::Result<T>,
    ) -> Result<Option<T>, StoreError> {
        let ask = self.transaction.prepare_cached(sql);
        let response = ask.and_then(|mut ask| ask.query_row(values, row).optional());
        response.map_err(|e| self.at.sql(e))
    }
}

impl StateStore {
    /// One write transaction: durable when this returns, or undone.
    pub(crate) fn write<T>(
        &mut self,
        doing: &'static str,
        work: impl FnOnce(&mut WriteTransaction<'_>) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let lock = self.lock.as_ref();
        let lock = lock.expect("a store that was opened for reading does not write");
        if !lock.is_valid() {
            return Err(StoreError::Overtaken {
                path: self.place.clone(),
            });
        }
        let _gate = gate();
        let (result, tip, lineage, serial) = self.commit(doing, work)?;
        self.share()?;
        (self.tip, self.lineage, self.serial) = (tip, lineage, serial);
        Ok(result)
    }

    /// Does it in the file, and returns what the store has to remember of it.
    fn commit<T>(
        &mut self,
        doing: &'static str,
        work: impl FnOnce(&mut WriteTransaction<'_>) -> Result<T, StoreError>,
    ) -> Result<(T, JournalTip, String, u64), StoreError> {
        let at = ErrorContext::new(&self.path, doing);
        let transaction = self
            .connection
            .transaction_with_behavior(TransactionBehavior::Immediate)
            .map_err(|e| at.sql(e))?;
        let meta = schema::StateMeta::read(&transaction, &self.path)?;
        if (meta.serial, &meta.lineage) != (self.serial, &self.lineage) {
            return Err(StoreError::Overtaken {
                path: self.place.clone(),
            });
        }
        let mut writing = WriteTransaction {
            transaction,
            at,
            tip: self.tip,
            lineage: self.lineage.clone(),
            serial: self.serial + 1,
            pins: &self.pins,
        };
        let result = work(&mut writing)?;
        writing.put_fresh_pins()?;
        let WriteTransaction {
            transaction,
            tip,
            lineage,
            serial,
            ..
        } = writing;
        schema::stamp(&transaction, &lineage, serial, tip).map_err(|e| at.sql(e))?;
        transaction.commit().map_err(|e| at.sql(e))?;
        Ok((result, tip, lineage, serial))
    }
}
