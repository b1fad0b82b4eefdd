//! Pages and tables as text for a terminal, for any width.
//!
//! Widths are those of a terminal's cells, so letters of any script are aligned. Uses no colour, and
//! does not know whether there is a terminal: the caller gives the width.

mod layout;
mod screen;
mod wrap;

pub use layout::Width;
pub use screen::{SCREEN, SCREEN_LINES, fits_screen};
pub use wrap::wrapped;

use crate::page::{Page, PageBlock, PageSection, PageTable, TableCell};
use crate::summary::Summary;
use crate::text::plain_lines;
use layout::written;
use quorate_manifest::text::plain;
use std::fmt::Write as _;

/// Columns of a paragraph, at most: longer lines are hard to read.
const PARAGRAPH: usize = 100;

/// The indentation below a title.
const GAP: usize = 2;

/// The verdict, on one line for scripts, and the groups below it. Ends with a line break.
#[must_use]
pub fn summary(summary: &Summary, width: Width) -> String {
    let mut out = format!("{}\n", plain(&summary.verdict));
    for group in summary.groups.iter().filter(|group| !group.is_empty()) {
        out.push('\n');
        for block in group {
            match block {
                PageBlock::Text(text) => item(&mut out, text, width),
                PageBlock::Caution(text) => item(&mut out, &format!("! {text}"), width),
                PageBlock::Table(one) => out.push_str(&table(one, width)),
                other => blocks(&mut out, std::slice::from_ref(other), width),
            }
        }
    }
    out
}

/// A paragraph whose later lines are indented.
fn item(out: &mut String, text: &str, width: Width) {
    let mut lines = String::new();
    paragraph(&mut lines, GAP, text, width);
    out.push_str(lines.trim_start());
}

/// The verdict, and then all sections of a page and its inputs. Ends with a line break.
///
/// # Panics
/// If short names are not unique, or a row is incomplete.
#[must_use]
pub fn whole(verdict: &str, page: &Page, width: Width) -> String {
    page.assert_sound();
    let mut out = format!("{}\n", plain(verdict));
    paragraph(&mut out, 0, &page.subtitle, width);
    for one in &page.sections {
        out.push('\n');
        out.push_str(&section(one, width));
    }
    let made: Vec<String> = page
        .made_of
        .iter()
        .map(|(name, what)| format!("{name} {what}"))
        .collect();
    out.push('\n');
    let made = format!("quorate {} · {}", page.version, made.join(" · "));
    paragraph(&mut out, 0, &made, width);
    out
}

fn signed(section: &PageSection) -> String {
    match section.tone.sign() {
        "" => section.lead.clone(),
        sign => format!("{sign} {}", section.lead),
    }
}

/// A whole section with its tables; of charts the data. Ends with a line break.
#[must_use]
pub fn section(section: &PageSection, width: Width) -> String {
    let mut out = format!("{}\n", plain(&section.title));
    paragraph(&mut out, GAP, &signed(section), width);
    blocks(&mut out, &section.blocks, width);
    out
}

fn blocks(out: &mut String, all: &[PageBlock], width: Width) {
    for block in all {
        out.push('\n');
        match block {
            PageBlock::Heading(text) | PageBlock::Text(text) => paragraph(out, GAP, text, width),
            PageBlock::Caution(text) => paragraph(out, GAP, &format!("! {text}"), width),
            PageBlock::Code(text) => {
                for line in plain_lines(text).lines() {
                    let _ = writeln!(out, "    {line}");
                }
            }
            PageBlock::Table(table) => captioned(out, table, width),
            PageBlock::Chart(chart) => captioned(out, &chart.short_table(), width),
            PageBlock::Chain(links) => {
                for link in links {
                    paragraph(out, 2 * GAP, &link.line(), width);
                }
            }
            PageBlock::Details(name, inner) => {
                paragraph(out, GAP, name, width);
                blocks(out, inner, width);
            }
        }
    }
}

fn captioned(out: &mut String, table: &PageTable, width: Width) {
    paragraph(out, GAP, &table.caption, width);
    out.push_str(&written(table, width, GAP));
}

/// A table without its caption. Ends with a line break.
///
/// # Panics
/// If a row is incomplete.
#[must_use]
pub fn table(table: &PageTable, width: Width) -> String {
    written(table, width, 0)
}

/// A cell's text with the sign of its tone.
#[must_use]
pub fn cell_text(cell: &TableCell) -> String {
    let text = plain(&cell.text);
    match (cell.tone.sign(), text.as_str()) {
        ("", _) => text,
        (sign, "") => sign.to_owned(),
        (sign, text) => format!("{sign} {text}"),
    }
}

fn paragraph(out: &mut String, indent: usize, text: &str, width: Width) {
    if text.is_empty() {
        return;
    }
    let columns = width.columns().unwrap_or(PARAGRAPH).min(PARAGRAPH);
    for line in wrapped(&plain(text), columns.saturating_sub(indent)) {
        let _ = writeln!(out, "{:indent$}{line}", "");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::page::{TableColumn, Tone};

    #[test]
    fn summary_begins_with_its_verdict() {
        let caution = PageBlock::Caution("one two three".to_owned());
        let made = Summary {
            verdict: "It fails.".to_owned(),
            groups: vec![Vec::new(), vec![caution]],
        };
        let expected = "It fails.\n\n! one two\n  three\n";
        assert_eq!(summary(&made, Width::Columns(12)), expected);
    }

    #[test]
    fn section_has_every_block() {
        let mut one = PageTable::new("t", "A caption", vec![TableColumn::words("Where")]);
        one.push(vec![TableCell::text("Bonn")]);
        let inner = vec![PageBlock::Code("a\nb".to_owned())];
        let made = PageSection {
            tone: Tone::Bad,
            ..PageSection::new(
                "s",
                "Losses",
                "One is fatal.",
                vec![
                    PageBlock::Table(one),
                    PageBlock::Caution("old prices".to_owned()),
                    PageBlock::Details("Notes".to_owned(), inner),
                ],
            )
        };
        let expected = "Losses\n  ✗ One is fatal.\n\n  A caption\n  Where\n  ─────\n  Bonn\n\n  \
                        ! old prices\n\n  Notes\n\n    a\n    b\n";
        assert_eq!(section(&made, Width::Unlimited), expected);
    }
}
