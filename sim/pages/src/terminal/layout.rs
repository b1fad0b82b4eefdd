//! Fits a table into a width. Cells wrap between words. If that is not enough, the last columns move to a line below
//! each row. If not even the first few columns fit, each row becomes a block.

use super::cell_text;
use super::wrap::{longest_word, wrapped};
use crate::page::PageTable;
use quorate_manifest::text::plain;
use std::fmt::Write as _;
use unicode_width::UnicodeWidthStr;

/// The space between two columns.
const GAP: usize = 2;

/// With fewer columns than this, blocks are easier to read.
const MIN_COLUMNS: usize = 3;

/// The indentation of the cells below a row.
const BELOW_INDENT: usize = 4;

/// The maximum width of a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Width {
    /// The number of columns of a terminal.
    Columns(usize),
    /// Every row is on one line, for output to a file or a program.
    Unlimited,
}

impl Width {
    /// Returns the number of columns, or `None` if the width is unlimited.
    #[must_use]
    pub fn columns(self) -> Option<usize> {
        match self {
            Self::Columns(columns) => Some(columns),
            Self::Unlimited => None,
        }
    }
}

/// The cells of a table as text, the headings first.
type TextRows = Vec<Vec<String>>;

/// Renders a table, indented by `indent` columns. The output ends with a line break.
pub(super) fn render_table(table: &PageTable, width: Width, indent: usize) -> String {
    let header = table.columns.iter().map(|column| plain(&column.title));
    let body = table
        .rows
        .iter()
        .map(|row| row.iter().map(cell_text).collect());
    let rows: TextRows = std::iter::once(header.collect()).chain(body).collect();
    let max_width = width
        .columns()
        .map(|columns| columns.saturating_sub(indent));
    let widths = fit_columns(table, &rows, max_width);
    let max_width = max_width.unwrap_or_default();
    match widths.or_else(|| first_columns(&rows, max_width)) {
        Some(widths) => in_columns(table, &rows, &widths, max_width, indent),
        None => in_blocks(&rows, max_width, indent),
    }
}

/// Returns the widths of the leading columns that fit without wrapping, or `None` if too few fit.
fn first_columns(rows: &TextRows, max_width: usize) -> Option<Vec<usize>> {
    let widest = |column: usize| rows.iter().map(|row| row[column].width()).max();
    let mut widths: Vec<usize> = (0..rows[0].len()).filter_map(widest).collect();
    while line_width(&widths) > max_width {
        widths.pop();
    }
    (widths.len() >= MIN_COLUMNS).then_some(widths)
}

/// Returns the column widths. If the natural widths do not fit, the widest columns shrink, at most to their longest
/// word. Returns `None` if even that does not fit.
fn fit_columns(table: &PageTable, rows: &TextRows, max_width: Option<usize>) -> Option<Vec<usize>> {
    let widest = |measure: &dyn Fn(&str) -> usize, column: usize| {
        let widths = rows.iter().map(|row| measure(&row[column]));
        widths.max().unwrap_or_default()
    };
    let natural = |column| widest(&|text| text.width(), column);
    let mut widths: Vec<usize> = (0..table.columns.len()).map(natural).collect();
    let Some(max_width) = max_width else {
        return Some(widths);
    };
    let min_width = |column: usize| {
        let body = &rows[1..];
        let numbers = body.iter().map(|row| row[column].width());
        let heading = longest_word(&rows[0][column]);
        if table.columns[column].numeric {
            numbers.max().unwrap_or_default().max(heading)
        } else {
            widest(&longest_word, column)
        }
    };
    let min_width: Vec<usize> = (0..widths.len()).map(min_width).collect();
    while line_width(&widths) > max_width {
        let can_shrink = |column: &usize| widths[*column] > min_width[*column];
        let widest = (0..widths.len()).filter(can_shrink);
        let column = widest.max_by_key(|column| widths[*column])?;
        widths[column] -= 1;
    }
    Some(widths)
}

fn line_width(widths: &[usize]) -> usize {
    let gaps = GAP * widths.len().saturating_sub(1);
    widths.iter().sum::<usize>() + gaps
}

/// Renders the columns that have an entry in `widths`, and the remaining cells below each row.
fn in_columns(
    table: &PageTable,
    rows: &TextRows,
    widths: &[usize],
    max_width: usize,
    indent: usize,
) -> String {
    let mut out = String::new();
    for (at, row) in rows.iter().enumerate() {
        let cells = row.iter().zip(widths);
        let cells: Vec<Vec<String>> = cells.map(|(text, width)| wrapped(text, *width)).collect();
        let height = cells.iter().map(Vec::len).max().unwrap_or_default();
        for at in 0..height {
            let mut line = " ".repeat(indent);
            for (column, lines) in cells.iter().enumerate() {
                let text = lines.get(at).map_or("", String::as_str);
                let pad = " ".repeat(widths[column].saturating_sub(text.width()));
                let _ = if table.columns[column].numeric {
                    write!(line, "{pad}{text}{:GAP$}", "")
                } else {
                    write!(line, "{text}{pad}{:GAP$}", "")
                };
            }
            let _ = writeln!(out, "{}", line.trim_end());
        }
        if at == 0 {
            let rules: Vec<String> = widths.iter().map(|width| "─".repeat(*width)).collect();
            let _ = writeln!(out, "{:indent$}{}", "", rules.join(&" ".repeat(GAP)));
            continue;
        }
        let remaining_cells = rows[0].iter().zip(row).skip(widths.len());
        for line in with_headings(remaining_cells, max_width.saturating_sub(BELOW_INDENT)) {
            let _ = writeln!(out, "{:indent$}{:BELOW_INDENT$}{line}", "", "");
        }
    }
    out
}

