//! Write transactions. Each increments the serial, a write counter, and fails if another process has written since.

use super::chain::JournalTip;
use super::error::{ErrorContext, StoreError};
use super::{PinnedKeys, StateStore, lock_file, schema};
use rusqlite::{OptionalExtension as _, Row, Transaction, TransactionBehavior};

pub(crate) struct WriteTransaction<'a> {
    transaction: Transaction<'a>,
    context: ErrorContext<'a>,
    pub(super) tip: JournalTip,
    pub(super) lineage: String,
    pub(super) serial: u64,
    pub(super) pins: &'a PinnedKeys,
}

impl WriteTransaction<'_> {
    pub(crate) fn execute(
        &self,
        sql: &str,
        values: impl rusqlite::Params,
    ) -> Result<usize, StoreError> {
        let mut statement = self
            .transaction
            .prepare_cached(sql)
            .map_err(|e| self.context.sql(e))?;
        statement.execute(values).map_err(|e| self.context.sql(e))
    }

    /// Returns the single row of a query, if there is one.
    pub(super) fn query_row<T>(
        &self,
        sql: &str,
        values: impl rusqlite::Params,
        map_row: impl FnOnce(&Row<'_>) -> rusqlite::Result<T>,
    ) -> Result<Option<T>, StoreError> {
        let statement = self.transaction.prepare_cached(sql);
        let response =
            statement.and_then(|mut statement| statement.query_row(values, map_row).optional());
        response.map_err(|e| self.context.sql(e))
    }
}

impl StateStore {
    /// Runs `work` in one write transaction, which is either durable or rolled back when this returns.
    pub(crate) fn write<T>(
        &mut self,
        operation: &'static str,
        work: impl FnOnce(&mut WriteTransaction<'_>) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let lock = self.lock.as_ref();
        let lock = lock.expect("a store that was opened for reading does not write");
        if !lock.is_valid() {
            return Err(StoreError::Overtaken {
                path: self.location.clone(),
            });
        }
        let _guard = lock_file();
        let (result, tip, lineage, serial) = self.commit(operation, work)?;
        self.save_to_bucket()?;
        (self.journal_tip, self.lineage, self.serial) = (tip, lineage, serial);
        Ok(result)
    }

    /// Commits `work` to the local file. Returns its result, and the new journal tip, lineage and serial.
    fn commit<T>(
        &mut self,
        operation: &'static str,
        work: impl FnOnce(&mut WriteTransaction<'_>) -> Result<T, StoreError>,
    ) -> Result<(T, JournalTip, String, u64), StoreError> {
        let context = ErrorContext::new(&self.path, operation);
        let transaction = self
            .connection
            .transaction_with_behavior(TransactionBehavior::Immediate)
            .map_err(|e| context.sql(e))?;
        let meta = schema::StateMeta::read(&transaction, &self.path)?;
        if (meta.serial, &meta.lineage) != (self.serial, &self.lineage) {
            return Err(StoreError::Overtaken {
                path: self.location.clone(),
            });
        }
        let mut write_transaction = WriteTransaction {
            transaction,
            context,
            tip: self.journal_tip,
            lineage: self.lineage.clone(),
            serial: self.serial + 1,
            pins: &self.pins,
        };
        let result = work(&mut write_transaction)?;
        write_transaction.put_unsaved_pins()?;
        let WriteTransaction {
            transaction,
            tip,
            lineage,
            serial,
            ..
        } = write_transaction;
        schema::write_meta(&transaction, &lineage, serial, tip).map_err(|e| context.sql(e))?;
        transaction.commit().map_err(|e| context.sql(e))?;
        Ok((result, tip, lineage, serial))
    }
}
