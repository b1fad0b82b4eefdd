//! Merges the JSON reports of shards (parts of a campaign). The result equals that of the same runs on one machine.

use super::{CampaignShard, ChaosCampaign, ScenarioRuns};
use crate::outcome::{ExpectationOutcome, MeasureUnit, OutcomeKind, RunOutcome};
use crate::shrink::{MAX_SHRUNK_FAILURES, ShrunkFailure};
use crate::suite::FailureDemand;
use quorate_manifest::time::Span;
use quorate_world::sometimes::Sometimes;
use serde::Deserialize;
use std::collections::BTreeSet;

#[derive(Deserialize)]
struct ResultsFile {
    version: String,
    shard: Option<CampaignShard>,
    runs: Vec<RunEntry>,
    summary: SummaryEntry,
}

#[derive(Deserialize)]
struct RunEntry {
    #[serde(flatten)]
    run: RunOutcome,
    file: String,
}

#[derive(Deserialize)]
struct SummaryEntry {
    scenarios: Vec<ScenarioEntry>,
}

#[derive(Deserialize)]
struct ScenarioEntry {
    scenario: String,
    title: String,
    file: String,
    manifest: String,
    runs: usize,
    data: Option<String>,
    failure: Option<DemandEntry>,
    /// The coverage points that no run reached. Only searches have this field.
    never: Option<Vec<Sometimes>>,
    #[serde(default)]
    shrunk: Vec<ShrunkFailure>,
}

#[derive(Deserialize)]
struct DemandEntry {
    /// Whether the cluster must survive the failure.
    asked: bool,
    within_ms: u64,
}

/// Why a text is not a valid campaign report.
#[derive(Debug, thiserror::Error)]
pub enum InvalidReport {
    /// The JSON is malformed or has a different structure.
    #[error(
        "the file is not a JSON report of `quorate chaos`, or it is from an older release: {0}"
    )]
    Form(serde_json::Error),
    /// The fingerprint of a manifest is malformed.
    #[error("a fingerprint must have 16 hexadecimal digits")]
    Fingerprint,
    /// The report has a run of this scenario, which is missing from its summary.
    #[error("{0} is missing from the report's summary")]
    UnknownScenario(String),
    /// The scenario, the number of its runs in the report, and the number in the summary.
    #[error("the report has {1} runs of {0}, but its summary counts {2}")]
    RunCount(String, usize, usize),
}

/// Why the reports are not the complete set of shards of one campaign.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ShardMismatch {
    /// There are no reports.
    #[error("there is no report to merge")]
    None,
    /// The reports come from these two releases.
    #[error("the reports come from two releases, {0} and {1}")]
    Releases(String, String),
    /// This seed of this scenario ran twice.
    #[error("seed {0} of {1} is in two reports")]
    Twice(u64, String),
    /// The reports have different numbers of shards.
    #[error("the reports do not belong together: their numbers of shards differ")]
    Counts,
    /// These shards are missing.
    #[error("these shards are missing: {}", .0.join(", "))]
    Missing(Vec<String>),
    /// This scenario was run with different manifests.
    #[error("{0} was run with two manifests")]
    Manifests(String),
}

/// Reads a report that [`super::json::json`] wrote. Timelines are not part of it.
///
/// # Errors
/// If the text is not such a report.
pub fn read_report(text: &str) -> Result<ChaosCampaign, InvalidReport> {
    let report: ResultsFile = serde_json::from_str(text).map_err(InvalidReport::Form)?;
    let summary_counts = report.summary.scenarios.iter();
    let summary_counts: Vec<usize> = summary_counts.map(|entry| entry.runs).collect();
    let suites = report.summary.scenarios.into_iter().map(|entry| {
        let manifest = u64::from_str_radix(&entry.manifest, 16);
        Ok(ScenarioRuns {
            fingerprint: manifest.map_err(|_| InvalidReport::Fingerprint)?,
            file: entry.file,
            scenario: entry.scenario,
            title: entry.title,
            data_dir: entry.data,
            demand: entry.failure.map(|demand| FailureDemand {
                must_survive: demand.asked,
                within: Span::from_ms(demand.within_ms),
            }),
            is_search: entry.never.is_some(),
            shrunk: entry.shrunk,
            ..ScenarioRuns::default()
        })
    });
    let mut suites: Vec<ScenarioRuns> = suites.collect::<Result<_, InvalidReport>>()?;
    for RunEntry { mut run, file } in report.runs {
        for outcome in &mut run.expectations {
            outcome.kind = stored_kind(outcome);
        }
        let mut owner = suites.iter_mut();
        let owner = owner.find(|suite| suite.file == file && suite.scenario == run.scenario);
        let owner = owner.ok_or_else(|| InvalidReport::UnknownScenario(run.scenario.clone()))?;
        owner.runs.push(run);
    }
    // Check that no run is missing, because a missing run could hide a failure.
    let mut counts = suites.iter().zip(summary_counts);
    if let Some((suite, summary_counts)) =
        counts.find(|(suite, summary_counts)| suite.runs.len() != *summary_counts)
    {
        let (name, actual) = (&suite.scenario, suite.runs.len());
        return Err(InvalidReport::RunCount(
            name.clone(),
            actual,
            summary_counts,
        ));
    }
    Ok(ChaosCampaign {
        version: report.version,
        shard: report.shard,
        suites,
    })
}

