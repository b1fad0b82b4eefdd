//! The table cells that the sections about a change share.

use crate::failures::duration_text;
use quorate_pages::{TableCell, Tone};

pub(super) fn duration(seconds: f64) -> TableCell {
    TableCell::figure(seconds, duration_text(seconds)).in_unit("s")
}

pub(super) fn minutes(minutes: f64) -> TableCell {
    TableCell::figure(minutes, duration_text(minutes * 60.0)).in_unit("min")
}

/// A cell for the failure tolerance of etcd.
pub(super) fn members(tolerance: i64) -> TableCell {
    TableCell::figure(tolerance as f64, tolerance.to_string()).in_unit("members")
}

pub(super) fn count(count: u64, text: String, unit: &'static str) -> TableCell {
    TableCell::figure(count as f64, text).in_unit(unit)
}

/// A cell for the failure tolerance of volumes.
pub(super) fn machines(tolerance: i32) -> TableCell {
    let tone = match tolerance {
        ..0 => Tone::Bad,
        0 => Tone::Warn,
        1.. => Tone::Good,
    };
    let cell = TableCell::figure(tolerance.into(), tolerance.to_string());
    cell.in_unit("machines").toned(tone)
}
