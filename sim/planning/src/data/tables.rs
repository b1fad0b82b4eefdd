//! All tables as text, with the user's rows replacing the built-in rows. `values` validates each file as it is read.

use super::read::read_rows;
use super::{DataError, DataRow, DataTable, FileUse, machines, table_names, values};
use std::collections::{BTreeMap, BTreeSet};

/// A difference between a file and a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RowChange {
    /// The current row, or `None` if the row is new.
    pub old: Option<DataRow>,
    /// The new row, or `None` if the row is removed because all tiers of its egress price are replaced.
    pub new: Option<DataRow>,
}

/// All tables as text, by key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DataTables {
    rows: BTreeMap<DataTable, BTreeMap<Vec<String>, DataRow>>,
    /// Whether the built-in machine prices are used as a fallback.
    pub(super) has_built_in_prices: bool,
}

impl DataTables {
    /// Tables without rows.
    #[must_use]
    pub fn empty() -> Self {
        Self {
            rows: BTreeMap::new(),
            has_built_in_prices: false,
        }
    }

    /// The built-in tables.
    ///
    /// # Panics
    /// If a built-in row is invalid.
    #[must_use]
    pub fn built_in() -> Self {
        let mut tables = Self::empty();
        tables.has_built_in_prices = true;
        for table in DataTable::ALL {
            let Some(text) = table.built_in_csv() else {
                continue;
            };
            let rows = Self::read(table, &table.file(), text)
                .unwrap_or_else(|errors| panic!("the built-in rows are valid: {}", errors[0]));
            tables.replace(table, rows);
        }
        tables
    }

    /// Loads the built-in tables and the user's files, given by name and text. Ignores the file of measured round-trip
    /// times (`rtt.csv`).
    ///
    /// # Errors
    /// Every error of every file, in order.
    pub fn with_files(files: &[(String, String)]) -> Result<Self, Vec<DataError>> {
        let mut tables = Self::built_in();
        let mut errors = Vec::new();
        let mut seen: BTreeMap<DataTable, &str> = BTreeMap::new();
        for (name, text) in files {
            let base = name.rsplit('/').next().unwrap_or(name);
            if FileUse::of(base, &[]) == FileUse::RoundTrips {
                continue;
            }
            let Some(table) = DataTable::of_file(name) else {
                errors.push(unknown_file_error(name));
                continue;
            };
            if let Some(first) = seen.insert(table, name) {
                errors.push(second_file_error(name, first));
                continue;
            }
            match Self::read(table, name, text) {
                Ok(rows) => tables.replace(table, rows),
                Err(found) => errors.extend(found),
            }
        }
        errors.sort();
        if errors.is_empty() {
            Ok(tables)
        } else {
            Err(errors)
        }
    }

    /// The rows of one file, if all are valid.
    ///
    /// # Errors
    /// Every error, in order.
    pub fn read(table: DataTable, file: &str, text: &str) -> Result<Vec<DataRow>, Vec<DataError>> {
        let (rows, mut errors) = read_rows(table, file, text);
        let mut seen = BTreeMap::new();
        for row in &rows {
            values::check(table, row, &mut errors);
            if let Some(first) = seen.insert(row.key(table), row.line) {
                errors.push(DataError {
                    file: file.to_owned(),
                    line: row.line,
                    column: None,
                    message: format!("has the same {} as line {first}", table.key().join(", ")),
                    fix: "keep one of the two".to_owned(),
                });
            }
        }
        if errors.is_empty() {
            values::check_tiers(table, &rows, &mut errors);
        }
        errors.sort();
        if errors.is_empty() {
            Ok(rows)
        } else {
            Err(errors)
        }
    }

