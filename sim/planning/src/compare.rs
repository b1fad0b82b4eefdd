//! Compares designs (resolved manifests) with the same data and the same random events.
//!
//! Each stream of random numbers is seeded with the name of what it decides, such as a loss. Parts that both designs
//! share therefore get the same events, and any difference comes from the designs.

mod columns;
mod headlines;

pub use columns::{Column, ColumnFigures, Compared, Comparison};
pub(crate) use headlines::headline_table;
pub use headlines::summary;

use crate::failures::impact::ImpactLevel;
use crate::failures::{LossRow, duration_text, loss_name, name_cell};
use crate::price::{missing_in_either, missing_sentence};
use crate::report::PlanningReport;
use quorate_pages::{PageBlock, PageSection, PageTable, TableCell, TableColumn, Tone};
use std::collections::BTreeSet;

/// The section that compares two reports.
#[must_use]
pub fn section(a: &PlanningReport, b: &PlanningReport, names: [&str; 2]) -> PageSection {
    let figures = figures(a, b);
    let lead = format!(
        "{} Both designs were evaluated with the same random events.{}",
        headlines::trade_off(a, b),
        missing_sentence(missing_in_either([&a.price.normal, &b.price.normal]).as_deref())
    );
    let tables = [
        headline_table(a, b, names),
        figures_table(&figures, names),
        losses_table(a, b, names),
    ];
    let mut blocks = Vec::from(tables.map(|table| {
        PageBlock::Table(PageTable {
            is_stacked: true,
            ..table
        })
    }));
    // The rest of the page describes only the second design, so list the first design's problems here.
    let problems = a.problems(usize::MAX);
    if !problems.is_empty() {
        blocks.push(PageBlock::Heading(format!("Findings for {}", names[0])));
        blocks.extend(problems);
    }
    PageSection::new("comparison", "Comparison", lead, blocks)
}

/// The comparison's tables, reduced to the rows that differ, for the report of a change.
pub(crate) fn differences(
    a: &PlanningReport,
    b: &PlanningReport,
    names: [&str; 2],
) -> Vec<PageBlock> {
    let mut figures = figures(a, b);
    let missing = a.price.normal.missing_in_difference(&b.price.normal);
    // Two prices with unknown parts may differ even if their known parts are equal.
    let may_differ = |figure: &ComparedFigure| missing.is_some() && figure.incomplete != [false; 2];
    figures.retain(|figure| figure.texts[0] != figure.texts[1] || may_differ(figure));
    let mut losses = losses_table(a, b, names);
    losses.rows.retain(|row| row[1] != row[2]);
    let tables = [figures_table(&figures, names), losses].into_iter();
    let blocks = tables.filter(|table| !table.rows.is_empty());
    blocks.map(PageBlock::Table).collect()
}

/// A figure of both designs. Lower is better.
struct ComparedFigure {
    label: TableCell,
    values: [Option<f64>; 2],
    texts: [String; 2],
    /// Whether a part of each value is not known.
    incomplete: [bool; 2],
    /// The unit of the values; empty for counts.
    unit: String,
    /// The index of the better value, if the values differ.
    better: Option<usize>,
    /// The text shown instead of the difference if a value is missing.
    placeholder: &'static str,
}

impl ComparedFigure {
    fn new(label: TableCell, values: [Option<f64>; 2], text: impl Fn(f64) -> String) -> Self {
        let better = match values {
            [Some(a), Some(b)] if a < b => Some(0),
            [Some(a), Some(b)] if b < a => Some(1),
            _ => None,
        };
        let texts = values.map(|value| value.map_or("-".to_owned(), &text));
        Self {
            label,
            values,
            texts,
            incomplete: [false; 2],
            unit: String::new(),
            better,
            placeholder: "-",
        }
    }

    fn in_unit(self, unit: impl Into<String>) -> Self {
        Self {
            unit: unit.into(),
            ..self
        }
    }
}

fn figures(a: &PlanningReport, b: &PlanningReport) -> Vec<ComparedFigure> {
    let both = [a, b];
    let count = |value: f64| format!("{value:.0}");
    let fatal_losses = |report: &PlanningReport| {
        let rows = report.failures.domains.iter();
        Some(
            rows.filter(|row| row.impact.level() == ImpactLevel::Down)
                .count() as f64,
        )
    };
    let missed_objectives = |report: &PlanningReport| {
        Some(
            report
                .objectives
                .iter()
                .filter(|objective| !objective.met)
                .count() as f64,
        )
    };
    let worst_recovery = |report: &PlanningReport| {
        let writes = report
            .failures
            .domains
            .iter()
            .filter_map(|row| row.recovery.write);
        writes.map(|times| times.p99).reduce(f64::max)
    };
    let mut figures = vec![
        ComparedFigure::new(
            TableCell::text("objectives missed"),
            both.map(missed_objectives),
            count,
        ),
        ComparedFigure::new(
            TableCell::text("losses that take something down")
                .shown_as("failures that cause an outage"),
            both.map(fatal_losses),
            count,
        ),
        ComparedFigure::new(
            TableCell::text("first API write after the worst loss, 99 %")
                .shown_as("API recovery time after the worst failure (p99)"),
            both.map(worst_recovery),
            duration_text,
        )
        .in_unit("s"),
    ];
    figures.extend(downtimes(both));
    figures.push(monthly(both));
    figures
}

