//! The assumptions that matter most, as a table and a chart.

use super::figures::{minutes_cell, significant};
use crate::availability::AvailabilitySubject;
use quorate_pages::{ChartDrawing, PageChart, PageTable, TableCell, TableColumn};

const MAX_ASSUMPTIONS: usize = 12;

pub(super) fn sensitivity_table(subject: &AvailabilitySubject) -> PageTable {
    let title = subject.title();
    let caption = format!("Yearly downtime of {title} at both ends of each assumption's range");
    let columns = vec![
        TableColumn::words("Assumption"),
        TableColumn::figures("Low end"),
        TableColumn::figures("High end"),
        TableColumn::figures("Down a year at low").shown_as("Downtime at low end"),
        TableColumn::figures("Down a year at high").shown_as("Downtime at high end"),
    ];
    let mut table = PageTable::new("sensitivity", caption, columns);
    for effect in subject.sensitivity.iter().take(MAX_ASSUMPTIONS) {
        let value_cell =
            |value: f64| TableCell::figure(value, significant(value)).in_unit(effect.unit.clone());
        table.push(vec![
            TableCell::text(&effect.name)
                .shown_as(format!("{} (`{}`)", effect.meaning, effect.name)),
            value_cell(effect.low),
            value_cell(effect.high),
            minutes_cell(effect.minutes_at_low),
            minutes_cell(effect.minutes_at_high),
        ]);
    }
    table
}

pub(super) fn tornado_chart(subject: &AvailabilitySubject) -> PageChart {
    let effects = subject.sensitivity.iter().take(MAX_ASSUMPTIONS);
    let bars = effects.map(|effect| {
        let (low, high) = (effect.minutes_at_low, effect.minutes_at_high);
        (effect.name.clone(), vec![low.min(high), (high - low).abs()])
    });
    PageChart::new(
        "availability-sensitivity",
        format!(
            "Yearly downtime of {} over the range of each assumption in the table above",
            subject.title()
        ),
        ChartDrawing::Bars {
            unit: "minutes a year".to_owned(),
            parts: vec![
                "at the better end".to_owned(),
                "more at the worse end".to_owned(),
            ],
            bars: bars.collect(),
        },
    )
}
