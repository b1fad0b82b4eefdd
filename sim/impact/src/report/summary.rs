//! The terminal output without `--full`: the verdict, the worst workloads, and their fixes.

use super::hosts::worst_hosts;
use super::impact::Urgency;
use super::tables::{WorkloadRow, impact_cell, other_case_note, workload_table};
use super::words::{cautions, headline, remedy, size_text, verdict_counts_text, without_kind};
use super::{ImpactReport, WorkloadReport};
use crate::notes::short_list;
use crate::result::LossVerdict;
use quorate_manifest::text::count_text;
use quorate_pages::terminal::{self, SCREEN, fits_screen};
use quorate_pages::{PageBlock, Summary, first_blocks};
use std::collections::BTreeSet;

/// The maximum number of items of each kind in a summary.
#[derive(Clone, Copy)]
struct SummaryLimits {
    hosts: usize,
    rows: usize,
    causes: usize,
    commands: usize,
    cautions: usize,
}

impl SummaryLimits {
    const MAX: Self = Self {
        hosts: 5,
        rows: 8,
        causes: 3,
        commands: 3,
        cautions: 6,
    };

    /// Lowers the least important limit by one. Returns `None` if no limit can be lowered.
    fn reduced(mut self) -> Option<Self> {
        match self {
            Self { causes: 3.., .. } => self.causes -= 1,
            Self { commands: 2.., .. } => self.commands -= 1,
            Self { causes: 2, .. } => self.causes -= 1,
            Self { rows: 6.., .. } => self.rows -= 1,
            Self { hosts: 4.., .. } => self.hosts -= 1,
            Self { cautions: 4.., .. } => self.cautions -= 1,
            Self { commands: 1, .. } => self.commands -= 1,
            Self { rows: 4.., .. } => self.rows -= 1,
            Self { hosts: 2.., .. } => self.hosts -= 1,
            Self { rows: 2.., .. } => self.rows -= 1,
            Self { causes: 1, .. } => self.causes -= 1,
            _ => return None,
        }
        Some(self)
    }
}

/// Renders as much of the report as fits on a screen, and counts what is omitted.
#[must_use]
pub fn summary(report: &ImpactReport<'_>) -> Summary {
    let mut limits = SummaryLimits::MAX;
    loop {
        let summary = render(report, limits);
        match limits.reduced() {
            Some(reduced) if !fits_screen(&terminal::summary(&summary, SCREEN)) => limits = reduced,
            _ => return summary,
        }
    }
}

fn render(report: &ImpactReport<'_>, limits: SummaryLimits) -> Summary {
    let assessment = report.assessment;
    let mut notes = report.check.baseline.blocks();
    notes.extend(first_blocks(
        cautions(report).into_iter().map(PageBlock::Caution),
        limits.cautions,
    ));
    let optional_losses = assessment
        .losses
        .iter()
        .filter(|it| !it.required && it.verdict == LossVerdict::DoesNotSurvive);
    let optional_losses: Vec<&str> = optional_losses.map(|it| &*it.title).collect();
    if !optional_losses.is_empty() {
        let names = short_list(optional_losses.into_iter(), 2);
        notes.push(PageBlock::Caution(format!(
            "Not survived, but not required: {names}."
        )));
    }
    let cost = report
        .cost
        .as_ref()
        .map(|it| format!(" {it}"))
        .unwrap_or_default();
    let totals = [
        format!("{}: {}.{cost}", report.source, size_text(assessment)),
        format!(
            "{} Use --full for details.",
            verdict_counts_text(assessment)
        ),
    ];
    let footer = remedy(report).map(str::to_owned).into_iter().chain(totals);
    Summary {
        verdict: headline(report),
        groups: vec![
            worst_hosts(&report.hosts, limits.hosts),
            worst_workloads(report, limits.rows),
            causes(report, limits),
            notes,
            footer.map(PageBlock::Text).collect(),
        ],
    }
}

/// Renders a row for each workload that a required failure affects; with a baseline, only if it fails the check.
pub(super) fn worst_workloads(report: &ImpactReport<'_>, limit: usize) -> Vec<PageBlock> {
    let min_urgency = if report.check.baseline.is_used() {
        Urgency::Unknown
    } else {
        Urgency::Survives
    };
    let workloads = &report.workloads;
    let workloads =
        &workloads[..workloads.partition_point(|it| it.worst().urgency() >= min_urgency)];
    let (shown, rest) = workloads.split_at(limit.min(workloads.len()));
    let rows = shown.iter().map(|workload| {
        let impact = workload.worst();
        let same_urgency = workload
            .impacts
            .iter()
            .filter(|it| it.urgency() == impact.urgency());
        let name = without_kind(workload.subject);
        let namesakes = shown.iter().filter(|it| without_kind(it.subject) == name);
        WorkloadRow {
            subject: if namesakes.count() > 1 {
                workload.subject
            } else {
                name
            },
            impact,
            failures: same_urgency.map(|it| it.failures.len()).sum(),
        }
    });
    let rows: Vec<_> = rows.collect();
    let table = (!rows.is_empty()).then(|| PageBlock::Table(workload_table(&rows)));
    let more = (!rest.is_empty()).then(|| {
        let failing = rest.iter().filter(|it| it.worst().fails_check()).count();
        let rest = count_text(rest.len(), "more workload");
        PageBlock::Text(format!("and {rest} ({failing} failing the check)"))
    });
    table
        .into_iter()
        .chain(more)
        .chain(other_case_note(&rows))
        .collect()
}

fn causes(report: &ImpactReport<'_>, limits: SummaryLimits) -> Vec<PageBlock> {
    let needs_warning = |it: &&WorkloadReport<'_>| {
        it.worst().urgency() == Urgency::Fragile
            && (it.worst().pods_left.is_none() || it.worst().blast_radius() > (0, 0))
            && !report.check.baseline.is_used()
    };
    let workloads = report
        .failing()
        .chain(report.workloads.iter().filter(needs_warning));
    let explained = workloads.take(limits.causes).map(|workload| {
        let impact = workload.worst();
        let (sign, fix) = (impact_cell(impact).tone.sign(), workload.fix_text());
        let text = format!(
            "{sign} {}: {}.{} {fix}",
            impact.title,
            impact.cause,
            impact.blast_radius_text()
        );
        PageBlock::Text(text.trim_end().to_owned())
    });
    let mut blocks: Vec<PageBlock> = explained.collect();
    let has_patch = |it: &&WorkloadReport<'_>| it.fix.is_some_and(|it| !it.patches.is_empty());
    let fixable = || report.failing().chain(report.fragile_with_fix());
    let shown: Vec<_> = fixable()
        .take(limits.causes)
        .filter(has_patch)
        .take(limits.commands)
        .collect();
    let mut lines: Vec<String> = shown.iter().flat_map(|it| it.commands()).collect();
    // Workloads that wait for the same webhook share its patch.
    let mut seen = BTreeSet::new();
    lines.retain(|it| seen.insert(it.clone()));
    match (
        fixable().filter(has_patch).count() - shown.len(),
        shown.len(),
    ) {
        (0, 0) => {}
        (0, _) => lines.push("# Use --full for the same as YAML.".to_owned()),
        (workloads, 0) => blocks.push(PageBlock::Text(format!(
            "Use --full for the patches of {}.",
            count_text(workloads, "workload")
        ))),
        (more, _) => lines.push(format!(
            "# Use --full for YAML, and for the patches of {}.",
            count_text(more, "more workload")
        )),
    }
    blocks.extend((!lines.is_empty()).then(|| PageBlock::Code(lines.join("\n"))));
    blocks
}
