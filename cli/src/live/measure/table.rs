//! The table of measured round-trip times.

use crate::terminal;
use quorate_manifest::manifest::Distance;
use quorate_manifest::time::Span;
use quorate_model::catalog::rtt;
use quorate_operations::round_trips::{RttReplies, quantile};
use quorate_pages::PageTable;

/// Renders the measured round-trip times next to the values that the catalog expects.
pub(super) fn table(rows: &[Distance], replies: &mut RttReplies) -> String {
    let lines = rows
        .iter()
        .zip(replies.samples.values())
        .map(|(row, samples)| {
            let [a, b] = &row.between;
            let expected = rtt((a.kind, &a.region), (b.kind, &b.region)).rtt;
            [
                format!("{} - {}", a.region, b.region),
                ms(row.rtt.0),
                ms(quantile(samples, 990)),
                ms(quantile(samples, 1_000)),
                ms(expected),
                samples.len().to_string(),
            ]
        });
    let titles = ["between", "median", "p99", "worst", "expected", "samples"];
    let table = PageTable::of_words(titles, lines).with_numbers(&[1, 2, 3, 4, 5]);
    let mut text = if table.rows.is_empty() {
        String::new()
    } else {
        quorate_pages::terminal::table(&table, terminal::list_width())
    };
    for (from, to, received) in &replies.lost {
        text.push_str(&format!(
            "{from} -> {to}: only {received} samples were received\n"
        ));
    }
    text
}

fn ms(span: Span) -> String {
    let us = span.0 / 1_000;
    format!("{}.{:02}ms", us / 1_000, us % 1_000 / 10)
}
