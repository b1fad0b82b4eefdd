//! Axes, which map values to pixels and have ticks at round values.

use super::{WIDTH, px, shortened};
use crate::number::number;
use maud::{Markup, html};

/// Distances between ticks of a time axis that are easy to read, in seconds.
const TIME_STEPS: [f64; 21] = [
    0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0, 15.0, 30.0, 60.0, 120.0, 300.0, 600.0, 900.0, 1_800.0,
    3_600.0, 7_200.0, 14_400.0, 21_600.0, 43_200.0, 86_400.0,
];

const MAX_TIME_TICKS: f64 = 12.0;

/// Maps a range of values onto a range of pixels.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct ChartAxis {
    pub(super) from: f64,
    pub(super) to: f64,
    /// The pixel positions of `from` and `to`.
    pub(super) pixels: (f64, f64),
    logarithmic: bool,
}

impl ChartAxis {
    /// Creates a linear axis. `from` must be less than `to`.
    pub(super) fn linear((from, to): (f64, f64), pixels: (f64, f64)) -> Self {
        assert!(from < to, "an axis is not empty");
        Self {
            from,
            to,
            pixels,
            logarithmic: false,
        }
    }

    /// Creates a logarithmic axis that extends to the powers of ten around `low` and `high`.
    pub(super) fn logarithmic((low, high): (f64, f64), pixels: (f64, f64)) -> Self {
        let low_power = libm::floor(libm::log10(low));
        let high_power = libm::ceil(libm::log10(high)).max(low_power + 1.0);
        Self {
            from: libm::pow(10.0, low_power),
            to: libm::pow(10.0, high_power),
            pixels,
            logarithmic: true,
        }
    }

    /// Returns the pixel position of `value`, clamped to the ends of the axis.
    pub(super) fn at(&self, value: f64) -> f64 {
        let value = value.clamp(self.from, self.to);
        let share = if self.logarithmic {
            libm::log(value / self.from) / libm::log(self.to / self.from)
        } else {
            (value - self.from) / (self.to - self.from)
        };
        self.pixels.0 + (self.pixels.1 - self.pixels.0) * share
    }

    /// Returns about `count` round values.
    fn ticks(&self, count: f64) -> Vec<f64> {
        if self.logarithmic {
            let first = libm::round(libm::log10(self.from)) as i32;
            let last = libm::round(libm::log10(self.to)) as i32;
            let step = (last - first) as usize / 8 + 1;
            let powers = (first..=last).step_by(step);
            return powers
                .map(|power| libm::pow(10.0, f64::from(power)))
                .collect();
        }
        let min_step = (self.to - self.from) / count;
        let power = libm::pow(10.0, libm::floor(libm::log10(min_step)));
        let candidates = [1.0, 2.0, 5.0, 10.0].map(|factor| factor * power);
        let step = candidates.into_iter().find(|step| *step >= min_step);
        let step = step.unwrap_or(10.0 * power);
        let (first, last) = (
            libm::ceil(self.from / step - 1e-9) as i64,
            libm::floor(self.to / step + 1e-9) as i64,
        );
        (first..=last).map(|at| at as f64 * step).collect()
    }

    /// Returns the positions and labels of the ticks of a time axis in seconds, counted from its start.
    pub(super) fn time_ticks(&self) -> Vec<(f64, String)> {
        let duration = self.to - self.from;
        let listed_step = TIME_STEPS
            .into_iter()
            .find(|step| duration / step <= MAX_TIME_TICKS);
        let step = listed_step.unwrap_or_else(|| libm::ceil(duration / MAX_TIME_TICKS));
        let count = libm::floor(duration / step + 1e-9) as u32;
        let tick = |at: u32| {
            let elapsed = f64::from(at) * step;
            (self.at(self.from + elapsed), time_label(elapsed, step))
        };
        (0..=count).map(tick).collect()
    }
}

/// Formats a time as `m:ss`: with tenths of a second if ticks are close together, or as `3h` if they are far apart.
fn time_label(elapsed: f64, step: f64) -> String {
    let tenths = libm::round(elapsed * 10.0) as u64;
    let seconds = tenths / 10;
    match step {
        ..1.0 => format!("{}:{:02}.{}", seconds / 60, seconds % 60, tenths % 10),
        ..3_600.0 => format!("{}:{:02}", seconds / 60, seconds % 60),
        _ => format!("{}h", seconds / 3_600),
    }
}

/// Returns a non-empty axis range for `values`, with padding on both sides.
pub(super) fn padded_range(values: impl Iterator<Item = f64>) -> Option<(f64, f64)> {
    let (low, high) = range(values)?;
    let padding = match (high - low) * 0.06 {
        padding if padding > 0.0 => padding,
        _ => low.abs().max(1.0) * 0.1,
    };
    // If no value is negative, the axis does not start below zero.
    let from = if low >= 0.0 {
        (low - padding).max(0.0)
    } else {
        low - padding
    };
    Some((from, high + padding))
}

