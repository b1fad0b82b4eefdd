//! The parts of a campaign that passed, and the longest time for which their clients were affected.

use crate::outcome::{MeasureUnit, Verdict, value_text};
use crate::results::{ChaosCampaign, FailureImpact, ScenarioRuns, ScenarioStatistics};
use quorate_manifest::text::count_text;

/// A line for standard suites and one for scenarios, each followed by its slowest recovery.
pub(super) fn lines(campaign: &ChaosCampaign) -> Vec<String> {
    let all = campaign.suites.iter();
    let scenarios = all.filter(|it| it.demand.is_none() && !it.is_search);
    let scenarios: Vec<&ScenarioRuns> = scenarios.collect();
    let mut lines = survived(campaign);
    let passed = scenarios.iter().filter(|it| it.failed_run().is_none());
    match (scenarios.as_slice(), passed.count()) {
        ([only], _) => lines.extend(expectations(only)),
        // If all passed, the headline already says so.
        (all, count) if count == 0 || count == all.len() => {}
        (_, count) => lines.push(format!("✓ {} passed.", count_text(count, "scenario"))),
    }
    lines
}

fn survived(campaign: &ChaosCampaign) -> Vec<String> {
    let suites = campaign.suites.iter();
    let suites = suites.filter_map(|suite| Some((suite, FailureImpact::of(suite)?)));
    let mut suites: Vec<(&ScenarioRuns, FailureImpact)> = suites.collect();
    let failures = count_text(suites.len(), "simulated failure");
    suites.retain(|(_, impact)| impact.survives);
    let Some((slowest, impact)) = suites.iter().min_by_key(|(_, impact)| impact.rank()) else {
        return Vec::new();
    };
    let condition = match suites
        .iter()
        .filter(|(_, it)| it.needs_orchestrator)
        .count()
    {
        0 => String::new(),
        count => format!(", {count} of them only with `quorate run`"),
    };
    let line = format!("✓ Survived: {} of {failures}{condition}.", suites.len());
    let most_affected = impact.hardest_hit.as_ref();
    let time = most_affected
        .and_then(|it| recovery_text(slowest, it.recovery?.p99, &it.population, slowest.heading()));
    let time = time.map(|text| format!("In these, client requests {text}"));
    [line].into_iter().chain(time).collect()
}

fn expectations(suite: &ScenarioRuns) -> Vec<String> {
    let statistics = ScenarioStatistics::of(&suite.runs);
    let is_excused = |name: &str| {
        let mut all = suite.runs.iter().flat_map(|run| &run.expectations);
        all.any(|it| it.name == name && it.is_excused())
    };
    let all = statistics.expectations.iter();
    let passed = all.filter(|it| it.verdict < Verdict::Skipped && !is_excused(&it.name));
    let (passed, all) = (passed.count(), statistics.expectations.len());
    let line = format!("✓ {passed} of {all} expectations and safety rules passed in every run.");
    let slowest = statistics
        .recoveries
        .iter()
        .max_by_key(|it| it.recovery.p99);
    let time =
        slowest.and_then(|it| recovery_text(suite, it.recovery.p99, &it.population, &it.fault));
    let time = time.map(|text| format!("Client requests {text}"));
    (passed > 0)
        .then_some(line)
        .into_iter()
        .chain(time)
        .collect()
}

/// Describes a recovery time. Returns `None` if no request failed.
fn recovery_text(suite: &ScenarioRuns, p99: u64, clients: &str, fault: &str) -> Option<String> {
    let runs = count_text(suite.runs.len(), "run");
    let time = value_text(p99, MeasureUnit::Ms);
    (p99 > 0).then(|| format!("fail for up to {time} (p99 of {runs}; {clients}, {fault})."))
}
