//! A hand-written report in every output format, both unchanged and with hostile names.

mod hostile;
mod opening;
mod sample;

use quorate_pages::{
    self as page, Page, PageBlock, PageSection, PageTable, TableCell, TableColumn,
};
use std::collections::BTreeSet;

const NARROW: page::terminal::Width = page::terminal::Width::Columns(100);

/// The page without its style sheet and script, which change more often.
fn body(html: &str) -> String {
    let cut = |text: &str, from: &str, to: &str| {
        let (before, rest) = text.split_once(from).expect("the page has it");
        let (_, after) = rest.split_once(to).expect("and it ends");
        format!("{before}{from}…{to}{after}")
    };
    let html = cut(html, "<style>", "</style>");
    let html = cut(&html, "<script>", "</script>");
    let html = cut(&html, "Content-Security-Policy\" content=\"", "\"");
    html.replace("><", ">\n<")
}

fn attribute(html: &str, name: &str) -> Vec<String> {
    let prefix = format!(" {name}=\"");
    let after = html.split(prefix.as_str()).skip(1);
    after
        .map(|rest| rest[..rest.find('"').unwrap()].to_owned())
        .collect()
}

#[test]
fn html_of_a_report() {
    insta::assert_snapshot!("html", body(&page::html(&sample::page())));
}

#[test]
fn markdown_of_a_report() {
    insta::assert_snapshot!("markdown", page::markdown(&sample::page()));
}

#[test]
fn csv_of_a_report() {
    let files = page::csv(&sample::page());
    let all: Vec<String> = files
        .iter()
        .map(|(name, text)| format!("== {name}\n{text}"))
        .collect();
    insta::assert_snapshot!("csv", all.join("\n").replace("\r\n", "\n"));
}

#[test]
fn terminal_text_of_a_report() {
    let page = sample::page();
    let text = page::terminal::full_report("It works.", &page, NARROW);
    insta::assert_snapshot!("sections", text);
    for line in text.lines() {
        assert!(line.chars().count() <= 100, "{line}");
    }
}

#[test]
fn html_escapes_hostile_names() {
    let (own, spoiled) = (page::html(&sample::page()), page::html(&hostile::page()));
    for tag in [
        "<script", "</script", "</style", "<svg", "<table", "<li", "<td",
    ] {
        let count = |html: &str| html.matches(tag).count();
        assert_eq!(count(&own), count(&spoiled), "{tag}");
    }
    assert!(spoiled.contains("&lt;script&gt;alert(1)"));
    assert!(!spoiled.contains(['\u{0}', '\u{1b}', '\u{202e}']));
    let links = attribute(&spoiled, "href");
    assert!(
        links
            .iter()
            .all(|to| to.starts_with('#') || to.starts_with("https://"))
    );
}

#[test]
fn other_forms_escape_hostile_names() {
    let hostile = hostile::page();
    let markdown = page::markdown(&hostile);
    // Inside a code block, only a fence is special.
    let mut fenced = false;
    let prose = |line: &&str| {
        let fence = line.starts_with("```");
        fenced ^= fence;
        !fenced && !fence
    };
    let prose: String = markdown.lines().filter(prose).collect();
    for meant in ["<script", "]("] {
        let escaped = format!("\\{meant}");
        let found = prose.matches(meant).count();
        assert!(found > 0);
        assert_eq!(found, prose.matches(&escaped).count(), "{meant}");
    }
    let terminal = format!(
        "{}{markdown}",
        page::terminal::full_report(&hostile.title, &hostile, NARROW)
    );
    assert!(!terminal.contains(['\u{0}', '\u{1b}', '\u{202e}']));
    for (name, text) in page::csv(&hostile) {
        let mut reader = csv::ReaderBuilder::new()
            .has_headers(false)
            .from_reader(text.as_bytes());
        for record in reader.records() {
            let record = record.expect("as many fields in every record");
            let bad = |field: &str| field.starts_with(['=', '+', '@', '\t', '\r', '\n']);
            assert!(!record.iter().any(bad), "{name}: {record:?}");
        }
    }
}

#[test]
fn html_loads_nothing() {
    let html = page::html(&sample::page());
    for loading in [
        "src=", "@import", "http:", "url(", "<link", "<img", "<iframe", "onclick", "style=",
    ] {
        assert!(!html.contains(loading), "{loading}");
    }
}

#[test]
fn html_ids_are_unique_and_references_exist() {
    let html = page::html(&sample::page());
    let ids = attribute(&html, "id");
    let unique: BTreeSet<&String> = ids.iter().collect();
    assert_eq!(ids.len(), unique.len(), "{ids:?}");
    let labels = attribute(&html, "aria-labelledby");
    let links = attribute(&html, "href");
    let anchors = links.iter().filter_map(|link| link.strip_prefix('#'));
    let all: Vec<&str> = labels
        .iter()
        .flat_map(|all| all.split(' '))
        .chain(anchors)
        .collect();
    assert!(all.len() > 40, "{}", all.len());
    for id in all {
        assert!(unique.contains(&id.to_owned()), "{id}");
    }
}

#[test]
fn html_charts_have_a_description_and_data() {
    let html = page::html(&sample::page());
    let count = |text: &str| html.matches(text).count();
    assert_eq!(count("<svg"), 7);
    assert_eq!(count("<svg"), count("</desc>"));
    assert_eq!(count("<figure"), count("<summary>Data"));
    assert_eq!(count("<table"), count("<caption>"));
}

fn page_with(tables: Vec<PageTable>) -> Page {
    Page {
        sections: vec![PageSection::new(
            "one",
            "One",
            "",
            tables.into_iter().map(PageBlock::Table).collect(),
        )],
        ..sample::page()
    }
}

#[test]
fn empty_report_has_every_form() {
    let page = Page {
        sections: Vec::new(),
        ..sample::page()
    };
    assert!(page::html(&page).contains("At a glance"));
    assert!(page::markdown(&page).starts_with("# shop\n"));
    assert!(page::csv(&page).is_empty());
    assert!(page::terminal::full_report(&page.title, &page, NARROW).starts_with("shop\n"));
}

#[test]
#[should_panic(expected = "the table name t is unique")]
fn tables_with_the_same_name_panic() {
    let table = || PageTable::new("t", "", vec![TableColumn::words("a")]);
    let _ = page::csv(&page_with(vec![table(), table()]));
}

#[test]
#[should_panic(expected = "a row of t has a cell for each column")]
fn incomplete_row_panics() {
    let mut table = PageTable::new("t", "", vec![TableColumn::words("a")]);
    table
        .rows
        .push(vec![TableCell::text("a"), TableCell::text("b")]);
    let _ = page::html(&page_with(vec![table]));
}
