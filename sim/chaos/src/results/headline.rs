//! The one-line verdict of a campaign (all runs of one command), with which every human-readable report starts.

use super::{ChaosCampaign, FailureImpact, ScenarioRuns, file_scenarios};
use crate::outcome::{OutcomeKind, RunOutcome, Verdict};
use quorate_manifest::text::{count_text, plain};
use std::collections::BTreeSet;

/// The verdict in complete sentences. Sentences about failures come first.
#[must_use]
pub fn headline(campaign: &ChaosCampaign) -> String {
    let failures = campaign.suites.iter().filter(|it| it.demand.is_some());
    let failures: Vec<&ScenarioRuns> = failures.collect();
    let scenarios: Vec<&ScenarioRuns> = file_scenarios(campaign).collect();
    let mut texts = [failures_verdict(&failures), scenarios_verdict(&scenarios)];
    if failed_count(&failures) == 0 && failed_count(&scenarios) > 0 {
        texts.reverse();
    }
    let mut texts: Vec<String> = texts.into_iter().flatten().collect();
    texts.extend(super::unknown::qualifications(campaign));
    texts.extend(caveats(&scenarios));
    if texts.is_empty() {
        "Nothing was run.".to_owned()
    } else {
        texts.join(" ")
    }
}

/// Sentences about runs of scenarios and searches that are inconclusive or incomplete.
fn caveats(suites: &[&ScenarioRuns]) -> Vec<String> {
    let runs = || suites.iter().flat_map(|it| &it.runs);
    let mut texts = Vec::new();
    if let count @ 1.. = runs().filter(|run| run.verdict >= Verdict::Invalid).count() {
        texts.push(format!(
            "Failed runs include {}.",
            count_text(count, "inconclusive run")
        ));
    }
    if let count @ 1.. = runs().filter(|run| skipped_all_faults(run)).count() {
        let runs = count_text(count, "run");
        texts.push(format!("No fault could be injected in {runs}."));
    }
    let mut expectations = runs().flat_map(|run| &run.expectations);
    if expectations.any(|it| it.verdict == Verdict::Skipped) {
        texts.push("Some expectations were skipped.".to_owned());
    }
    texts
}

/// Whether a drill skipped all of its faults. A drill records a check for each skipped fault. Always false for a run
/// that was read from JSON, because such a run has no `series`.
fn skipped_all_faults(run: &RunOutcome) -> bool {
    let mut checks = run.expectations.iter();
    checks.any(|it| it.verdict == Verdict::Skipped && it.kind == OutcomeKind::FaultNotInjected)
        && !run.series.phases.is_empty()
        && run.series.faults.is_empty()
}

fn failed_count(suites: &[&ScenarioRuns]) -> usize {
    suites.iter().filter_map(|it| it.failed_run()).count()
}

/// The verdict on the failures of standard suites, or `None` if there are no runs.
pub(super) fn failures_verdict(suites: &[&ScenarioRuns]) -> Option<String> {
    let impacts = suites.iter().filter_map(|it| FailureImpact::of(it));
    // A cluster has to recover from every failure, even from one that it need not survive.
    let (required, others): (Vec<FailureImpact>, Vec<FailureImpact>) =
        impacts.partition(|it| it.is_required || !it.verdict.is_acceptable());
    let missed = |impacts: &[FailureImpact]| impacts.iter().filter(|it| !it.survives).count();
    let unknown = required.iter().filter(|it| it.verdict >= Verdict::Invalid);
    let unknown = unknown.count();
    let files: BTreeSet<&String> = suites.iter().map(|it| &it.file).collect();
    let (survives, fails) = match files.len() {
        1 => ("The cluster survives", "The cluster does not survive"),
        _ => ("The clusters survive", "The clusters do not survive"),
    };
    if required.is_empty() {
        let survived = others.len() - missed(&others);
        let failures = count_text(others.len(), "failure");
        let text = format!("{survives} {survived} of {failures} (none is required).");
        return (!others.is_empty()).then_some(text);
    }
    let failures = count_text(required.len(), "required failure");
    let exception = match missed(&others) {
        0 => String::new(),
        count => format!(", but not {}", count_text(count, "other failure")),
    };
    Some(match (missed(&required) - unknown, unknown) {
        (0, 0) if required.len() == 1 => format!("{survives} the required failure{exception}."),
        (0, 0) => format!("{survives} all {failures}{exception}."),
        (0, _) => format!("The result is unknown for {unknown} of {failures}."),
        (failed, 0) => format!("{fails} {failed} of {failures}."),
        (failed, _) => {
            format!("{fails} {failed} of {failures}. The result is unknown for {unknown} more.")
        }
    })
}

fn scenarios_verdict(suites: &[&ScenarioRuns]) -> Option<String> {
    let runs = || suites.iter().flat_map(|it| &it.runs);
    runs().next()?;
    let failed = runs().filter(|run| !run.verdict.is_acceptable()).count();
    let runs = count_text(runs().count(), "run");
    let is_search = suites.iter().all(|it| it.is_search);
    let (name, count) = (plain(&suites[0].scenario), suites.len());
    Some(match (count, failed) {
        (_, 0) if is_search => format!("The search found no failure in {runs}."),
        _ if is_search => format!("The search found a failure in {failed} of {runs}."),
        (1, 0) => format!("Scenario {name} passed ({runs})."),
        (1, _) => format!("Scenario {name} failed in {failed} of {runs}."),
        (_, 0) => format!("All {count} scenarios passed ({runs})."),
        _ => {
            let scenarios = failed_count(suites);
            format!("{scenarios} of {count} scenarios failed ({failed} of {runs}).")
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outcome::Verdict::{FailSlo, Invalid, Pass};
    use crate::results::sample;

    #[test]
    fn invalid_run_is_neither_survived_nor_failed() {
        let texts = [[Pass, Pass], [Pass, Invalid], [FailSlo, Invalid]];
        let expected = [
            "The cluster survives all 2 required failures.",
            "The result is unknown for 1 of 2 required failures.",
            "The cluster does not survive 1 of 2 required failures. The result is unknown for 1 more.",
        ];
        assert_eq!(texts.map(|it| headline(&sample::suite(&it))), expected);
    }

    #[test]
    fn skipped_expectations_are_part_of_the_verdict() {
        let mut campaign = sample::campaign();
        campaign.suites[0].runs[0].expectations[0].verdict = Verdict::Skipped;
        assert!(headline(&campaign).ends_with(" Some expectations were skipped."));
    }

    #[test]
    fn failed_scenario_comes_before_a_suite_that_passed() {
        let mut campaign = sample::suite(&[Pass]);
        campaign.suites.extend(sample::campaign().suites);
        assert_eq!(
            headline(&campaign),
            "1 of 2 scenarios failed (1 of 4 runs). The cluster survives the required failure."
        );
    }
}
