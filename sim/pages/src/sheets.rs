//! Renders each table and chart as a CSV file (RFC 4180), for spreadsheets and programs.
//!
//! A cell with a value is written as that value with all its digits, so that nothing is rounded twice. Any other cell
//! is written as its text. A tone gets no column, because it follows from the data. Notes on a value can differ between
//! rows, so they get columns after all others: `NAME: unit`, and `NAME: at least`, which is `yes` for a lower bound.
//!
//! Spreadsheets interpret text that starts with `=`, `+`, `-`, `@`, a tab or a line break as a formula, and names come
//! from manifests. Such text, also after leading spaces or with full-width characters, is therefore prefixed with an
//! apostrophe, which spreadsheets do not show. Values are formatted by this module and are never prefixed, even if they
//! are negative.

use crate::page::{Page, PageTable, TableCell, TableColumn};
use quorate_manifest::text::plain;

/// Returns the name and content of each file. A table's file is named after its id; a chart's name adds `-chart`.
///
/// # Panics
/// If ids are not unique, or a row is incomplete.
#[must_use]
pub fn csv(page: &Page) -> Vec<(String, String)> {
    page.assert_valid();
    let tables = page
        .tables()
        .map(|table| (table.id.to_string(), sheet(table)));
    let charts = page
        .charts()
        .map(|chart| (format!("{}-chart", chart.id), sheet(&chart.table())));
    let mut files: Vec<(String, String)> = tables.chain(charts).collect();
    for (name, _) in &mut files {
        name.push_str(".csv");
    }
    let mut names: Vec<&str> = files.iter().map(|(name, _)| name.as_str()).collect();
    names.sort_unstable();
    names.dedup();
    assert_eq!(names.len(), files.len(), "every CSV file has its own name");
    files
}

/// The note columns: the suffix of the heading, and a function that returns a cell's note.
const NOTES: [(&str, NoteOf); 2] = [("unit", unit), ("at least", lower_bound)];

type NoteOf = fn(&TableCell) -> &str;

fn unit(cell: &TableCell) -> &str {
    cell.unit.as_deref().unwrap_or_default()
}

fn lower_bound(cell: &TableCell) -> &str {
    if cell.at_least { "yes" } else { "" }
}

fn sheet(table: &PageTable) -> String {
    let mut writer = ::csv::WriterBuilder::new()
        .terminator(::csv::Terminator::CRLF)
        .from_writer(Vec::new());
    let mut notes = Vec::new();
    for (name, note_of) in NOTES {
        for at in 0..table.columns.len() {
            if table.rows.iter().any(|row| !note_of(&row[at]).is_empty()) {
                notes.push((at, name, note_of));
            }
        }
    }
    let titles = table
        .columns
        .iter()
        .map(|column| escape_formula(heading(column)));
    let note_fields = notes.iter().map(|(at, name, _)| {
        let title = heading(&table.columns[*at]);
        escape_formula(&format!("{title}: {name}"))
    });
    let header: Vec<String> = titles.chain(note_fields).collect();
    let rows = table.rows.iter().map(|row| {
        let note_fields = notes
            .iter()
            .map(|(at, _, note_of)| escape_formula(note_of(&row[*at])));
        row.iter().map(csv_field).chain(note_fields).collect()
    });
    for record in std::iter::once(header).chain(rows) {
        writer
            .write_record(record)
            .expect("rows are whole, and memory takes them");
    }
    let bytes = writer.into_inner().expect("memory takes what is written");
    String::from_utf8(bytes).expect("text stays text")
}

fn heading(column: &TableColumn) -> &str {
    column.csv_title.as_ref().unwrap_or(&column.title)
}

fn csv_field(cell: &TableCell) -> String {
    match cell.value.filter(|value| value.is_finite()) {
        // Adding zero turns a negative zero into zero.
        Some(value) => (value + 0.0).to_string(),
        // A dash is only a visual placeholder.
        None if cell.text == "-" => String::new(),
        None => escape_formula(cell.csv_text.as_ref().unwrap_or(&cell.text)),
    }
}