/// Recognizes the kind of an outcome by its texts, because a stored report does not record the kind. These texts are
/// therefore part of the format.
fn stored_kind(outcome: &ExpectationOutcome) -> OutcomeKind {
    let ExpectationOutcome { name, detail, .. } = outcome;
    if detail.starts_with("missed, which fails no run") {
        OutcomeKind::Excused
    } else if name.ends_with(" is valid") {
        OutcomeKind::InvalidRun
    } else if name.ends_with(" is injected") {
        OutcomeKind::FaultNotInjected
    } else if detail.starts_with("timed out") {
        OutcomeKind::TimedOut
    } else if outcome.unit == MeasureUnit::Share && name.contains(" <= ") {
        OutcomeKind::ShareWithUpperBound
    } else {
        OutcomeKind::Other
    }
}

/// Merges all shards of a campaign.
///
/// # Errors
/// If the reports are not the complete set of shards of one campaign.
pub fn merge(reports: Vec<ChaosCampaign>) -> Result<ChaosCampaign, ShardMismatch> {
    check_shards(&reports)?;
    let mut reports = reports.into_iter();
    let mut merged = reports.next().ok_or(ShardMismatch::None)?;
    merged.shard = None;
    for report in reports {
        if report.version != merged.version {
            return Err(ShardMismatch::Releases(merged.version, report.version));
        }
        for suite in report.suites {
            let mut existing = merged.suites.iter_mut();
            let is_same =
                |one: &&mut ScenarioRuns| one.file == suite.file && one.scenario == suite.scenario;
            match existing.find(is_same) {
                Some(existing) => merge_suite(existing, suite)?,
                None => merged.suites.push(suite),
            }
        }
    }
    for suite in &mut merged.suites {
        suite.runs.sort_by_key(|run| run.seed);
        let duplicate = suite.runs.windows(2).find(|two| two[0].seed == two[1].seed);
        if let Some([run, _]) = duplicate {
            return Err(ShardMismatch::Twice(run.seed, suite.scenario.clone()));
        }
        suite.shrunk.sort_by_key(|failure| failure.seed);
        let mut kinds = BTreeSet::new();
        suite
            .shrunk
            .retain(|failure| kinds.insert(failure.kind.clone()));
        suite.shrunk.truncate(MAX_SHRUNK_FAILURES);
    }
    Ok(merged)
}

/// Checks that no shard is missing, because a missing shard could hide failed runs.
fn check_shards(reports: &[ChaosCampaign]) -> Result<(), ShardMismatch> {
    let present_shards: BTreeSet<Option<CampaignShard>> =
        reports.iter().map(|one| one.shard).collect();
    let counts = present_shards
        .iter()
        .map(|shard| shard.map(CampaignShard::count));
    let counts: BTreeSet<Option<u64>> = counts.collect();
    if counts.len() > 1 {
        return Err(ShardMismatch::Counts);
    }
    let first = present_shards.iter().flatten().next();
    let missing = first.into_iter().flat_map(|shard| shard.all());
    let missing = missing.filter(|shard| !present_shards.contains(&Some(*shard)));
    let missing: Vec<String> = missing.map(|shard| shard.to_string()).collect();
    if missing.is_empty() {
        Ok(())
    } else {
        Err(ShardMismatch::Missing(missing))
    }
}

