//! Tables of the page, which `sort.js` makes sortable.

use super::text::{linked, toned};
use crate::page::{PageTable, TableCell, Tone};
use maud::{Markup, html};
use quorate_manifest::text::plain;

/// Tables with at most this many rows are printed on one sheet.
const SHORT_TABLE_ROWS: usize = 14;

/// Tables with more columns than this use a dense layout.
const MAX_SPACIOUS_COLUMNS: usize = 7;

/// Texts with at most this many characters stay on one line.
const MAX_BRIEF_CHARS: usize = 12;

const MIN_SORTABLE_ROWS: usize = 3;

/// The CSS class for a long figure, such as three percentiles, or for words in place of a figure.
const WRAPPED_FIGURE: &str = "n wraps";

/// Renders a table with its caption. `id` must be unique on the page.
pub(super) fn table(table: &PageTable, id: &str) -> Markup {
    if let Some(words) = table.tone_words {
        return super::matrix::matrix(table, id, words);
    }
    let dense = table.columns.len() > MAX_SPACIOUS_COLUMNS;
    let is_sortable = table.rows.len() >= MIN_SORTABLE_ROWS;
    let length = if table.rows.len() <= SHORT_TABLE_ROWS {
        "short"
    } else {
        "long"
    };
    html! {
        div.wide role="group" tabindex="0" aria-labelledby=(id) {
            table.(length).dense[dense].stacked[table.is_stacked] data-sort[is_sortable] {
                caption { span id=(id) { (plain(&table.caption)) } }
                thead { tr {
                    @for column in &table.columns {
                        th scope="col" class=(class(column.numeric)) { (plain(&column.title)) }
                    }
                } }
                tbody { @for row in &table.rows { tr {
                    @for (at, (cell, column)) in row.iter().zip(&table.columns).enumerate() {
                        @let class = cell_class(cell, column.numeric);
                        @let text = render_cell(cell, class);
                        @if at == 0 {
                            th scope="row" class=(class) data-value=[value(cell)] { (text) }
                        } @else {
                            @let title = table.is_stacked.then(|| plain(&column.title));
                            td class=(class) data-value=[value(cell)] data-title=[title] { (text) }
                        }
                    }
                } } }
            }
        }
    }
}

/// The CSS class of a column: `n` for numbers, `w` for words.
fn class(numeric: bool) -> &'static str {
    if numeric { "n" } else { "w" }
}

/// The CSS class of a cell. Dates, figures and a word or two do not wrap. In a numeric column anything longer may wrap,
/// because wide tables would otherwise be cut off.
fn cell_class(cell: &TableCell, numeric: bool) -> &'static str {
    let is_short = cell.text.chars().count() <= MAX_BRIEF_CHARS;
    let is_prose = cell.value.is_none() && cell.text.contains(' ');
    match (numeric, is_short) {
        (true, true) if !is_prose => class(numeric),
        (true, _) => WRAPPED_FIGURE,
        (false, true) => "w brief",
        (false, false) => class(numeric),
    }
}

fn value(cell: &TableCell) -> Option<f64> {
    cell.value.filter(|value| value.is_finite())
}

fn render_cell(cell: &TableCell, class: &str) -> Markup {
    let text = match class {
        WRAPPED_FIGURE => with_no_break_spaces(&cell.text),
        _ => cell.text.clone(),
    };
    match cell.tone {
        Tone::Plain => linked(&text),
        tone => toned(&text, tone),
    }
}

/// Uses no-break spaces to keep a figure with its unit, and a slash with the preceding word.
fn with_no_break_spaces(text: &str) -> String {
    let mut words = text.split(' ');
    let mut result = words.next().unwrap_or_default().to_owned();
    for word in words {
        let is_joined = word == "/" || result.ends_with(|c: char| c.is_ascii_digit());
        result.push(if is_joined { '\u{a0}' } else { ' ' });
        result.push_str(word);
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_figures_break_between_values_only() {
        let shown = |cell: &TableCell| render_cell(cell, cell_class(cell, true)).into_string();
        let times = TableCell::figure(46.0, "46 s / 52 s / 1m42s");
        assert_eq!(shown(&times), "46\u{a0}s\u{a0}/ 52\u{a0}s\u{a0}/ 1m42s");
        let price = TableCell::figure(1_590.0, "at least 1590.00 EUR");
        assert_eq!(shown(&price), "at least 1590.00\u{a0}EUR");
        assert_eq!(shown(&TableCell::figure(46.0, "46 s")), "46 s");
        let path = "kubernetes.io/docs/concepts/leases";
        let broken = "kubernetes.io/<wbr>docs/<wbr>concepts/<wbr>leases";
        assert_eq!(linked(path).into_string(), broken);
    }

    #[test]
    fn tone_has_a_sign_and_a_word() {
        let lost = render_cell(&TableCell::text("lost").toned(Tone::Bad), "w").into_string();
        let expected = "<span class=\"tone bad\"><span class=\"sign\" aria-hidden=\"true\">✗</span>\
                        <span class=\"heard\">bad: </span>lost</span>";
        assert_eq!(lost, expected);
        let unknown = render_cell(&TableCell::unknown("unknown"), "w").into_string();
        assert_eq!(
            unknown.matches("unknown").count(),
            2,
            "class and text: {unknown}"
        );
    }
}
