//! The table of a standard suite: a row for each failure, the worst first.

use super::failure_impact::{AffectedClients, FailureImpact};
use super::headline::failures_verdict;
use super::tables::cause_lines;
use super::{ChaosCampaign, ScenarioRuns};
use crate::outcome::{MeasureUnit, RunOutcome, Verdict, value_text};
use quorate_manifest::text::{count_text, plain};
use quorate_manifest::time::Span;
use quorate_pages::terminal::{Width, table, wrapped};
use quorate_pages::{PageBlock, PageSection, PageTable, TableCell, TableColumn, Tone};
use std::fmt::Write as _;

/// The failures of one manifest, the worst first.
pub(super) struct SuiteResult<'a> {
    rows: Vec<(&'a ScenarioRuns, FailureImpact)>,
}

pub(super) const REQUIRED: &str = "Not survived";
pub(super) const NOT_REQUIRED: &str = "Not survived, but not required";
pub(super) const QUORATE_ERRORS: &str =
    "Errors in Quorate (the simulation contradicts the failure table; please report them)";

const CAPTION: &str = "Failures, worst first. Clients: those that are affected most. Recovery: the time \
                       until their last failed request. Failed requests: the share of their requests \
                       in the whole run, which lasts until the cluster has recovered.";

/// The lists in which reports explain failures, in report order.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ReasonList {
    /// Failures that the cluster must survive, and does not.
    Required,
    /// Failures that the cluster does not survive, and need not survive.
    NotRequired,
    /// Failures for which the simulation contradicts the failure table.
    QuorateErrors,
}

impl ReasonList {
    fn heading(self) -> &'static str {
        match self {
            Self::Required => REQUIRED,
            Self::NotRequired => NOT_REQUIRED,
            Self::QuorateErrors => QUORATE_ERRORS,
        }
    }
}

/// One run's explanation of a failure that is not survived.
struct FailureReason<'a> {
    failure: &'a ScenarioRuns,
    seed: u64,
    /// The explanation, with the most important line first.
    lines: Vec<String>,
}

/// The suites of a campaign, grouped by manifest file.
pub(super) fn suite_results(campaign: &ChaosCampaign) -> Vec<SuiteResult<'_>> {
    let rows = campaign.suites.iter();
    let rows = rows.filter_map(|suite| Some((suite, FailureImpact::of(suite)?)));
    let rows: Vec<(&ScenarioRuns, FailureImpact)> = rows.collect();
    let by_file = rows.chunk_by(|(one, _), (next, _)| one.file == next.file);
    let results = by_file.map(|rows| {
        let mut rows = rows.to_vec();
        rows.sort_by_key(|(_, impact)| impact.rank());
        SuiteResult { rows }
    });
    results.collect()
}

