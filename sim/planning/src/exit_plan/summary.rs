//! The verdict of an exit plan (the report on a migration to a new cluster), and its summary for the terminal.

use super::ExitPlan;
use crate::compare::Comparison;
use crate::opening::short_list;
use crate::report::PlanningReport;
use quorate_manifest::text::count_text;
use quorate_pages::{PageBlock, PageTable, Summary, first_blocks};

/// The message for a new manifest that describes no migration.
pub(super) const NO_MOVE: &str = "The new manifest describes no move. Add `oldCluster` to a listener, \
                                  and add your databases to `spec.migration.dataSets`.";

impl ExitPlan {
    /// Returns what the terminal shows without `--full`.
    #[must_use]
    pub fn summary(&self, comparison: &Comparison<'_>, new_report: &PlanningReport) -> Summary {
        let extra_rows = [
            ("Ties", self.ties_text()),
            ("Workloads", self.coverage_text()),
        ];
        let rows = self.estimate.rows().into_iter().chain(extra_rows);
        let table = PageTable::of_words(
            ["move", "result"],
            rows.map(|(topic, text)| [topic.to_owned(), text]),
        );
        let mut notes = first_blocks(self.cautions(), 1);
        notes.push(PageBlock::Text(
            "Use --full or --html FILE for the steps, their ways back and the rehearsal."
                .to_owned(),
        ));
        Summary {
            verdict: self.verdict(new_report),
            groups: vec![comparison.blocks(), vec![PageBlock::Table(table)], notes],
        }
    }

    pub(super) fn verdict(&self, new_report: &PlanningReport) -> String {
        let uncovered = self.uncovered().count();
        let caveats = [
            (uncovered > 0).then(|| {
                format!(
                    "leaves out {} with volumes",
                    count_text(uncovered, "workload")
                )
            }),
            self.has_commands
                .then(|| "does not run your commands".to_owned()),
        ];
        let caveats = Vec::from_iter(caveats.into_iter().flatten()).join(" and ");
        let result = match self.placeholder_text() {
            _ if self.rehearsal.is_none() => "was not rehearsed".to_owned(),
            _ if !self.passed() => "fails its simulated rehearsal".to_owned(),
            Some(placeholders) => format!("is not ready, because {placeholders}"),
            None if caveats.is_empty() => "passes its simulated rehearsal".to_owned(),
            None => format!("passes its simulated rehearsal, which {caveats}"),
        };
        format!(
            "The move {result}. The new design {}.",
            new_report.verdict()
        )
    }

    /// Names the data sets whose commands are placeholders, as a clause.
    pub(super) fn placeholder_text(&self) -> Option<String> {
        let names = short_list(&self.placeholders);
        (!self.placeholders.is_empty()).then(|| format!("commands of {names} are placeholders"))
    }

    pub(super) fn ties_text(&self) -> String {
        match &self.ties {
            None => "Not checked, because the old cluster is a manifest and not a dump.".to_owned(),
            Some(ties) if ties.not_checked.is_empty() => ties.headline(),
            Some(ties) => format!("{} The check is incomplete.", ties.headline()),
        }
    }

    pub(super) fn coverage_text(&self) -> String {
        let unrehearsed = self.not_rehearsed.len();
        let total = count_text(unrehearsed + self.rehearsed.len(), "workload");
        format!(
            "Not rehearsed: {unrehearsed} of {total}, including {} with volumes.",
            self.uncovered().count()
        )
    }

    /// Lists the gaps in the plan, the most important first.
    pub(super) fn cautions(&self) -> Vec<PageBlock> {
        let mut texts = Vec::new();
        match &self.rehearsal {
            None => texts.push(NO_MOVE.to_owned()),
            Some(it) if !it.passed() => texts.push(it.verdict()),
            Some(_) => {}
        }
        if !self.placeholders.is_empty() {
            texts.push(
                "Write the commands in `spec.migration.dataSets`, and try them with a copy of your data."
                    .to_owned(),
            );
        }
        if !self.unmatched.is_empty() {
            texts.push(format!(
                "These names in data sets match no workload of the old cluster, or several: {}. \
                 Use --section not-rehearsed to list the workloads.",
                short_list(&self.unmatched)
            ));
        }
        let uncovered: Vec<&str> = self.uncovered().map(|it| it.name.as_str()).collect();
        if !uncovered.is_empty() {
            texts.push(format!(
                "No step moves the data of these workloads: {}. Add them to `spec.migration.dataSets`.",
                short_list(&uncovered)
            ));
        }
        if self.rehearsal.iter().any(|it| it.listeners.is_empty()) {
            texts.push("No step moves the traffic. Add `oldCluster` to a listener.".to_owned());
        }
        texts.into_iter().map(PageBlock::Caution).collect()
    }
}
