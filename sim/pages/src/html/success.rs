//! The success rate of a group of users during a run: as a strip chart, as a figure, and as steps for `player.js`.

use maud::{Markup, html};
use std::fmt::Write as _;

/// Returns the first second, the length and the percentage of each interval in which the percentage is constant.
fn steps(shares: &[Option<u8>]) -> impl Iterator<Item = (usize, usize, Option<u8>)> {
    let stretches = shares.chunk_by(|one, next| one == next);
    stretches.scan(0, |next, stretch| {
        let from = std::mem::replace(next, *next + stretch.len());
        Some((from, stretch.len(), stretch[0]))
    })
}

/// Formats the steps as `0:100 12:40 17:`. An unknown percentage is left empty.
pub(super) fn steps_text(shares: &[Option<u8>]) -> String {
    let texts = steps(shares).map(|(from, _, share)| match share {
        Some(share) => format!("{from}:{share}"),
        None => format!("{from}:"),
    });
    texts.collect::<Vec<_>>().join(" ")
}

/// Returns a percentage's text and CSS class, in the same form as `player.js`.
pub(super) fn share_text(share: Option<u8>) -> (String, &'static str) {
    match share {
        None => ("no requests".to_owned(), "unsure"),
        Some(100) => ("100%".to_owned(), "works"),
        Some(share @ 90..) => (format!("{share}%"), "waits"),
        Some(share) => (format!("{share}%"), "lost"),
    }
}

/// Renders the strip chart. Failures are drawn down from the top, with a minimum height to keep them visible. Seconds
/// without requests are grey.
pub(super) fn strip(shares: &[Option<u8>], cursor: Option<u32>) -> Markup {
    let (mut failed, mut unknown) = (String::new(), String::new());
    for (from, length, share) in steps(shares) {
        let (path, depth) = match share {
            Some(100..) => continue,
            Some(share) => (&mut failed, (100 - share).max(12)),
            None => (&mut unknown, 100),
        };
        let _ = write!(path, "M{from} 0h{length}v{depth}H{from}z");
    }
    html! {
        svg.strip aria-hidden="true" preserveAspectRatio="none"
            viewBox=(format!("0 0 {} 100", shares.len().saturating_sub(1).max(1))) {
            @if !unknown.is_empty() { path.idle d=(unknown) {} }
            @if !failed.is_empty() { path.failed d=(failed) {} }
            @if let Some(at) = cursor { line.cursor x1=(at) x2=(at) y1="0" y2="100" {} }
        }
    }
}
