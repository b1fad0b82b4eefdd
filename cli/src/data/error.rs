//! The errors of `quorate data`, and how they are printed.

use crate::exit::Exit;
use crate::input::FileError;
use crate::terminal;
use quorate_manifest::text::{count_text, plain};
use quorate_planning::data::{DataError, DataTable};
use std::io;
use std::path::PathBuf;

/// Why tables cannot be read, shown or changed.
#[derive(Debug, thiserror::Error)]
pub(super) enum TablesError {
    #[error("{}", count_text(.0.len(), "mistake"))]
    InvalidRows(Vec<DataError>),
    #[error(transparent)]
    File(#[from] FileError),
    #[error("{0} cannot be read: {1}")]
    Directory(PathBuf, #[source] io::Error),
    #[error("{0} cannot be written: {1}")]
    Unwritable(PathBuf, #[source] io::Error),
    #[error("{} has no column `provider`", .0.file())]
    NoProviderColumn(DataTable),
    #[error("{0} is not named after a table: select the table with --table")]
    UnknownTable(String),
    #[error(transparent)]
    UnknownProvider(serde_json::Error),
    #[error("`{0}` is not a date: write it like 2026-07-20")]
    InvalidDate(String),
    #[error(
        "{file} has no prices by region and machine type: give a price list that was generated \
         by the Karpenter provider for {provider}"
    )]
    NoPriceList { file: PathBuf, provider: String },
}

impl From<Vec<DataError>> for TablesError {
    fn from(errors: Vec<DataError>) -> Self {
        Self::InvalidRows(errors)
    }
}

impl TablesError {
    /// Prints the error, and returns the command's exit code.
    pub(super) fn report(self) -> Exit {
        match &self {
            Self::InvalidRows(errors) => terminal::eprint(&list_errors(errors)),
            other => terminal::error(other),
        }
        Exit::Failed
    }
}

/// Formats one line for each error, followed by their count.
pub(super) fn list_errors(errors: &[DataError]) -> String {
    let line = |error: &DataError| format!("error: {}\n", plain(&error.to_string()));
    let lines: String = errors.iter().map(line).collect();
    format!("{lines}{}\n", count_text(errors.len(), "mistake"))
}
