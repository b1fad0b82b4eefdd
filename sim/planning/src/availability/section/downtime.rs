//! The downtime of each part of a design, and what causes it, as tables and a chart.

use super::figures::{minutes, minutes_cell, significant, unknown};
use crate::availability::Availability;
use crate::failures::name_cell;
use quorate_pages::{ChartDrawing, PageChart, PageTable, TableCell, TableColumn, Tone};

/// The number of cut sets (smallest combinations of failures that cause an outage) shown for each component.
const MAX_CUT_SETS: usize = 5;
/// The number of causes that the chart shows separately.
const MAX_CAUSES: usize = 6;

impl Availability {
    pub(super) fn subjects_table(&self) -> PageTable {
        let caption = "Yearly downtime and outages of each component; p5 and p95 show the uncertainty of \
             the mean downtime";
        let columns = vec![
            TableColumn::words("Part").shown_as("Component"),
            TableColumn::words("Claim").shown_as("Availability"),
            TableColumn::figures("Down a year").shown_as("Mean downtime per year"),
            TableColumn::figures("5 %").shown_as("p5"),
            TableColumn::figures("95 %").shown_as("p95"),
            TableColumn::figures("Nines"),
            TableColumn::figures("Outages a year").shown_as("Outages per year"),
            TableColumn::figures("Mean outage"),
            TableColumn::figures("p50").shown_as("Outage p50"),
            TableColumn::figures("p90").shown_as("Outage p90"),
            TableColumn::figures("p99").shown_as("Outage p99"),
        ];
        let mut table = PageTable::new("availability", caption, columns);
        for subject in &self.subjects {
            let range = subject.range;
            let lengths = subject.simulated.as_ref().and_then(|seen| seen.minutes);
            let time_cell = |value: Option<f64>| value.map_or_else(unknown, minutes_cell);
            let down = match subject.interval {
                Some(_) => format!("at most {}", minutes(subject.minutes_per_year)),
                None => minutes(subject.minutes_per_year),
            };
            let rate_cell = |rate: f64| TableCell::figure(rate, significant(rate));
            let tone = match subject.claim.at_least {
                Some(_) => Tone::Plain,
                None => Tone::Bad,
            };
            table.push(vec![
                TableCell::text(subject.title()),
                TableCell::text(subject.claim.words.clone()).toned(tone),
                TableCell::figure(subject.minutes_per_year, down).in_unit("min"),
                time_cell(range.map(|range| range.p5)),
                time_cell(range.map(|range| range.p95)),
                subject
                    .nines
                    .map_or_else(unknown, |n| TableCell::figure(n, format!("{n:.1}"))),
                subject.per_year.map_or_else(unknown, rate_cell),
                time_cell(subject.mean_minutes),
                time_cell(lengths.map(|lengths| lengths.p50.value)),
                time_cell(lengths.map(|lengths| lengths.p90.value)),
                time_cell(lengths.map(|lengths| lengths.p99.value)),
            ]);
        }
        table
    }

    pub(super) fn sets_table(&self) -> PageTable {
        let caption = "Failures that together cause an outage, and their share of the downtime";
        let columns = vec![
            TableColumn::words("Part").shown_as("Component"),
            TableColumn::words("Fail together").shown_as("Simultaneous failures"),
            TableColumn::figures("Share of downtime"),
            TableColumn::figures("Complete, a year").shown_as("Time per year"),
        ];
        let mut table = PageTable::new("cut-sets", caption, columns);
        for subject in &self.subjects {
            for set in subject.cut_sets.iter().take(MAX_CUT_SETS) {
                let share = set.fussell_vesely;
                table.push(vec![
                    TableCell::text(subject.title()),
                    name_cell(&set.events.join(" + ")),
                    TableCell::figure(share, format!("{:.1} %", 100.0 * share)).in_unit("share"),
                    minutes_cell(set.probability * crate::reliability::YEAR_MINUTES),
                ]);
            }
        }
        table
    }

    pub(super) fn causes_chart(&self) -> PageChart {
        let mut parts: Vec<String> = Vec::new();
        let mut causes: Vec<_> = self
            .subjects
            .iter()
            .flat_map(|s| {
                s.causes
                    .iter()
                    .map(|c| (c.share * s.minutes_per_year, &c.name))
            })
            .collect();
        causes.sort_by(|a, b| b.0.total_cmp(&a.0));
        for (_, name) in causes {
            if parts.len() < MAX_CAUSES && !parts.contains(name) {
                parts.push(name.clone());
            }
        }
        let bars = self
            .subjects
            .iter()
            .filter(|subject| !subject.causes.is_empty());
        let bars = bars.map(|subject| {
            let share = |name: &String| subject.causes.iter().find(|cause| cause.name == *name);
            let mut shares: Vec<f64> = parts
                .iter()
                .map(|name| share(name).map_or(0.0, |cause| cause.share))
                .collect();
            shares.push((1.0 - shares.iter().sum::<f64>()).max(0.0));
            let minutes = shares.iter().map(|share| share * subject.minutes_per_year);
            (subject.title(), minutes.collect())
        });
        let bars = bars.collect();
        parts.push("everything else".to_owned());
        PageChart::new(
            "availability-causes",
            "Mean downtime in minutes per year, by cause",
            ChartDrawing::Bars {
                unit: "minutes a year".to_owned(),
                parts,
                bars,
            },
        )
    }
}
