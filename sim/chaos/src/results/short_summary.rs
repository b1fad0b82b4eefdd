//! The result of a campaign on one screen: the verdict, the problems, and a line about what passed.

mod passed;
mod screen;

use super::failures::{NOT_REQUIRED, QUORATE_ERRORS, REQUIRED};
use super::problems::{CampaignProblem, problems};
use super::{CampaignGate, ChaosCampaign, ScenarioRuns, search, unknown};
use crate::outcome::Verdict;
use quorate_pages::terminal::Width;
use screen::{ListEntry, SummaryList, SummaryScreen};
use std::collections::BTreeSet;

/// A summary of at most 30 lines on a terminal with 100 columns, with a trailing newline. Entries that do not fit are
/// only counted. `hint` is the last line, which says how to learn more.
#[must_use]
pub fn short_summary(campaign: &ChaosCampaign, hint: &str, width: Width) -> String {
    gated_summary(campaign, &CampaignGate::default(), hint, width)
}

/// Like `short_summary`, with the verdict of a [`CampaignGate`]. Failures that the gate accepts are only counted.
#[must_use]
pub fn gated_summary(
    campaign: &ChaosCampaign,
    gate: &CampaignGate,
    hint: &str,
    width: Width,
) -> String {
    let all_problems = problems(gate.decisive(campaign));
    let entries = |is_required: bool| {
        let matching = all_problems
            .iter()
            .filter(move |it| it.is_required() == is_required);
        matching.map(problem_entry)
    };
    let (failed_title, missed_title) = if !campaign.suites.iter().all(|it| it.demand.is_some()) {
        ("Failed", "Missed, but not required")
    } else if campaign.verdict() >= Verdict::Invalid {
        ("Not survived, or unknown", NOT_REQUIRED)
    } else {
        (REQUIRED, NOT_REQUIRED)
    };
    let suites = || campaign.suites.iter();
    let shrunk = suites().flat_map(|it| &it.shrunk).map(|it| ListEntry {
        texts: vec![search::description(it)],
        command: search::repro_command(it),
    });
    let omitted = unknown::not_tested(campaign).into_iter();
    let unknown = unknown::statements(campaign).into_iter();
    let assumed = unknown::assumptions(campaign).into_iter();
    let changes = gate.changes.iter().cloned().map(ListEntry::text);
    let searches = suites().filter(|it| it.is_search);
    let unreached: BTreeSet<_> = searches
        .flat_map(|it| search::never_reached(&it.runs))
        .collect();
    let unreached = unreached.into_iter().map(|it| it.text().to_owned());
    let lists = vec![
        SummaryList::new("Compared with the baseline", '-', changes),
        SummaryList::new(failed_title, '✗', entries(true)),
        SummaryList::new(QUORATE_ERRORS, '!', suites().filter_map(disagreement)),
        SummaryList::new(search::SHRUNK, '-', shrunk),
        SummaryList::new("Unknown", '?', unknown.map(ListEntry::text)),
        SummaryList::new(unknown::ASSUMED, '-', assumed.map(ListEntry::text)),
        SummaryList::new(missed_title, '!', entries(false)),
        SummaryList::new("Skipped", '?', suites().flat_map(skipped)),
        SummaryList::new(unknown::NOT_TESTED, '-', omitted.map(ListEntry::text)),
        SummaryList::new(search::UNTESTED, '-', unreached.map(ListEntry::text)),
    ];
    let mut closing = passed::lines(campaign);
    closing.push(hint.to_owned());
    let screen = SummaryScreen {
        headline: gate.headline(campaign),
        lists,
        closing,
    };
    screen.fitted().text(width)
}

fn problem_entry(problem: &CampaignProblem<'_>) -> ListEntry {
    let mut texts = problem.reasons();
    texts[0] = format!("{}: {}", problem.title(), texts[0]);
    let command = Some(problem.suite.replay(problem.run.seed));
    ListEntry { texts, command }
}

/// The first run that contradicts the failure table, which is the planning report's prediction.
fn disagreement(suite: &ScenarioRuns) -> Option<ListEntry> {
    let mut runs = suite.runs.iter();
    let run = runs.find(|run| !run.diagnosis.differences.is_empty())?;
    let differences = run.diagnosis.differences.join("; ");
    Some(ListEntry {
        texts: vec![format!("{}: {differences}", suite.heading())],
        command: Some(suite.replay(run.seed)),
    })
}

