//! The full result of a campaign for a terminal: the verdict, all values, and how to replay a failure.

use super::failures::suite_results;
use super::headline::headline;
use super::statistics::ScenarioStatistics;
use super::tables::{self, cause_lines, failure_cause};
use super::{ChaosCampaign, ScenarioRuns, file_scenarios, search, unknown};
use quorate_manifest::text::{count_text, plain};
use quorate_pages::PageTable;
use quorate_pages::terminal::{Width, table};
use std::fmt::Write as _;

/// The maximum number of failing seeds to list; the others are only counted.
const MAX_LISTED_SEEDS: usize = 5;

/// The result of a campaign for a terminal of this width, with a trailing newline.
#[must_use]
pub fn summary(campaign: &ChaosCampaign, width: Width) -> String {
    let mut out = format!("{}\n", headline(campaign));
    for line in unknown::statements(campaign) {
        let _ = writeln!(out, "? {}", plain(&line));
    }
    for line in unknown::assumptions(campaign) {
        let _ = writeln!(out, "{}: {}", unknown::ASSUMED, plain(&line));
    }
    for line in unknown::all_not_tested(campaign) {
        let _ = writeln!(out, "{}: {}", unknown::NOT_TESTED, plain(&line));
    }
    for suite in suite_results(campaign) {
        out.push('\n');
        suite.write(&mut out, width);
    }
    for suite in file_scenarios(campaign) {
        out.push('\n');
        write_scenario(&mut out, suite, width);
    }
    search::write_shrunk(&mut out, campaign);
    out
}

/// Counts the runs by verdict: `3 runs: 2 pass, 1 fail (liveness)`.
pub(super) fn verdicts(statistics: &ScenarioStatistics) -> String {
    let verdicts = statistics.verdicts.iter();
    let verdicts = verdicts.map(|(verdict, count)| format!("{count} {verdict}"));
    let verdicts: Vec<String> = verdicts.collect();
    format!(
        "{}: {}",
        count_text(statistics.runs, "run"),
        verdicts.join(", ")
    )
}

fn write_scenario(out: &mut String, suite: &ScenarioRuns, width: Width) {
    let statistics = ScenarioStatistics::of(&suite.runs);
    let _ = match suite.title.as_str() {
        "" => writeln!(out, "{}", plain(&suite.scenario)),
        title => writeln!(out, "{}: {}", plain(&suite.scenario), plain(title)),
    };
    let _ = writeln!(out, "{}", verdicts(&statistics));
    if suite.is_search {
        return search::write(out, suite);
    }
    let all: [PageTable; 3] = [
        tables::expectations(0, &statistics.expectations),
        tables::recoveries(0, &statistics.recoveries),
        tables::predicted_times(0, &suite.times),
    ];
    for one in all.iter().filter(|one| !one.rows.is_empty()) {
        let _ = write!(out, "\n{}", table(one, width));
    }
    write_failures(out, suite, &statistics);
}

fn write_failures(out: &mut String, suite: &ScenarioRuns, statistics: &ScenarioStatistics) {
    if statistics.failing.is_empty() {
        if let Some(run) = suite.missed_run() {
            let (cause, replay) = (plain(&failure_cause(run)), suite.replay(run.seed));
            let _ = writeln!(out, "\nMissed, but not required\n  {replay}\n    {cause}");
        }
        return;
    }
    let _ = writeln!(out, "\nFailing seeds");
    let failing = suite.runs.iter().filter(|run| !run.verdict.is_acceptable());
    for run in failing.take(MAX_LISTED_SEEDS) {
        let _ = writeln!(out, "  {}", suite.replay(run.seed));
        for line in cause_lines(run) {
            let _ = writeln!(out, "    {}", plain(&line));
        }
    }
    if let Some(more @ 1..) = statistics.failing.len().checked_sub(MAX_LISTED_SEEDS) {
        let _ = writeln!(out, "  and {more} more");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outcome::Verdict;
    use crate::results::predicted_times::{PredictedTime, PredictionAgreement, TimeDistribution};
    use crate::results::sample;

    #[test]
    fn summary_of_a_campaign() {
        insta::assert_snapshot!(summary(&sample::campaign(), Width::Columns(100)));
    }

    #[test]
    fn wide_summary_has_a_line_for_each_predicted_time() {
        let times = |p50| TimeDistribution {
            n: 5,
            min: 1_780,
            p10: 1_800,
            p50,
            p90: 2_380,
            max: 2_830,
        };
        let time = PredictedTime {
            fault: "node.kill in \"the leader's etcd dies, and later a balancer's machine\""
                .to_owned(),
            what: "writers@lb-a/1: clean after its end".to_owned(),
            predicted: Some(times(2_000)),
            measured: Some(times(2_100)),
            ratio: Some(1.05),
            noticed: None,
            verdict: PredictionAgreement::Close,
        };
        let suite = ScenarioRuns {
            times: vec![time],
            ..ScenarioRuns::default()
        };
        let mut text = String::new();
        write_scenario(&mut text, &suite, Width::Columns(200));
        let lines: Vec<_> = text.lines().map(str::trim_end).collect();
        let head = lines.iter().position(|line| line.starts_with("fault "));
        let head = head.expect("the table has a head");
        let words: Vec<_> = lines[head].split_whitespace().collect();
        let columns = [
            "fault",
            "time",
            "predicted",
            "measured",
            "ratio",
            "prediction",
        ];
        assert_eq!(words, columns);
        let row = lines[head + 2];
        assert!(
            row.starts_with("node.kill in") && row.ends_with("close"),
            "{text}"
        );
        assert_eq!(lines.len(), head + 3, "{text}");
    }

    #[test]
    fn summary_lists_five_failing_seeds() {
        let suite = ScenarioRuns {
            file: "all.yaml".to_owned(),
            scenario: "all".to_owned(),
            runs: (1..=8)
                .map(|seed| sample::bare(seed, Verdict::Invalid))
                .collect(),
            ..ScenarioRuns::default()
        };
        let campaign = ChaosCampaign {
            suites: vec![suite],
            ..ChaosCampaign::default()
        };
        let text = summary(&campaign, Width::Unlimited);
        assert!(
            text.contains("--seed 5\n") && !text.contains("--seed 6"),
            "{text}"
        );
        assert!(text.contains("  and 3 more\n"), "{text}");
        assert!(
            text.starts_with(
                "Scenario all failed in 8 of 8 runs. Failed runs include 8 inconclusive runs.\n"
            ),
            "{text}"
        );
    }

    #[test]
    fn summary_removes_control_characters() {
        let text = summary(&sample::hostile(), Width::Columns(80));
        assert!(
            text.chars().all(|c| c == '\n' || !c.is_control()),
            "{text:?}"
        );
    }
}
