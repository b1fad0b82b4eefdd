//! Scatter plots. Highlighted points are filled and always labelled; others are labelled if there is space.

use super::axis::{ChartAxis, horizontal, padded_range, right_edge, vertical};
use super::{Picture, WIDTH, px, short_names, text_width};
use maud::{Markup, html};

/// The top, bottom and left edges of the plot, in pixels.
const TOP: f64 = 14.0;
const BOTTOM: f64 = 334.0;
const LEFT: f64 = 84.0;

const RIGHT_MARGIN: f64 = 24.0;

/// Half a label's height; the distance from a point to a label beside it, and to the middle of a label above it.
const HALF_LABEL_HEIGHT: f64 = 9.0;
const OFFSET_BESIDE: f64 = 10.0;
const OFFSET_ABOVE: f64 = 22.0;

const MAX_NAME_WIDTH: f64 = 220.0;

/// A point's name, its x and y values, and whether it is highlighted.
type NamedPoint = (String, f64, f64, bool);

/// The bounding box of a label or of a point.
#[derive(Debug, Clone, Copy, PartialEq)]
struct LabelBox {
    left: f64,
    right: f64,
    top: f64,
    bottom: f64,
}

impl LabelBox {
    fn is_inside(&self, other: &Self) -> bool {
        self.left >= other.left
            && self.right <= other.right
            && self.top >= other.top
            && self.bottom <= other.bottom
    }

    fn overlaps(&self, other: &Self) -> bool {
        self.left <= other.right
            && other.left <= self.right
            && self.top <= other.bottom
            && other.top <= self.bottom
    }
}

/// Returns `None` if no point is finite.
pub(super) fn picture((x, y): (&str, &str), points: &[NamedPoint]) -> Option<Picture> {
    let is_visible = |point: &&NamedPoint| point.1.is_finite() && point.2.is_finite();
    let mut points: Vec<&NamedPoint> = points.iter().filter(is_visible).collect();
    // Names of highlighted points are placed first.
    points.sort_by_key(|point| !point.3);
    let x_axis = padded_range(points.iter().map(|point| point.1))?;
    let x_axis = ChartAxis::linear(x_axis, (LEFT, right_edge(RIGHT_MARGIN)));
    let y_axis = ChartAxis::linear(
        padded_range(points.iter().map(|point| point.2))?,
        (BOTTOM, TOP),
    );
    let positions: Vec<(f64, f64)> = points
        .iter()
        .map(|point| (x_axis.at(point.1), y_axis.at(point.2)))
        .collect();
    let mut occupied_boxes: Vec<LabelBox> = positions
        .iter()
        .map(|(x, y)| LabelBox {
            left: x - 7.0,
            right: x + 7.0,
            top: y - 7.0,
            bottom: y + 7.0,
        })
        .collect();
    let names = short_names(points.iter().map(|point| point.0.as_str()), MAX_NAME_WIDTH);
    let content = html! {
        (vertical(&y_axis, y, LEFT, right_edge(RIGHT_MARGIN)))
        (horizontal(&x_axis, x, (TOP, BOTTOM), true))
        @for ((point, name), place) in points.iter().zip(&names).zip(&positions) {
            (labelled_point(name.as_str(), point.3, *place, &mut occupied_boxes))
        }
    };
    Some(Picture {
        content,
        size: (WIDTH, BOTTOM + 46.0),
    })
}

fn labelled_point(
    name: &str,
    highlighted: bool,
    (x, y): (f64, f64),
    occupied_boxes: &mut Vec<LabelBox>,
) -> Markup {
    let bounds = LabelBox {
        left: LEFT,
        right: right_edge(0.0),
        top: TOP - HALF_LABEL_HEIGHT,
        bottom: BOTTOM + HALF_LABEL_HEIGHT,
    };
    let found = place_label((x, y), name, occupied_boxes, &bounds, highlighted);
    occupied_boxes.extend(found);
    html! {
        @if highlighted {
            circle.fill.shade0 cx=(px(x)) cy=(px(y)) r="6" {}
        } @else {
            circle.hollow cx=(px(x)) cy=(px(y)) r="4" {}
        }
        @if let Some(place) = found {
            text.axis[!highlighted] x=(px(f64::midpoint(place.left, place.right)))
                y=(px(place.top + HALF_LABEL_HEIGHT + 4.0)) text-anchor="middle" { (name) }
        }
    }
}

/// Finds free space for a label beside, above, below or at a corner of its point. If there is none, a required label
/// takes the first position inside `bounds`, even if it overlaps another label.
fn place_label(
    (x, y): (f64, f64),
    name: &str,
    occupied_boxes: &[LabelBox],
    bounds: &LabelBox,
    is_required: bool,
) -> Option<LabelBox> {
    let width = text_width(name);
    let at = |left: f64, middle: f64| LabelBox {
        left,
        right: left + width,
        top: middle - HALF_LABEL_HEIGHT,
        bottom: middle + HALF_LABEL_HEIGHT,
    };
    let candidates = [
        at(x + OFFSET_BESIDE, y),
        at(x - OFFSET_BESIDE - width, y),
        at(x - width / 2.0, y - OFFSET_ABOVE),
        at(x - width / 2.0, y + OFFSET_ABOVE),
        at(x - width, y - OFFSET_ABOVE),
        at(x, y - OFFSET_ABOVE),
    ];
    let is_free = |place: &LabelBox| !occupied_boxes.iter().any(|other| place.overlaps(other));
    let mut inside = candidates.iter().filter(|place| place.is_inside(bounds));
    let found = inside.clone().find(|place| is_free(place));
    let mut fallback = || inside.next().or(candidates.first());
    found
        .or_else(|| fallback().filter(|_| is_required))
        .copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    const WITHIN: LabelBox = LabelBox {
        left: 0.0,
        right: 800.0,
        top: 0.0,
        bottom: 400.0,
    };

    #[test]
    fn place_label_avoids_other_labels_and_the_edge() {
        let right = place_label((100.0, 100.0), "name", &[], &WITHIN, false).unwrap();
        assert_eq!((right.left, right.top), (110.0, 91.0));
        let left = place_label((100.0, 100.0), "name", &[right], &WITHIN, false).unwrap();
        assert_eq!(left.right, 90.0);
        let edge = place_label((795.0, 100.0), "name", &[], &WITHIN, false).unwrap();
        assert_eq!(edge.right, 785.0);
    }

    #[test]
    fn without_free_space_only_required_labels_are_placed() {
        let all = [WITHIN];
        assert_eq!(
            place_label((100.0, 100.0), "name", &all, &WITHIN, false),
            None
        );
        assert!(place_label((100.0, 100.0), "name", &all, &WITHIN, true).is_some());
    }
}