/// Expectations that were not measured, with the reason.
fn skipped(suite: &ScenarioRuns) -> Vec<ListEntry> {
    let all = suite.runs.iter().flat_map(|run| &run.expectations);
    let skipped = all.filter(|it| it.verdict == Verdict::Skipped);
    let texts = skipped.map(|it| format!("{}: {}: {}", suite.scenario, it.name, it.detail));
    let texts: BTreeSet<String> = texts.collect();
    texts.into_iter().map(ListEntry::text).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outcome::MeasureUnit;
    use crate::results::sample;

    fn text_of(campaign: &ChaosCampaign) -> String {
        short_summary(campaign, "Use --full.", Width::Columns(100))
    }

    #[test]
    fn verdict_comes_first_and_what_passed_takes_one_line() {
        insta::assert_snapshot!(text_of(&sample::campaign()), @r"
        1 of 2 scenarios failed (1 of 4 runs).

        Failed:
        ✗ provider-outage (1 of 3 runs): fail (liveness): leaderless at most 10s: 18.2s
            quorate replay scenarios/provider-outage.yaml --seed 3

        ✓ 1 scenario passed.
        Use --full.
        ");
    }

    #[test]
    fn recovery_time_names_its_percentile() {
        let mut campaign = sample::campaign();
        campaign.suites.truncate(1);
        campaign.suites[0].runs.truncate(2);
        let text = text_of(&campaign);
        let line =
            "Client requests fail for up to 4.2s (p99 of 2 runs; shoppers, outage of hetzner).";
        assert!(text.contains(line), "{text}");
    }

    #[test]
    fn long_lists_are_cut_and_counted_and_no_kind_of_problem_is_hidden() {
        let mut campaign = sample::suite(&[Verdict::FailSlo; 40]);
        let run = &mut campaign.suites[39].runs[0];
        run.diagnosis.not_evaluated = (0..20).map(|at| format!("workload {at}")).collect();
        run.diagnosis.differences.push("etcd works".to_owned());
        run.expectations[0].verdict = Verdict::Skipped;
        let text = text_of(&campaign);
        assert!(text.lines().count() <= 30, "{text}");
        for (start, all) in [("✗ ", 40), ("? workload", 20)] {
            let shown = text.lines().filter(|it| it.starts_with(start)).count();
            let rest = format!("and {} more; use --full", all - shown);
            assert!(shown > 0 && text.contains(&rest), "{text}");
        }
        assert!(text.contains("etcd works"), "{text}");
        assert!(text.contains("Skipped:"), "{text}");
    }

    #[test]
    fn every_missed_expectation_of_a_scenario_and_every_assumption_is_named() {
        let mut campaign = sample::campaign();
        let runs = &mut campaign.suites[0].runs;
        runs[0]
            .diagnosis
            .assumptions
            .push("`db` is fine".to_owned());
        let second = sample::expectation("second", Verdict::FailSlo, Some(7), MeasureUnit::Count);
        runs[2].expectations.push(second);
        let text = text_of(&campaign);
        for part in [
            "leaderless at most",
            "fail (slo): second: 7",
            "Assumed:\n- `db` is fine",
        ] {
            assert!(text.contains(part), "{text}");
        }
    }

    #[test]
    fn invalid_run_is_not_called_valid() {
        let mut campaign = sample::campaign();
        let run = &mut campaign.suites[0].runs[2];
        let reasons = ["no fault began".to_owned()];
        run.verdict = Verdict::Invalid;
        run.expectations = Vec::from_iter(crate::run::validity("the run is valid", &reasons));
        let text = text_of(&campaign);
        assert!(text.contains(": invalid: no fault began\n"), "{text}");
    }

    #[test]
    fn search_lists_what_it_did_not_test() {
        let mut campaign = sample::campaign();
        campaign.suites.truncate(1);
        campaign.suites[0].is_search = true;
        let text = text_of(&campaign);
        let first = "The search found a failure in 1 of 3 runs.\n";
        assert!(text.starts_with(first), "{text}");
        assert!(text.contains(search::UNTESTED), "{text}");
        assert!(text.lines().count() <= 30, "{text}");
    }

    #[test]
    fn control_characters_are_removed() {
        let text = text_of(&sample::hostile());
        let is_plain = |c: char| c == '\n' || !c.is_control();
        assert!(text.chars().all(is_plain), "{text:?}");
    }
}
