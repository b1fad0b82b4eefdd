//! Figures of the page: a caption, a legend, the drawing with its description, and its data.

use super::map::map;
use super::table::table;
use crate::chart;
use crate::number::{amount, number};
use crate::page::{ChartDrawing, ChartRow, PageChart};
use maud::{Markup, html};
use quorate_manifest::text::{count_text, plain};

/// The most items that a description names. The others are only counted; the data table has all of them.
const MAX_NAMED: usize = 8;

pub(super) fn figure(chart: &PageChart) -> Markup {
    let id = format!("chart-{}", chart.id);
    let data = chart.short_table();
    let is_map = matches!(chart.drawing, ChartDrawing::Map(_));
    let drawing_markup = match &chart.drawing {
        ChartDrawing::Map(places) => html! { (map(places)) },
        _ => picture(chart, &id),
    };
    html! {
        figure.domains[is_map] aria-labelledby=(id) {
            figcaption id=(id) { (plain(&chart.caption)) }
            (legend(&chart.drawing))
            (drawing_markup)
            details {
                summary { "Data" span.heard { " of: " (plain(&chart.caption)) } }
                (table(&data, &format!("{id}-data")))
            }
        }
    }
}

fn picture(chart: &PageChart, id: &str) -> Markup {
    let Some(picture) = chart::picture(&chart.drawing) else {
        return html! { p.soft { "Nothing to draw: no value is known." } };
    };
    let (title, desc_id) = (format!("{id}-title"), format!("{id}-about"));
    let (width, height) = picture.size;
    let wide = matches!(chart.drawing, ChartDrawing::Timeline(_));
    html! {
        div.wide role="group" tabindex="0" aria-labelledby=(id) {
            svg.timeline[wide] role="img" aria-labelledby=(format!("{title} {desc_id}"))
                viewBox=(format!("0 0 {width} {}", chart::px(height))) {
                title id=(title) { (plain(&chart.caption)) }
                desc id=(desc_id) { (plain(&description(&chart.drawing))) }
                (picture.content)
            }
        }
    }
}

/// Renders the legend. Lines and points are labelled directly, so it does not list their names.
fn legend(drawing: &ChartDrawing) -> Markup {
    match drawing {
        ChartDrawing::Bars { parts, .. } if parts.len() > 1 => html! {
            ul.legend {
                @for (at, part) in parts.iter().enumerate() {
                    li { span.swatch.(chart::shade(at)) {} (plain(part)) }
                }
            }
        },
        ChartDrawing::Points { points, .. } if points.iter().any(|point| point.3) => html! {
            ul.legend {
                li { span.swatch.round.shade0 {} "highlighted" }
                li { span.swatch.round.hollow {} "others" }
            }
        },
        ChartDrawing::Timeline(timeline) if !timeline.legend.is_empty() => html! {
            p.legend { (plain(&timeline.legend)) }
        },
        _ => html! {},
    }
}

/// Describes a drawing in words.
fn description(drawing: &ChartDrawing) -> String {
    match drawing {
        ChartDrawing::Bars { unit, bars, .. } => {
            let bar = |(name, parts): &(String, Vec<f64>)| {
                format!("{name} {} {unit}", amount(parts.iter().sum()))
            };
            describe_items("bar", bars.iter().map(bar))
        }
        ChartDrawing::Lines { x, y, lines, .. } => {
            let line = |(name, points): &(String, Vec<(f64, f64)>)| match points.as_slice() {
                [] => format!("{name}, without points"),
                [first, .., last] => {
                    format!("{name} from {} to {}", number(first.1), number(last.1))
                }
                [one] => format!("{name} {}", number(one.1)),
            };
            let all = describe_items("line", lines.iter().map(line));
            format!("{y} by {x}. {all}")
        }
        ChartDrawing::Points { x, y, points } => {
            let ordered = points
                .iter()
                .filter(|one| one.3)
                .chain(points.iter().filter(|one| !one.3));
            let point = |(name, x, y, _): &(String, f64, f64, bool)| {
                format!("{name} at {}, {}", number(*x), number(*y))
            };
            format!(
                "{y} by {x}. {}",
                describe_items("point", ordered.map(point))
            )
        }
        ChartDrawing::Map(places) => {
            describe_items("place", places.iter().map(|place| place.name.clone()))
        }
        ChartDrawing::Timeline(timeline) => {
            let row = |row: &ChartRow| match row.note.as_str() {
                "" => row.name.clone(),
                note => format!("{}: {note}", row.name),
            };
            describe_items("row", timeline.rows.iter().map(row))
        }
    }
}

fn describe_items(noun: &str, names: impl Iterator<Item = String>) -> String {
    let names: Vec<String> = names.collect();
    let more = names.len().saturating_sub(MAX_NAMED);
    let remainder_text = if more > 0 {
        format!("; and {more} more")
    } else {
        String::new()
    };
    let listed_names = names
        .iter()
        .take(MAX_NAMED)
        .cloned()
        .collect::<Vec<_>>()
        .join("; ");
    format!(
        "{}: {listed_names}{remainder_text}.",
        count_text(names.len(), noun)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn description_names_bars_and_lines() {
        let bars = (0..10)
            .map(|at| (format!("b{at}"), vec![1.0, f64::from(at)]))
            .collect();
        let drawing = ChartDrawing::Bars {
            unit: "EUR".to_owned(),
            parts: vec!["a".to_owned(), "b".to_owned()],
            bars,
        };
        let text = description(&drawing);
        assert!(text.starts_with("10 bars: b0 1 EUR; b1 2 EUR; "), "{text}");
        assert!(text.ends_with("b7 8 EUR; and 2 more."), "{text}");
        let line = ("a".to_owned(), vec![(0.0, 5.0), (1.0, 7.0), (2.0, 6.0)]);
        let drawing = ChartDrawing::Lines {
            x: "s".to_owned(),
            y: "ms".to_owned(),
            lines: vec![line],
            log_y: false,
        };
        assert_eq!(description(&drawing), "ms by s. 1 line: a from 5 to 6.");
    }
}
