//! Rows over a common time axis: phases, faults, leaders, voters and clients of a run.
//!
//! Every colour is accompanied by a shape or a word, and every mark has a title. This module does not depend on what
//! the rows represent.

use super::axis::ChartAxis;
use super::{Picture, px, shade, short_names, text_width};
use crate::page::{ChartBar, ChartColor, ChartLevel, ChartRow, ChartTimeline, ChartTrack};
use maud::{Markup, html};
use quorate_manifest::text::plain;

const WIDTH: f64 = 1_040.0;

/// The left margin, which holds the row names, and the right margin.
const LEFT: f64 = 236.0;
const RIGHT: f64 = 24.0;

/// Height of a row of bars, of a row with a curve, and of the space after each.
const BAR_HEIGHT: f64 = 20.0;
const CURVE_HEIGHT: f64 = 46.0;
const ROW_GAP: f64 = 10.0;

/// The space above the first row, for the axis.
const TOP: f64 = 30.0;

const ROW_NAME_WIDTH: f64 = 200.0;

/// The maximum number of columns in a success curve. If there are more buckets, several share a column.
const MAX_COLUMNS: usize = 420;

/// The area in which one row is drawn.
#[derive(Clone, Copy)]
struct RowArea<'a> {
    axis: &'a ChartAxis,
    top: f64,
    height: f64,
}

pub(super) fn picture(timeline: &ChartTimeline) -> Picture {
    let (from, to) = timeline.span;
    let axis = ChartAxis::linear((from, to.max(from + 1.0)), (LEFT, WIDTH - RIGHT));
    let mut top = TOP;
    let mut rows = Vec::new();
    let names = short_names(
        timeline.rows.iter().map(|row| row.name.as_str()),
        ROW_NAME_WIDTH,
    );
    for (row, name) in timeline.rows.iter().zip(&names) {
        let area = RowArea {
            axis: &axis,
            top,
            height: row_height(&row.track),
        };
        rows.push(area.row(row, name));
        top += area.height + ROW_GAP;
    }
    let bottom = top - ROW_GAP / 2.0;
    let content = html! {
        @for (x, label) in axis.time_ticks() {
            line.grid x1=(px(x)) x2=(px(x)) y1="20" y2=(px(bottom)) {}
            text.axis x=(px(x)) y="13" text-anchor="middle" { (label) }
        }
        @for edge in &timeline.edges {
            @let x = px(axis.at(*edge));
            line.edge x1=(x) x2=(x) y1="30" y2=(px(bottom)) {}
        }
        @for row in &rows { (row) }
    };
    Picture {
        content,
        size: (WIDTH, top),
    }
}

fn row_height(track: &ChartTrack) -> f64 {
    match track {
        ChartTrack::Bars(_) => BAR_HEIGHT,
        ChartTrack::Levels(_) | ChartTrack::Successes(..) => CURVE_HEIGHT,
    }
}

