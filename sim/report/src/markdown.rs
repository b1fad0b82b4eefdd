//! A report as Markdown, in GitHub's dialect: charts are tables of their data.
//!
//! Text from manifests cannot become markup: characters with a meaning are escaped.

use crate::page::{
    ChartDrawing, MapPlace, Page, PageBlock, PageChart, PageSection, PageTable, TableCell,
    TableColumn,
};
use crate::terminal::cell_text;
use crate::text::{plain, plain_lines};
use std::fmt::Write as _;

/// The whole report. Ends with a line break.
///
/// # Panics
/// If short names are not unique, or a row is incomplete.
#[must_use]
pub fn markdown(page: &Page) -> String {
    page.assert_sound();
    let mut out = format!("# {}\n", inline(&page.title));
    paragraph(&mut out, &page.subtitle);
    for one in &page.sections {
        section(&mut out, one);
    }
    out.push_str("\n## What this was made of\n\n");
    let _ = writeln!(out, "- quorate {}", inline(&page.version));
    for (name, what) in &page.made_of {
        let _ = writeln!(out, "- {}: {}", inline(name), inline(what));
    }
    out
}

fn section(out: &mut String, section: &PageSection) {
    let _ = writeln!(out, "\n## {}", inline(&section.title));
    paragraph(out, &section.lead);
    blocks(out, &section.blocks);
}

fn blocks(out: &mut String, all: &[PageBlock]) {
    for block in all {
        match block {
            PageBlock::Heading(text) => {
                let _ = writeln!(out, "\n### {}", inline(text));
            }
            PageBlock::Text(text) => paragraph(out, text),
            PageBlock::Caution(text) => {
                let _ = writeln!(out, "\n> **Caution:** {}", inline(text));
            }
            PageBlock::Code(text) => fenced(out, text),
            PageBlock::Table(one) => table(out, one),
            PageBlock::Chart(one) => chart(out, one),
            PageBlock::Details(name, inner) => {
                let _ = writeln!(out, "\n### {}", inline(name));
                blocks(out, inner);
            }
        }
    }
}

/// Code in a fence that is longer than any in it.
fn fenced(out: &mut String, text: &str) {
    let text = plain_lines(text);
    let mut fence = "```".to_owned();
    while text.contains(&fence) {
        fence.push('`');
    }
    let _ = writeln!(out, "\n{fence}\n{}\n{fence}", text.trim_end());
}

fn paragraph(out: &mut String, text: &str) {
    if !text.is_empty() {
        let _ = writeln!(out, "\n{}", inline(text));
    }
}

fn chart(out: &mut String, chart: &PageChart) {
    match &chart.drawing {
        ChartDrawing::Map(places) => {
            let _ = writeln!(out, "\n**{}**\n", inline(&chart.caption));
            for one in places {
                place(out, 0, one);
            }
        }
        _ => table(out, &chart.short_table()),
    }
}

fn place(out: &mut String, depth: usize, one: &MapPlace) {
    let indent = "  ".repeat(depth);
    let _ = write!(out, "{indent}- {} {}", inline(&one.kind), inline(&one.name));
    if !one.marks.is_empty() {
        let _ = write!(out, ": {}", inline(&one.marks.join(", ")));
    }
    out.push('\n');
    for inner in &one.within {
        place(out, depth + 1, inner);
    }
}

fn table(out: &mut String, table: &PageTable) {
    let _ = writeln!(out, "\n**{}**\n", inline(&table.caption));
    let row = |cells: Vec<String>| format!("| {} |\n", cells.join(" | "));
    let heads = table.columns.iter().map(|column| inline(&column.title));
    out.push_str(&row(heads.collect()));
    let rule = |column: &TableColumn| if column.numeric { "---:" } else { "---" }.to_owned();
    out.push_str(&row(table.columns.iter().map(rule).collect()));
    for cells in &table.rows {
        out.push_str(&row(cells
            .iter()
            .map(|cell: &TableCell| inline(&cell_text(cell)))
            .collect()));
    }
}

/// Text that stays text: nothing in it starts emphasis, code, a link with a title, a tag, an entity, a
/// column or, at its beginning, a heading, a quote, a list or a command of GitLab. It mentions nobody and
/// no issue.
fn inline(text: &str) -> String {
    let text = plain(text);
    let text = text.trim();
    let mut out = String::new();
    let letters: Vec<char> = text.chars().collect();
    let number = letters.iter().take_while(|c| c.is_ascii_digit()).count();
    for (at, c) in letters.iter().copied().enumerate() {
        let inside = |at: usize| letters.get(at).is_some_and(|c| c.is_alphanumeric());
        let means = match c {
            '\\' | '`' | '*' | '[' | ']' | '<' | '>' | '|' | '~' | '&' | '$' => true,
            '_' => at == 0 || !inside(at - 1) || !inside(at + 1),
            '#' | '+' | '-' | '=' | '/' => at == 0,
            '.' | ')' => {
                number > 0 && at == number && letters.get(at + 1).is_none_or(|c| *c == ' ')
            }
            _ => false,
        };
        if means {
            out.push('\\');
        }
        out.push(c);
        // GitHub and GitLab look for these after escapes are resolved. A word joiner is invisible.
        let number_follows = letters.get(at + 1).is_some_and(char::is_ascii_digit);
        let refers = (c == '@' && inside(at + 1)) || (matches!(c, '#' | '!') && number_follows);
        if refers && !is_in_url(&out) {
            out.push_str("&#8288;");
        }
    }
    out
}

/// Whether the last word is a URL. That stays a link: reports name their sources so.
fn is_in_url(text: &str) -> bool {
    let word = text.rsplit(' ').next().unwrap_or_default();
    word.starts_with("https://") || word.starts_with("http://")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn inline_escapes_markup() {
        let cases = [
            ("shop/htz-cp/1", "shop/htz-cp/1"),
            ("a_b_c", "a_b_c"),
            ("_a_", r"\_a\_"),
            ("a|b", r"a\|b"),
            ("a\\|b", r"a\\\|b"),
            ("<script>", r"\<script\>"),
            ("&lt;", r"\&lt;"),
            ("[a](https://b)", r"\[a\](https://b)"),
            ("/close", r"\/close"),
            ("https://b.test/@c#1", "https://b.test/@c#1"),
            (
                "by @team in #1, !2",
                "by @&#8288;team in #&#8288;1, !&#8288;2",
            ),
            ("# a", r"\# a"),
            ("- a", r"\- a"),
            ("1. a", r"1\. a"),
            ("12) a", r"12\) a"),
            ("1.5 ms", "1.5 ms"),
            ("0 of 3", "0 of 3"),
            ("`a` *b* ~c~", r"\`a\` \*b\* \~c\~"),
            ("a\nb", "a\u{fffd}b"),
            ("  a", "a"),
        ];
        for (text, expected) in cases {
            assert_eq!(inline(text), expected);
        }
    }

    #[test]
    fn table_escapes_column_separators() {
        let mut one = PageTable::new(
            "t",
            "c",
            vec![TableColumn::words("a"), TableColumn::figures("b")],
        );
        one.push(vec![
            TableCell::text("x | y\n| z"),
            TableCell::figure(1.0, "1"),
        ]);
        let mut out = String::new();
        table(&mut out, &one);
        let expected = "\n**c**\n\n| a | b |\n| --- | ---: |\n| x \\| y\u{fffd}\\| z | 1 |\n";
        assert_eq!(out, expected);
    }
}
