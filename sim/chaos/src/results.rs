//! The results of finished runs, as text for people and for programs.
//!
//! This module does not depend on which command requested the text, or on where the text is written.

mod failure_impact;
mod failures;
mod gate;
mod headline;
pub mod json;
pub mod junit;
mod merge;
mod page;
pub mod predicted_times;
mod problems;
mod review;
mod run_timeline;
mod search;
mod shard;
mod short_summary;
mod statistics;
mod summary;
mod tables;
mod timeline;
mod unknown;

#[cfg(test)]
mod sample;

pub use failure_impact::{AffectedClients, FailureImpact};
pub use gate::CampaignGate;
pub use headline::headline;
pub use merge::{InvalidReport, ShardMismatch, merge, read_report};
pub use page::page;
pub use review::{EarlierResult, review_blocks, unknown_blocks};
pub use search::never_reached;
pub use shard::{CampaignShard, InvalidShard};
pub use short_summary::{gated_summary, short_summary};
pub use statistics::{
    ExpectationStatistics, RecoveryStatistics, ScenarioStatistics, ValueDistribution,
};
pub use summary::summary;
pub use tables::failure_cause;
pub use timeline::{GOLDEN_LINES, timeline};

use crate::outcome::{RunOutcome, Verdict};
use crate::shrink::{FailureKind, ShrunkFailure};
use crate::suite::FailureDemand;
use quorate_manifest::text::plain;

/// All runs of one command.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ChaosCampaign {
    /// The version of Quorate that made the runs.
    pub version: String,
    /// The shard that these runs belong to, if other runs are made elsewhere.
    pub shard: Option<CampaignShard>,
    /// One entry for each scenario, in the requested order.
    pub suites: Vec<ScenarioRuns>,
}

/// The runs of one scenario.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ScenarioRuns {
    /// The scenario's file or, for a standard suite, the manifest's file, as the user gave it. Replay commands name it.
    pub file: String,
    /// The scenario's name.
    pub scenario: String,
    /// A one-sentence description of the scenario.
    pub title: String,
    /// Fingerprint of the cluster's manifest.
    pub fingerprint: u64,
    /// The directory of measured data, if one was given.
    pub data_dir: Option<String>,
    /// The requirements on the cluster, if the scenario is a failure of a manifest's standard suite.
    pub demand: Option<FailureDemand>,
    /// The runs, in order of seed. Their notes and series may have been dropped.
    pub runs: Vec<RunOutcome>,
    /// Predicted and measured times; empty if nothing was measured.
    pub times: Vec<predicted_times::PredictedTime>,
    /// Runs that reports show in full, with notes and series: see [`seeds_to_show`].
    pub detailed_runs: Vec<RunOutcome>,
    /// Whether this is a search, in which each run has its own random faults.
    pub is_search: bool,
    /// Failures that were shrunk to the faults that they need.
    pub shrunk: Vec<ShrunkFailure>,
}

impl ChaosCampaign {
    /// The worst verdict of all runs; without runs the campaign is invalid.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        let runs = self.suites.iter().flat_map(|suite| &suite.runs);
        let worst = runs.map(|run| run.verdict).max();
        worst.unwrap_or(Verdict::Invalid)
    }
}

impl ScenarioRuns {
    /// The scenario's title or, if it has none, its name.
    #[must_use]
    pub fn heading(&self) -> &str {
        match self.title.as_str() {
            "" => &self.scenario,
            title => title,
        }
    }

    /// The first run with the worst verdict, or `None` if all runs are acceptable.
    #[must_use]
    pub fn failed_run(&self) -> Option<&RunOutcome> {
        let worst = self.runs.iter().map(|run| run.verdict).max()?;
        let mut runs = self.runs.iter();
        runs.find(|run| run.verdict == worst && !worst.is_acceptable())
    }

    /// Like `failed_run` but, if all runs are acceptable, the first run that missed an optional expectation.
    #[must_use]
    pub fn missed_run(&self) -> Option<&RunOutcome> {
        let missed = || self.runs.iter().find(|run| run.missed().is_some());
        self.failed_run().or_else(missed)
    }

    /// The runs that reports show as failures: the first run with the worst verdict or, in a search, where each run has
    /// its own faults, the first run of each kind of failure.
    #[must_use]
    pub fn failed_runs(&self) -> Vec<&RunOutcome> {
        let worst = self.failed_run();
        if !self.is_search {
            return worst.into_iter().collect();
        }
        let first_seeds: Vec<u64> = FailureKind::all(&self.runs)
            .into_iter()
            .map(|(_, seed)| seed)
            .collect();
        let is_shown = |run: &&RunOutcome| {
            // A nondeterministic run has no failure kind, so the worst run may be missing from `first_seeds`.
            first_seeds.contains(&run.seed) || worst.is_some_and(|worst| worst.seed == run.seed)
        };
        self.runs.iter().filter(is_shown).collect()
    }

