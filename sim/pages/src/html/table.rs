//! Tables of the page, which `sort.js` makes sortable.

use super::text::{linked, toned};
use crate::page::{PageTable, TableCell, Tone};
use maud::{Markup, html};
use quorate_manifest::text::plain;

/// Tables of so many rows are kept on one sheet of paper.
const SHORT: usize = 14;

/// Tables with more columns are set closer.
const ROOMY: usize = 7;

/// Texts of so many letters stay on one line.
const BRIEF: usize = 12;

/// Tables with fewer rows are not sorted.
const SORTED: usize = 3;

/// A long figure, such as three percentiles, or words instead of a figure.
const WRAPPED_FIGURE: &str = "n wraps";

/// A table with its caption. `id` is unique on the page.
pub(super) fn table(table: &PageTable, id: &str) -> Markup {
    if let Some(words) = table.tone_words {
        return super::matrix::matrix(table, id, words);
    }
    let dense = table.columns.len() > ROOMY;
    let sorted = table.rows.len() >= SORTED;
    let length = if table.rows.len() <= SHORT {
        "short"
    } else {
        "long"
    };
    html! {
        div.wide role="group" tabindex="0" aria-labelledby=(id) {
            table.(length).dense[dense].stacked[table.is_stacked] data-sort[sorted] {
                caption { span id=(id) { (plain(&table.caption)) } }
                thead { tr {
                    @for column in &table.columns {
                        th scope="col" class=(class(column.numeric)) { (plain(&column.title)) }
                    }
                } }
                tbody { @for row in &table.rows { tr {
                    @for (at, (cell, column)) in row.iter().zip(&table.columns).enumerate() {
                        @let class = cell_class(cell, column.numeric);
                        @let text = shown(cell, class);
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

fn class(numeric: bool) -> &'static str {
    if numeric { "n" } else { "w" }
}

/// Dates, figures and a word or two are not broken. In a column of figures all that is longer may be:
/// otherwise wide tables would be cut off.
fn cell_class(cell: &TableCell, numeric: bool) -> &'static str {
    let brief = cell.text.chars().count() <= BRIEF;
    let words = cell.value.is_none() && cell.text.contains(' ');
    match (numeric, brief) {
        (true, true) if !words => class(numeric),
        (true, _) => WRAPPED_FIGURE,
        (false, true) => "w brief",
        (false, false) => class(numeric),
    }
}

fn value(cell: &TableCell) -> Option<f64> {
    cell.value.filter(|value| value.is_finite())
}

fn shown(cell: &TableCell, class: &str) -> Markup {
    let text = match class {
        WRAPPED_FIGURE => with_units_kept(&cell.text),
        _ => cell.text.clone(),
    };
    match cell.tone {
        Tone::Plain => linked(&text),
        tone => toned(&text, tone),
    }
}

/// A figure stays with its unit, and a slash with what is before it.
fn with_units_kept(text: &str) -> String {
    let mut words = text.split(' ');
    let mut kept = words.next().unwrap_or_default().to_owned();
    for word in words {
        let joined = word == "/" || kept.ends_with(|c: char| c.is_ascii_digit());
        kept.push(if joined { '\u{a0}' } else { ' ' });
        kept.push_str(word);
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_figures_break_between_values_only() {
        let shown = |cell: &TableCell| shown(cell, cell_class(cell, true)).into_string();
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
        let lost = shown(&TableCell::text("lost").toned(Tone::Bad), "w").into_string();
        let expected = "<span class=\"tone bad\"><span class=\"sign\" aria-hidden=\"true\">✗</span>\
                        <span class=\"heard\">bad: </span>lost</span>";
        assert_eq!(lost, expected);
        let unknown = shown(&TableCell::unknown("unknown"), "w").into_string();
        assert_eq!(
            unknown.matches("unknown").count(),
            2,
            "class and text: {unknown}"
        );
    }
}
