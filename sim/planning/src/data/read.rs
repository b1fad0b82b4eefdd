//! Reads a file's rows as text, in this crate's own format or in a regional spreadsheet format. This module does not
//! know the meaning of a cell.

use super::local_format::normalize_formats;
use super::{DataError, DataRow, DataTable};
use quorate_manifest::text::count_text;
use std::collections::{BTreeMap, BTreeSet};

/// The possible column separators. If two match a header equally well, the later one wins.
const SEPARATORS: [(u8, &str); 3] = [(b'\t', "tab"), (b';', "semicolon"), (b',', "comma")];

/// Returns the complete rows, and errors for the other rows.
pub(super) fn read_rows(
    table: DataTable,
    file: &str,
    text: &str,
) -> (Vec<DataRow>, Vec<DataError>) {
    let text = normalize_lines(text);
    let (separator, separator_name) = separator(table, &text);
    let mut reader = csv_reader(&text, separator);
    let header = header(&mut reader);
    let mut errors = wrong_columns(table, file, &header);
    if !errors.is_empty() {
        return (Vec::new(), errors);
    }
    let order: Vec<usize> = table
        .columns()
        .iter()
        .filter_map(|column| header.iter().position(|found| found == *column))
        .collect();
    // The user's extra columns may be omitted at the end of a row.
    let min_cells = order.iter().max().map_or(0, |last| last + 1);
    let extra_columns: Vec<(usize, String)> = (0..header.len())
        .filter(|at| !order.contains(at))
        .map(|at| {
            (
                at,
                reader.headers().map_or("", |names| &names[at]).to_owned(),
            )
        })
        .collect();
    let mut rows = Vec::new();
    // For each wrong number of cells: the first such line, and the number of such lines.
    let mut incomplete: BTreeMap<usize, (u64, usize)> = BTreeMap::new();
    for record in reader.records() {
        let record = record.unwrap_or_else(|error| panic!("text in memory is readable: {error}"));
        // Spreadsheets write rows of empty cells below the last one.
        if record.iter().all(str::is_empty) {
            continue;
        }
        let line = line_of(&text, &record);
        let cells = trim_empty_cells(record.iter().collect(), header.len());
        if (min_cells..=header.len()).contains(&cells.len()) {
            rows.push(DataRow {
                cells: order.iter().map(|at| cells[*at].to_owned()).collect(),
                file: file.to_owned(),
                line,
                remarks: remarks(&extra_columns, &cells),
            });
        } else {
            incomplete.entry(cells.len()).or_insert((line, 0)).1 += 1;
        }
    }
    let to_error = |(cells, (line, count))| {
        wrong_length(file, line, count, cells, header.len(), separator_name)
    };
    errors.extend(incomplete.into_iter().map(to_error));
    let (rows, ambiguity) = normalize_formats(table, separator, rows);
    errors.extend(ambiguity);
    (rows, errors)
}

/// The error for `count` lines, the first of which is `line`, whose number of cells differs from the header's.
fn wrong_length(
    file: &str,
    line: u64,
    count: usize,
    cells: usize,
    columns: usize,
    separator: &str,
) -> DataError {
    let cells = count_text(cells, "cell");
    DataError {
        file: file.to_owned(),
        line,
        column: None,
        message: match count {
            1 => format!("has {cells} instead of {columns}"),
            _ => format!("is the first of {count} lines with {cells} instead of {columns}"),
        },
        fix: format!(
            "write a cell for each column, and put quotes around a cell with a {separator}"
        ),
    }
}

/// The non-empty cells of a row in the user's extra columns, which are given by position and heading.
fn remarks(columns: &[(usize, String)], cells: &[&str]) -> Vec<(String, String)> {
    let remark = |(at, column): &(usize, String)| {
        let text = cells.get(*at).filter(|text| !text.is_empty())?;
        Some((column.clone(), (*text).to_owned()))
    };
    columns.iter().filter_map(remark).collect()
}

/// Converts line breaks to LF, removes a byte order mark, and turns Excel's `sep=` line into a comment.
fn normalize_lines(text: &str) -> String {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    // With CRLF, the parser counts a line only after it has returned the row, so line numbers would be off by one.
    let mut text = text.replace("\r\n", "\n").replace('\r', "\n");
    // A `sep=` line names the separator for Excel. Turn it into a comment.
    let prefix = text.get(..4);
    if prefix.is_some_and(|prefix| prefix.eq_ignore_ascii_case("sep=")) {
        text.insert(0, '#');
    }
    text
}

fn csv_reader(text: &str, separator: u8) -> csv::Reader<&[u8]> {
    csv::ReaderBuilder::new()
        .delimiter(separator)
        .flexible(true)
        .trim(csv::Trim::All)
        .comment(Some(b'#'))
        .from_reader(text.as_bytes())
}

/// Reads the column names, and normalizes names such as `Machine Type` to `machine_type`.
fn header(reader: &mut csv::Reader<&[u8]>) -> Vec<String> {
    let header = reader.headers();
    let header = header.unwrap_or_else(|error| panic!("text in memory is readable: {error}"));
    let names = header.iter();
    let names = names.map(|name| name.to_lowercase().replace(' ', "_"));
    trim_empty_cells(names.collect(), 0)
}

/// Removes empty cells from the end, but keeps at least `min_len` cells. Spreadsheets still write the cells of a column
/// that was cleared.
fn trim_empty_cells<T: AsRef<str>>(mut cells: Vec<T>, min_len: usize) -> Vec<T> {
    while cells.len() > min_len && cells.last().is_some_and(|last| last.as_ref().is_empty()) {
        cells.pop();
    }
    cells
}

/// The separator with which the header has the most of the table's columns.
fn separator(table: DataTable, text: &str) -> (u8, &'static str) {
    let match_count = |(separator, _): &(u8, &str)| {
        let header = header(&mut csv_reader(text, *separator));
        let found = header.iter();
        let found = found.filter(|name| table.columns().contains(&name.as_str()));
        found.count()
    };
    let best = SEPARATORS.into_iter().max_by_key(match_count);
    best.expect("there are three")
}

/// The line number of a row. The parser's position points before any empty lines and comments that precede the row.
fn line_of(text: &str, record: &csv::StringRecord) -> u64 {
    let Some(start) = record.position() else {
        return 1;
    };
    let rest = &text.as_bytes()[start.byte() as usize..];
    let lines = rest.split(|byte| *byte == b'\n');
    let skipped = lines.take_while(|line| line.is_empty() || line.starts_with(b"#"));
    start.line() + skipped.count() as u64
}

/// Checks the header. An unknown column is taken to hold the user's remarks. If a column is missing, unknown columns
/// are errors, because they may be misspellings.
fn wrong_columns(table: DataTable, file: &str, header: &[String]) -> Vec<DataError> {
    let mut messages = Vec::new();
    for column in table.columns() {
        if !header.iter().any(|found| found == *column) {
            messages.push(format!("has no column `{column}`"));
        }
    }
    if messages.len() == table.columns().len() {
        messages = vec!["does not begin with the names of the columns".to_owned()];
    } else {
        let (mut seen, has_missing) = (BTreeSet::new(), !messages.is_empty());
        for found in header {
            if !table.columns().contains(&found.as_str()) {
                messages.extend(has_missing.then(|| format!("has an unknown column `{found}`")));
            } else if !seen.insert(found) {
                messages.push(format!("has column `{found}` twice"));
            }
        }
    }
    let to_error = |message| DataError {
        file: file.to_owned(),
        line: 1,
        column: None,
        message,
        fix: format!("write the header `{}`", table.columns().join(",")),
    };
    messages.into_iter().map(to_error).collect()
}
