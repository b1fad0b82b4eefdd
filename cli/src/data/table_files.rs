//! The files of a directory of tables. Their names decide which are read; `quorate-planning` knows
//! the names and what is in them.

use super::TablesError;
use crate::input;
use quorate_manifest::text::plain;
use quorate_planning::data::{DataError, DataTables, FileUse, decode, table_names};
use std::io;
use std::path::Path;

/// The files of a user's directory.
#[derive(Debug, Default)]
pub(super) struct TableFiles {
    /// Path and text of each table. Misnamed ones are among them, without text.
    pub(super) texts: Vec<(String, String)>,
    /// An error for each table that is not text.
    mistakes: Vec<DataError>,
    /// Paths of files that may be taken for tables, and are not read.
    pub(super) unread: Vec<String>,
}

impl TableFiles {
    /// Reads a directory, in the order of the names. Without a directory there are no files.
    pub(super) fn read(directory: Option<&Path>) -> Result<Self, TablesError> {
        let mut files = Self::default();
        let Some(directory) = directory else {
            return Ok(files);
        };
        let names = names(directory)
            .map_err(|error| TablesError::Directory(directory.to_owned(), error))?;
        for name in &names {
            let path = directory.join(name);
            let shown = path.display().to_string();
            match FileUse::of(name, &names) {
                FileUse::Table(_) => match decode(&shown, &input::large(&path)?.1) {
                    Ok(text) => files.texts.push((shown, text)),
                    Err(mistake) => files.mistakes.push(mistake),
                },
                FileUse::RoundTrips | FileUse::Misnamed => {
                    files.texts.push((shown, String::new()));
                }
                FileUse::Unread => files.unread.push(shown),
                FileUse::Other => {}
            }
        }
        Ok(files)
    }

    /// The built-in tables with the user's rows, or every error of every file.
    pub(super) fn tables(&self) -> Result<DataTables, Vec<DataError>> {
        let read = DataTables::with(&self.texts);
        if self.mistakes.is_empty() {
            return read;
        }
        let mut mistakes = self.mistakes.clone();
        mistakes.extend(read.err().unwrap_or_default());
        mistakes.sort();
        Err(mistakes)
    }

    /// A line for each file that is not read.
    pub(super) fn warnings(&self) -> String {
        let line = |file: &String| {
            let (file, names) = (plain(file), table_names());
            format!("warning: {file} is not read: a table is a CSV file with the name {names}\n")
        };
        self.unread.iter().map(line).collect()
    }
}

fn names(directory: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in std::fs::read_dir(directory)? {
        let entry = entry?;
        if !entry.path().is_dir() {
            names.push(entry.file_name().to_string_lossy().into_owned());
        }
    }
    names.sort();
    Ok(names)
}
