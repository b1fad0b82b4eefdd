//! Parses a row from its fields, and collects all its errors.

use crate::catalog::rows;
use quorate_manifest::manifest::{Distance, Place};
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;

/// The longest round trip that is accepted: etcd's own limit (etcd.io, "Tuning"). Even a connection
/// over several geostationary satellites is faster.
const RTT_MAX: Span = Span::from_secs(5);

/// An error message and its fix.
type RowError = (String, String);

pub(super) fn parse_row(fields: &[String], separator: char) -> Result<Distance, Vec<RowError>> {
    let fields: Vec<&str> = fields.iter().map(String::as_str).collect();
    let [
        a_kind,
        a_region,
        b_kind,
        b_region,
        rtt,
        jitter,
        statistic,
        date,
        source,
        evidence,
    ] = fields[..]
    else {
        let what = format!("the row has {} fields, but needs 10", fields.len());
        let fix = format!(
            "write a field for each column, and put quotes around a field that contains {separator:?}"
        );
        return Err(vec![(what, fix)]);
    };
    let mut errors = Vec::new();
    let locations = (
        parse_location(a_kind, a_region, &mut errors),
        parse_location(b_kind, b_region, &mut errors),
    );
    let mut parse_ms = |column: &str, text: &str| {
        let found = match separator {
            ';' => milliseconds(&text.replace(',', ".")),
            _ => milliseconds(text),
        };
        if found.is_none() {
            let what = format!("{column} is `{text}`");
            let fix = format!("write milliseconds up to {}, like 12.5", RTT_MAX.as_ms());
            errors.push((what, fix));
        }
        found
    };
    let rtt = parse_ms("rtt_ms", rtt);
    let jitter = (!jitter.is_empty()).then(|| parse_ms("jitter_ms", jitter));
    if rtt == Some(Span::ZERO) {
        errors.push((
            "the round-trip time is 0 ms".to_owned(),
            "write what was measured, like 0.080".to_owned(),
        ));
    }
    // A row whose evidence is general knowledge needs no date.
    let may_lack_date = date.is_empty() && evidence == "general knowledge";
    if !is_date(date) && !may_lack_date {
        errors.push((
            format!("date is `{date}`"),
            "write the day, like 2026-11-22".to_owned(),
        ));
    }
    if !["measured", "read", "general knowledge"].contains(&evidence) {
        errors.push((
            format!("evidence is `{evidence}`"),
            "write `measured`, `read` or `general knowledge`".to_owned(),
        ));
    }
    let ((Some(a_place), Some(b_place)), Some(rtt), true) = (locations, rtt, errors.is_empty())
    else {
        return Err(errors);
    };
    Ok(Distance {
        between: [a_place, b_place],
        rtt: Duration(rtt),
        jitter: jitter.flatten().map(Duration),
        statistic: statistic.to_owned(),
        date: date.to_owned(),
        source: source.to_owned(),
    })
}

/// Parses a location, and adds any errors to `errors`.
fn parse_location(kind: &str, region: &str, errors: &mut Vec<RowError>) -> Option<Place> {
    let found = rows::kind(kind);
    if found.is_none() {
        let what = format!("`{kind}` is not a provider");
        errors.push((what, "write a provider `type`, as in a manifest".to_owned()));
    }
    if region.is_empty() {
        errors.push((
            "the region is missing".to_owned(),
            "write the region, as manifests do".to_owned(),
        ));
    }
    found.map(|kind| Place {
        kind,
        region: region.to_owned(),
    })
}

fn milliseconds(text: &str) -> Option<Span> {
    let ms: f64 = text.parse().ok()?;
    let us = libm::round(ms * 1_000.0);
    let max_ms = RTT_MAX.as_ms() as f64;
    (0.0..=max_ms)
        .contains(&ms)
        .then(|| Span::from_us(us as u64))
}

/// Whether `text` is a date such as `2026-11-22`.
fn is_date(text: &str) -> bool {
    let parts: Vec<_> = text.split('-').collect();
    let is_in_range = |text: &str, length: usize, range: std::ops::RangeInclusive<u32>| {
        text.len() == length && text.parse().is_ok_and(|number| range.contains(&number))
    };
    match parts[..] {
        [year, month, day] => {
            is_in_range(year, 4, 1970..=9999)
                && is_in_range(month, 2, 1..=12)
                && is_in_range(day, 2, 1..=31)
        }
        _ => false,
    }
}
