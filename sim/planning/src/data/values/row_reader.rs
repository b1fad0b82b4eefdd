//! Reads the cells of one row.

use crate::data::{DataDate, DataError, DataRow, DataSource, DataTable, SourceEvidence};
use serde::de::DeserializeOwned;

/// Reads the cells of a row and collects errors.
pub(super) struct RowReader<'a> {
    table: DataTable,
    row: &'a DataRow,
    pub(super) errors: Vec<DataError>,
}

impl<'a> RowReader<'a> {
    pub(super) fn new(table: DataTable, row: &'a DataRow) -> Self {
        Self {
            table,
            row,
            errors: Vec::new(),
        }
    }

    pub(super) fn cell(&self, column: &str) -> &'a str {
        &self.row.cells[self.table.column(column)]
    }

    pub(super) fn add_error(
        &mut self,
        column: &str,
        message: impl Into<String>,
        fix: impl Into<String>,
    ) {
        self.errors.push(DataError {
            file: self.row.file.clone(),
            line: self.row.line,
            column: Some(column.to_owned()),
            message: message.into(),
            fix: fix.into(),
        });
    }

    pub(super) fn optional_text(&self, column: &str) -> Option<String> {
        let cell = self.cell(column);
        (!cell.is_empty()).then(|| cell.to_owned())
    }

    pub(super) fn text(&mut self, column: &str) -> String {
        let cell = self.cell(column);
        if cell.is_empty() {
            self.add_error(column, "is empty", format!("write the row's {column}"));
        }
        cell.to_owned()
    }

    /// Parses a non-negative number. `None` if the cell is empty or invalid.
    pub(super) fn optional_number(&mut self, column: &str) -> Option<f64> {
        let cell = self.cell(column);
        if cell.is_empty() {
            return None;
        }
        match cell.parse::<f64>() {
            Ok(number) if number.is_finite() && number >= 0.0 => Some(number),
            Ok(_) => {
                self.add_error(
                    column,
                    format!("`{cell}` is negative or infinite"),
                    "write a number of at least 0",
                );
                None
            }
            Err(_) => {
                self.add_error(
                    column,
                    format!("`{cell}` is not a number"),
                    "write it with a decimal point and without spaces or units, like `0.0416`",
                );
                None
            }
        }
    }

    pub(super) fn number(&mut self, column: &str) -> f64 {
        if self.cell(column).is_empty() {
            self.add_error(column, "is empty", "write a number, like `0.0416`");
        }
        self.optional_number(column).unwrap_or(0.0)
    }

    /// Parses an enum value. For an unknown word, records an error and returns `fallback`.
    pub(super) fn word<T: DeserializeOwned>(&mut self, column: &str, fallback: T) -> T {
        let cell = self.cell(column);
        match serde_json::from_value(serde_json::Value::String(cell.to_owned())) {
            Ok(word) => word,
            Err(error) => {
                let message = error.to_string();
                let choices = message
                    .split_once(", expected ")
                    .map_or("", |(_, after)| after);
                self.add_error(
                    column,
                    format!("`{cell}` is not a known value"),
                    format!("write {choices}"),
                );
                fallback
            }
        }
    }

    fn date(&mut self) -> Option<DataDate> {
        let cell = self.cell("date");
        let date = DataDate::parse(cell);
        if date.is_none() && !cell.is_empty() {
            self.add_error(
                "date",
                format!("`{cell}` is not a date"),
                "write `2026-08-03`, `2026-08` or `2026`",
            );
        }
        date
    }

    pub(super) fn source(&mut self) -> DataSource {
        DataSource {
            source: self.text("source"),
            date: self.date(),
            evidence: self.word("evidence", SourceEvidence::GeneralKnowledge),
        }
    }

    /// The factor that converts the row's price to a price per month or per GB.
    pub(super) fn unit_factor(&mut self, choices: &[(&str, f64)]) -> f64 {
        let cell = self.cell("per");
        if let Some((_, factor)) = choices.iter().find(|(word, _)| *word == cell) {
            return *factor;
        }
        let words: Vec<String> = choices
            .iter()
            .map(|(word, _)| format!("`{word}`"))
            .collect();
        self.add_error(
            "per",
            format!("`{cell}` is not a known value"),
            format!("write {}", words.join(" or ")),
        );
        1.0
    }
}
