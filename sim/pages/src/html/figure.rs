//! Figures of the page: a caption, a legend, the drawing with its description, and its data.

use super::map::map;
use super::table::table;
use crate::chart;
use crate::number::{amount, number};
use crate::page::{ChartDrawing, ChartRow, PageChart};
use maud::{Markup, html};
use quorate_manifest::text::{count_text, plain};

/// Named in a description; the others are counted, and all are in the data.
const NAMED: usize = 8;

/// The figure of a chart.
pub(super) fn figure(chart: &PageChart) -> Markup {
    let id = format!("chart-{}", chart.id);
    let data = chart.short_table();
    let domains = matches!(chart.drawing, ChartDrawing::Map(_));
    let drawn = match &chart.drawing {
        ChartDrawing::Map(places) => html! { (map(places)) },
        _ => picture(chart, &id),
    };
    html! {
        figure.domains[domains] aria-labelledby=(id) {
            figcaption id=(id) { (plain(&chart.caption)) }
            (legend(&chart.drawing))
            (drawn)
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
    let (title, about) = (format!("{id}-title"), format!("{id}-about"));
    let (width, height) = picture.size;
    let wide = matches!(chart.drawing, ChartDrawing::Timeline(_));
    html! {
        div.wide role="group" tabindex="0" aria-labelledby=(id) {
            svg.timeline[wide] role="img" aria-labelledby=(format!("{title} {about}"))
                viewBox=(format!("0 0 {width} {}", chart::px(height))) {
                title id=(title) { (plain(&chart.caption)) }
                desc id=(about) { (plain(&description(&chart.drawing))) }
                (picture.inside)
            }
        }
    }
}

/// The names of a bar's parts; lines and points have their names beside them.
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

/// What is drawn, in words.
fn description(drawing: &ChartDrawing) -> String {
    match drawing {
        ChartDrawing::Bars { unit, bars, .. } => {
            let bar = |(name, parts): &(String, Vec<f64>)| {
                format!("{name} {} {unit}", amount(parts.iter().sum()))
            };
            listed("bar", bars.iter().map(bar))
        }
        ChartDrawing::Lines { x, y, lines, .. } => {
            let line = |(name, points): &(String, Vec<(f64, f64)>)| match points.as_slice() {
                [] => format!("{name}, without points"),
                [first, .., last] => {
                    format!("{name} from {} to {}", number(first.1), number(last.1))
                }
                [one] => format!("{name} {}", number(one.1)),
            };
            let all = listed("line", lines.iter().map(line));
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
            format!("{y} by {x}. {}", listed("point", ordered.map(point)))
        }
        ChartDrawing::Map(places) => listed("place", places.iter().map(|place| place.name.clone())),
        ChartDrawing::Timeline(timeline) => {
            let row = |row: &ChartRow| match row.note.as_str() {
                "" => row.name.clone(),
                note => format!("{}: {note}", row.name),
            };
            listed("row", timeline.rows.iter().map(row))
        }
    }
}

fn listed(what: &str, names: impl Iterator<Item = String>) -> String {
    let names: Vec<String> = names.collect();
    let more = names.len().saturating_sub(NAMED);
    let rest = if more > 0 {
        format!("; and {more} more")
    } else {
        String::new()
    };
    let named = names
        .iter()
        .take(NAMED)
        .cloned()
        .collect::<Vec<_>>()
        .join("; ");
    format!("{}: {named}{rest}.", count_text(names.len(), what))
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
        let said = description(&drawing);
        assert!(said.starts_with("10 bars: b0 1 EUR; b1 2 EUR; "), "{said}");
        assert!(said.ends_with("b7 8 EUR; and 2 more."), "{said}");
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
