//! Text in HTML, with its tone, its links and its code spans.

use crate::page::Tone;
use maud::{Markup, html};
use quorate_manifest::text::plain;

/// Words longer than this may wrap after a slash.
const LONG_WORD_CHARS: usize = 24;

/// The CSS class that gives a tone (good, warning, bad and so on) its colour.
pub(super) fn tone_class(tone: Tone) -> &'static str {
    match tone {
        Tone::Plain => "plain",
        Tone::Good => "good",
        Tone::Warn => "warn",
        Tone::Bad => "bad",
        Tone::Unknown => "unknown",
    }
}

/// Renders text with its tone: a sign, a word for screen readers, and a colour.
pub(super) fn toned(text: &str, tone: Tone) -> Markup {
    let (class, word) = (tone_class(tone), tone.word());
    html! {
        span.tone.(class) {
            span.sign aria-hidden="true" { (tone.sign()) }
            @if text != word { span.heard { (word) ": " } }
            (linked(text))
        }
    }
}

/// Renders text with web addresses as links, and with code between pairs of backticks.
pub(super) fn linked(text: &str) -> Markup {
    let text = plain(text);
    if !text.matches('`').count().is_multiple_of(2) {
        return with_links(&text);
    }
    html! {
        @for (at, part) in text.split('`').enumerate() {
            @if at % 2 == 1 { code { (part) } } @else { (with_links(part)) }
        }
    }
}

/// Turns HTTPS URLs into links. The page does not load any of them.
fn with_links(text: &str) -> Markup {
    let words: Vec<&str> = text.split(' ').collect();
    html! {
        @for (at, word) in words.iter().enumerate() {
            @if at > 0 { " " }
            @match split_url(word) {
                Some((before, address, after)) => {
                    (before) a href=(address) rel="noreferrer" { (address) } (after)
                }
                None => (breakable(word)),
            }
        }
    }
}

/// Allows a long path to wrap after each slash.
fn breakable(word: &str) -> Markup {
    let parts: Vec<&str> = if word.chars().count() > LONG_WORD_CHARS {
        word.split_inclusive('/').collect()
    } else {
        vec![word]
    };
    html! { @for (at, part) in parts.iter().enumerate() { @if at > 0 { wbr; } (part) } }
}

/// Splits a word that contains an HTTPS URL into the prefix, the URL and the suffix.
fn split_url(word: &str) -> Option<(&str, &str, &str)> {
    let start = word.find("https://")?;
    let (before, rest) = word.split_at(start);
    let address = rest.trim_end_matches(['.', ',', ';', ':', ')', ']', '"', '\'']);
    let is_url_char = |c: char| c.is_ascii_alphanumeric() || "-._~:/?#@!$&*+,;=%()".contains(c);
    let has_host = address.len() > "https://".len();
    let is_valid =
        has_host && address.chars().all(is_url_char) && before.chars().all(|c| "([\"'".contains(c));
    is_valid.then(|| (before, address, &rest[address.len()..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn linked_makes_links_of_https_addresses_only() {
        let link = |to: &str| format!("<a href=\"{to}\" rel=\"noreferrer\">{to}</a>");
        let cases = [
            (
                "see https://a.example/b?c=1.",
                format!("see {}.", link("https://a.example/b?c=1")),
            ),
            (
                "(https://a.example)",
                format!("({})", link("https://a.example")),
            ),
            ("javascript:alert(1)", "javascript:alert(1)".to_owned()),
            ("http://a.example", "http://a.example".to_owned()),
            ("https://", "https://".to_owned()),
            ("xhttps://a", "xhttps://a".to_owned()),
            (
                "https://a\"onclick=b",
                "https://a&quot;onclick=b".to_owned(),
            ),
            ("use `<a>`", "use <code>&lt;a&gt;</code>".to_owned()),
            ("a  b", "a  b".to_owned()),
        ];
        for (text, expected) in cases {
            assert_eq!(linked(text).into_string(), expected);
        }
    }
}