fn escape_formula(text: &str) -> String {
    let starts_formula = |c: char| "=+-@＝＋－＠\t\r\n".contains(c);
    let is_formula = text.trim_start_matches(' ').starts_with(starts_formula);
    let prefix = if is_formula { "'" } else { "" };
    format!("{prefix}{}", plain(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sheet_keeps_the_words_that_programs_rely_on() {
        let column = TableColumn::words("holds").shown_as("survived");
        let mut table = PageTable::new("t", "", vec![column]);
        table.push(vec![TableCell::text("not judged").shown_as("unknown")]);
        assert_eq!(sheet(&table), "holds\r\nnot judged\r\n");
    }

    #[test]
    fn escape_formula_keeps_formulas_from_running() {
        let cases = [
            ("=cmd()", "'=cmd()"),
            ("  =cmd()", "'  =cmd()"),
            ("+1", "'+1"),
            ("-1", "'-1"),
            ("@SUM(A1)", "'@SUM(A1)"),
            ("＝cmd()", "'＝cmd()"),
            ("\t=cmd()", "'\u{fffd}=cmd()"),
            ("\r\n=cmd()", "'\u{fffd}\u{fffd}=cmd()"),
            ("a=b", "a=b"),
            ("shop/htz-cp/1", "shop/htz-cp/1"),
            ("", ""),
        ];
        for (text, guarded_text) in cases {
            assert_eq!(escape_formula(text), guarded_text, "{text:?}");
        }
    }

    #[test]
    fn sheet_has_units_after_all_other_columns() {
        let columns = ["item", "price", "date"].map(TableColumn::words);
        let mut table = PageTable::new("t", "", columns.to_vec());
        let price = |value: f64, unit: &'static str| {
            TableCell::figure(value, format!("{value:.2} {unit}")).in_unit(unit)
        };
        for (item, price) in [
            ("disks", price(41.6, "EUR")),
            ("traffic", price(-0.0, "USD")),
            ("rack", TableCell::unknown("unknown")),
            ("zones", TableCell::text("-")),
        ] {
            table.push(vec![TableCell::text(item), price, TableCell::text("2026")]);
        }
        let expected = "item,price,date,price: unit\r\ndisks,41.6,2026,EUR\r\n\
                        traffic,0,2026,USD\r\nrack,unknown,2026,\r\nzones,,2026,\r\n";
        assert_eq!(sheet(&table), expected);
    }

    #[test]
    fn sheet_says_which_values_are_lower_bounds() {
        let columns = ["month", "price"].map(TableColumn::words);
        let mut table = PageTable::new("t", "", columns.to_vec());
        for (month, unpriced) in [("normal", false), ("failover", true)] {
            let price = TableCell::figure(41.6, "41.60 EUR").in_unit("EUR");
            table.push(vec![TableCell::text(month), price.at_least_if(unpriced)]);
        }
        let expected = "month,price,price: unit,price: at least\r\nnormal,41.6,EUR,\r\n\
                        failover,41.6,EUR,yes\r\n";
        assert_eq!(sheet(&table), expected);
        assert_eq!(table.rows[1][1].text, "at least 41.60 EUR");
    }

    #[test]
    fn sheet_keeps_all_digits_and_doubles_quotes() {
        let mut table = PageTable::new(
            "t",
            "",
            vec![TableColumn::words("a,b"), TableColumn::figures("-v")],
        );
        table.push(vec![
            TableCell::text("say \"no\""),
            TableCell::figure(-0.1234567891, "−0.12"),
        ]);
        table.push(vec![
            TableCell::text("x"),
            TableCell::unknown("no price known"),
        ]);
        table.push(vec![
            TableCell::text("y"),
            TableCell::figure(f64::INFINITY, "never"),
        ]);
        let expected = "\"a,b\",'-v\r\n\"say \"\"no\"\"\",-0.1234567891\r\n\
                        x,no price known\r\ny,never\r\n";
        assert_eq!(sheet(&table), expected);
        let mut reader = ::csv::Reader::from_reader(expected.as_bytes());
        let back: Vec<::csv::StringRecord> = reader.records().map(Result::unwrap).collect();
        assert_eq!(&back[0][0], "say \"no\"");
    }
}
