//! The sections of an exit plan's page.

use super::ExitPlan;
use super::estimate::size_text;
use super::summary::NO_MOVE;
use crate::compare::{Column, Comparison};
use crate::existing::{month_cell, stacked_table};
use crate::report::PlanningReport;
use quorate_chaos::rehearsal::Rehearsal;
use quorate_manifest::text::count_text;
use quorate_pages::{ChainLink, PageBlock, PageSection, TableCell, Tone};

impl ExitPlan {
    /// Returns all sections. The details of the two clusters come last.
    #[must_use]
    pub fn sections(&self, clusters: &Comparison<'_>, new: &PlanningReport) -> Vec<PageSection> {
        let mut blocks = vec![PageBlock::Chain(self.diagram(clusters))];
        blocks.extend(self.cautions());
        let verdict = self.verdict(new);
        let mut sections = vec![PageSection::new("overview", "Verdict", verdict, blocks)];
        let mut compared = clusters.sections().into_iter();
        sections.extend(compared.next());
        sections.extend([
            self.copy_section(),
            self.ties_section(),
            self.steps_section(),
            self.rehearsal_section(),
            self.coverage_section(),
        ]);
        sections.extend(compared);
        sections
    }

    /// The path from the old cluster to the new one, as a chain.
    fn diagram(&self, clusters: &Comparison<'_>) -> Vec<ChainLink> {
        let link = |relation: &str, name: &str, detail: String| ChainLink {
            relation: relation.to_owned(),
            name: name.to_owned(),
            detail,
            is_cause: false,
        };
        let cluster = |relation: &str, (name, column): &Column<'_>| {
            let cost = month_cell(column.month().0, self.estimate.currency).text;
            link(relation, name, format!("Monthly cost: {cost}"))
        };
        let [(_, copy), _, (_, overlap)] = self.estimate.rows();
        let (old, new) = (clusters.columns.first(), clusters.columns.last());
        let links = [
            old.map(|it| cluster("", it)),
            Some(link("copy", "Data", copy)),
            Some(link("switch", "Both clusters run", overlap)),
            new.map(|it| cluster("finish", it)),
        ];
        links.into_iter().flatten().collect()
    }

    fn copy_section(&self) -> PageSection {
        let lead = self
            .estimate
            .rows()
            .map(|(topic, text)| format!("{topic}: {text}."));
        let caveat = "Each volume counts with its requested size, however full it is. Data in managed \
                      databases, buckets, image registries and hostPath volumes is not included.";
        let overlap = format!(
            "Both clusters run during the copy, and for an assumed {:.1} h afterward. The traffic \
             between them in that time is not included.",
            self.estimate.assumed.overlap_hours
        );
        let mut blocks = vec![
            PageBlock::Caution(caveat.to_owned()),
            PageBlock::Text(overlap),
        ];
        let rows = self.volumes.iter().map(|it| {
            let size = match it.bytes {
                Some(bytes) => TableCell::figure(bytes as f64, size_text(bytes)).in_unit("B"),
                None => TableCell::unknown("unknown"),
            };
            [TableCell::text(&it.name), size]
        });
        blocks.extend(stacked_table(
            "volumes",
            "Volumes to copy",
            ["volume", "size"],
            rows,
        ));
        PageSection::new("copy", "Data, time and cost", lead.join(" "), blocks)
    }

    fn ties_section(&self) -> PageSection {
        let mut blocks = Vec::new();
        if let Some(ties) = &self.ties {
            if !ties.not_checked.is_empty() {
                blocks.push(PageBlock::Caution(format!(
                    "Not checked: {}.",
                    ties.not_checked.join("; ")
                )));
            }
            let rows = ties.ties.iter().map(|it| {
                [
                    it.object.as_str(),
                    it.kind.title(),
                    it.detail.as_str(),
                    it.action,
                ]
                .map(TableCell::text)
            });
            let titles = ["object", "kind", "detail", "what to do"];
            blocks.extend(stacked_table(
                "ties",
                "Objects that depend on the old cloud",
                titles,
                rows,
            ));
            let rows = ties
                .runs_twice
                .iter()
                .map(|it| [it.object.as_str(), it.detail.as_str(), it.action].map(TableCell::text));
            let titles = ["object", "detail", "what to do"];
            blocks.extend(stacked_table(
                "runs-twice",
                "Objects that run in both clusters during the move",
                titles,
                rows,
            ));
        }
        PageSection::new("ties", "Ties to the old cloud", self.ties_text(), blocks)
    }

    fn steps_section(&self) -> PageSection {
        let lead = match self.steps.len() {
            0 => NO_MOVE.to_owned(),
            count => format!("The move has {}.", count_text(count, "step")),
        };
        let steps = self.steps.iter().enumerate();
        let rows = steps.map(|(at, it)| {
            [
                count_cell(at + 1),
                TableCell::text(&it.action),
                TableCell::text(&it.rollback),
            ]
        });
        let table = stacked_table(
            "steps",
            "The steps in order",
            ["step", "action", "way back"],
            rows,
        );
        PageSection::new("steps", "Steps and ways back", lead, Vec::from_iter(table))
    }

    fn rehearsal_section(&self) -> PageSection {
        let (lead, blocks, tone) = match (&self.rehearsal, self.placeholder_text()) {
            (None, _) => (
                "The move was not rehearsed.".to_owned(),
                Vec::new(),
                Tone::Unknown,
            ),
            (Some(it), Some(placeholders)) if it.passed() => (
                format!("The rehearsal shows nothing about your data, because {placeholders}."),
                rehearsal_blocks(it),
                Tone::Unknown,
            ),
            (Some(it), _) => (
                it.verdict(),
                rehearsal_blocks(it),
                if it.passed() { Tone::Good } else { Tone::Bad },
            ),
        };
        PageSection {
            tone,
            ..PageSection::new("rehearsal", "Simulated rehearsal", lead, blocks)
        }
    }

    fn coverage_section(&self) -> PageSection {
        let rule = "A workload counts as rehearsed only if a data set names it. The rehearsal does \
                    not show that any workload starts or works in the new cluster.";
        let mut blocks = vec![PageBlock::Text(rule.to_owned())];
        let rows = self.not_rehearsed.iter().map(|it| {
            let data = if it.has_volumes {
                TableCell::text("no step moves its volumes").toned(Tone::Bad)
            } else {
                TableCell::text("no persistent volumes")
            };
            [TableCell::text(&it.name), TableCell::text(&it.kind), data]
        });
        blocks.extend(stacked_table(
            "not-rehearsed",
            "Not rehearsed",
            ["workload", "kind", "data"],
            rows,
        ));
        let rows = self
            .rehearsed
            .iter()
            .map(|it| [&it.name, &it.kind].map(TableCell::text));
        blocks.extend(stacked_table(
            "rehearsed",
            "Switchover rehearsed",
            ["workload", "kind"],
            rows,
        ));
        PageSection::new(
            "not-rehearsed",
            "Workloads not rehearsed",
            self.coverage_text(),
            blocks,
        )
    }
}

