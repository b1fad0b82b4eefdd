//! The order of the report's sections, and the sections on objectives, simulated losses and assumptions.

use super::PlanningReport;
use crate::advice::Advice;
use crate::data::SourceEvidence;
use crate::objectives::ObjectiveResult;
use crate::simulated_losses::SimulatedLoss;
use crate::unknowns;
use quorate_pages::{
    ChartDrawing, PageBlock, PageChart, PageSection, PageTable, TableCell, TableColumn, Tone,
};

impl PlanningReport {
    /// Returns the report's sections, in order.
    #[must_use]
    pub fn sections(&self) -> Vec<PageSection> {
        let mut sections = vec![self.overview(), self.failures.section()];
        if !self.simulated_losses.is_empty() {
            sections.push(simulated_losses_section(&self.simulated_losses));
        }
        sections.extend([
            self.availability.section(),
            self.capacity.section(),
            self.distance.section(),
            self.price.section(&self.data),
        ]);
        sections.extend(self.volume_backups.iter().map(|it| it.section(&self.data)));
        sections.extend(self.advice.iter().map(Advice::section));
        sections.push(self.assumptions_section());
        sections
    }

    /// Whether every objective is met.
    #[must_use]
    pub fn meets_objectives(&self) -> bool {
        self.objectives.iter().all(|objective| objective.met)
    }

    fn assumptions_section(&self) -> PageSection {
        let columns = vec![
            TableColumn::words("key"),
            TableColumn::figures("value"),
            TableColumn::figures("low"),
            TableColumn::figures("high"),
            TableColumn::words("unit"),
            TableColumn::words("meaning"),
            TableColumn::words("evidence"),
            TableColumn::words("date"),
            TableColumn::words("source"),
        ];
        let caption =
            "Parameters; low and high are the 5th and 95th percentiles of their plausible values";
        let mut table = PageTable::new("assumptions", caption, columns);
        let figure = |value: f64| TableCell::figure(value, format!("{value}"));
        for row in &self.data.assumptions {
            let tone = match row.source.evidence {
                SourceEvidence::Measured | SourceEvidence::Read => Tone::Plain,
                SourceEvidence::Judgement | SourceEvidence::GeneralKnowledge => Tone::Warn,
            };
            let date = row.source.date.as_ref().map_or("-", |date| date.0.as_str());
            table.push(vec![
                TableCell::text(&row.key),
                figure(row.value),
                figure(row.low),
                figure(row.high),
                TableCell::text(&row.unit),
                TableCell::text(&row.meaning),
                TableCell::text(evidence_text(row.source.evidence)).toned(tone),
                TableCell::text(date),
                TableCell::text(&row.source.source),
            ]);
        }
        let help = "You can replace every row: put a file with the same name and columns into a \
                   directory and pass it with --data. `quorate data show` prints all tables, `quorate \
                   data check DIR` finds errors, and `quorate measure rtt` measures the round trips of \
                   your own network.";
        PageSection::new(
            "assumptions",
            "Assumptions",
            format!(
                "{} parameters, each with its source.",
                self.data.assumptions.len()
            ),
            vec![PageBlock::Text(help.to_owned()), PageBlock::Table(table)],
        )
    }

    fn overview(&self) -> PageSection {
        let lead = format!("The design {}.", self.verdict());
        let columns = vec![
            TableColumn::words("asked").shown_as("objective"),
            TableColumn::words("met"),
            TableColumn::words("given").shown_as("result"),
        ];
        let mut table = PageTable::new("objectives", "Objectives of the manifest", columns);
        for ObjectiveResult {
            objective,
            met,
            achieved,
            ..
        } in &self.objectives
        {
            let (word, tone) = if *met {
                ("yes", Tone::Good)
            } else {
                ("no", Tone::Bad)
            };
            table.push(vec![
                TableCell::text(objective),
                TableCell::text(word).toned(tone),
                TableCell::text(achieved),
            ]);
        }
        let map = PageChart::new(
            "map",
            "Failure domains and their nodes",
            ChartDrawing::Map(self.map.clone()),
        );
        let cautions = unknowns::cautions(&self.manifest)
            .into_iter()
            .map(PageBlock::Caution);
        let tables = [table].into_iter().chain(unknowns::table(&self.manifest));
        let remarks = self.causes().into_iter().chain(self.assumption_sentences());
        let blocks = cautions
            .chain(remarks.map(PageBlock::Text))
            .chain(tables.map(PageBlock::Table))
            .chain([PageBlock::Chart(map)]);
        PageSection::new("overview", "Objectives", lead, blocks.collect())
    }
}

fn evidence_text(evidence: SourceEvidence) -> &'static str {
    match evidence {
        SourceEvidence::Measured => "measured",
        SourceEvidence::Read => "read",
        SourceEvidence::Judgement => "judgement",
        SourceEvidence::GeneralKnowledge => "general knowledge",
    }
}

/// Builds the section that compares the simulated losses with the failure table.
fn simulated_losses_section(losses: &[SimulatedLoss]) -> PageSection {
    let claims: usize = losses.iter().map(|loss| loss.claims).sum();
    let differences: Vec<&String> = losses.iter().flat_map(|loss| &loss.differences).collect();
    let columns = vec![
        TableColumn::words("lost"),
        TableColumn::figures("claims compared").shown_as("predictions compared"),
        TableColumn::figures("differences"),
        TableColumn::figures("new leader after"),
        TableColumn::figures("first API write after"),
    ];
    let mut table = PageTable::new("simulated", "Every loss, simulated once", columns);
    let seconds = |s: Option<f64>| match s {
        Some(s) => TableCell::figure(s, crate::failures::duration_text(s)).in_unit("s"),
        None => TableCell::text("-"),
    };
    for loss in losses {
        let count = loss.differences.len();
        let tone = if count == 0 { Tone::Good } else { Tone::Bad };
        table.push(vec![
            TableCell::text(&loss.of),
            TableCell::figure(loss.claims as f64, loss.claims.to_string()),
            TableCell::figure(count as f64, count.to_string()).toned(tone),
            seconds(loss.leader_s),
            seconds(loss.write_s),
        ]);
    }
    let mut blocks = vec![PageBlock::Table(table)];
    blocks.extend(
        differences
            .iter()
            .map(|text| PageBlock::Caution((*text).clone())),
    );
    PageSection::new(
        "simulated",
        "Comparison with simulated runs",
        format!(
            "{claims} predictions of the failure table were compared with simulated runs; {} \
             differ.",
            differences.len()
        ),
        blocks,
    )
}
