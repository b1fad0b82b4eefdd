//! The tables of a campaign, which its HTML page and the terminal share.

use super::ScenarioRuns;
use super::predicted_times::{PredictedTime, PredictionAgreement};
use super::statistics::{ExpectationStatistics, RecoveryStatistics, ValueDistribution};
use crate::outcome::{
    ExpectationOutcome, MeasureUnit, OutcomeKind, RunOutcome, Verdict, value_text,
};
use quorate_pages::{PageTable, TableCell, TableColumn, Tone};

pub(super) fn verdict_cell(verdict: Verdict) -> TableCell {
    TableCell::text(verdict.to_string()).toned(verdict_tone(verdict))
}

pub(super) fn verdict_tone(verdict: Verdict) -> Tone {
    if verdict.is_acceptable() {
        Tone::Good
    } else {
        Tone::Bad
    }
}

/// Columns for the values of several runs.
fn value_columns() -> [TableColumn; 5] {
    ["worst seed", "p50", "p90", "p99", "worst"].map(TableColumn::figures)
}

fn value_cells(values: Option<ValueDistribution>, unit: MeasureUnit) -> [TableCell; 4] {
    let cell = |value: u64| TableCell::figure(value as f64, value_text(value, unit));
    match values {
        Some(all) => [all.p50, all.p90, all.p99, all.worst].map(cell),
        None => [""; 4].map(TableCell::text),
    }
}

fn seed_cell(seed: u64) -> TableCell {
    TableCell::figure(seed as f64, seed.to_string())
}

/// The expectations over all runs of a scenario. `at` is the scenario's index.
pub(super) fn expectations(at: usize, statistics: &[ExpectationStatistics]) -> PageTable {
    let mut columns = ["expectation", "verdict"].map(TableColumn::words).to_vec();
    columns.extend(value_columns());
    let caption = "Expectations over all runs. p90: nine of ten runs were no worse.";
    let mut table = PageTable::new(format!("expectations-{at}"), caption, columns);
    for entry in statistics {
        // If nothing was measured and the expectation passed, no seed is worse than another.
        let has_worst_seed = entry.values.is_some() || !entry.verdict.is_acceptable();
        let seed = if has_worst_seed {
            seed_cell(entry.worst_seed)
        } else {
            TableCell::text("")
        };
        let mut row = vec![
            TableCell::text(&entry.name),
            verdict_cell(entry.verdict),
            seed,
        ];
        row.extend(value_cells(entry.values, entry.unit));
        table.push(row);
    }
    table
}

/// How long each fault affected each population of clients.
pub(super) fn recoveries(at: usize, statistics: &[RecoveryStatistics]) -> PageTable {
    let mut columns = ["recovery after", "clients"]
        .map(TableColumn::words)
        .to_vec();
    columns.extend(value_columns());
    let caption = "Recovery: the time from a fault until the end of the last request that failed because \
         of it.";
    let mut table = PageTable::new(format!("recoveries-{at}"), caption, columns);
    for entry in statistics {
        let population = match entry.unnoticed {
            0 => entry.population.clone(),
            unnoticed => format!(
                "{} ({unnoticed} of {} unnoticed)",
                entry.population, entry.times
            ),
        };
        let seed = seed_cell(entry.worst_seed);
        let mut row = vec![
            TableCell::text(&entry.fault),
            TableCell::text(population),
            seed,
        ];
        row.extend(value_cells(Some(entry.recovery), MeasureUnit::Ms));
        table.push(row);
    }
    table
}

