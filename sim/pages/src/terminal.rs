//! Pages and tables as text for a terminal, for any width.
//!
//! Widths are measured in terminal cells, so text in any script is aligned. This module uses no colour, and does not
//! check whether the output is a terminal: the caller gives the width.

mod layout;
mod screen;
mod wrap;

pub use layout::Width;
pub use screen::{SCREEN, SCREEN_LINES, fits_screen};
pub use wrap::wrapped;

use crate::page::{Page, PageBlock, PageSection, PageTable, TableCell};
use crate::summary::Summary;
use crate::text::plain_lines;
use layout::render_table;
use quorate_manifest::text::plain;
use std::fmt::Write as _;

/// The maximum width of a paragraph, because longer lines are hard to read.
const MAX_PARAGRAPH_WIDTH: usize = 100;

/// The indentation below a title.
const INDENT: usize = 2;

/// Renders the verdict, on one line for scripts, and the groups below it. The output ends with a line break.
#[must_use]
pub fn summary(summary: &Summary, width: Width) -> String {
    let mut out = format!("{}\n", plain(&summary.verdict));
    for group in summary.groups.iter().filter(|group| !group.is_empty()) {
        out.push('\n');
        for block in group {
            match block {
                PageBlock::Text(text) => hanging_paragraph(&mut out, text, width),
                PageBlock::Caution(text) => {
                    hanging_paragraph(&mut out, &format!("! {text}"), width)
                }
                PageBlock::Table(one) => out.push_str(&table(one, width)),
                other => blocks(&mut out, std::slice::from_ref(other), width),
            }
        }
    }
    out
}

/// Writes a paragraph with a hanging indent.
fn hanging_paragraph(out: &mut String, text: &str, width: Width) {
    let mut lines = String::new();
    paragraph(&mut lines, INDENT, text, width);
    out.push_str(lines.trim_start());
}

/// Renders the verdict, all sections of a page, and its inputs. The output ends with a line break.
///
/// # Panics
/// If ids are not unique, or a row is incomplete.
#[must_use]
pub fn full_report(verdict: &str, page: &Page, width: Width) -> String {
    page.assert_valid();
    let mut out = format!("{}\n", plain(verdict));
    paragraph(&mut out, 0, &page.subtitle, width);
    for one in &page.sections {
        out.push('\n');
        out.push_str(&section(one, width));
    }
    let inputs: Vec<String> = page
        .inputs
        .iter()
        .map(|(name, value)| format!("{name} {value}"))
        .collect();
    out.push('\n');
    let inputs = format!("quorate {} · {}", page.version, inputs.join(" · "));
    paragraph(&mut out, 0, &inputs, width);
    out
}

fn lead_with_sign(section: &PageSection) -> String {
    match section.tone.sign() {
        "" => section.lead.clone(),
        sign => format!("{sign} {}", section.lead),
    }
}

/// Renders a section with its tables, and with the data of its charts. The output ends with a line break.
#[must_use]
pub fn section(section: &PageSection, width: Width) -> String {
    let mut out = format!("{}\n", plain(&section.title));
    paragraph(&mut out, INDENT, &lead_with_sign(section), width);
    blocks(&mut out, &section.blocks, width);
    out
}

fn blocks(out: &mut String, content: &[PageBlock], width: Width) {
    for block in content {
        out.push('\n');
        match block {
            PageBlock::Heading(text) | PageBlock::Text(text) => paragraph(out, INDENT, text, width),
            PageBlock::Caution(text) => paragraph(out, INDENT, &format!("! {text}"), width),
            PageBlock::Code(text) => {
                for line in plain_lines(text).lines() {
                    let _ = writeln!(out, "    {line}");
                }
            }
            PageBlock::Table(table) => captioned(out, table, width),
            PageBlock::Chart(chart) => captioned(out, &chart.short_table(), width),
            PageBlock::Chain(links) => {
                for link in links {
                    paragraph(out, 2 * INDENT, &link.line(), width);
                }
            }
            PageBlock::Details(name, inner) => {
                paragraph(out, INDENT, name, width);
                blocks(out, inner, width);
            }
        }
    }
}

fn captioned(out: &mut String, table: &PageTable, width: Width) {
    paragraph(out, INDENT, &table.caption, width);
    out.push_str(&render_table(table, width, INDENT));
}

/// Renders a table without its caption. The output ends with a line break.
///
/// # Panics
/// If a row is incomplete.
#[must_use]
pub fn table(table: &PageTable, width: Width) -> String {
    render_table(table, width, 0)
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
    let columns = width
        .columns()
        .unwrap_or(MAX_PARAGRAPH_WIDTH)
        .min(MAX_PARAGRAPH_WIDTH);
    for line in wrapped(&plain(text), columns.saturating_sub(indent)) {
        let _ = writeln!(out, "{:indent$}{line}", "");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::page::{TableColumn, Tone};

    #[test]
    fn summary_starts_with_its_verdict() {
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
