//! What a terminal shows without `--full`: the verdict, the worst workloads, and their fixes.

use super::hosts::worst_hosts;
use super::impact::Urgency;
use super::tables::{WorkloadRow, impact_cell, other_case_note, workload_table};
use super::words::{cautions, headline, remedy, short, size, tally};
use super::{Answer, WorkloadAnswer};
use crate::notes::some_of;
use crate::result::LossVerdict;
use quorate_manifest::text::count_text;
use quorate_pages::terminal::{self, SCREEN, fits_screen};
use quorate_pages::{PageBlock, Summary, first_blocks};
use std::collections::BTreeSet;

/// How much a summary shows.
#[derive(Clone, Copy)]
struct Room {
    hosts: usize,
    rows: usize,
    causes: usize,
    commands: usize,
    cautions: usize,
}

impl Room {
    const MOST: Self = Self {
        hosts: 5,
        rows: 8,
        causes: 3,
        commands: 3,
        cautions: 6,
    };

    /// The same without what is least important.
    fn less(mut self) -> Option<Self> {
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

/// As much of the answer as fits a screen. What is left out is counted.
#[must_use]
pub fn summary(answer: &Answer<'_>) -> Summary {
    let mut room = Room::MOST;
    loop {
        let summary = within(answer, room);
        match room.less() {
            Some(less) if !fits_screen(&terminal::summary(&summary, SCREEN)) => room = less,
            _ => return summary,
        }
    }
}

fn within(answer: &Answer<'_>, room: Room) -> Summary {
    let found = answer.found;
    let mut notes = answer.check.baseline.blocks();
    notes.extend(first_blocks(
        cautions(answer).into_iter().map(PageBlock::Caution),
        room.cautions,
    ));
    let optional = found
        .losses
        .iter()
        .filter(|it| !it.required && it.verdict == LossVerdict::DoesNotHold);
    let optional: Vec<&str> = optional.map(|it| &*it.title).collect();
    if !optional.is_empty() {
        let names = some_of(optional.into_iter(), 2);
        notes.push(PageBlock::Caution(format!(
            "Not survived, but not required: {names}."
        )));
    }
    let cost = answer
        .cost
        .as_ref()
        .map(|it| format!(" {it}"))
        .unwrap_or_default();
    let totals = [
        format!("{}: {}.{cost}", answer.source, size(found)),
        format!("{} Use --full for details.", tally(found)),
    ];
    let last = remedy(answer).map(str::to_owned).into_iter().chain(totals);
    Summary {
        verdict: headline(answer),
        groups: vec![
            worst_hosts(&answer.hosts, room.hosts),
            worst_workloads(answer, room.rows),
            causes(answer, room),
            notes,
            last.map(PageBlock::Text).collect(),
        ],
    }
}

/// A row for each workload that a required failure affects. With a baseline, only for those that fail the check.
pub(super) fn worst_workloads(answer: &Answer<'_>, most: usize) -> Vec<PageBlock> {
    let least = if answer.check.baseline.is_used() {
        Urgency::Unknown
    } else {
        Urgency::Survives
    };
    let all = &answer.workloads;
    let all = &all[..all.partition_point(|it| it.worst().urgency() >= least)];
    let (shown, rest) = all.split_at(most.min(all.len()));
    let rows = shown.iter().map(|workload| {
        let impact = workload.worst();
        let alike = workload
            .impacts
            .iter()
            .filter(|it| it.urgency() == impact.urgency());
        let name = short(workload.subject);
        let namesakes = shown.iter().filter(|it| short(it.subject) == name);
        WorkloadRow {
            subject: if namesakes.count() > 1 {
                workload.subject
            } else {
                name
            },
            impact,
            failures: alike.map(|it| it.failures.len()).sum(),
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

fn causes(answer: &Answer<'_>, room: Room) -> Vec<PageBlock> {
    let needs_warning = |it: &&WorkloadAnswer<'_>| {
        it.worst().urgency() == Urgency::Fragile
            && (it.worst().pods_left.is_none() || it.worst().reach() > (0, 0))
            && !answer.check.baseline.is_used()
    };
    let all = answer
        .failing()
        .chain(answer.workloads.iter().filter(needs_warning));
    let explained = all.take(room.causes).map(|workload| {
        let impact = workload.worst();
        let (sign, fix) = (impact_cell(impact).tone.sign(), workload.fix_text());
        let text = format!(
            "{sign} {}: {}.{} {fix}",
            impact.title,
            impact.cause,
            impact.reach_text()
        );
        PageBlock::Text(text.trim_end().to_owned())
    });
    let mut blocks: Vec<PageBlock> = explained.collect();
    let has_patch = |it: &&WorkloadAnswer<'_>| it.fix.is_some_and(|it| !it.patches.is_empty());
    let fixable = || answer.failing().chain(answer.shared());
    let shown: Vec<_> = fixable()
        .take(room.causes)
        .filter(has_patch)
        .take(room.commands)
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
        (all, 0) => blocks.push(PageBlock::Text(format!(
            "Use --full for the patches of {}.",
            count_text(all, "workload")
        ))),
        (more, _) => lines.push(format!(
            "# Use --full for YAML, and for the patches of {}.",
            count_text(more, "more workload")
        )),
    }
    blocks.extend((!lines.is_empty()).then(|| PageBlock::Code(lines.join("\n"))));
    blocks
}