/// Formats the non-empty cells as `heading: text`. A cell wraps only if it does not fit on a line of its own.
fn with_headings<'a>(
    cells: impl Iterator<Item = (&'a String, &'a String)>,
    max_width: usize,
) -> Vec<String> {
    const SEPARATOR: &str = " · ";
    let mut lines: Vec<String> = Vec::new();
    for (heading, text) in cells.filter(|(_, text)| !text.is_empty()) {
        let cell = format!("{heading}: {text}");
        match lines.last_mut() {
            Some(line) if line.width() + SEPARATOR.width() + cell.width() <= max_width => {
                line.push_str(SEPARATOR);
                line.push_str(&cell);
            }
            Some(_) | None => lines.extend(wrapped(&cell, max_width)),
        }
    }
    lines
}

/// Renders each row as a block: the first cell, and below it a line for each other cell with its heading.
fn in_blocks(rows: &TextRows, max_width: usize, indent: usize) -> String {
    let mut out = String::new();
    let headings = &rows[0];
    let name_width = headings.iter().skip(1).map(|heading| heading.width());
    let name_width = name_width.max().unwrap_or_default();
    for (at, row) in rows[1..].iter().enumerate() {
        if at > 0 {
            out.push('\n');
        }
        for line in wrapped(&row[0], max_width) {
            let _ = writeln!(out, "{:indent$}{line}", "");
        }
        let cells = headings.iter().zip(row).skip(1);
        for (heading, text) in cells.filter(|(_, text)| !text.is_empty()) {
            let pad = " ".repeat(name_width - heading.width());
            let value = wrapped(text, max_width.saturating_sub(name_width + 2 * GAP));
            for (at, line) in value.iter().enumerate() {
                let _ = match at {
                    0 => writeln!(out, "{:indent$}  {heading}{pad}  {line}", ""),
                    _ => writeln!(out, "{:indent$}  {:name_width$}  {line}", "", ""),
                };
            }
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::page::{TableCell, TableColumn, Tone};

    fn two_columns(rows: &[[&str; 2]]) -> PageTable {
        let columns = ["Domain", "What happens"].map(TableColumn::words);
        let mut table = PageTable::new("t", "", columns.to_vec());
        for row in rows {
            table.push(row.map(TableCell::text).to_vec());
        }
        table
    }

    #[test]
    fn columns_are_aligned_in_any_script() {
        let columns = vec![TableColumn::words("Where"), TableColumn::figures("ms")];
        let mut one = PageTable::new("t", "", columns);
        one.push(vec![TableCell::text("東京"), TableCell::figure(1.0, "1")]);
        one.push(vec![
            TableCell::text("Bonn"),
            TableCell::figure(20.0, "20").toned(Tone::Warn),
        ]);
        let expected = "Where    ms\n─────  ────\n東京      1\nBonn   ! 20\n";
        assert_eq!(render_table(&one, Width::Columns(80), 0), expected);
    }

    #[test]
    fn narrow_columns_wrap_between_words() {
        let words = "all requests are answered by the load balancers that are left ".repeat(4);
        let table = two_columns(&[["provider-one/region-two", &words]]);
        for width in [40, 80, 120, 200] {
            let text = render_table(&table, Width::Columns(width), 2);
            assert!(text.lines().all(|line| line.width() <= width), "{text}");
            assert_eq!(text.matches("answered").count(), 4, "{text}");
            assert_eq!(text.matches("provider-one/region-two").count(), 1);
        }
        let one = render_table(&table, Width::Unlimited, 0);
        assert_eq!(one.lines().count(), 3, "heading, rule, row");
    }

    #[test]
    fn last_columns_move_below_their_row() {
        let head = ["#", "action", "resource", "reason", "undo", "takes"];
        let rows = [
            ["1", "create", "shop/a/1", "absent", "costly", "3s"],
            ["2", "init", "shop/a/1/etcd", "", "irreversible", "25s"],
        ];
        let table = PageTable::of_words(head, rows.map(|row| row.map(str::to_owned)));
        let expected = "\
#  action  resource
─  ──────  ─────────────
1  create  shop/a/1
    reason: absent
    undo: costly · takes: 3s
2  init    shop/a/1/etcd
    undo: irreversible
    takes: 25s
";
        assert_eq!(render_table(&table, Width::Columns(30), 0), expected);
    }

    #[test]
    fn columns_that_do_not_fit_become_blocks() {
        let long = "x".repeat(50);
        let table = two_columns(&[[&long, "goes on"], ["b", ""]]);
        let text = render_table(&table, Width::Columns(40), 0);
        assert_eq!(text, format!("{long}\n  What happens  goes on\n\nb\n"));
    }
}