impl RowArea<'_> {
    fn row(self, row: &ChartRow, name: &str) -> Markup {
        let x = px(LEFT - 14.0);
        let has_note = !row.note.is_empty();
        let middle = self.top + self.height / 2.0 + if has_note { -3.0 } else { 4.0 };
        html! {
            text.row x=(x) y=(px(middle)) text-anchor="end" {
                title { (plain(&row.name)) } (name)
            }
            @if has_note {
                text.axis x=(x) y=(px(middle + 15.0)) text-anchor="end" { (plain(&row.note)) }
            }
            @match &row.track {
                ChartTrack::Bars(bars) => { @for bar in bars { (self.bar(bar)) } }
                ChartTrack::Levels(levels) => { (self.levels(levels)) }
                ChartTrack::Successes(bucket, counts) => { (self.successes(*bucket, counts)) }
            }
        }
    }

    fn bar(self, bar: &ChartBar) -> Markup {
        let (left, right) = (self.axis.at(bar.span.0), self.axis.at(bar.span.1));
        // A minimum width keeps an instantaneous fault visible.
        let width = (right - left).max(2.5);
        let (class, text) = match bar.color {
            ChartColor::Neutral => ("neutral".to_owned(), Some("neutral".to_owned())),
            ChartColor::Bad => ("bad".to_owned(), None),
            ChartColor::Missing => ("missing".to_owned(), None),
            ChartColor::Series(at) => {
                let shade = shade(at);
                (format!("fill {shade}"), Some(format!("on-fill {shade}")))
            }
        };
        let label = plain(&bar.label);
        let (from, to) = (clock(bar.span.0), clock(bar.span.1));
        let text = text.filter(|_| text_width(&label) + 10.0 <= width);
        let middle = self.top + BAR_HEIGHT / 2.0;
        html! {
            rect class=(class) x=(px(left)) y=(px(self.top)) width=(px(width)) height=(px(BAR_HEIGHT))
                rx="2" { title { (label) ", from " (from) " to " (to) } }
            @if bar.color == ChartColor::Missing {
                line.stripes x1=(px(left)) x2=(px(left + width)) y1=(px(middle)) y2=(px(middle)) {}
            }
            @if let Some(text) = text {
                text class=(text) x=(px(left + 6.0)) y=(px(middle + 4.0)) { (label) }
            }
        }
    }

    /// Draws the first level as an area, and the others as dashed lines.
    fn levels(self, levels: &[ChartLevel]) -> Markup {
        let counts = levels.iter().flat_map(|level| &level.steps);
        let max_count = counts.map(|step| step.1).max().unwrap_or(0).max(1);
        let bottom = self.top + self.height;
        let px_per_count = (self.height - 4.0) / f64::from(max_count);
        let height = |count: u32| bottom - f64::from(count) * px_per_count;
        html! {
            @for (at, level) in levels.iter().enumerate() {
                @let path = self.step_path(level, &height);
                @if let (0, Some(first)) = (at, level.steps.first()) {
                    @let left = px(self.axis.at(first.0));
                    @let area = format!("M{left} {0}L{1}V{0}Z", px(bottom), &path[1..]);
                    path.level0 d=(area) { title { (plain(&level.name)) } }
                } @else {
                    path class=(format!("level{at}")) d=(path) { title { (plain(&level.name)) } }
                }
            }
        }
    }

    /// Returns the SVG path of a step function.
    fn step_path(self, level: &ChartLevel, height: &dyn Fn(u32) -> f64) -> String {
        let mut path = String::new();
        for (at, count) in &level.steps {
            let (x, y) = (px(self.axis.at(*at)), px(height(*count)));
            path.push_str(&if path.is_empty() {
                format!("M{x} {y}")
            } else {
                format!("H{x}V{y}")
            });
        }
        path.push_str(&format!("H{}", px(self.axis.pixels.1)));
        path
    }

    /// Draws the share of requests that succeeded. Failures extend down from the top.
    fn successes(self, bucket_secs: f64, counts: &[(u32, u32)]) -> Markup {
        let per_column = counts.len().div_ceil(MAX_COLUMNS).max(1);
        let (mut success_path, mut failure_path) = (String::new(), String::new());
        for (column, buckets) in counts.chunks(per_column).enumerate() {
            let add = |sum: (u64, u64), next: &(u32, u32)| {
                (sum.0 + u64::from(next.0), sum.1 + u64::from(next.1))
            };
            let (succeeded, failed) = buckets.iter().fold((0, 0), add);
            if succeeded + failed == 0 {
                continue;
            }
            let edge = |at: usize| self.axis.at(self.axis.from + bucket_secs * at as f64);
            let first = column * per_column;
            let (left, right) = (edge(first), edge(first + buckets.len()));
            // A minimum height keeps a single failure visible.
            let failure_height = self.height * failed as f64 / (succeeded + failed) as f64;
            let failure_height = if failed > 0 {
                failure_height.max(3.0)
            } else {
                0.0
            };
            let (x, width) = (px(left), px(right - left));
            if failure_height < self.height {
                let (y, height) = (
                    px(self.top + failure_height),
                    px(self.height - failure_height),
                );
                success_path.push_str(&format!("M{x} {y}h{width}v{height}h-{width}z"));
            }
            if failure_height > 0.0 {
                let (y, height) = (px(self.top), px(failure_height));
                failure_path.push_str(&format!("M{x} {y}h{width}v{height}h-{width}z"));
            }
        }
        html! {
            path.succeeded d=(success_path) { title { "requests that succeeded" } }
            @if !failure_path.is_empty() { path.failed d=(failure_path) { title { "requests that failed" } } }
        }
    }
}

/// Formats a time as `4:05`, with tenths of a second unless they are zero.
pub(crate) fn clock(seconds: f64) -> String {
    let tenths = libm::round(seconds * 10.0) as u64;
    let (minutes, seconds) = (tenths / 600, tenths / 10 % 60);
    match tenths % 10 {
        0 => format!("{minutes}:{seconds:02}"),
        tenth => format!("{minutes}:{seconds:02}.{tenth}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn drawn(name: &str, track: ChartTrack) -> String {
        let timeline = ChartTimeline {
            span: (0.0, 1_000.0),
            rows: vec![ChartRow {
                name: name.to_owned(),
                note: String::new(),
                track,
            }],
            ..ChartTimeline::default()
        };
        picture(&timeline).content.into_string()
    }

    #[test]
    fn timeline_without_rows_has_an_axis() {
        let inside = picture(&ChartTimeline::default()).content.into_string();
        assert!(
            inside.contains("0:00") && !inside.contains("<rect"),
            "{inside}"
        );
    }

    #[test]
    fn successes_show_a_single_failure() {
        let drawn = |failed| {
            let counts = vec![(1_000_000, 0), (1_000_000, failed)];
            drawn("all", ChartTrack::Successes(1.0, counts)).contains("class=\"failed\"")
        };
        assert!(!drawn(0));
        assert!(drawn(1));
    }

    #[test]
    fn bars_have_a_label_where_it_fits_and_a_title_always() {
        let bar = |to| ChartBar {
            span: (0.0, to),
            label: "htz-cp/1".to_owned(),
            color: ChartColor::Series(0),
        };
        let drawn = |to| drawn("leader", ChartTrack::Bars(vec![bar(to)]));
        assert!(drawn(900.0).contains(">htz-cp/1</text>"));
        assert!(!drawn(1.0).contains(">htz-cp/1</text>"));
        assert!(drawn(1.0).contains("<title>htz-cp/1, from 0:00 to 0:01</title>"));
    }
}
