//! The record of a migration from another cluster, which is one row of the table `meta`.

use super::error::StoreError;
use super::{StateStore, WriteTransaction};
use quorate_reconcile::migration::MigrationRecord;

impl StateStore {
    /// The record, if a migration was started.
    ///
    /// # Errors
    /// If it cannot be read.
    pub fn migration(&self) -> Result<Option<MigrationRecord>, StoreError> {
        let sql = "SELECT value FROM meta WHERE key = 'migration'";
        let rows = self.query_all(sql, |row| row.get::<_, String>(0))?;
        let record = rows
            .first()
            .map(|text| serde_json::from_str(text))
            .transpose();
        record.map_err(|error| {
            StoreError::corrupt(
                &self.path,
                format!("its migration record is invalid: {error}"),
            )
        })
    }

    /// Replaces the record.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn save_migration(&mut self, record: &MigrationRecord) -> Result<(), StoreError> {
        self.write("store the migration in", |it| {
            it.put_migration(Some(record))
        })
    }
}

impl WriteTransaction<'_> {
    pub(super) fn put_migration(&self, record: Option<&MigrationRecord>) -> Result<(), StoreError> {
        self.execute("DELETE FROM meta WHERE key = 'migration'", [])?;
        if let Some(record) = record {
            let text = serde_json::to_string(record).expect("a record is plain data");
            self.execute(
                "INSERT INTO meta (key, value) VALUES ('migration', ?1)",
                [text],
            )?;
        }
        Ok(())
    }
}
