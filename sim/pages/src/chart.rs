//! Code shared by all kinds of SVG chart. Colours are classes in the page's style sheet.
//!
//! Text is rendered in the reader's fonts, so text widths are estimates.

mod axis;
mod bars;
mod lines;
mod names;
mod points;
mod timeline;

use crate::page::{ChartDrawing, PARTS_MAX};
use maud::Markup;
use names::{short_names, shortened};

pub(crate) use timeline::clock;

/// Width of a chart, in pixels; timelines are wider.
const WIDTH: f64 = 860.0;

/// The maximum width of a character, in pixels.
const CHAR_WIDTH: f64 = 6.8;

/// The number of series colours, as in `page.css`. Only line charts may reuse a colour, because each line is labelled
/// directly.
const SHADES: usize = PARTS_MAX;

/// A rendered chart.
pub(crate) struct Picture {
    /// The content of the `<svg>` element.
    pub(crate) content: Markup,
    /// Width and height, in pixels.
    pub(crate) size: (f64, f64),
}

/// Returns the CSS class for the colour of the series with this index.
pub(crate) fn shade(index: usize) -> String {
    format!("shade{}", index % SHADES)
}

/// Renders a chart. Returns `None` if there is nothing to draw, or if the drawing is a map.
pub(crate) fn picture(drawing: &ChartDrawing) -> Option<Picture> {
    match drawing {
        ChartDrawing::Bars { unit, bars, .. } => bars::picture(unit, bars),
        ChartDrawing::Lines { x, y, lines, log_y } => lines::picture((x, y), lines, *log_y),
        ChartDrawing::Points { x, y, points } => points::picture((x, y), points),
        ChartDrawing::Timeline(timeline) => Some(timeline::picture(timeline)),
        ChartDrawing::Map(_) => None,
    }
}

/// Formats a length in pixels with at most one decimal.
pub(crate) fn px(length: f64) -> String {
    let text = format!("{length:.1}");
    text.strip_suffix(".0").map(str::to_owned).unwrap_or(text)
}

/// Returns an upper bound on the width of `text`.
fn text_width(text: &str) -> f64 {
    text.chars().count() as f64 * CHAR_WIDTH
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn style_sheet_has_every_shade() {
        let style = include_str!("html/page.css");
        for at in 0..SHADES {
            let shade = shade(at);
            assert_eq!(
                style.matches(&format!("--{shade}: #")).count(),
                2,
                "light and dark"
            );
            assert!(style.contains(&format!(".{shade} {{ --mine: var(--{shade}); }}")));
        }
    }

    #[test]
    fn picture_is_none_without_a_finite_value() {
        let bars = |values: Vec<f64>| ChartDrawing::Bars {
            unit: "EUR".to_owned(),
            parts: vec!["all".to_owned()],
            bars: values
                .into_iter()
                .map(|value| ("a".to_owned(), vec![value]))
                .collect(),
        };
        assert!(picture(&bars(vec![])).is_none());
        assert!(picture(&bars(vec![f64::NAN])).is_none());
        assert!(picture(&bars(vec![0.0])).is_some());
        assert!(picture(&bars(vec![-3.0, 7.0])).is_some());
        let lines = |points: Vec<(f64, f64)>, log_y| ChartDrawing::Lines {
            x: "x".to_owned(),
            y: "y".to_owned(),
            lines: vec![("a".to_owned(), points)],
            log_y,
        };
        assert!(picture(&lines(vec![], false)).is_none());
        assert!(picture(&lines(vec![(1.0, f64::INFINITY)], false)).is_none());
        assert!(picture(&lines(vec![(1.0, 0.0)], true)).is_none());
        assert!(picture(&lines(vec![(1.0, 0.0)], false)).is_some());
        assert!(picture(&lines(vec![(1.0, 1e-9), (2.0, 1.0)], true)).is_some());
        let points = ChartDrawing::Points {
            x: "x".to_owned(),
            y: "y".to_owned(),
            points: vec![("a".to_owned(), f64::NAN, 1.0, true)],
        };
        assert!(picture(&points).is_none());
    }

    #[test]
    fn picture_escapes_hostile_names() {
        let bars = ChartDrawing::Bars {
            unit: "<b>".to_owned(),
            parts: vec!["all".to_owned()],
            bars: vec![("</text><a>\u{1b}".to_owned(), vec![1.0])],
        };
        let inside = picture(&bars).unwrap().content.into_string();
        assert!(
            inside.contains("&lt;/text&gt;&lt;a&gt;\u{fffd}"),
            "{inside}"
        );
        assert!(!inside.contains("<a>") && !inside.contains("<b>"));
    }
}
