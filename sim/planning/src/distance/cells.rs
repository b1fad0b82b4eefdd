//! Latencies as text and as cells of tables.

use super::Latency;
use quorate_pages::{TableCell, Tone};

/// Formats a latency in milliseconds, with a leading `~` if it is an estimate.
pub(super) fn latency_text(latency: Latency) -> String {
    let mark = if latency.measured { "" } else { "~" };
    format!("{mark}{:.1}", latency.ms)
}

pub(super) fn cell(latency: Latency) -> TableCell {
    TableCell::figure(latency.ms, latency_text(latency)).in_unit("ms")
}

/// A cell with a tone: good up to `good_ms`, bad above `max_ms`, and a warning in between.
pub(super) fn rated_cell(latency: Latency, good_ms: f64, max_ms: f64) -> TableCell {
    let tone = match latency.ms {
        ms if ms <= good_ms => Tone::Good,
        ms if ms <= max_ms => Tone::Warn,
        _ => Tone::Bad,
    };
    cell(latency).toned(tone)
}