/// The least and the greatest value.
pub(super) fn range(values: impl Iterator<Item = f64>) -> Option<(f64, f64)> {
    values.fold(None, |all: Option<(f64, f64)>, value| match all {
        None => Some((value, value)),
        Some((low, high)) => Some((low.min(value), high.max(value))),
    })
}

/// Renders the horizontal axis below a chart, with its name. `has_grid` extends the ticks through the chart.
pub(super) fn horizontal(
    axis: &ChartAxis,
    name: &str,
    (top, bottom): (f64, f64),
    has_grid: bool,
) -> Markup {
    let middle = f64::midpoint(axis.pixels.0, axis.pixels.1);
    html! {
        @for tick in axis.ticks(7.0) {
            @let x = px(axis.at(tick));
            @let from = if has_grid { top } else { bottom };
            line.grid x1=(x) x2=(x) y1=(px(from)) y2=(px(bottom + 5.0)) {}
            text.axis x=(x) y=(px(bottom + 18.0)) text-anchor="middle" { (number(tick)) }
        }
        line.grid x1=(px(axis.pixels.0)) x2=(px(axis.pixels.1)) y1=(px(bottom)) y2=(px(bottom)) {}
        text.axis x=(px(middle)) y=(px(bottom + 38.0)) text-anchor="middle" { (shortened(name, 400.0)) }
    }
}

/// Renders the vertical axis to the left of a chart, with its name and grid lines.
pub(super) fn vertical(axis: &ChartAxis, name: &str, left: f64, right: f64) -> Markup {
    let middle = f64::midpoint(axis.pixels.0, axis.pixels.1);
    let rotation = format!("translate(14 {}) rotate(-90)", px(middle));
    html! {
        @for tick in axis.ticks(6.0) {
            @let y = axis.at(tick);
            line.grid x1=(px(left)) x2=(px(right)) y1=(px(y)) y2=(px(y)) {}
            text.axis x=(px(left - 8.0)) y=(px(y + 4.0)) text-anchor="end" { (number(tick)) }
        }
        text.axis transform=(rotation) text-anchor="middle" { (shortened(name, 280.0)) }
    }
}

/// Returns the x coordinate of the plot's right edge, which leaves `margin` pixels for labels.
pub(super) fn right_edge(margin: f64) -> f64 {
    WIDTH - margin
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn padded_range_has_padding_and_is_never_empty() {
        assert_eq!(padded_range([0.0, 100.0].into_iter()), Some((0.0, 106.0)));
        assert_eq!(padded_range([50.0, 150.0].into_iter()), Some((44.0, 156.0)));
        assert_eq!(padded_range([5.0].into_iter()), Some((4.5, 5.5)));
        assert_eq!(padded_range([0.0].into_iter()), Some((0.0, 0.1)));
        assert_eq!(padded_range([-1.0, 1.0].into_iter()), Some((-1.12, 1.12)));
        assert_eq!(padded_range(std::iter::empty()), None);
    }

    #[test]
    fn ticks_are_round_values() {
        let ticks = |from, to| ChartAxis::linear((from, to), (0.0, 100.0)).ticks(6.0);
        assert_eq!(ticks(0.0, 106.0), [0.0, 20.0, 40.0, 60.0, 80.0, 100.0]);
        assert_eq!(ticks(-3.5, 7.0), [-2.0, 0.0, 2.0, 4.0, 6.0]);
        let powers = ChartAxis::logarithmic((0.002, 0.5), (0.0, 100.0));
        let close = powers.ticks(6.0).into_iter().zip([0.001, 0.01, 0.1, 1.0]);
        assert!(close.into_iter().all(|(a, b)| (a / b - 1.0).abs() < 1e-12));
        assert!((powers.at(0.01) - 100.0 / 3.0).abs() < 1e-9);
    }

    fn labels(seconds: f64) -> Vec<String> {
        let axis = ChartAxis::linear((0.0, seconds), (0.0, 100.0));
        axis.time_ticks()
            .into_iter()
            .map(|(_, label)| label)
            .collect()
    }

    #[test]
    fn time_ticks_are_few_and_round() {
        assert_eq!(
            labels(600.0).join(" "),
            "0:00 1:00 2:00 3:00 4:00 5:00 6:00 7:00 8:00 9:00 10:00"
        );
        assert_eq!(
            labels(1.0).join(" "),
            "0:00.0 0:00.1 0:00.2 0:00.3 0:00.4 0:00.5 0:00.6 0:00.7 0:00.8 0:00.9 0:01.0"
        );
        assert_eq!(labels(43_200.0).last().unwrap(), "12h");
        for seconds in [0.999, 61.0, 5_000.0, 100_000.0, 1e10] {
            let count = labels(seconds).len();
            assert!((2..=13).contains(&count), "{seconds}: {count}");
        }
    }

    #[test]
    fn at_keeps_values_inside() {
        let axis = ChartAxis::linear((10.0, 20.0), (100.0, 150.0));
        let xs = [5.0, 10.0, 15.0, 20.0, 99.0].map(|value| px(axis.at(value)));
        assert_eq!(xs, ["100", "100", "125", "150", "150"]);
    }
}
