//! Formats figures for display.

use quorate_pages::TableCell;

pub(super) fn unknown() -> TableCell {
    TableCell::unknown("not known").shown_as("unknown")
}

pub(super) fn minutes_cell(value: f64) -> TableCell {
    TableCell::figure(value, minutes(value)).in_unit("min")
}

/// Formats a duration in minutes with a suitable unit.
pub(crate) fn minutes(value: f64) -> String {
    match value {
        _ if value <= 0.0 => "0".to_owned(),
        _ if value < 1.0 / 60.0 => "below 1 s".to_owned(),
        _ if value < 1.0 => format!("{:.0} s", value * 60.0),
        _ if value < 10.0 => format!("{value:.1} min"),
        _ if value < 120.0 => format!("{value:.0} min"),
        _ if value < 2_880.0 => format!("{:.1} h", value / 60.0),
        _ => format!("{:.1} d", value / 1_440.0),
    }
}

/// Formats a value with two significant digits.
pub(super) fn significant(value: f64) -> String {
    if value == 0.0 {
        return "0".to_owned();
    }
    let decimals = 1 - libm::floor(libm::log10(value.abs())) as i32;
    match decimals {
        ..=0 => format!("{value:.0}"),
        1..=5 => format!("{value:.*}", decimals as usize),
        _ => format!("{value:.1e}"),
    }
}
