//! Line charts. Each line is labelled at its end, so that the reader need not match colours with a legend.

use super::axis::{ChartAxis, horizontal, padded_range, range, right_edge, vertical};
use super::{Picture, WIDTH, px, shade, short_names};
use maud::{Markup, html};

/// The top, bottom and left edges of the plot, in pixels.
const TOP: f64 = 14.0;
const BOTTOM: f64 = 294.0;
const LEFT: f64 = 74.0;

/// The space for names to the right of the plot, and the minimum vertical distance between two names.
const NAMES_WIDTH: f64 = 170.0;
const NAME_SPACING: f64 = 16.0;

/// A line with more points than this has no point markers.
const MAX_MARKERS: usize = 24;

/// A line's name and its points.
type NamedLine = (String, Vec<(f64, f64)>);

/// Returns `None` if no point is finite or, on a logarithmic axis, positive.
pub(super) fn picture((x, y): (&str, &str), lines: &[NamedLine], log_y: bool) -> Option<Picture> {
    let is_visible = |(x, y): &(f64, f64)| x.is_finite() && y.is_finite() && (!log_y || *y > 0.0);
    let lines: Vec<NamedLine> = lines
        .iter()
        .map(|(name, points)| {
            (
                name.clone(),
                points.iter().copied().filter(is_visible).collect(),
            )
        })
        .collect();
    let all = || lines.iter().flat_map(|line| line.1.iter().copied());
    let (low, high) = range(all().map(|point| point.0))?;
    let x_axis = if low < high {
        (low, high)
    } else {
        padded_range([low].into_iter())?
    };
    let x_axis = ChartAxis::linear(x_axis, (LEFT, right_edge(NAMES_WIDTH)));
    let ys = || all().map(|point| point.1);
    let y_axis = if log_y {
        ChartAxis::logarithmic(range(ys())?, (BOTTOM, TOP))
    } else {
        ChartAxis::linear(padded_range(ys())?, (BOTTOM, TOP))
    };
    let content = html! {
        (vertical(&y_axis, y, LEFT, right_edge(NAMES_WIDTH)))
        (horizontal(&x_axis, x, (TOP, BOTTOM), false))
        @for (at, (_, points)) in lines.iter().enumerate() {
            (line(at, points, &x_axis, &y_axis))
        }
        (names(&lines, &x_axis, &y_axis))
    };
    Some(Picture {
        content,
        size: (WIDTH, BOTTOM + 46.0),
    })
}

fn line(index: usize, points: &[(f64, f64)], x_axis: &ChartAxis, y_axis: &ChartAxis) -> Markup {
    let positions: Vec<(String, String)> = points
        .iter()
        .map(|(x, y)| (px(x_axis.at(*x)), px(y_axis.at(*y))))
        .collect();
    let path: Vec<String> = positions.iter().map(|(x, y)| format!("{x},{y}")).collect();
    html! {
        polyline.line.(shade(index)) points=(path.join(" ")) {}
        @if positions.len() <= MAX_MARKERS {
            @for (x, y) in &positions { circle.fill.(shade(index)) cx=(x) cy=(y) r="3" {} }
        }
    }
}

/// Renders each name to the right of its line's end, and moves names apart where they would overlap.
fn names(lines: &[NamedLine], x_axis: &ChartAxis, y_axis: &ChartAxis) -> Markup {
    let ends: Vec<(usize, &str, f64, f64)> = lines
        .iter()
        .enumerate()
        .filter_map(|(at, (name, points))| {
            let (x, y) = points.last()?;
            Some((at, name.as_str(), x_axis.at(*x), y_axis.at(*y)))
        })
        .collect();
    let end_heights: Vec<f64> = ends.iter().map(|end| end.3).collect();
    let heights = spread(&end_heights, BOTTOM);
    let labels = short_names(ends.iter().map(|end| end.1), NAMES_WIDTH - 30.0);
    html! {
        @for (((at, _, x, y), name_y), name) in ends.iter().zip(heights).zip(&labels) {
            // The leader line, which connects the end of a line to its name.
            @let lead = [(x + 5.0, *y), (x + 14.0, name_y), (x + 20.0, name_y)];
            @let lead = lead.map(|(x, y)| format!("{},{}", px(x), px(y)));
            polyline.lead.(shade(*at)) points=(lead.join(" ")) {}
            text x=(px(x + 24.0)) y=(px(name_y + 4.0)) { (name) }
        }
    }
}

/// Returns y positions near the desired ones and in the same order, far enough apart for text to fit.
fn spread(desired: &[f64], max_y: f64) -> Vec<f64> {
    let mut order: Vec<usize> = (0..desired.len()).collect();
    order.sort_by(|a, b| desired[*a].total_cmp(&desired[*b]).then(a.cmp(b)));
    let mut placed = desired.to_vec();
    for pair in order.windows(2) {
        placed[pair[1]] = placed[pair[1]].max(placed[pair[0]] + NAME_SPACING);
    }
    let mut limit = max_y;
    for at in order.iter().rev() {
        placed[*at] = placed[*at].min(limit);
        limit = placed[*at] - NAME_SPACING;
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
