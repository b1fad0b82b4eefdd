//! The sample with hostile names and texts.

use crate::sample;
use quorate_pages::{ChartDrawing, ChartTrack, MapDomain, Page, PageBlock, TableCell};

/// Contains a formula, a tag, Markdown, a terminal escape sequence and a bidirectional override.
pub(crate) const NAME: &str =
    "=cmd()\"><script>alert(1)</script>|`*_[x](javascript:alert(1))\u{1b}[2J\u{202e}\n";

pub(crate) fn page() -> Page {
    let mut page = sample::page();
    page.title = NAME.to_owned();
    page.subtitle = NAME.to_owned();
    page.version = NAME.to_owned();
    page.inputs.push((NAME.to_owned(), NAME.to_owned()));
    for section in &mut page.sections {
        add_hostile_name(&mut section.title);
        add_hostile_name(&mut section.lead);
        section.blocks.iter_mut().for_each(block);
    }
    page
}

fn add_hostile_name(text: &mut String) {
    text.insert_str(0, NAME);
}

fn block(block: &mut PageBlock) {
    match block {
        PageBlock::Heading(text) | PageBlock::Text(text) | PageBlock::Caution(text) => {
            add_hostile_name(text)
        }
        // Code keeps its line breaks, so do not add any.
        PageBlock::Code(text) => text.insert_str(0, &NAME.replace(['\n', '\r'], "")),
        PageBlock::Table(table) => {
            add_hostile_name(&mut table.caption);
            table
                .columns
                .iter_mut()
                .for_each(|column| add_hostile_name(&mut column.title));
            for cell in table.rows.iter_mut().flatten() {
                let spoiled = TableCell::text(format!("{NAME}{}", cell.text));
                *cell = spoiled.toned(cell.tone);
            }
        }
        PageBlock::Chart(chart) => {
            add_hostile_name(&mut chart.caption);
            drawing(&mut chart.drawing);
        }
        PageBlock::Chain(links) => {
            for link in links {
                add_hostile_name(&mut link.relation);
                add_hostile_name(&mut link.name);
                add_hostile_name(&mut link.detail);
            }
        }
        PageBlock::Details(name, blocks) => {
            add_hostile_name(name);
            blocks.iter_mut().for_each(self::block);
        }
    }
}

fn drawing(drawing: &mut ChartDrawing) {
    match drawing {
        ChartDrawing::Bars { unit, parts, bars } => {
            add_hostile_name(unit);
            parts.iter_mut().for_each(add_hostile_name);
            bars.iter_mut().for_each(|bar| add_hostile_name(&mut bar.0));
        }
        ChartDrawing::Lines { x, y, lines, .. } => {
            add_hostile_name(x);
            add_hostile_name(y);
            lines
                .iter_mut()
                .for_each(|line| add_hostile_name(&mut line.0));
        }
        ChartDrawing::Points { x, y, points } => {
            add_hostile_name(x);
            add_hostile_name(y);
            points
                .iter_mut()
                .for_each(|point| add_hostile_name(&mut point.0));
        }
        ChartDrawing::Map(places) => places.iter_mut().for_each(place),
        ChartDrawing::Timeline(timeline) => {
            add_hostile_name(&mut timeline.legend);
            for row in &mut timeline.rows {
                add_hostile_name(&mut row.name);
                add_hostile_name(&mut row.note);
                if let ChartTrack::Bars(bars) = &mut row.track {
                    bars.iter_mut()
                        .for_each(|bar| add_hostile_name(&mut bar.label));
                }
            }
        }
    }
}

fn place(place: &mut MapDomain) {
    add_hostile_name(&mut place.name);
    add_hostile_name(&mut place.kind);
    place.marks.iter_mut().for_each(add_hostile_name);
    place.children.iter_mut().for_each(self::place);
}
