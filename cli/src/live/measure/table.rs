//! Turns samples into the rows of the data file, and into a table for the user.

use super::samples::RttReplies;
use super::{MeasuredPlace, RttSamples};
use crate::terminal;
use quorate_manifest::manifest::{Distance, Place};
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use quorate_model::catalog::{COLUMNS, csv_line, place_pair, rtt};
use quorate_pages::PageTable;
use std::collections::BTreeMap;

/// The sample at a quantile, which is given in thousandths.
fn quantile(sorted: &[Span], permille: usize) -> Span {
    assert!(!sorted.is_empty(), "a pair without samples has no row");
    let rank = (sorted.len() * permille).div_ceil(1_000).max(1);
    sorted[rank - 1]
}

/// One row for each pair of places: the median of both directions, and the mean deviation from it.
pub(super) fn rows(samples: &mut RttSamples, date: &str) -> Vec<Distance> {
    let row = |((a, b), samples): (&(MeasuredPlace, MeasuredPlace), &mut Vec<Span>)| {
        samples.sort_unstable();
        let median = quantile(samples, 500);
        let off = samples.iter().map(|sample| sample.0.abs_diff(median.0));
        let jitter = off.sum::<u64>() / samples.len() as u64;
        let place = |(kind, region): &MeasuredPlace| Place {
            kind: *kind,
            region: region.clone(),
        };
        Distance {
            between: [place(a), place(b)],
            rtt: Duration(median),
            jitter: Some(Duration(Span(jitter))),
            statistic: "p50".to_owned(),
            date: date.to_owned(),
            source: "measured".to_owned(),
        }
    };
    samples.iter_mut().map(row).collect()
}

/// The text of the new file: the new rows, and existing rows of other places.
pub(super) fn file(existing: &[Distance], rows: &[Distance]) -> String {
    let mut all: BTreeMap<_, _> = existing.iter().map(|row| (place_pair(row), row)).collect();
    all.extend(rows.iter().map(|row| (place_pair(row), row)));
    let lines = all.values().map(|row| format!("{}\n", csv_line(row)));
    format!("{COLUMNS}\n{}", lines.collect::<String>())
}

/// Measured round trips, compared with the catalogue's.
pub(super) fn table(rows: &[Distance], found: &mut RttReplies) -> String {
    let lines = rows
        .iter()
        .zip(found.samples.values())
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
    let mut text = match table.rows.is_empty() {
        true => String::new(),
        false => quorate_pages::terminal::table(&table, terminal::list_width()),
    };
    for (from, to, came) in &found.lost {
        text.push_str(&format!(
            "{from} -> {to}: only {came} samples were received\n"
        ));
    }
    text
}

fn ms(span: Span) -> String {
    let us = span.0 / 1_000;
    format!("{}.{:02}ms", us / 1_000, us % 1_000 / 10)
}
