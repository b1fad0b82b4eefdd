//! Numbers and dates in the regional formats that spreadsheets write: `69,49`, `1.234,56`, `3.12.2026`.
//!
//! `1.234` and `1,234` may mean about a thousand or slightly more than one. The file's other numbers decide. Numbers
//! that remain ambiguous are rejected, with one error for the whole file.

use super::time_zones::day_and_utc;
use super::{DataError, DataRow, DataTable};
use std::collections::BTreeSet;

/// A rejected row, with the column and the text of its ambiguous cell.
type AmbiguousRow = (DataRow, &'static str, String);

/// Converts rows to decimal points and ISO dates. Drops rows with ambiguous numbers, and returns one error for them.
pub(super) fn normalize_formats(
    table: DataTable,
    separator: u8,
    rows: Vec<DataRow>,
) -> (Vec<DataRow>, Option<DataError>) {
    let (mark, is_certain) = decimal_mark(table, separator, &rows);
    let (mut accepted, mut ambiguous) = (Vec::new(), Vec::<AmbiguousRow>::new());
    for mut row in rows {
        let mut ambiguity = None;
        for column in table.numeric_columns() {
            let cell = &mut row.cells[table.column(column)];
            if has_only_digits_and_marks(cell) {
                match with_point(cell, mark, is_certain) {
                    Some(number) => *cell = number,
                    None => ambiguity = Some((*column, cell.clone())),
                }
            }
        }
        for column in ["date", "start"] {
            if table.columns().contains(&column) {
                let cell = &mut row.cells[table.column(column)];
                if let Some(date) = iso_date(cell) {
                    *cell = date;
                } else if let Some((day, utc)) = day_and_utc(cell) {
                    *cell = if column == "start" { utc } else { day };
                }
            }
        }
        match ambiguity {
            None => accepted.push(row),
            Some((column, cell)) => ambiguous.push((row, column, cell)),
        }
    }
    let error = ambiguous
        .first()
        .map(|first| ambiguity_error(first, ambiguous.len() - 1));
    (accepted, error)
}

fn ambiguity_error((row, column, cell): &AmbiguousRow, others: usize) -> DataError {
    let others = match others {
        0 => String::new(),
        1 => ", as in 1 other row".to_owned(),
        others => format!(", as in {others} other rows"),
    };
    DataError {
        file: row.file.clone(),
        line: row.line,
        column: Some((*column).to_owned()),
        message: format!(
            "it is not clear whether `{cell}` has a decimal separator or a thousands \
             separator{others}"
        ),
        fix: "write numbers with a decimal point and without thousands separators, and separate \
             columns with commas"
            .to_owned(),
    }
}

/// Returns the decimal mark of a file, and whether a number such as `1.234` with this mark is certainly a decimal.
fn decimal_mark(table: DataTable, separator: u8, rows: &[DataRow]) -> (char, bool) {
    let columns = table
        .numeric_columns()
        .iter()
        .map(|column| table.column(column));
    let columns: Vec<usize> = columns.collect();
    let cells = rows
        .iter()
        .flat_map(|row| columns.iter().map(move |at| row.cells[*at].as_str()));
    let marks: BTreeSet<char> = cells
        .filter(|cell| has_only_digits_and_marks(cell))
        .filter_map(certain_mark)
        .collect();
    match marks.first() {
        Some(only) if marks.len() == 1 => (*only, true),
        // Spreadsheets separate columns with semicolons where the comma is the decimal mark.
        _ => match separator {
            b';' => (',', true),
            b',' => ('.', true),
            _ => ('.', false),
        },
    }
}

fn has_only_digits_and_marks(cell: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_digit() || byte == b'.' || byte == b',';
    !cell.is_empty() && cell.bytes().all(is_allowed)
}

/// The decimal mark of a number, if it is unambiguous.
fn certain_mark(number: &str) -> Option<char> {
    match (number.rfind('.'), number.rfind(',')) {
        (None, None) => None,
        (Some(point), Some(comma)) => Some(if point > comma { '.' } else { ',' }),
        (Some(_), None) => (!has_thousands(number, '.')).then_some('.'),
        (None, Some(_)) => (!has_thousands(number, ',')).then_some(','),
    }
}

/// Whether `mark` may be a thousands separator in this number: `1.234`, `12.345.678`, but neither `0.123` nor `1.5`.
fn has_thousands(number: &str, mark: char) -> bool {
    let mut groups = number.split(mark);
    let first = groups.next().unwrap_or_default();
    let digits = |group: &str| group.bytes().all(|byte| byte.is_ascii_digit());
    let has_valid_start =
        (1..=3).contains(&first.len()) && digits(first) && !first.starts_with('0');
    has_valid_start && groups.all(|group| group.len() == 3 && digits(group))
}

/// Converts a number to use a decimal point. `None` if it is ambiguous.
fn with_point(number: &str, mark: char, is_certain: bool) -> Option<String> {
    let other_mark = if mark == '.' { ',' } else { '.' };
    let Some((whole, fraction)) = number.split_once(mark) else {
        return (!number.contains(other_mark)).then(|| number.to_owned());
    };
    let is_unambiguous = !fraction.contains(['.', ','])
        && (!whole.contains(other_mark) || has_thousands(whole, other_mark))
        && (is_certain || !has_thousands(number, mark));
    is_unambiguous.then(|| format!("{}.{fraction}", whole.replace(other_mark, "")))
}

/// Converts `3.12.2026` to `2026-12-03`. No country writes the month first with dots as separators.
fn iso_date(cell: &str) -> Option<String> {
    let parts: Vec<&str> = cell.split('.').collect();
    let [day, month, year] = parts[..] else {
        return None;
    };
    let digits = |part: &str, max_len: usize| {
        (1..=max_len).contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_digit())
    };
    let is_date = digits(day, 2) && digits(month, 2) && digits(year, 4) && year.len() == 4;
    is_date.then(|| format!("{year}-{month:0>2}-{day:0>2}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The prices of a table of machines after reading, or the error.
    fn prices(separator: u8, prices: &[&str]) -> Result<Vec<String>, String> {
        let machines = DataTable::Machines;
        let at = machines.column("price");
        let row = |(line, price): (u64, &&str)| {
            let mut cells = vec![String::new(); machines.columns().len()];
            cells[at] = (*price).to_owned();
            DataRow {
                cells,
                file: "f".to_owned(),
                line,
                remarks: Vec::new(),
            }
        };
        let rows = (2..).zip(prices).map(row).collect();
        match normalize_formats(machines, separator, rows) {
            (_, Some(error)) => Err(error.to_string()),
            (rows, None) => Ok(rows.into_iter().map(|row| row.cells[at].clone()).collect()),
        }
    }

    #[test]
    fn numbers_are_read_where_they_are_clear() {
        let cases: [(u8, &[&str], &[&str]); 8] = [
            (b',', &["1.234", "0.5", "7"], &["1.234", "0.5", "7"]),
            (b',', &["69,49", "1,234"], &["69.49", "1.234"]),
            (b';', &["69,49", "1,234"], &["69.49", "1.234"]),
            (b';', &["1.234,56", "7"], &["1234.56", "7"]),
            (b';', &["0.096", "1.536"], &["0.096", "1.536"]),
            (b'\t', &["0,096", "1,536"], &["0.096", "1.536"]),
            (b'\t', &["0.096", "1,234.5"], &["0.096", "1234.5"]),
            (b';', &["cheap", ""], &["cheap", ""]),
        ];
        for (separator, cells, expected) in cases {
            let expected: Vec<String> = expected.iter().map(|cell| (*cell).to_owned()).collect();
            assert_eq!(prices(separator, cells), Ok(expected), "{cells:?}");
        }
    }

    #[test]
    fn ambiguous_numbers_give_one_error() {
        let cases: [(u8, &[&str], &str); 4] = [
            (
                b';',
                &["7", "1.234"],
                "f:3, price: it is not clear whether `1.234`",
            ),
            (
                b'\t',
                &["1.234"],
                "f:2, price: it is not clear whether `1.234`",
            ),
            (
                b',',
                &["0.5", "1,234"],
                "f:3, price: it is not clear whether `1,234`",
            ),
            (
                b',',
                &["0.5", "6,4"],
                "f:3, price: it is not clear whether `6,4`",
            ),
        ];
        for (separator, cells, expected) in cases {
            let error = prices(separator, cells).unwrap_err();
            assert!(error.starts_with(expected), "{error}");
        }
        let many = prices(b';', &["1.234", "2.345", "3.456"]).unwrap_err();
        assert!(
            many.contains("thousands separator, as in 2 other rows; "),
            "{many}"
        );
    }

    #[test]
    fn iso_date_reads_days_with_points() {
        assert_eq!(iso_date("3.12.2026").as_deref(), Some("2026-12-03"));
        for other in ["2026-12-03", "12/3/2026", "3.12.26", "1.2", "", "a.b.2026"] {
            assert_eq!(iso_date(other), None, "{other}");
        }
    }
}
