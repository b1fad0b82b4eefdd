//! Points with names: highlighted ones are filled and always named, others where there is room.

use super::axis::{ChartAxis, horizontal, padded, right_of, vertical};
use super::{Picture, WIDTH, px, short_names, text_width};
use maud::{Markup, html};

/// Top and bottom of the points, and left of them, in pixels.
const TOP: f64 = 14.0;
const BOTTOM: f64 = 334.0;
const LEFT: f64 = 84.0;

/// Right of the points.
const MARGIN: f64 = 24.0;

/// Half the height of a name; from a point to a name beside it, and to the middle of one above.
const HALF: f64 = 9.0;
const BESIDE: f64 = 10.0;
const ABOVE: f64 = 22.0;

/// Width of a name, at most.
const NAME: f64 = 220.0;

/// Name, place, and whether it is highlighted.
type NamedPoint = (String, f64, f64, bool);

/// The rectangle of a name or of a point.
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

    fn covers(&self, other: &Self) -> bool {
        self.left <= other.right
            && other.left <= self.right
            && self.top <= other.bottom
            && other.top <= self.bottom
    }
}

/// None without a finite point.
pub(super) fn picture((x, y): (&str, &str), points: &[NamedPoint]) -> Option<Picture> {
    let shown = |point: &&NamedPoint| point.1.is_finite() && point.2.is_finite();
    let mut points: Vec<&NamedPoint> = points.iter().filter(shown).collect();
    // Names of highlighted points are placed first.
    points.sort_by_key(|point| !point.3);
    let across = padded(points.iter().map(|point| point.1))?;
    let across = ChartAxis::linear(across, (LEFT, right_of(MARGIN)));
    let up = ChartAxis::linear(padded(points.iter().map(|point| point.2))?, (BOTTOM, TOP));
    let places: Vec<(f64, f64)> = points
        .iter()
        .map(|point| (across.at(point.1), up.at(point.2)))
        .collect();
    let mut taken: Vec<LabelBox> = places
        .iter()
        .map(|(x, y)| LabelBox {
            left: x - 7.0,
            right: x + 7.0,
            top: y - 7.0,
            bottom: y + 7.0,
        })
        .collect();
    let names = short_names(points.iter().map(|point| point.0.as_str()), NAME);
    let inside = html! {
        (vertical(&up, y, LEFT, right_of(MARGIN)))
        (horizontal(&across, x, (TOP, BOTTOM), true))
        @for ((point, name), place) in points.iter().zip(&names).zip(&places) {
            (named(name.as_str(), point.3, *place, &mut taken))
        }
    };
    Some(Picture {
        inside,
        size: (WIDTH, BOTTOM + 46.0),
    })
}

fn named(name: &str, highlighted: bool, (x, y): (f64, f64), taken: &mut Vec<LabelBox>) -> Markup {
    let within = LabelBox {
        left: LEFT,
        right: right_of(0.0),
        top: TOP - HALF,
        bottom: BOTTOM + HALF,
    };
    let found = free((x, y), name, taken, &within, highlighted);
    taken.extend(found);
    html! {
        @if highlighted {
            circle.fill.shade0 cx=(px(x)) cy=(px(y)) r="6" {}
        } @else {
            circle.hollow cx=(px(x)) cy=(px(y)) r="4" {}
        }
        @if let Some(place) = found {
            text.axis[!highlighted] x=(px(f64::midpoint(place.left, place.right)))
                y=(px(place.top + HALF + 4.0)) text-anchor="middle" { (name) }
        }
    }
}

/// Room for a name beside its point, above, below or at a corner. A name that is needed takes the
/// first place inside even if it covers another one.
fn free(
    (x, y): (f64, f64),
    name: &str,
    taken: &[LabelBox],
    within: &LabelBox,
    needed: bool,
) -> Option<LabelBox> {
    let wide = text_width(name);
    let at = |left: f64, middle: f64| LabelBox {
        left,
        right: left + wide,
        top: middle - HALF,
        bottom: middle + HALF,
    };
    let places = [
        at(x + BESIDE, y),
        at(x - BESIDE - wide, y),
        at(x - wide / 2.0, y - ABOVE),
        at(x - wide / 2.0, y + ABOVE),
        at(x - wide, y - ABOVE),
        at(x, y - ABOVE),
    ];
    let apart = |place: &LabelBox| !taken.iter().any(|other| place.covers(other));
    let mut inside = places.iter().filter(|place| place.is_inside(within));
    let found = inside.clone().find(|place| apart(place));
    let mut any = || inside.next().or(places.first());
    found.or_else(|| any().filter(|_| needed)).copied()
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
    fn free_avoids_other_names_and_the_edge() {
        let right = free((100.0, 100.0), "name", &[], &WITHIN, false).unwrap();
        assert_eq!((right.left, right.top), (110.0, 91.0));
        let left = free((100.0, 100.0), "name", &[right], &WITHIN, false).unwrap();
        assert_eq!(left.right, 90.0);
        let edge = free((795.0, 100.0), "name", &[], &WITHIN, false).unwrap();
        assert_eq!(edge.right, 785.0);
    }

    #[test]
    fn free_without_room_is_for_needed_names_only() {
        let all = [WITHIN];
        assert_eq!(free((100.0, 100.0), "name", &all, &WITHIN, false), None);
        assert!(free((100.0, 100.0), "name", &all, &WITHIN, true).is_some());
    }
}
