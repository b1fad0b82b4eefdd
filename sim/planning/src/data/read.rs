//! Reads a file's rows as text: as this crate writes them, and as spreadsheets of other countries
//! do. Does not know the meaning of a cell.

use super::local_format::in_common_format;
use super::{DataError, DataRow, DataTable};
use quorate_manifest::text::count_text;
use std::collections::{BTreeMap, BTreeSet};

/// What separates columns. Of two that fit a header equally well, the later one counts.
const SEPARATORS: [(u8, &str); 3] = [(b'\t', "tab"), (b';', "semicolon"), (b',', "comma")];

/// The complete rows, and an error for each other row.
pub(super) fn read_rows(
    table: DataTable,
    file: &str,
    text: &str,
) -> (Vec<DataRow>, Vec<DataError>) {
    let text = in_common_lines(text);
    let (separator, separator_name) = separator(table, &text);
    let mut reader = csv_reader(&text, separator);
    let header = header(&mut reader);
    let mut mistakes = wrong_columns(table, file, &header);
    if !mistakes.is_empty() {
        return (Vec::new(), mistakes);
    }
    let order: Vec<usize> = table
        .columns()
        .iter()
        .filter_map(|column| header.iter().position(|found| found == *column))
        .collect();
    // Columns of the user's own may be left out at the end of a row.
    let needed = order.iter().max().map_or(0, |last| last + 1);
    let own: Vec<(usize, String)> = (0..header.len())
        .filter(|at| !order.contains(at))
        .map(|at| {
            (
                at,
                reader.headers().map_or("", |names| &names[at]).to_owned(),
            )
        })
        .collect();
    let mut rows = Vec::new();
    // The first line with each wrong number of cells, and how many there are.
    let mut incomplete: BTreeMap<usize, (u64, usize)> = BTreeMap::new();
    for record in reader.records() {
        let record = record.unwrap_or_else(|error| panic!("text in memory is readable: {error}"));
        // Spreadsheets write rows of empty cells below the last one.
        if record.iter().all(str::is_empty) {
            continue;
        }
        let line = line_of(&text, &record);
        let cells = without_empty_end(record.iter().collect(), header.len());
        if (needed..=header.len()).contains(&cells.len()) {
            rows.push(DataRow {
                cells: order.iter().map(|at| cells[*at].to_owned()).collect(),
                file: file.to_owned(),
                line,
                remarks: remarks(&own, &cells),
            });
        } else {
            incomplete.entry(cells.len()).or_insert((line, 0)).1 += 1;
        }
    }
    let mistake = |(cells, (line, count))| {
        wrong_length(file, line, count, cells, header.len(), separator_name)
    };
    mistakes.extend(incomplete.into_iter().map(mistake));
    let (rows, doubt) = in_common_format(table, separator, rows);
    mistakes.extend(doubt);
    (rows, mistakes)
}

/// The error for so many lines, from this one on, that have another number of cells than the header.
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

/// The cells of a row in the user's own columns, which are given by position and heading.
fn remarks(columns: &[(usize, String)], cells: &[&str]) -> Vec<(String, String)> {
    let remark = |(at, column): &(usize, String)| {
        let text = cells.get(*at).filter(|text| !text.is_empty())?;
        Some((column.clone(), (*text).to_owned()))
    };
    columns.iter().filter_map(remark).collect()
}

/// The text with the line breaks of Unix, and without what programs write before the header.
fn in_common_lines(text: &str) -> String {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    // The parser counts a line of Windows only after it has returned its row.
    let mut text = text.replace("\r\n", "\n").replace('\r', "\n");
    // Such a line names the separator for Excel. It becomes a comment.
    let begin = text.get(..4);
    if begin.is_some_and(|begin| begin.eq_ignore_ascii_case("sep=")) {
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

/// The names of the columns, also as people write them: `Machine Type` for `machine_type`.
fn header(reader: &mut csv::Reader<&[u8]>) -> Vec<String> {
    let header = reader.headers();
    let header = header.unwrap_or_else(|error| panic!("text in memory is readable: {error}"));
    let names = header.iter();
    let names = names.map(|name| name.to_lowercase().replace(' ', "_"));
    without_empty_end(names.collect(), 0)
}

/// Spreadsheets write the cells of a column that was emptied. Cells behind the first `least` ones are
/// left out if they are empty, from the end on.
fn without_empty_end<T: AsRef<str>>(mut cells: Vec<T>, least: usize) -> Vec<T> {
    while cells.len() > least && cells.last().is_some_and(|last| last.as_ref().is_empty()) {
        cells.pop();
    }
    cells
}

/// The separator with which the header has the most of the table's columns.
fn separator(table: DataTable, text: &str) -> (u8, &'static str) {
    let known = |(separator, _): &(u8, &str)| {
        let header = header(&mut csv_reader(text, *separator));
        let found = header.iter();
        let found = found.filter(|name| table.columns().contains(&name.as_str()));
        found.count()
    };
    let best = SEPARATORS.into_iter().max_by_key(known);
    best.expect("there are three")
}

/// The line of a row. The parser's position is in front of empty lines and comments before it.
fn line_of(text: &str, record: &csv::StringRecord) -> u64 {
    let Some(begin) = record.position() else {
        return 1;
    };
    let rest = &text.as_bytes()[begin.byte() as usize..];
    let lines = rest.split(|byte| *byte == b'\n');
    let before = lines.take_while(|line| line.is_empty() || line.starts_with(b"#"));
    begin.line() + before.count() as u64
}

/// Errors in the header. A column of another name has remarks, unless it may be one that is missing.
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
        let (mut seen, lacks_one) = (BTreeSet::new(), !messages.is_empty());
        for found in header {
            if !table.columns().contains(&found.as_str()) {
                messages.extend(lacks_one.then(|| format!("has an unknown column `{found}`")));
            } else if !seen.insert(found) {
                messages.push(format!("has column `{found}` twice"));
            }
        }
    }
    let mistake = |message| DataError {
        file: file.to_owned(),
        line: 1,
        column: None,
        message,
        fix: format!("write the header `{}`", table.columns().join(",")),
    };
    messages.into_iter().map(mistake).collect()
}
