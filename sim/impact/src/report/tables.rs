//! The results as tables: by workload, and by failure.

use super::Impact;
use super::impact::Urgency;
use super::words::recovery;
use crate::domain::LossKind;
use crate::notes::short_list;
use crate::result::{Assessment, LossResult, LossVerdict, LostNodes};
use quorate_manifest::time::Span;
use quorate_pages::{PageBlock, PageTable, TableCell, TableColumn, Tone};
use std::collections::BTreeMap;

pub(super) struct WorkloadRow<'a> {
    pub(super) subject: &'a str,
    pub(super) impact: &'a Impact<'a>,
    /// The number of failures that the row represents.
    pub(super) failures: usize,
}

/// Renders a verdict. A failure that need not be survived gets only a warning.
pub(super) fn verdict_cell(verdict: LossVerdict, required: bool) -> TableCell {
    match (verdict, required) {
        (LossVerdict::Survives, _) => TableCell::text("yes").toned(Tone::Good),
        (LossVerdict::Unknown, _) => TableCell::unknown("not judged").shown_as("unknown"),
        (LossVerdict::DoesNotSurvive, true) => TableCell::text("no").toned(Tone::Bad),
        (LossVerdict::DoesNotSurvive, false) => {
            TableCell::text("no, not required").toned(Tone::Warn)
        }
    }
}

pub(super) fn impact_cell(impact: &Impact<'_>) -> TableCell {
    match impact.urgency() {
        Urgency::Accepted => TableCell::text("accepted").toned(Tone::Warn),
        Urgency::Fragile => TableCell::text("yes").toned(Tone::Warn),
        _ => verdict_cell(impact.verdict, impact.required),
    }
}

pub(super) fn recovery_cell(seconds: Option<u64>, verdict: LossVerdict) -> TableCell {
    TableCell {
        value: seconds.map(|it| it as f64),
        ..TableCell::text(recovery(seconds, verdict))
    }
}

/// Returns the note for the column with the recovery time under the opposite `--lost-nodes` value, if there is one.
pub(super) fn other_case_note(rows: &[WorkloadRow<'_>]) -> Option<PageBlock> {
    let text = match rows.iter().find_map(|it| it.impact.otherwise)?.lost_nodes {
        LostNodes::Kept => {
            "Nodes kept: the recovery if machines hang and their Node objects remain (`--lost-nodes kept`)."
        }
        LostNodes::Deleted => {
            "Nodes deleted: the recovery if the lost Node objects are deleted (`--lost-nodes deleted`)."
        }
    };
    Some(PageBlock::Text(text.to_owned()))
}

/// Renders the workload table for people. It has a second recovery column only if a row depends on `--lost-nodes`.
pub(super) fn workload_table(rows: &[WorkloadRow<'_>]) -> PageTable {
    let other_case = rows
        .iter()
        .find_map(|it| it.impact.otherwise)
        .map(|it| it.lost_nodes);
    let mut columns = ["workload", "failure", "survives"]
        .map(TableColumn::words)
        .to_vec();
    columns.extend(["pods left", "recovery"].map(TableColumn::figures));
    columns.extend(other_case.map(|it| TableColumn::figures(format!("Nodes {}", it.word()))));
    let mut table = PageTable::new("workloads", "", columns);
    for &WorkloadRow {
        subject,
        impact,
        failures,
    } in rows
    {
        let share = impact.pods_left.unwrap_or(impact.pods_at_end) as f64 / impact.pods as f64;
        let main_cell = recovery_cell(impact.back_after_seconds, impact.verdict);
        let other_cell = other_case.map(|case| match impact.otherwise {
            Some(it) if it.lost_nodes == case => recovery_cell(it.back_after_seconds, it.verdict),
            _ => main_cell.clone(),
        });
        let cells = [
            TableCell::text(subject),
            TableCell::text(impact.failure_text(failures)),
            impact_cell(impact),
            TableCell::figure(share, impact.pods_text()),
            main_cell,
        ];
        table.push(cells.into_iter().chain(other_cell).collect());
    }
    table
}

/// Renders the workload table for programs: the columns are fixed, and each cell has one value.
pub(super) fn workload_sheet(rows: &[WorkloadRow<'_>]) -> PageTable {
    let columns = [
        "workload",
        "kind",
        "failures",
        "holds",
        "pods",
        "pods left",
        "pods at end",
        "recovery seconds",
        "other case",
        "other recovery seconds",
        "cause",
    ];
    let mut table = PageTable::new("workloads", "", columns.map(TableColumn::words).to_vec());
    let count_cell =
        |it: Option<usize>| TableCell::text(it.map(|it| it.to_string()).unwrap_or_default());
    for &WorkloadRow {
        subject, impact, ..
    } in rows
    {
        let other = impact.otherwise;
        table.push(vec![
            TableCell::text(subject),
            TableCell::text(impact.kind.word()),
            TableCell::text(impact.failures.join(" ")),
            verdict_cell(impact.verdict, impact.required),
            count_cell(Some(impact.pods)),
            count_cell(impact.pods_left),
            count_cell(Some(impact.pods_at_end)),
            recovery_cell(impact.back_after_seconds, impact.verdict),
            TableCell::text(other.map_or("", |it| it.lost_nodes.word())),
            other.map_or(TableCell::text(""), |it| {
                recovery_cell(it.back_after_seconds, it.verdict)
            }),
            TableCell::text(&*impact.cause),
        ]);
    }
    table
}

/// Returns the losses with their titles. Node losses with equal results are merged into one.
pub(super) fn grouped_losses(assessment: &Assessment) -> Vec<(String, &LossResult)> {
    let (mut groups, mut indices) = (Vec::<(usize, &LossResult)>::new(), BTreeMap::new());
    for loss in &assessment.losses {
        let unique_name = Some(&loss.name).filter(|_| loss.kind != LossKind::Node);
        let hits: Vec<_> = loss.hits.iter().map(|it| &it.cause).collect();
        let waiting: Vec<_> = loss
            .waiting
            .iter()
            .map(|it| (&it.workload, it.pods))
            .collect();
        let key = (unique_name, hits, waiting);
        let index = *indices.entry(key).or_insert(groups.len());
        groups.resize(indices.len(), (0, loss));
        groups[index].0 += 1;
    }
    let titled = groups.into_iter().map(|(count, loss)| match count {
        1 => (loss.title.clone(), loss),
        _ => (format!("{} (and {} similar)", loss.title, count - 1), loss),
    });
    titled.collect()
}

pub(super) fn failure_table(assessment: &Assessment) -> PageTable {
    let columns = vec![
        TableColumn::words("failure"),
        TableColumn::words("holds").shown_as("survived"),
        TableColumn::words("down").shown_as("unavailable"),
        TableColumn::words("back after").shown_as("recovery"),
    ];
    let mut table = PageTable::new("failures", "", columns);
    for (title, loss) in grouped_losses(assessment) {
        let recovery = match loss
            .hits
            .first()
            .map(|hit| (hit.back_after_seconds, hit.verdict))
        {
            None => TableCell::text(""),
            Some((Some(seconds), _)) => TableCell::text(Span::from_secs(seconds).to_string()),
            Some((None, LossVerdict::Unknown)) => TableCell::text("not known").shown_as("unknown"),
            Some((None, _)) => TableCell::text("never"),
        };
        let down = TableCell::text(short_list(loss.hits.iter().map(|it| &*it.subject), 1));
        table.push(vec![
            TableCell::text(title),
            verdict_cell(loss.verdict, loss.required),
            down,
            recovery,
        ]);
    }
    table
}
