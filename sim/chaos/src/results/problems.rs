//! The problems of a campaign (all runs of one command), for reports that have space for only a few lines.

use super::tables::{cause_lines, miss_text};
use super::{ChaosCampaign, FailureImpact, ScenarioRuns};
use crate::outcome::{RunOutcome, Verdict};
use crate::shrink::FailureKind;
use quorate_manifest::text::count_text;
use std::cmp::Reverse;

/// A failure of a standard suite, a scenario or a search, with a run that shows what went wrong.
pub(super) struct CampaignProblem<'a> {
    pub(super) suite: &'a ScenarioRuns,
    pub(super) run: &'a RunOutcome,
}

/// Everything that missed an expectation, required or not. The worst comes first.
pub(super) fn problems(campaign: &ChaosCampaign) -> Vec<CampaignProblem<'_>> {
    let mut all = Vec::new();
    for suite in &campaign.suites {
        let runs: Vec<&RunOutcome> = if suite.is_search {
            suite.failed_runs()
        } else {
            suite.missed_run().into_iter().collect()
        };
        all.extend(runs.into_iter().map(|run| CampaignProblem { suite, run }));
    }
    all.sort_by_cached_key(|it| {
        let rank = FailureImpact::of(it.suite).map(|impact| impact.rank());
        (Reverse(it.run.verdict), rank)
    });
    all
}

impl CampaignProblem<'_> {
    /// Whether the problem fails the campaign.
    pub(super) fn is_required(&self) -> bool {
        !self.run.verdict.is_acceptable()
    }

    /// Names what failed, and in how many runs, unless it failed in all of them.
    pub(super) fn title(&self) -> String {
        let Self { suite, run } = self;
        let kind = FailureKind::of(run).filter(|_| suite.is_search);
        let similar_runs = suite.runs.iter().filter(|other| match &kind {
            Some(kind) => kind.occurs_in(other),
            None if suite.is_search => other.verdict == run.verdict,
            None if self.is_required() => !other.verdict.is_acceptable(),
            None => other.missed().is_some(),
        });
        let name = match suite.demand {
            Some(_) => suite.heading(),
            None if suite.is_search => suite.file.as_str(),
            None => suite.scenario.as_str(),
        };
        match (similar_runs.count(), suite.runs.len()) {
            (count, all) if count == all => name.to_owned(),
            (count, all) => format!("{name} ({count} of {})", count_text(all, "run")),
        }
    }

    /// The cause, if it is known, and the missed expectations. For an outage in a standard suite, returns only the
    /// first line, because users did not write the suite's expectations.
    pub(super) fn reasons(&self) -> Vec<String> {
        let mut lines = cause_lines(self.run);
        if self.suite.demand.is_some() && self.run.verdict < Verdict::FailSafety {
            lines.truncate(1);
        } else if self.suite.demand.is_none() && !self.suite.is_search {
            // If the run is invalid, its other results mean nothing.
            let all = self
                .run
                .expectations
                .iter()
                .filter(|_| self.run.verdict < Verdict::Invalid);
            let others =
                all.filter(|it| !it.verdict.is_acceptable() && Some(*it) != self.run.missed());
            lines.extend(others.map(miss_text));
        }
        lines
    }
}
