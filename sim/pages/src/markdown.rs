//! Renders a report as GitHub Flavored Markdown. Charts become tables of their data.
//!
//! Special characters are escaped, so text from manifests cannot become markup.

use crate::page::{
    ChartDrawing, MapDomain, Page, PageBlock, PageChart, PageSection, PageTable, TableCell,
    TableColumn,
};
use crate::terminal::cell_text;
use crate::text::plain_lines;
use quorate_manifest::text::plain;
use std::fmt::Write as _;

/// Renders the whole report. The output ends with a line break.
///
/// # Panics
/// If ids are not unique, or a row is incomplete.
#[must_use]
pub fn markdown(page: &Page) -> String {
    page.assert_valid();
    let mut out = format!("# {}\n", escape(&page.title));
    paragraph(&mut out, &page.subtitle);
    for one in &page.sections {
        section(&mut out, one);
    }
    out.push_str("\n## Inputs\n\n");
    let _ = writeln!(out, "- quorate {}", escape(&page.version));
    for (name, value) in &page.inputs {
        let _ = writeln!(out, "- {}: {}", escape(name), escape(value));
    }
    out
}

/// Renders a pull request comment: the headline on one line, and then the blocks, with details collapsed. The output
/// ends with a line break.
#[must_use]
pub fn markdown_comment(headline: &str, content: &[PageBlock]) -> String {
    let mut out = format!("**{}**\n", escape(headline));
    for block in content {
        if let PageBlock::Details(name, inner) = block {
            // The name is inside an HTML tag, where Markdown's backslash escapes do not work, so it is escaped as HTML.
            // Invisible word joiners keep it from mentioning a user or referencing an issue.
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
    let _ = writeln!(out, "\n## {}", escape(&section.title));
    paragraph(out, &section.lead);
    blocks(out, &section.blocks);
}

fn blocks(out: &mut String, content: &[PageBlock]) {
    for block in content {
        match block {
            PageBlock::Heading(text) => {
                let _ = writeln!(out, "\n### {}", escape(text));
            }
            PageBlock::Text(text) => paragraph(out, text),
            PageBlock::Caution(text) => {
                let _ = writeln!(out, "\n> **Caution:** {}", escape(text));
            }
            PageBlock::Code(text) => fenced(out, text),
            PageBlock::Table(one) => table(out, one),
            PageBlock::Chart(one) => chart(out, one),
            PageBlock::Chain(links) => {
                out.push('\n');
                for link in links {
                    let _ = writeln!(out, "- {}", escape(&link.line()));
                }
            }
            PageBlock::Details(name, inner) => {
                let _ = writeln!(out, "\n### {}", escape(name));
                blocks(out, inner);
            }
        }
    }
}

/// Writes a code block whose fence is longer than any run of backticks in `text`.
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
        let _ = writeln!(out, "\n{}", escape(text));
    }
}

fn chart(out: &mut String, chart: &PageChart) {
    match &chart.drawing {
        ChartDrawing::Map(places) => {
            let _ = writeln!(out, "\n**{}**\n", escape(&chart.caption));
            for one in places {
                write_domain(out, 0, one);
            }
        }
        _ => table(out, &chart.short_table()),
    }
}

fn write_domain(out: &mut String, depth: usize, domain: &MapDomain) {
    let indent = "  ".repeat(depth);
    let _ = write!(
        out,
        "{indent}- {} {}",
        escape(&domain.kind),
        escape(&domain.name)
    );
    if !domain.marks.is_empty() {
        let _ = write!(out, ": {}", escape(&domain.marks.join(", ")));
    }
    out.push('\n');
    for child in &domain.children {
        write_domain(out, depth + 1, child);
    }
}

fn table(out: &mut String, table: &PageTable) {
    if !table.caption.is_empty() {
        let _ = writeln!(out, "\n**{}**", escape(&table.caption));
    }
    out.push('\n');
    let row = |cells: Vec<String>| format!("| {} |\n", cells.join(" | "));
    let titles = table.columns.iter().map(|column| escape(&column.title));
    out.push_str(&row(titles.collect()));
    let rule = |column: &TableColumn| if column.numeric { "---:" } else { "---" }.to_owned();
    out.push_str(&row(table.columns.iter().map(rule).collect()));
    for cells in &table.rows {
        out.push_str(&row(cells
            .iter()
            .map(|cell: &TableCell| escape(&cell_text(cell)))
            .collect()));
    }
}

/// Escapes text so that it cannot start emphasis, a titled link, a tag, an entity or a table column, nor, at the start
/// of a line, a heading, a quote, a list or a GitLab command. The result mentions no user and references no issue. Only
/// simple words in backticks become code.
fn escape(text: &str) -> String {
    let text = plain(text);
    let text = text.trim();
    let mut out = String::new();
    let letters: Vec<char> = text.chars().collect();
    let leading_digits = letters.iter().take_while(|c| c.is_ascii_digit()).count();
    let mut code_end = 0;
    for (at, c) in letters.iter().copied().enumerate() {
        if at >= code_end && (at == 0 || matches!(letters[at - 1], ' ' | '(')) {
            code_end = at + code_length(&letters[at..]);
        }
        if at < code_end {
            out.push(c);
            continue;
        }
        let is_alphanumeric_at = |at: usize| letters.get(at).is_some_and(|c| c.is_alphanumeric());
        let is_special = match c {
            '\\' | '`' | '*' | '[' | ']' | '<' | '>' | '|' | '~' | '&' | '$' => true,
            '_' => at == 0 || !is_alphanumeric_at(at - 1) || !is_alphanumeric_at(at + 1),
            '#' | '+' | '-' | '=' | '/' => at == 0,
            '.' | ')' => {
                leading_digits > 0
                    && at == leading_digits
                    && letters.get(at + 1).is_none_or(|c| *c == ' ')
            }
            _ => false,
        };
        if is_special {
            out.push('\\');
        }
        out.push(c);
        // GitHub and GitLab detect references after resolving escapes, so insert an invisible word joiner.
        let number_follows = letters.get(at + 1).is_some_and(char::is_ascii_digit);
        let is_reference =
            (c == '@' && is_alphanumeric_at(at + 1)) || (matches!(c, '#' | '!') && number_follows);
        if is_reference && !is_in_url(&out) {
            out.push_str("&#8288;");
        }
    }
    out
}

/// Returns the length of the code span at the start of `letters`, including its backticks, or 0 if there is none.
/// Accepts only characters that would also be harmless outside code.
fn code_length(letters: &[char]) -> usize {
    let ['`', rest @ ..] = letters else { return 0 };
    let is_simple = |c: &&char| c.is_ascii_alphanumeric() || " -_./:=,%".contains(**c);
    let length = rest.iter().take_while(is_simple).count();
    match rest.get(length) {
        Some('`') if length > 0 => length + 2,
        _ => 0,
    }
}

/// Whether the last word is a URL. URLs must remain links, because reports cite their sources with them.
fn is_in_url(text: &str) -> bool {
    let word = text.rsplit(' ').next().unwrap_or_default();
    word.starts_with("https://") || word.starts_with("http://")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escape_neutralizes_markup() {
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
            assert_eq!(escape(text), expected);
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
