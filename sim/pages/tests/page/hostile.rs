//! The sample with hostile names and texts.

use crate::sample;
use quorate_pages::{ChartDrawing, ChartTrack, MapPlace, Page, PageBlock, TableCell};

/// A formula, a tag, Markdown, a terminal's commands, a change of direction.
pub(crate) const NAME: &str =
    "=cmd()\"><script>alert(1)</script>|`*_[x](javascript:alert(1))\u{1b}[2J\u{202e}\n";

/// The report.
pub(crate) fn page() -> Page {
    let mut page = sample::page();
    page.title = NAME.to_owned();
    page.subtitle = NAME.to_owned();
    page.version = NAME.to_owned();
    page.made_of.push((NAME.to_owned(), NAME.to_owned()));
    for section in &mut page.sections {
        spoil(&mut section.title);
        spoil(&mut section.lead);
        section.blocks.iter_mut().for_each(block);
    }
    page
}

fn spoil(text: &mut String) {
    text.insert_str(0, NAME);
}

fn block(block: &mut PageBlock) {
    match block {
        PageBlock::Heading(text) | PageBlock::Text(text) | PageBlock::Caution(text) => spoil(text),
        // It has lines of its own.
        PageBlock::Code(text) => text.insert_str(0, &NAME.replace(['\n', '\r'], "")),
        PageBlock::Table(table) => {
            spoil(&mut table.caption);
            table
                .columns
                .iter_mut()
                .for_each(|column| spoil(&mut column.title));
            for cell in table.rows.iter_mut().flatten() {
                let spoiled = TableCell::text(format!("{NAME}{}", cell.text));
                *cell = spoiled.toned(cell.tone);
            }
        }
        PageBlock::Chart(chart) => {
            spoil(&mut chart.caption);
            drawing(&mut chart.drawing);
        }
        PageBlock::Chain(links) => {
            for link in links {
                spoil(&mut link.relation);
                spoil(&mut link.name);
                spoil(&mut link.detail);
            }
        }
        PageBlock::Details(name, blocks) => {
            spoil(name);
            blocks.iter_mut().for_each(self::block);
        }
    }
}

fn drawing(drawing: &mut ChartDrawing) {
    match drawing {
        ChartDrawing::Bars { unit, parts, bars } => {
            spoil(unit);
            parts.iter_mut().for_each(spoil);
            bars.iter_mut().for_each(|bar| spoil(&mut bar.0));
        }
        ChartDrawing::Lines { x, y, lines, .. } => {
            spoil(x);
            spoil(y);
            lines.iter_mut().for_each(|line| spoil(&mut line.0));
        }
        ChartDrawing::Points { x, y, points } => {
            spoil(x);
            spoil(y);
            points.iter_mut().for_each(|point| spoil(&mut point.0));
        }
        ChartDrawing::Map(places) => places.iter_mut().for_each(place),
        ChartDrawing::Timeline(timeline) => {
            spoil(&mut timeline.legend);
            for row in &mut timeline.rows {
                spoil(&mut row.name);
                spoil(&mut row.note);
                if let ChartTrack::Bars(bars) = &mut row.track {
                    bars.iter_mut().for_each(|bar| spoil(&mut bar.label));
                }
            }
        }
    }
}

fn place(place: &mut MapPlace) {
    spoil(&mut place.name);
    spoil(&mut place.kind);
    place.marks.iter_mut().for_each(spoil);
    place.within.iter_mut().for_each(self::place);
}
