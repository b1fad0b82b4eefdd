//! A compact view of a table of long texts: each cell has a sign and a word, and each row expands to its full texts.

use super::text::{linked, toned};
use crate::page::{PageTable, TableCell, Tone};
use maud::{Markup, html};
use quorate_manifest::text::plain;

/// Renders the compact view. `words` are the labels for the tones good, warning and bad. Columns without any tone
/// appear only in the expanded rows.
pub(super) fn matrix(table: &PageTable, id: &str, words: [&str; 3]) -> Markup {
    let has_tone = |at: &usize| table.rows.iter().any(|row| row[*at].tone != Tone::Plain);
    let toned_columns: Vec<usize> = (1..table.columns.len()).filter(has_tone).collect();
    html! {
        div.wide role="group" tabindex="0" aria-labelledby=(id) {
            table.matrix {
                caption { span id=(id) { (plain(&table.caption)) ". Open a row for its details." } }
                thead { tr {
                    @for at in [0].iter().chain(&toned_columns) {
                        th scope="col" { (plain(&table.columns[*at].title)) }
                    }
                } }
                tbody { @for row in &table.rows { tr {
                    th scope="row" { (row_details(table, row)) }
                    @for at in &toned_columns { td { (short_cell(&row[*at], words)) } }
                } } }
            }
        }
    }
}

fn short_cell(cell: &TableCell, [good, warn, bad]: [&str; 3]) -> Markup {
    match cell.tone {
        Tone::Plain => linked(&cell.text),
        Tone::Good => toned(good, cell.tone),
        Tone::Warn => toned(warn, cell.tone),
        Tone::Bad => toned(bad, cell.tone),
        Tone::Unknown => toned(cell.tone.word(), cell.tone),
    }
}

fn row_details(table: &PageTable, row: &[TableCell]) -> Markup {
    html! {
        details {
            summary { (linked(&row[0].text)) }
            dl {
                @for (column, cell) in table.columns.iter().zip(row).skip(1) {
                    dt { (plain(&column.title)) } dd { (linked(&cell.text)) }
                }
            }
        }
    }
}