/// Predicted times next to measured times.
pub(super) fn predicted_times(at: usize, times: &[PredictedTime]) -> PageTable {
    let columns = vec![
        TableColumn::words("fault"),
        TableColumn::words("time"),
        TableColumn::figures("predicted"),
        TableColumn::figures("measured"),
        TableColumn::figures("ratio"),
        TableColumn::words("prediction"),
    ];
    let caption = "Predicted and measured times, in seconds after the fault. Predicted: median (p10 to p90 \
         of simulated runs). Measured: minimum / median / maximum. Close: the medians differ by \
         less than 20%, or by less than 0.1 s. Clean: requests have stopped failing. Downtime is \
         the number of failed requests divided by the request rate, and is close within a factor \
         of two. If the predicted times vary widely around their median, the ratio compares the \
         means of the faults that caused failed requests, which must be half to twice as frequent \
         as predicted.";
    let mut table = PageTable::new(format!("times-{at}"), caption, columns);
    for time in times {
        let tone = match time.verdict {
            PredictionAgreement::Close => Tone::Good,
            PredictionAgreement::Off => Tone::Bad,
            PredictionAgreement::Few | PredictionAgreement::Alone => Tone::Plain,
        };
        let mut row = vec![TableCell::text(&time.fault), TableCell::text(&time.what)];
        row.extend(time.cells().map(TableCell::text));
        row.push(TableCell::text(time.verdict.word()).toned(tone));
        table.push(row);
    }
    table
}

/// The failing seeds, each with its cause and its replay command.
pub(super) fn failures(at: usize, suite: &ScenarioRuns, limit: usize) -> PageTable {
    let columns = vec![
        TableColumn::figures("seed"),
        TableColumn::words("cause"),
        TableColumn::words("command"),
    ];
    let failing = || suite.runs.iter().filter(|run| !run.verdict.is_acceptable());
    let caption = match failing().count() {
        all if all > limit => format!("The first {limit} of {all} failing seeds"),
        _ => "Failing seeds".to_owned(),
    };
    let mut table = PageTable::new(format!("failures-{at}"), caption, columns);
    for run in failing().take(limit) {
        let cause = TableCell::text(failure_cause(run)).toned(Tone::Bad);
        let command = TableCell::text(suite.replay(run.seed));
        table.push(vec![seed_cell(run.seed), cause, command]);
    }
    table
}

/// The expectations of one run, with their measurements.
pub(super) fn outcomes(id: String, outcomes: &[ExpectationOutcome]) -> PageTable {
    let columns = ["expectation", "verdict", "measured"].map(TableColumn::words);
    let mut table = PageTable::new(id, "Expectations of this run", columns.to_vec());
    for outcome in outcomes {
        let (name, detail) = (
            TableCell::text(&outcome.name),
            TableCell::text(&outcome.detail),
        );
        table.push(vec![name, verdict_cell(outcome.verdict), detail]);
    }
    table
}

/// Why a run does not pass, in one line: the cause if it is known, and the missed expectation.
#[must_use]
pub fn failure_cause(run: &RunOutcome) -> String {
    match cause_lines(run).as_slice() {
        [cause, missed] => format!("{cause} ({missed})"),
        lines => lines.concat(),
    }
}

/// Describes an expectation that fails a run, with its verdict and its value.
pub(super) fn miss_text(outcome: &ExpectationOutcome) -> String {
    let (verdict, name) = (outcome.verdict, &outcome.name);
    match outcome.detail.as_str() {
        "" => format!("{verdict}: {name}"),
        // Omit the check's name, `... is valid`, because it would say the opposite of the verdict.
        detail if outcome.kind == OutcomeKind::InvalidRun => {
            format!("{verdict}: {detail}")
        }
        detail => format!("{verdict}: {name}: {detail}"),
    }
}

/// The cause and the missed expectation, one line for each.
pub(super) fn cause_lines(run: &RunOutcome) -> Vec<String> {
    let missed = match run.missed() {
        Some(outcome) if outcome.is_excused() => format!("missed: {}", outcome.name),
        Some(outcome) => miss_text(outcome),
        None if run.verdict == Verdict::Nondeterministic => {
            format!(
                "{}: a second run of the same seed had a different trace hash",
                run.verdict
            )
        }
        None => run.verdict.to_string(),
    };
    let cause = run
        .diagnosis
        .cause
        .iter()
        .filter(|_| run.verdict != Verdict::Nondeterministic);
    cause.map(|it| it.text.clone()).chain([missed]).collect()
}