fn downtimes(both: [&PlanningReport; 2]) -> Vec<ComparedFigure> {
    let mut figures = Vec::new();
    let subjects = |report: &PlanningReport| -> Vec<String> {
        report
            .availability
            .subjects
            .iter()
            .map(|subject| subject.title())
            .collect()
    };
    let titles: BTreeSet<String> = both.iter().flat_map(|report| subjects(report)).collect();
    for title in titles {
        let down = both.map(|report| {
            let mut subjects = report.availability.subjects.iter();
            subjects
                .find(|subject| subject.title() == title)
                .map(|s| s.minutes_per_year)
        });
        let label = TableCell::text(format!("{title}: minutes down a year"));
        let label = label.shown_as(format!("{title}: mean downtime, min per year"));
        let figure = ComparedFigure::new(label, down, |minutes| format!("{minutes:.2}"));
        figures.push(figure.in_unit("min"));
    }
    figures
}

/// The monthly price. If the designs differ in unpriced items, neither is marked as better and no difference is shown.
fn monthly(both: [&PlanningReport; 2]) -> ComparedFigure {
    let [a, b] = both.map(|report| &report.price.normal);
    let comparable = a.max_extra_cost(b).is_some() && b.max_extra_cost(a).is_some();
    let currency = both[0].price.currency;
    let values = [a, b].map(|month| comparable.then_some(month.total));
    let label = TableCell::text(format!("a month, {currency}"));
    let label = label.shown_as(format!("monthly cost, {currency}"));
    let price = ComparedFigure::new(label, values, |_| String::new());
    ComparedFigure {
        texts: [a, b].map(|month| format!("{:.2}", month.total)),
        incomplete: [a, b].map(|month| !month.unknown.is_empty()),
        placeholder: "price unknown",
        ..price.in_unit(currency.to_string())
    }
}

fn figures_table(figures: &[ComparedFigure], names: [&str; 2]) -> PageTable {
    let columns = vec![
        TableColumn::words("figure"),
        TableColumn::figures(names[0]),
        TableColumn::figures(names[1]),
        TableColumn::figures("difference"),
        TableColumn::words("better"),
    ];
    let mut table = PageTable::new(
        "comparison",
        "Figures of both designs; lower is better",
        columns,
    );
    for figure in figures {
        let cell = |side: usize| {
            let text = &figure.texts[side];
            let tone = if figure.better == Some(side) {
                Tone::Good
            } else {
                Tone::Plain
            };
            let cell = match figure.values[side] {
                Some(value) => TableCell::figure(value, text)
                    .toned(tone)
                    .in_unit(figure.unit.clone()),
                None => TableCell::text(text),
            };
            cell.at_least_if(figure.incomplete[side])
        };
        let difference = match figure.values {
            [Some(a), Some(b)] => {
                TableCell::figure(b - a, format!("{:+.2}", b - a)).in_unit(figure.unit.clone())
            }
            _ => TableCell::text(figure.placeholder),
        };
        let better = figure.better.map_or("neither", |side| names[side]);
        table.push(vec![
            figure.label.clone(),
            cell(0),
            cell(1),
            difference,
            TableCell::text(better),
        ]);
    }
    table
}

/// The impact of each loss on both designs.
fn losses_table(a: &PlanningReport, b: &PlanningReport, names: [&str; 2]) -> PageTable {
    let columns = vec![
        TableColumn::words("lost"),
        TableColumn::words(names[0]),
        TableColumn::words(names[1]),
    ];
    let mut table = PageTable::new("comparison-losses", "The impact of every loss", columns);
    let mut seen = BTreeSet::new();
    for row in a.failures.domains.iter().chain(&b.failures.domains) {
        let key = (row.domains[0].kind, row.domains[0].name.clone());
        if !seen.insert(key.clone()) {
            continue;
        }
        let impact_in = |report: &PlanningReport| {
            let mut rows = report.failures.domains.iter();
            let found = rows.find(|row| row.domains[0].covers(key.0, &key.1));
            found.map_or(
                TableCell::text("is not in it").shown_as("not in this design"),
                impact_cell,
            )
        };
        table.push(vec![
            name_cell(&loss_name(&row.domains)),
            impact_in(a),
            impact_in(b),
        ]);
    }
    table
}

fn impact_cell(row: &LossRow) -> TableCell {
    let level = row.impact.level();
    let cell = match level {
        ImpactLevel::Unaffected => TableCell::text("everything works"),
        ImpactLevel::Degraded => TableCell::text("works with less").shown_as("degraded"),
        ImpactLevel::Down => TableCell::text("something is down").shown_as("outage"),
    };
    cell.toned(level.into())
}