impl SuiteResult<'_> {
    fn verdict_text(&self) -> String {
        let failures: Vec<&ScenarioRuns> = self.rows.iter().map(|(suite, _)| *suite).collect();
        failures_verdict(&failures).unwrap_or_default()
    }

    /// The suite's table. `index` is the suite's position in the campaign, and makes the table's ID unique.
    fn table(&self, index: usize) -> PageTable {
        let columns = vec![
            TableColumn::words("failure"),
            TableColumn::words("survived"),
            TableColumn::words("clients"),
            TableColumn::figures("recovery p50"),
            TableColumn::figures("p99"),
            TableColumn::figures("failed requests"),
        ];
        let mut table = PageTable::new(format!("suite-{index}"), CAPTION, columns);
        for (suite, impact) in &self.rows {
            let mut row = vec![TableCell::text(&suite.title), survived_cell(impact)];
            let within = suite.demand.map_or(Span::ZERO, |demand| demand.within);
            row.extend(client_cells(impact.hardest_hit.as_ref(), within));
            table.push(row);
        }
        table
    }

    /// Writes the table for a terminal, and a run to replay for each failure that is not survived.
    pub(super) fn write(&self, out: &mut String, width: Width) {
        let (first, _) = &self.rows[0];
        let counts = || self.rows.iter().map(|(suite, _)| suite.runs.len());
        let runs = match counts().min().zip(counts().max()) {
            Some((fewest, most)) if fewest < most => format!("{fewest} to {most} runs"),
            _ => count_text(first.runs.len(), "run"),
        };
        let _ = writeln!(out, "{}, {runs} of each failure\n", plain(&first.file));
        out.push_str(&table(&self.table(0), width));
        for line in wrapped(CAPTION, width.columns().unwrap_or(usize::MAX)) {
            let _ = writeln!(out, "{line}");
        }
        for (list, reasons) in self.reasons() {
            let heading = list.heading();
            let _ = writeln!(out, "\n{heading}");
            for reason in reasons {
                let _ = writeln!(
                    out,
                    "  {}: {}",
                    plain(&reason.failure.title),
                    plain(&reason.lines[0])
                );
                for line in &reason.lines[1..] {
                    let _ = writeln!(out, "    {}", plain(line));
                }
                let _ = writeln!(out, "    {}", reason.failure.replay(reason.seed));
            }
        }
    }

    /// The reasons why failures are not survived, grouped into non-empty lists.
    fn reasons(&self) -> Vec<(ReasonList, Vec<FailureReason<'_>>)> {
        use ReasonList::{NotRequired, QuorateErrors, Required};
        let mut lists = [Required, NotRequired, QuorateErrors].map(|list| (list, Vec::new()));
        for (failure, _) in &self.rows {
            let mut add = |list: ReasonList, run: &RunOutcome, lines| {
                lists[list as usize].1.push(FailureReason {
                    failure,
                    seed: run.seed,
                    lines,
                });
            };
            let mut contradicting_runs = failure
                .runs
                .iter()
                .filter(|run| !run.diagnosis.differences.is_empty());
            if let Some(run) = contradicting_runs.next() {
                add(QuorateErrors, run, run.diagnosis.differences.clone());
            }
            match failure.missed_run() {
                Some(run) if run.verdict.is_acceptable() => {
                    add(NotRequired, run, cause_lines(run)[..1].to_vec())
                }
                Some(run) => add(Required, run, cause_lines(run)),
                None => {}
            }
        }
        lists
            .into_iter()
            .filter(|(_, reasons)| !reasons.is_empty())
            .collect()
    }

    /// The lists of [`Self::reasons`] as tables.
    fn reason_tables(&self, index: usize) -> impl Iterator<Item = (ReasonList, PageTable)> {
        self.reasons()
            .into_iter()
            .enumerate()
            .map(move |(number, (list, reasons))| {
                let columns = ["failure", "cause", "command"].map(TableColumn::words);
                let mut table = PageTable::new(
                    format!("why-{index}-{number}"),
                    list.heading(),
                    columns.to_vec(),
                );
                for FailureReason {
                    failure,
                    seed,
                    lines,
                } in reasons
                {
                    table.push(
                        [&failure.title, &lines[0], &failure.replay(seed)]
                            .map(TableCell::text)
                            .to_vec(),
                    );
                }
                (list, table)
            })
    }

    /// The section for an HTML page.
    pub(super) fn section(&self, index: usize) -> PageSection {
        let mut tables: Vec<PageTable> = self.reason_tables(index).map(|it| it.1).collect();
        tables.push(self.table(index));
        self.section_with(index, tables)
    }

    /// The section for a review comment, without the required failures that are not survived, because the comment
    /// already starts with them.
    pub(super) fn section_for_review(&self, index: usize) -> PageSection {
        let reasons = self
            .reason_tables(index)
            .filter_map(|(list, table)| (list != ReasonList::Required).then_some(table));
        self.section_with(
            index,
            [self.table_with_quorum(index)]
                .into_iter()
                .chain(reasons)
                .collect(),
        )
    }

    /// The table with a column for etcd's failure tolerance, if there are `detailed_runs`. Merged reports have none.
    fn table_with_quorum(&self, index: usize) -> PageTable {
        let mut suites = self.rows.iter().map(|(suite, _)| suite);
        if suites.all(|suite| least_tolerance(suite).is_none()) {
            return self.table(index);
        }
        let mut table = self.table(index);
        let caption =
            " Failure tolerance: how many more etcd members could fail at the worst moment.";
        table.caption.push_str(caption);
        let column = TableColumn::figures("failure tolerance of etcd");
        table.columns.push(column);
        for (row, (suite, _)) in table.rows.iter_mut().zip(&self.rows) {
            row.push(tolerance_cell(suite));
        }
        table
    }

    fn section_with(&self, index: usize, tables: Vec<PageTable>) -> PageSection {
        let (first, _) = &self.rows[0];
        let worst = self.rows.iter().map(|(_, impact)| impact.verdict).max();
        let title = format!("Failures of {}", first.file);
        let blocks = tables.into_iter().map(PageBlock::Table).collect();
        PageSection {
            tone: worst.map(super::tables::verdict_tone).unwrap_or_default(),
            ..PageSection::new(format!("suite-{index}"), title, self.verdict_text(), blocks)
        }
    }
}

pub(super) fn survived_cell(impact: &FailureImpact) -> TableCell {
    match (impact.verdict, impact.survives) {
        (Verdict::Invalid | Verdict::Nondeterministic, _) => {
            TableCell::text(impact.verdict.to_string()).toned(Tone::Bad)
        }
        (_, true) if impact.needs_orchestrator => {
            TableCell::text("yes, with quorate run").toned(Tone::Good)
        }
        (_, true) => TableCell::text("yes").toned(Tone::Good),
        (verdict, false) if verdict.is_acceptable() => {
            TableCell::text("no, not required").toned(Tone::Warn)
        }
        (_, false) => TableCell::text("no").toned(Tone::Bad),
    }
}

/// The lowest failure tolerance of etcd among the `detailed_runs`.
fn least_tolerance(suite: &ScenarioRuns) -> Option<i64> {
    let runs = suite.detailed_runs.iter();
    let runs = runs.filter_map(|run| run.series.least_failure_tolerance());
    runs.min()
}

fn tolerance_cell(suite: &ScenarioRuns) -> TableCell {
    let Some(least) = least_tolerance(suite) else {
        return TableCell::text("");
    };
    let tone = match least {
        ..0 => Tone::Bad,
        0 => Tone::Warn,
        1.. => Tone::Plain,
    };
    TableCell::figure(least as f64, least.to_string()).toned(tone)
}

/// The cells for the most affected population: its name, recovery times, and share of failed requests.
fn client_cells(clients: Option<&AffectedClients>, within: Span) -> [TableCell; 4] {
    let none = || TableCell::text("");
    let Some(clients) = clients else {
        return [none(), none(), none(), none()];
    };
    let time = |ms: u64| {
        let text = if ms > within.as_ms() {
            format!("> {within}")
        } else {
            value_text(ms, MeasureUnit::Ms)
        };
        TableCell::figure(ms as f64, text).in_unit("ms")
    };
    let times = clients
        .recovery
        .map(|times| [times.p50, times.p99].map(time));
    let [p50, p99] = times.unwrap_or_else(|| [none(), none()]);
    let population = match clients.failed {
        0 => none(),
        _ => TableCell::text(&clients.population),
    };
    let share = match clients.failed_share() {
        1..100 => "< 0.01%".to_owned(),
        share => value_text(share, MeasureUnit::Share),
    };
    let share = TableCell::figure(clients.failed_share() as f64, share).in_unit("millionths");
    [population, p50, p99, share]
}