    /// The changes that these rows would make.
    #[must_use]
    pub fn changes(&self, table: DataTable, rows: &[DataRow]) -> Vec<RowChange> {
        let old: BTreeMap<_, _> = self.rows(table).map(|row| (row.key(table), row)).collect();
        let groups: BTreeSet<_> = rows.iter().map(|row| row.group(table)).collect();
        let keys: BTreeSet<_> = rows.iter().map(|row| row.key(table)).collect();
        let removed = old
            .iter()
            .filter(|(key, row)| groups.contains(&row.group(table)) && !keys.contains(*key));
        let mut changes: Vec<RowChange> = removed
            .map(|(_, row)| RowChange {
                old: Some((*row).clone()),
                new: None,
            })
            .collect();
        for row in rows {
            let before = old.get(&row.key(table));
            if before.is_none_or(|before| before.cells != row.cells) {
                changes.push(RowChange {
                    old: before.map(|row| (*row).clone()),
                    new: Some(row.clone()),
                });
            }
        }
        changes
    }

    /// Replaces the rows that have the same keys. An old row's remarks are kept, unless the new row has its own.
    pub fn replace(&mut self, table: DataTable, mut rows: Vec<DataRow>) {
        let groups: BTreeSet<_> = rows.iter().map(|row| row.group(table)).collect();
        let current = self.rows.entry(table).or_default();
        if current.values().any(|row| !row.remarks.is_empty()) {
            for row in rows.iter_mut().filter(|row| row.remarks.is_empty()) {
                if let Some(old) = current.get(&row.key(table)) {
                    row.remarks.clone_from(&old.remarks);
                }
            }
        }
        current.retain(|_, row| !groups.contains(&row.group(table)));
        current.extend(rows.into_iter().map(|row| (row.key(table), row)));
    }

    /// The rows of a table, by key.
    pub fn rows(&self, table: DataTable) -> impl Iterator<Item = &DataRow> {
        let mut rows = BTreeMap::<&Vec<String>, &DataRow>::new();
        if table == DataTable::Machines && self.has_built_in_prices {
            rows.extend(machines::ROWS.iter());
        }
        rows.extend(self.rows.get(&table).into_iter().flatten());
        rows.into_values()
    }

    /// Like `rows`, but without the built-in machine prices.
    pub(super) fn read_rows(&self, table: DataTable) -> impl Iterator<Item = &DataRow> {
        self.rows.get(&table).into_iter().flat_map(BTreeMap::values)
    }

    /// Formats rows as the text of a CSV file.
    ///
    /// # Panics
    /// Never: writing to memory does not fail.
    #[must_use]
    pub fn csv<'a>(table: DataTable, rows: impl Iterator<Item = &'a DataRow>) -> String {
        let rows: Vec<&DataRow> = rows.collect();
        let remarks = rows.iter().flat_map(|row| &row.remarks);
        let extra: BTreeSet<&str> = remarks.map(|(column, _)| column.as_str()).collect();
        let mut writer = csv::Writer::from_writer(Vec::new());
        let header = writer.write_record(table.columns().iter().chain(&extra));
        header.expect("memory can be written to");
        for row in rows {
            let remark = |column: &&str| {
                let matching = row.remarks.iter().filter(|(name, _)| name == column);
                let texts: Vec<&str> = matching.map(|(_, text)| text.as_str()).collect();
                texts.join("; ")
            };
            let written =
                writer.write_record(row.cells.iter().cloned().chain(extra.iter().map(remark)));
            written.expect("a row has a cell for each column");
        }
        let bytes = writer.into_inner().expect("memory can be written to");
        String::from_utf8(bytes).expect("cells are text")
    }
}

fn unknown_file_error(name: &str) -> DataError {
    DataError {
        file: name.to_owned(),
        line: 1,
        column: None,
        message: "is not the name of a table".to_owned(),
        fix: format!("save it as CSV with the name {}", table_names()),
    }
}

/// On a case-sensitive file system, a directory may have both `machines.csv` and `MACHINES.CSV`.
fn second_file_error(name: &str, first: &str) -> DataError {
    DataError {
        file: name.to_owned(),
        line: 1,
        column: None,
        message: format!("is the same table as {first}"),
        fix: "keep one of the two files".to_owned(),
    }
}
