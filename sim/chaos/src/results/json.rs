//! The JSON report: every run, and statistics over all runs.

use super::predicted_times::PredictedTime;
use super::statistics::ScenarioStatistics;
use super::{CampaignShard, ChaosCampaign, FailureImpact, ScenarioRuns, never_reached};
use crate::outcome::{RunOutcome, Verdict};
use crate::shrink::ShrunkFailure;
use quorate_manifest::manifest::UnknownInput;
use quorate_world::sometimes::Sometimes;
use serde::Serialize;

#[derive(Serialize)]
struct CampaignDocument<'a, Baseline> {
    /// The program's version.
    version: &'a str,
    /// The shard, if the report covers only part of a campaign.
    #[serde(skip_serializing_if = "Option::is_none")]
    shard: Option<CampaignShard>,
    runs: Vec<RunDocument<'a>>,
    summary: CampaignSummary<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    baseline: Option<Baseline>,
}

#[derive(Serialize)]
struct RunDocument<'a> {
    #[serde(flatten)]
    run: &'a RunOutcome,
    file: &'a str,
    manifest: String,
    replay: String,
}

#[derive(Serialize)]
struct CampaignSummary<'a> {
    verdict: Verdict,
    runs: usize,
    #[serde(rename = "held")]
    passed: usize,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unknown: Vec<&'a UnknownInput>,
    scenarios: Vec<ScenarioSummary<'a>>,
}

#[derive(Serialize)]
struct ScenarioSummary<'a> {
    scenario: &'a str,
    title: &'a str,
    file: &'a str,
    /// Fingerprint of the cluster's manifest: 16 hexadecimal digits.
    manifest: String,
    #[serde(flatten)]
    tally: ScenarioStatistics,
    /// For a failure of a standard suite: its impact on users.
    #[serde(skip_serializing_if = "Option::is_none")]
    failure: Option<FailureImpact>,
    #[serde(skip_serializing_if = "<[PredictedTime]>::is_empty")]
    times: &'a [PredictedTime],
    /// The directory of measured data.
    #[serde(skip_serializing_if = "Option::is_none")]
    data: Option<&'a str>,
    /// For a search: the rare states (`sometimes` assertions) that no run reached.
    #[serde(skip_serializing_if = "Option::is_none")]
    never: Option<Vec<Sometimes>>,
    /// Failures that were shrunk to minimal scenarios.
    #[serde(skip_serializing_if = "<[ShrunkFailure]>::is_empty")]
    shrunk: &'a [ShrunkFailure],
}

/// A campaign as indented JSON, with a trailing newline.
#[must_use]
pub fn json(campaign: &ChaosCampaign) -> String {
    json_with_baseline(campaign, None::<()>)
}

/// Like `json`, and includes the result of a comparison with a baseline.
///
/// # Panics
/// Never: a report is plain data.
#[must_use]
pub fn json_with_baseline(campaign: &ChaosCampaign, baseline: Option<impl Serialize>) -> String {
    let runs: Vec<RunDocument<'_>> = campaign
        .suites
        .iter()
        .flat_map(|suite| suite.runs.iter().map(|run| run_document(suite, run)))
        .collect();
    let passed = runs
        .iter()
        .filter(|one| one.run.verdict.is_acceptable())
        .count();
    let report = CampaignDocument {
        version: &campaign.version,
        shard: campaign.shard,
        summary: CampaignSummary {
            verdict: campaign.verdict(),
            runs: runs.len(),
            passed,
            unknown: campaign
                .unknown_inputs()
                .into_iter()
                .map(|it| it.1)
                .collect(),
            scenarios: campaign.suites.iter().map(scenario_summary).collect(),
        },
        runs,
        baseline,
    };
    let mut text = serde_json::to_string_pretty(&report).expect("a report is plain data");
    text.push('\n');
    text
}

fn run_document<'a>(suite: &'a ScenarioRuns, run: &'a RunOutcome) -> RunDocument<'a> {
    RunDocument {
        run,
        file: &suite.file,
        manifest: fingerprint(suite),
        replay: suite.replay(run.seed),
    }
}

fn scenario_summary(suite: &ScenarioRuns) -> ScenarioSummary<'_> {
    ScenarioSummary {
        scenario: &suite.scenario,
        title: &suite.title,
        file: &suite.file,
        manifest: fingerprint(suite),
        tally: ScenarioStatistics::of(&suite.runs),
        failure: FailureImpact::of(suite),
        times: &suite.times,
        data: suite.data_dir.as_deref(),
        never: suite.is_search.then(|| never_reached(&suite.runs)),
        shrunk: &suite.shrunk,
    }
}

/// The fingerprint of the manifest: 16 hexadecimal digits.
pub(super) fn fingerprint(suite: &ScenarioRuns) -> String {
    format!("{:016x}", suite.fingerprint)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::sample;
    use serde_json::Value;

    fn parsed(campaign: &ChaosCampaign) -> Value {
        serde_json::from_str(&json(campaign)).unwrap()
    }

    #[test]
    fn json_has_the_result_of_every_run() {
        let report = parsed(&sample::campaign());
        assert_eq!(report["version"], "0.1.0");
        let run = &report["runs"][2];
        insta::assert_snapshot!(serde_json::to_string_pretty(run).unwrap());
        assert_eq!(report["runs"].as_array().unwrap().len(), 4);
    }

    #[test]
    fn summary_has_the_figures() {
        insta::assert_snapshot!(
            serde_json::to_string_pretty(&parsed(&sample::campaign())["summary"]).unwrap()
        );
    }

    #[test]
    fn json_keeps_hostile_names() {
        let campaign = sample::hostile();
        let report = parsed(&campaign);
        assert_eq!(
            report["runs"][0]["scenario"],
            campaign.suites[0].scenario.as_str()
        );
    }
}
