//! Lines with their names at their ends, so that no reader has to compare colours with a legend.

use super::axis::{ChartAxis, horizontal, padded, range, right_of, vertical};
use super::{Picture, WIDTH, px, shade, short_names};
use maud::{Markup, html};

/// Top and bottom of the lines, and left of them, in pixels.
const TOP: f64 = 14.0;
const BOTTOM: f64 = 294.0;
const LEFT: f64 = 74.0;

/// Right of the lines, for their names; and between two names.
const NAMES: f64 = 170.0;
const APART: f64 = 16.0;

/// Points of a line that are marked, at most.
const MARKED: usize = 24;

/// A line's name and its points.
type NamedLine = (String, Vec<(f64, f64)>);

/// None without a finite point; on a logarithmic axis, without a positive one.
pub(super) fn picture((x, y): (&str, &str), lines: &[NamedLine], log_y: bool) -> Option<Picture> {
    let shown = |(x, y): &(f64, f64)| x.is_finite() && y.is_finite() && (!log_y || *y > 0.0);
    let lines: Vec<NamedLine> = lines
        .iter()
        .map(|(name, points)| (name.clone(), points.iter().copied().filter(shown).collect()))
        .collect();
    let all = || lines.iter().flat_map(|line| line.1.iter().copied());
    let (low, high) = range(all().map(|point| point.0))?;
    let across = if low < high {
        (low, high)
    } else {
        padded([low].into_iter())?
    };
    let across = ChartAxis::linear(across, (LEFT, right_of(NAMES)));
    let ys = || all().map(|point| point.1);
    let up = if log_y {
        ChartAxis::logarithmic(range(ys())?, (BOTTOM, TOP))
    } else {
        ChartAxis::linear(padded(ys())?, (BOTTOM, TOP))
    };
    let inside = html! {
        (vertical(&up, y, LEFT, right_of(NAMES)))
        (horizontal(&across, x, (TOP, BOTTOM), false))
        @for (at, (_, points)) in lines.iter().enumerate() {
            (line(at, points, &across, &up))
        }
        (names(&lines, &across, &up))
    };
    Some(Picture {
        inside,
        size: (WIDTH, BOTTOM + 46.0),
    })
}

fn line(at: usize, points: &[(f64, f64)], across: &ChartAxis, up: &ChartAxis) -> Markup {
    let places: Vec<(String, String)> = points
        .iter()
        .map(|(x, y)| (px(across.at(*x)), px(up.at(*y))))
        .collect();
    let path: Vec<String> = places.iter().map(|(x, y)| format!("{x},{y}")).collect();
    html! {
        polyline.line.(shade(at)) points=(path.join(" ")) {}
        @if places.len() <= MARKED {
            @for (x, y) in &places { circle.fill.(shade(at)) cx=(x) cy=(y) r="3" {} }
        }
    }
}

/// Names right of the lines' ends, moved apart where they would cover each other.
fn names(lines: &[NamedLine], across: &ChartAxis, up: &ChartAxis) -> Markup {
    let ends: Vec<(usize, &str, f64, f64)> = lines
        .iter()
        .enumerate()
        .filter_map(|(at, (name, points))| {
            let (x, y) = points.last()?;
            Some((at, name.as_str(), across.at(*x), up.at(*y)))
        })
        .collect();
    let wished: Vec<f64> = ends.iter().map(|end| end.3).collect();
    let heights = spread(&wished, BOTTOM);
    let short = short_names(ends.iter().map(|end| end.1), NAMES - 30.0);
    html! {
        @for (((at, _, x, y), beside), name) in ends.iter().zip(heights).zip(&short) {
            @let lead = [(x + 5.0, *y), (x + 14.0, beside), (x + 20.0, beside)];
            @let lead = lead.map(|(x, y)| format!("{},{}", px(x), px(y)));
            polyline.lead.(shade(*at)) points=(lead.join(" ")) {}
            text x=(px(x + 24.0)) y=(px(beside + 4.0)) { (name) }
        }
    }
}

/// Heights near the wished ones, in the same order, so far apart that text fits between.
fn spread(wished: &[f64], most: f64) -> Vec<f64> {
    let mut order: Vec<usize> = (0..wished.len()).collect();
    order.sort_by(|a, b| wished[*a].total_cmp(&wished[*b]).then(a.cmp(b)));
    let mut placed = wished.to_vec();
    for pair in order.windows(2) {
        placed[pair[1]] = placed[pair[1]].max(placed[pair[0]] + APART);
    }
    let mut lowest = most;
    for at in order.iter().rev() {
        placed[*at] = placed[*at].min(lowest);
        lowest = placed[*at] - APART;
    }
    placed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spread_keeps_names_apart_and_inside() {
        assert_eq!(spread(&[100.0, 100.0, 101.0], 300.0), [100.0, 116.0, 132.0]);
        assert_eq!(spread(&[300.0, 10.0, 295.0], 300.0), [300.0, 10.0, 284.0]);
        assert_eq!(spread(&[50.0, 20.0], 300.0), [50.0, 20.0]);
        assert!(spread(&[], 300.0).is_empty());
    }
}
