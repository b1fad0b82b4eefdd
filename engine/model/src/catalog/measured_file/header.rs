//! Parses the header line. The columns may be in any order, and spelled as spreadsheets write them.

use super::fields::split_fields;
use super::{BadRow, COLUMNS};

/// The layout of the data lines, as given by the header.
pub(super) struct Header {
    pub(super) separator: char,
    /// For each of [`COLUMNS`], its position in a line.
    positions: Vec<usize>,
}

impl Header {
    /// Consumes the header from an iterator of numbered lines.
    pub(super) fn read<'a>(
        lines: impl Iterator<Item = (usize, &'a str)>,
    ) -> Result<Self, Vec<BadRow>> {
        // A line `sep=;` names the separator for Excel.
        let mut lines = lines.map(|(line, text)| (line, text.trim_start_matches('\u{feff}')));
        let header = lines.find(|(_, text)| !text.starts_with("sep="));
        let (line, text) = header.unwrap_or((1, ""));
        let fail = |what: String, fix: String| Err(vec![BadRow { line, what, fix }]);
        if text.contains('\r') {
            let what = "the file has classic Mac OS line endings (CR)";
            return fail(what.to_owned(), "save it as `CSV UTF-8`".to_owned());
        }
        // Spreadsheets use semicolons in locales where the comma is the decimal mark.
        let candidates =
            ['\t', ';', ','].map(|separator| (separator, column_names(text, separator)));
        let best = candidates
            .into_iter()
            .max_by_key(|(_, names)| names.iter().filter(|name| is_column(name)).count());
        let (separator, names) = best.expect("there are three");
        if let Some(what) = header_error(&names) {
            return fail(what, format!("write {COLUMNS}"));
        }
        let position = |column: &str| names.iter().position(|name| name == column);
        let positions = COLUMNS.split(',').filter_map(position).collect();
        Ok(Self {
            separator,
            positions,
        })
    }

    /// Reorders a line's fields to match [`COLUMNS`]. Returns them unchanged if their number is wrong.
    pub(super) fn reorder(&self, fields: Vec<String>) -> Vec<String> {
        if fields.len() != self.positions.len() {
            return fields;
        }
        self.positions
            .iter()
            .map(|at| fields[*at].clone())
            .collect()
    }
}

/// Returns the normalized column names: `A Provider` becomes `a_provider`.
fn column_names(text: &str, separator: char) -> Vec<String> {
    let names = split_fields(text, separator).into_iter();
    let names = names.map(|name| name.to_lowercase().replace(' ', "_"));
    names.collect()
}

fn is_column(name: &str) -> bool {
    COLUMNS.split(',').any(|column| column == name)
}

fn header_error(names: &[String]) -> Option<String> {
    if !names.iter().any(|name| is_column(name)) {
        return Some("the first line does not name the columns".to_owned());
    }
    let is_missing = |column: &&str| names.iter().all(|name| name != column);
    if let Some(column) = COLUMNS.split(',').find(is_missing) {
        return Some(format!("there is no column `{column}`"));
    }
    if let Some(name) = names.iter().find(|name| !is_column(name)) {
        return Some(format!("the column `{name}` is unknown"));
    }
    let has_duplicate = names.len() > COLUMNS.split(',').count();
    has_duplicate.then(|| "a column appears twice".to_owned())
}