fn merge_suite(merged: &mut ScenarioRuns, other: ScenarioRuns) -> Result<(), ShardMismatch> {
    if merged.fingerprint != other.fingerprint {
        return Err(ShardMismatch::Manifests(merged.scenario.clone()));
    }
    merged.demand = merged.demand.or(other.demand);
    merged.runs.extend(other.runs);
    merged.shrunk.extend(other.shrunk);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outcome::Verdict;
    use crate::results::{json, sample, summary};
    use crate::shrink::{FailureKind, ShrunkFile};
    use quorate_pages::terminal::Width;

    /// A campaign with every kind of scenario.
    fn campaign() -> ChaosCampaign {
        let mut campaign = sample::campaign();
        let runs = |scenario: &str| -> Vec<RunOutcome> {
            let run = |seed: u64| RunOutcome {
                scenario: scenario.to_owned(),
                reached: BTreeSet::from([Sometimes::ALL[seed as usize]]),
                ..sample::outage(
                    seed,
                    [Verdict::Pass, Verdict::FailLiveness][seed as usize % 2],
                )
            };
            (1..=7).map(run).collect()
        };
        let shrunk = ShrunkFailure {
            kind: FailureKind {
                expectation: "leaderless at most 10s".to_owned(),
                verdict: Verdict::FailLiveness,
            },
            seed: 1,
            faults: 2,
            files: vec![ShrunkFile {
                name: "a.yaml".to_owned(),
                text: "kind: Scenario\n".to_owned(),
            }],
            dir: None,
        };
        campaign.suites.push(ScenarioRuns {
            file: "shop.yaml".to_owned(),
            scenario: "swarm".to_owned(),
            is_search: true,
            shrunk: vec![shrunk],
            runs: runs("swarm"),
            ..ScenarioRuns::default()
        });
        campaign.suites.push(ScenarioRuns {
            file: "shop.yaml".to_owned(),
            scenario: "names-cf".to_owned(),
            data_dir: Some("measured".to_owned()),
            demand: Some(FailureDemand {
                must_survive: false,
                within: Span::from_secs(4),
            }),
            runs: runs("names-cf"),
            ..ScenarioRuns::default()
        });
        campaign
    }

    /// The report of one shard.
    fn shard(number: u64) -> String {
        let shard: CampaignShard = format!("{number}/3").parse().unwrap();
        let mut part = campaign();
        part.shard = Some(shard);
        for suite in &mut part.suites {
            suite.runs.retain(|run| shard.contains(run.seed));
            let runs = &suite.runs;
            suite
                .shrunk
                .retain(|failure| runs.iter().any(|run| run.seed == failure.seed));
        }
        json::json(&part)
    }

    fn merged(numbers: &[u64]) -> Result<ChaosCampaign, ShardMismatch> {
        let reports = numbers.iter().map(|number| read_report(&shard(*number)));
        merge(reports.map(Result::unwrap).collect())
    }

    #[test]
    fn merged_shards_equal_one_machine() {
        let (whole, merged) = (campaign(), merged(&[3, 1, 2]).unwrap());
        assert_eq!(json::json(&merged), json::json(&whole));
        let text = |campaign| summary(campaign, Width::Columns(100));
        assert_eq!(text(&merged), text(&whole));
    }

    #[test]
    fn stored_outcomes_get_their_kinds_back() {
        use crate::run::{check, validity};
        let missed = |name: &str, detail: &str| check(name, Verdict::FailSlo, detail.to_owned());
        let outcomes = vec![
            missed("elections <= 3", "4"),
            missed("elections <= 3", "4").excused(),
            validity("the run is valid", &["no steady state".to_owned()]).unwrap(),
            ExpectationOutcome {
                kind: OutcomeKind::TimedOut,
                ..missed("as desired in \"lost\" <= 5m", "timed out")
            },
            ExpectationOutcome {
                kind: OutcomeKind::ShareWithUpperBound,
                unit: MeasureUnit::Share,
                ..missed("availability <= 50%", "")
            },
        ];
        let mut campaign = sample::campaign();
        campaign.suites[0].runs[0]
            .expectations
            .clone_from(&outcomes);
        let stored = read_report(&json::json(&campaign)).unwrap();
        assert_eq!(stored.suites[0].runs[0].expectations, outcomes);
    }

    #[test]
    fn incomplete_and_foreign_reports_are_refused() {
        let refused = |numbers: &[u64]| merged(numbers).unwrap_err().to_string();
        assert_eq!(refused(&[1, 2]), "these shards are missing: 3/3");
        assert!(refused(&[1, 2, 3, 3]).contains("is in two reports"));
        assert!(matches!(read_report("{}"), Err(InvalidReport::Form(_))));
        let mut emptied: serde_json::Value = serde_json::from_str(&shard(1)).unwrap();
        emptied["runs"] = serde_json::json!([]);
        let error = read_report(&emptied.to_string()).unwrap_err().to_string();
        assert!(error.starts_with("the report has 0 runs of "), "{error}");
        assert!("1/4000000000".parse::<CampaignShard>().is_err());
        let other = ChaosCampaign {
            version: "9".to_owned(),
            ..ChaosCampaign::default()
        };
        assert!(
            merge(vec![campaign(), other])
                .unwrap_err()
                .to_string()
                .contains("two releases")
        );
    }
}
