//! A self-contained HTML page. It loads nothing, is complete without its script, and is readable in light and dark
//! mode, in print, by keyboard and with a screen reader.
//!
//! All text goes through `maud`, which escapes it. Only our own style sheet and script are written unescaped. The
//! page's Content Security Policy allows these two by their hashes, and nothing else.

mod answer;
mod chain;
mod cluster;
mod figure;
mod map;
mod matrix;
mod player;
mod success;
mod table;
mod text;

use crate::opening::PageOpening;
use crate::page::{Page, PageBlock, PageSection, Tone};
use crate::text::plain_lines;
use maud::{DOCTYPE, Markup, PreEscaped, html};
use quorate_manifest::text::plain;

const STYLE: &str = concat!(
    include_str!("html/page.css"),
    include_str!("html/opening.css")
);
const SCRIPT: &str = concat!(include_str!("html/sort.js"), include_str!("html/player.js"));

/// The hashes of `STYLE` and `SCRIPT`. A test checks them, so that the build needs no hash function.
const STYLE_SHA256: &str = "1/vQa2cl/rPTMNTBw1fAPvwDEDpaV6yGmrqX3PwHFPA=";
const SCRIPT_SHA256: &str = "NKJErkiEKb/Yl7F2WToUig8wovniDgHGba6E4WKTOgU=";

/// Renders the page as an HTML document.
///
/// # Panics
/// If ids are not unique, or a row is incomplete.
#[must_use]
pub fn html(page: &Page) -> String {
    document(page, None, true)
}

/// Like [`html()`], but without the "At a glance" list, for a page whose first section is a summary.
///
/// # Panics
/// If ids are not unique, or a row is incomplete.
#[must_use]
pub fn html_without_glance(page: &Page) -> String {
    document(page, None, false)
}

/// Like [`html()`], but starts with a summary and a picture of the cluster.
///
/// # Panics
/// If ids are not unique, or a row is incomplete.
#[must_use]
pub fn html_with_opening(page: &Page, opening: &PageOpening) -> String {
    document(page, Some(opening), true)
}

fn document(page: &Page, opening: Option<&PageOpening>, has_glance: bool) -> String {
    page.assert_valid();
    let markup = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta http-equiv="Content-Security-Policy" content=(policy());
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="generator" content=(format!("quorate {}", plain(&page.version)));
                title { (plain(&page.title)) " · Quorate " (plain(&page.kind).to_lowercase()) }
                style { (PreEscaped(STYLE)) }
            }
            body {
                a.skip href="#content" { "Skip to the report" }
                header {
                    p.what.soft { (plain(&page.kind)) " · quorate " (plain(&page.version)) }
                    h1 { (plain(&page.title)) }
                    @if !page.subtitle.is_empty() { p.soft { (plain(&page.subtitle)) } }
                }
                (navigation(page, opening))
                main #content tabindex="-1" {
                    @if let Some(opening) = opening {
                        (answer::summary_section(opening))
                        @if !opening.runs.is_empty() { (player::player(opening)) }
                    }
                    @if has_glance { (glance(page)) }
                    @for one in &page.sections { (section(one)) }
                }
                (inputs_footer(page))
                script { (PreEscaped(SCRIPT)) }
            }
        }
    };
    markup.into_string()
}

/// The Content Security Policy. It allows only our own style sheet and script, whatever the page's texts contain.
fn policy() -> String {
    format!(
        "default-src 'none'; style-src 'sha256-{STYLE_SHA256}'; script-src \
         'sha256-{SCRIPT_SHA256}'; base-uri 'none'; form-action 'none'"
    )
}

fn navigation(page: &Page, opening: Option<&PageOpening>) -> Markup {
    html! {
        nav aria-label="Sections" {
            ul {
                @if let Some(opening) = opening {
                    li { a href="#answer" { "Summary" } }
                    @if !opening.runs.is_empty() {
                        li { a href="#picture" { "What happens in a failure" } }
                        li { a href="#played" { (player::list_title(opening)) } }
                    }
                }
                @for one in &page.sections {
                    li { a href=(format!("#{}", anchor(one))) { (plain(&one.title)) } }
                }
                li { a href="#made-of" { "Inputs" } }
            }
        }
    }
}

/// Renders the "At a glance" list, which shows the result of each section at the top of the page.
fn glance(page: &Page) -> Markup {
    html! {
        section.glance aria-labelledby="glance" {
            h2 #glance { "At a glance" }
            dl {
                @for one in &page.sections {
                    div {
                        dt { a href=(format!("#{}", anchor(one))) { (plain(&one.title)) } }
                        dd { (lead(one)) }
                    }
                }
            }
        }
    }
}

/// Renders the sentence that states a section's result.
fn lead(section: &PageSection) -> Markup {
    match section.tone {
        Tone::Plain => text::linked(&section.lead),
        tone => text::toned(&section.lead, tone),
    }
}

fn anchor(section: &PageSection) -> String {
    format!("section-{}", section.id)
}

fn section(section: &PageSection) -> Markup {
    let id = anchor(section);
    html! {
        section aria-labelledby=(id) {
            h2 id=(id) { (plain(&section.title)) }
            @if !section.lead.is_empty() { p.lead { (lead(section)) } }
            @for one in &section.blocks { (block(one)) }
        }
    }
}

fn block(block: &PageBlock) -> Markup {
    match block {
        PageBlock::Heading(text) => html! { h3 { (plain(text)) } },
        PageBlock::Text(text) => html! { p { (text::linked(text)) } },
        PageBlock::Caution(text) => html! {
            p.caution { strong { "Caution: " } (text::linked(text)) }
        },
        PageBlock::Code(text) => html! { pre tabindex="0" { code { (plain_lines(text)) } } },
        PageBlock::Table(one) => table::table(one, &format!("table-{}", one.id)),
        PageBlock::Chart(chart) => figure::figure(chart),
        PageBlock::Chain(links) => chain::chain(links),
        PageBlock::Details(name, blocks) => html! {
            details {
                summary { (plain(name)) }
                @for one in blocks { (self::block(one)) }
            }
        },
    }
}

fn inputs_footer(page: &Page) -> Markup {
    html! {
        footer aria-labelledby="made-of" {
            h2 #made-of { "Inputs" }
            dl {
                dt { "quorate" } dd { (plain(&page.version)) }
                @for (name, what) in &page.inputs {
                    dt { (plain(name)) } dd { (text::linked(what)) }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;
    use sha2::{Digest as _, Sha256};

    #[test]
    fn policy_has_the_fingerprints_of_style_and_script() {
        let fingerprint = |text: &str| STANDARD.encode(Sha256::digest(text));
        let (style, script) = (fingerprint(STYLE), fingerprint(SCRIPT));
        assert_eq!(STYLE_SHA256, style, "copy the right one to STYLE_SHA256");
        assert_eq!(SCRIPT_SHA256, script, "copy the right one to SCRIPT_SHA256");
    }
}
