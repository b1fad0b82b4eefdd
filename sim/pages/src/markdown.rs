//! A report as Markdown, in GitHub's dialect: charts are tables of their data.
//!
//! Text from manifests cannot become markup: characters with a meaning are escaped.

use crate::page::{
    ChartDrawing, MapPlace, Page, PageBlock, PageChart, PageSection, PageTable, TableCell,
    TableColumn,
};
use crate::terminal::cell_text;
use crate::text::plain_lines;
use quorate_manifest::text::plain;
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
    out.push_str("\n## Inputs\n\n");
    let _ = writeln!(out, "- quorate {}", inline(&page.version));
    for (name, what) in &page.made_of {
        let _ = writeln!(out, "- {}: {}", inline(name), inline(what));
    }
    out
}

/// A comment for a pull request: the headline on one line, and then the blocks, with details folded.
/// Ends with a line break.
#[must_use]
pub fn markdown_comment(headline: &str, all: &[PageBlock]) -> String {
    let mut out = format!("**{}**\n", inline(headline));
    for block in all {
        if let PageBlock::Details(name, inner) = block {
            // The name is HTML, in which only entities escape. It must mention nobody, either.
            let name = maud::html! { (plain(name)) }.into_string();
            let name = name.replace('#', "#&#8288;").replace('@', "@&#8288;");
            let name = name.replace('!', "!&#8288;");
            let _ = writeln!(out, "\n<details><summary>{name}</summary>");
            blocks(&mut out, inner);
            out.push_str("\n</details>\n");
        } else {
            blocks(&mut out, std::slice::from_ref(block));
        }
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
            PageBlock::Chain(links) => {
                out.push('\n');
                for link in links {
                    let _ = writeln!(out, "- {}", inline(&link.line()));
                }
            }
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
    if !table.caption.is_empty() {
        let _ = writeln!(out, "\n**{}**", inline(&table.caption));
    }
    out.push('\n');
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

/// Text that stays text: nothing in it starts emphasis, a link with a title, a tag, an entity, a
/// column or, at its beginning, a heading, a quote, a list or a command of GitLab. It mentions nobody and
/// no issue. Only simple words in backticks become code.
fn inline(text: &str) -> String {
    let text = plain(text);
    let text = text.trim();
    let mut out = String::new();
    let letters: Vec<char> = text.chars().collect();
    let number = letters.iter().take_while(|c| c.is_ascii_digit()).count();
    let mut code_end = 0;
    for (at, c) in letters.iter().copied().enumerate() {
        if at >= code_end && (at == 0 || matches!(letters[at - 1], ' ' | '(')) {
            code_end = at + code_length(&letters[at..]);
        }
        if at < code_end {
            out.push(c);
            continue;
        }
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

/// The length of the code at the beginning, with its backticks; 0 if there is none. Its characters would be
/// harmless outside of code, too.
fn code_length(letters: &[char]) -> usize {
    let ['`', rest @ ..] = letters else { return 0 };
    let is_simple = |c: &&char| c.is_ascii_alphanumeric() || " -_./:=,%".contains(**c);
    let length = rest.iter().take_while(is_simple).count();
    match rest.get(length) {
        Some('`') if length > 0 => length + 2,
        _ => 0,
    }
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
            ("`a` *b* ~c~", r"`a` \*b\* \~c\~"),
            ("`<a>` ``` `b", r"\`\<a\>\` \`\`\` \`b"),
            ("a\nb", "a\u{fffd}b"),
            ("  a", "a"),
        ];
        for (text, expected) in cases {
            assert_eq!(inline(text), expected);
        }
    }

    #[test]
    fn comment_folds_its_details() {
        assert_eq!(markdown_comment("Fine.", &[]), "**Fine.**\n");
        let table = PageBlock::Table(PageTable::of_words(["a"], [["b".to_owned()]]));
        let details = PageBlock::Details("<i> @x".to_owned(), vec![table]);
        let expected = "**No.**\n\n<details><summary>&lt;i&gt; @&#8288;x</summary>\n\n\
                        | a |\n| --- |\n| b |\n\n</details>\n";
        assert_eq!(markdown_comment("No.", &[details]), expected);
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
