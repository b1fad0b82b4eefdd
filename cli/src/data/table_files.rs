//! Reads a user's directory of planning data, such as prices: one CSV file per table. A file's name decides whether it
//! is read; `quorate-planning` knows the names and the contents.

use super::TablesError;
use crate::input;
use quorate_manifest::text::plain;
use quorate_planning::data::{DataError, DataTables, FileUse, decode, table_names};
use std::io;
use std::path::Path;

#[derive(Debug, Default)]
pub(super) struct TableFiles {
    /// The path and text of each table. Misnamed files are included, with empty text.
    pub(super) texts: Vec<(String, String)>,
    /// An error for each table that cannot be decoded as text.
    errors: Vec<DataError>,
    /// The paths of files that look like tables but are not read.
    pub(super) unread: Vec<String>,
}

impl TableFiles {
    /// Reads a directory's files in name order. Returns no files if `directory` is `None`.
    pub(super) fn read(directory: Option<&Path>) -> Result<Self, TablesError> {
        let mut files = Self::default();
        let Some(directory) = directory else {
            return Ok(files);
        };
        let names = file_names(directory)
            .map_err(|error| TablesError::Directory(directory.to_owned(), error))?;
        for name in &names {
            let path = directory.join(name);
            let path_text = path.display().to_string();
            match FileUse::of(name, &names) {
                FileUse::Table(_) => match decode(&path_text, &input::read_large(&path)?.1) {
                    Ok(text) => files.texts.push((path_text, text)),
                    Err(problem) => files.errors.push(problem),
                },
                FileUse::RoundTrips | FileUse::Misnamed => {
                    files.texts.push((path_text, String::new()));
                }
                FileUse::Unread => files.unread.push(path_text),
                FileUse::Other => {}
            }
        }
        Ok(files)
    }

    /// Returns the built-in tables merged with the user's rows, or all errors of all files.
    pub(super) fn tables(&self) -> Result<DataTables, Vec<DataError>> {
        let merged = DataTables::with_files(&self.texts);
        if self.errors.is_empty() {
            return merged;
        }
        let mut errors = self.errors.clone();
        errors.extend(merged.err().unwrap_or_default());
        errors.sort();
        Err(errors)
    }

    /// Returns a warning line for each file that is not read.
    pub(super) fn warnings(&self) -> String {
        let line = |file: &String| {
            let (file, names) = (plain(file), table_names());
            format!("warning: {file} is not read: a table is a CSV file with the name {names}\n")
        };
        self.unread.iter().map(line).collect()
    }
}

fn file_names(directory: &Path) -> io::Result<Vec<String>> {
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