fn rehearsal_blocks(rehearsal: &Rehearsal) -> Vec<PageBlock> {
    let pause = |ms: u64| {
        let seconds = ms as f64 / 1e3;
        TableCell::figure(seconds, format!("{seconds:.1} s")).in_unit("s")
    };
    let mut blocks = vec![PageBlock::Caution(Rehearsal::LIMITS.to_owned())];
    let rows = rehearsal.by_failure().into_iter();
    let rows = rows.map(|(failure, runs, failed, ms)| {
        [
            TableCell::text(failure),
            count_cell(runs),
            count_cell(failed),
            pause(ms),
        ]
    });
    let titles = ["failure", "runs", "failed", "longest write pause"];
    blocks.extend(stacked_table(
        "rehearsal",
        "Results by injected failure",
        titles,
        rows,
    ));
    let rows = rehearsal.runs.iter().map(|run| {
        [
            TableCell::text(&run.step),
            TableCell::text(&run.failure),
            count_cell(run.acknowledged_writes as usize),
            pause(run.longest_pause_ms),
            match &run.violation {
                Some(violation) => TableCell::text(violation).toned(Tone::Bad),
                None => TableCell::text("passed").toned(Tone::Good),
            },
        ]
    });
    let titles = ["step", "failure", "writes", "longest write pause", "result"];
    let runs = stacked_table("rehearsal-runs", "The result of each run", titles, rows);
    blocks.push(PageBlock::Details(
        "All runs".to_owned(),
        Vec::from_iter(runs),
    ));
    blocks
}

fn count_cell(count: usize) -> TableCell {
    TableCell::figure(count as f64, count.to_string())
}
