//! The opening of a page, and the compact view of tables.

use crate::{attribute, hostile, page_with, sample};
use quorate_pages::{PageTable, Tone, html, html_with_opening, markdown};

fn page(text: fn(&str) -> String) -> String {
    html_with_opening(&sample::page(), &sample::opening(text))
}

#[test]
fn picture_stands_at_the_first_shown_second_of_the_first_run() {
    let html = page(str::to_owned);
    for element in [
        r#"<li class="chip pod lost" data-when="0:1:61">web <i>lost</i>"#,
        r#"<li class="chip pod waits" data-when="0:30:40">web <i>starts</i>"#,
        r#"<li class="chip pod moved" data-when="0:40:61" hidden>web <i>new</i>"#,
        r#"<li class="chip pod works" data-when="0:0:1 1" hidden>web</li>"#,
        r#"<div class="box" data-when="0 1"><b>w-aws/1</b>"#,
        r#"<div class="box" data-when="0:20:30" hidden><b>Pods without a node</b>"#,
        r#"<dd class="lost" data-steps="0: 1:0 40:95 45:100">0%</dd>"#,
    ] {
        assert!(html.contains(element), "{element}");
    }
    let order = [
        "id=\"answer\"",
        "id=\"picture\"",
        "<b>lb-htz/1",
        "<b>cp-htz/1",
        "<b>w-htz/1",
        "id=\"glance\"",
    ];
    assert!(order.map(|it| html.find(it).expect(it)).is_sorted());
    assert!(!html.contains("style=") && !html.contains("src="));
}

#[test]
fn opening_escapes_hostile_names() {
    let spoiled = page(|text| format!("{}{text}", hostile::NAME));
    let own = page(str::to_owned);
    for tag in [
        "<script", "</script", "</style", "<svg", "<li", "<option", "<a ",
    ] {
        assert_eq!(
            own.matches(tag).count(),
            spoiled.matches(tag).count(),
            "{tag}"
        );
    }
    assert!(!spoiled.contains(['\u{1b}', '\u{202e}']));
    assert_eq!(
        attribute(&own, "data-when"),
        attribute(&spoiled, "data-when")
    );
}

#[test]
fn table_with_words_for_tones_folds_its_texts_on_a_web_page_only() {
    let row = ["aws", "2 of 3", "not known", "<wait>"].map(str::to_owned);
    let mut table = PageTable::of_words(["lost", "etcd", "API", "act"], [row]);
    (table.rows[0][1].tone, table.rows[0][2].tone) = (Tone::Warn, Tone::Unknown);
    let whole = page_with(vec![table.clone()]);
    table.tone_words = Some(["works", "reduced", "down"]);
    let brief = page_with(vec![table]);
    assert_eq!(markdown(&whole), markdown(&brief));
    let html = html(&brief);
    assert_eq!(html.matches("<td>").count(), 2);
    for part in [
        "reduced</span></td>",
        "unknown</span></td>",
        "<dd>2 of 3</dd>",
        "<dd>&lt;wait&gt;</dd>",
    ] {
        assert!(html.contains(part), "{part}");
    }
}
