//! Horizontal stacked bars, each with a name, its parts and their sum.

use super::axis::{ChartAxis, horizontal, right_edge};
use super::{Picture, WIDTH, px, shade, short_names};
use crate::number::amount;
use maud::html;

/// The space for names to the left of the bars.
const NAMES_WIDTH: f64 = 210.0;

const ROW_HEIGHT: f64 = 30.0;
const BAR_HEIGHT: f64 = 19.0;

/// The margin above the first row.
const TOP_MARGIN: f64 = 8.0;

/// Returns `None` if no value is finite.
pub(super) fn picture(unit: &str, bars: &[(String, Vec<f64>)]) -> Option<Picture> {
    if !bars
        .iter()
        .flat_map(|bar| &bar.1)
        .any(|part| part.is_finite())
    {
        return None;
    }
    let extents = bars.iter().map(|(_, parts)| extent(parts));
    let (from, to) = extents.fold((0.0, 0.0), |(from, to): (f64, f64), (low, high)| {
        (from.min(low), to.max(high))
    });
    let padding = if to > from { (to - from) * 0.12 } else { 1.0 };
    let from = if from < 0.0 { from - padding } else { 0.0 };
    let axis = ChartAxis::linear((from, to + padding), (NAMES_WIDTH, right_edge(16.0)));
    let bottom = TOP_MARGIN + ROW_HEIGHT * bars.len() as f64;
    let names = short_names(bars.iter().map(|bar| bar.0.as_str()), NAMES_WIDTH - 16.0);
    let content = html! {
        (horizontal(&axis, unit, (TOP_MARGIN, bottom), true))
        @for (row, ((_, parts), name)) in bars.iter().zip(&names).enumerate() {
            @let middle = TOP_MARGIN + ROW_HEIGHT * (row as f64 + 0.5);
            text x=(px(NAMES_WIDTH - 10.0)) y=(px(middle + 4.0)) text-anchor="end" { (name) }
            @for (at, from, to) in segments(parts) {
                @let (left, right) = (axis.at(from), axis.at(to));
                rect.fill.(shade(at)) x=(px(left)) y=(px(middle - BAR_HEIGHT / 2.0))
                    width=(px(right - left)) height=(px(BAR_HEIGHT)) {}
            }
            @let (low, high) = extent(parts);
            text x=(px(axis.at(high) + 6.0)) y=(px(middle + 4.0)) { (amount(low + high)) }
        }
    };
    Some(Picture {
        content,
        size: (WIDTH, bottom + 46.0),
    })
}

/// Returns the index, start and end of each part. Positive parts go to the right of zero, negative parts to the left.
fn segments(parts: &[f64]) -> Vec<(usize, f64, f64)> {
    let (mut low, mut high) = (0.0, 0.0);
    let visible_parts = parts.iter().enumerate();
    let visible_parts = visible_parts.filter(|(_, part)| part.is_finite() && **part != 0.0);
    visible_parts
        .map(|(at, part)| {
            if *part < 0.0 {
                low += part;
                (at, low, low - part)
            } else {
                high += part;
                (at, high - part, high)
            }
        })
        .collect()
}

/// How far a bar extends below and above zero.
fn extent(parts: &[f64]) -> (f64, f64) {
    let finite = || parts.iter().filter(|part| part.is_finite());
    let below: f64 = finite().filter(|part| **part < 0.0).sum();
    let above: f64 = finite().filter(|part| **part > 0.0).sum();
    (below, above)
}
