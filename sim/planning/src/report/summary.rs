//! The summary of one design: its verdict, its missed objectives, and a row for each topic.

use super::PlanningReport;
use crate::objectives::least_available;
use crate::price::missing_sentence;
use crate::unknowns;
use quorate_manifest::text::count_text;
use quorate_pages::{PageBlock, PageSection, PageTable, Summary, first_blocks};

impl PlanningReport {
    /// The maximum number of warnings of one kind that a summary prints. The rest are only counted.
    pub(crate) const MAX_WARNINGS: usize = 3;

    /// Returns the summary that `quorate report` prints for one manifest.
    #[must_use]
    pub fn summary(&self) -> Summary {
        let mut problems = self.problems(Self::MAX_WARNINGS);
        if !self.meets_objectives() && self.advice.is_none() {
            let hint = "Use --advice to find the cheapest change that meets the objectives.";
            problems.push(PageBlock::Text(hint.to_owned()));
        }
        let estimates = [self.availability.section(), self.price.section(&self.data)];
        let caveats = count_text(estimates.iter().flat_map(cautions).count(), "caveat");
        let footer = format!("Use --full for all tables and {caveats} about downtime and cost.");
        Summary {
            verdict: format!("Cluster {} {}.", self.cluster, self.verdict()),
            groups: vec![
                problems,
                vec![PageBlock::Table(self.topics_table())],
                vec![PageBlock::Text(footer)],
            ],
        }
    }

    /// Returns a phrase such as `misses 3 of 4 objectives`.
    pub(crate) fn verdict(&self) -> String {
        let missed = self.objectives.iter().filter(|it| !it.met).count();
        let verdict = match (self.objectives.len(), missed) {
            (0, _) => "has no objectives in `spec.resilience`".to_owned(),
            (1, 0) => "meets its objective".to_owned(),
            (1, _) => "misses its objective".to_owned(),
            (all, 0) => format!("meets all {all} objectives"),
            (all, _) => format!("misses {missed} of {all} objectives"),
        };
        match unknowns::without_verdict(&self.manifest) {
            None => verdict,
            Some(unknown) => format!("{verdict}; the verdict is unknown for {unknown}"),
        }
    }

    /// Lists missed objectives, their causes, up to `limit` warnings per kind, and `--simulate` and `--advice` results.
    pub(crate) fn problems(&self, limit: usize) -> Vec<PageBlock> {
        let missed = self.objectives.iter().filter(|it| !it.met).map(|it| {
            let achieved = self.with_short_names(&it.achieved);
            PageBlock::Text(format!("✗ Objective \"{}\": {achieved}.", it.objective))
        });
        let mut blocks: Vec<PageBlock> = missed.collect();
        for remarks in [self.causes(), self.assumption_sentences()] {
            blocks.extend(first_blocks(
                remarks.into_iter().map(PageBlock::Text),
                limit,
            ));
        }
        for section in self.sections() {
            let lead = match &*section.id {
                "overview" | "distance" | "backups" => None,
                "simulated" => Some(section.lead.clone()),
                "advice" => Some(format!(
                    "{} Use --section advice for details.",
                    section.lead
                )),
                _ => continue,
            };
            blocks.extend(lead.map(PageBlock::Text));
            blocks.extend(first_blocks(cautions(&section).cloned(), limit));
        }
        blocks
    }

    fn topics_table(&self) -> PageTable {
        let [survives, recovery, cost] = self.headline_figures();
        let survives = format!("{}. {}", survives.figure, survives.details.join(" "));
        let mut rows = vec![
            ("Survives", survives),
            ("Recovery", recovery.details.join(" ")),
        ];
        let yearly = self
            .yearly_downtime()
            .zip(least_available(&self.availability));
        rows.extend(yearly.map(|(time, worst)| {
            (
                "Downtime",
                format!(
                    "{time} for the least available component, {}.",
                    worst.title()
                ),
            )
        }));
        let missing = missing_sentence(self.price.normal.missing().as_deref());
        let unverified = if self.price.used.iter().all(|row| row.is_checked()) {
            ""
        } else {
            " Some of the price data is unverified."
        };
        rows.extend([
            ("Capacity", self.capacity.section().lead),
            ("Latency", self.distance.section().lead),
            (
                "Cost",
                format!(
                    "A month costs {}{} before tax.{missing}{unverified}{}",
                    cost.figure,
                    self.price.billed_text(),
                    self.price.saving_sentence()
                ),
            ),
        ]);
        rows.extend(
            self.volume_backups
                .iter()
                .map(|it| ("Backups", it.lead_text())),
        );
        let rows = rows
            .into_iter()
            .map(|(topic, text)| [topic.to_owned(), text]);
        PageTable::of_words(["topic", "result"], rows)
    }
}

fn cautions(section: &PageSection) -> impl Iterator<Item = &PageBlock> {
    section
        .blocks
        .iter()
        .filter(|block| matches!(block, PageBlock::Caution(_)))
}