    /// The command that replays a run.
    #[must_use]
    pub fn replay(&self, seed: u64) -> String {
        // The parameter `swarm` marks a run of a search, and `rung` a run in a world other than the default model.
        let run = self.runs.iter().find(|run| run.seed == seed);
        let parameters = run.map_or(&[][..], |run| &run.parameters);
        let parameter = |expected: &str| parameters.iter().find(|(name, _)| name == expected);
        let mut command = format!("quorate replay {}", shell_word(&self.file));
        match parameter("swarm") {
            Some((_, swarm)) => command.push_str(&format!(" --swarm-seed {}", shell_word(swarm))),
            None => command.push_str(&format!(" --seed {seed}")),
        }
        if let Some((_, rung)) = parameter("rung") {
            command.push_str(&format!(" --world {}", shell_word(rung)));
        }
        if self.demand.is_some() {
            command.push_str(&format!(" --failure {}", shell_word(&self.scenario)));
        }
        if let Some(dir) = &self.data_dir {
            command.push_str(&format!(" --data {}", shell_word(dir)));
        }
        command
    }
}

/// The seeds of the runs that reports show in full: the worst run, then the first run that passed.
#[must_use]
pub fn seeds_to_show(runs: &[RunOutcome]) -> Vec<u64> {
    let mut seeds: Vec<u64> = ScenarioStatistics::of(runs)
        .worst_seed
        .into_iter()
        .collect();
    let first_passed = runs.iter().find(|run| run.verdict.is_acceptable());
    seeds.extend(first_passed.map(|run| run.seed));
    seeds.dedup();
    seeds
}

/// Formats text as one POSIX shell word, with quotes if needed.
#[must_use]
pub fn shell_word(text: &str) -> String {
    let text = plain(text);
    let is_safe = |c: char| c.is_ascii_alphanumeric() || "/._-+:@%,=".contains(c);
    if !text.is_empty() && text.chars().all(is_safe) {
        text
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}

/// The scenarios that have their own file. Those of a standard suite share a table instead.
fn file_scenarios(campaign: &ChaosCampaign) -> impl Iterator<Item = &ScenarioRuns> {
    let all = campaign.suites.iter();
    all.filter(|suite| suite.demand.is_none())
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_manifest::time::Span;

    #[test]
    fn replay_quotes_shell_words() {
        let suite = |file: &str| ScenarioRuns {
            file: file.to_owned(),
            ..ScenarioRuns::default()
        };
        assert_eq!(
            suite("a/b-1.yaml").replay(7),
            "quorate replay a/b-1.yaml --seed 7"
        );
        assert_eq!(
            suite("it's $(here).yaml").replay(7),
            r"quorate replay 'it'\''s $(here).yaml' --seed 7"
        );
        assert_eq!(suite("").replay(0), "quorate replay '' --seed 0");
        let failure = ScenarioRuns {
            scenario: "names-cf".to_owned(),
            demand: Some(FailureDemand {
                must_survive: false,
                within: Span::ZERO,
            }),
            ..suite("shop.yaml")
        };
        assert_eq!(
            failure.replay(7),
            "quorate replay shop.yaml --seed 7 --failure names-cf"
        );
    }

    #[test]
    fn seeds_to_show_has_the_worst_and_a_passed_run() {
        let runs = [
            (1, Verdict::FailSlo),
            (2, Verdict::Pass),
            (3, Verdict::FailSafety),
        ];
        let runs = runs.map(|(seed, verdict)| sample::bare(seed, verdict));
        assert_eq!(seeds_to_show(&runs), [3, 2]);
        assert_eq!(seeds_to_show(&runs[1..2]), [2]);
        assert!(seeds_to_show(&[]).is_empty());
    }

    #[test]
    fn failed_runs_of_a_search_cover_each_kind_of_failure() {
        let runs = [
            (1, Verdict::Pass),
            (2, Verdict::FailLiveness),
            (3, Verdict::FailLiveness),
            (4, Verdict::FailSlo),
            (5, Verdict::Nondeterministic),
        ];
        let mut suite = ScenarioRuns {
            runs: runs
                .map(|(seed, verdict)| sample::outage(seed, verdict))
                .to_vec(),
            ..ScenarioRuns::default()
        };
        let seeds = |suite: &ScenarioRuns| -> Vec<u64> {
            suite.failed_runs().iter().map(|run| run.seed).collect()
        };
        assert_eq!(seeds(&suite), [5]);
        suite.is_search = true;
        assert_eq!(seeds(&suite), [2, 4, 5]);
        suite.runs.truncate(1);
        assert!(seeds(&suite).is_empty());
    }

    #[test]
    fn campaign_verdict_is_the_worst() {
        let mut campaign = sample::campaign();
        assert_eq!(campaign.verdict(), Verdict::FailLiveness);
        campaign.suites.clear();
        assert_eq!(campaign.verdict(), Verdict::Invalid);
    }
}
