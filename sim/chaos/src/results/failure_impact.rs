//! What a failure of the standard suite does to users, over all its runs.

use super::ScenarioRuns;
use super::statistics::ValueDistribution;
use crate::outcome::{MeasureUnit, RunCause, RunOutcome, Verdict};
use serde::Serialize;
use std::cmp::Reverse;

/// What a failure does to users, over all runs.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct FailureImpact {
    /// The manifest asks to survive it.
    pub asked: bool,
    /// In how many milliseconds users have to be served again.
    pub within_ms: u64,
    /// In every run users are served and the cluster works again in time while it lasts, and it recovers.
    pub holds: bool,
    /// Without `quorate run` something would stay down.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub needs_orchestrator: bool,
    /// Why it does not hold, by its worst run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<RunCause>,
    /// The population that is hit hardest; none if no client sends requests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hardest_hit: Option<HitClients>,
    /// The worst of all runs.
    #[serde(skip)]
    pub verdict: Verdict,
}

/// A population in a failure.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct HitClients {
    /// The population.
    pub of: String,
    /// From the failure to the end of the last request that failed for it, in milliseconds. None for
    /// changes, which are no failures.
    #[serde(skip_serializing_if = "Option::is_none", rename = "recovery_ms")]
    pub recovery: Option<ValueDistribution>,
    /// Requests in all runs.
    pub requests: u64,
    /// Those that failed.
    pub failed: u64,
}

impl RunOutcome {
    /// Whether it met every expectation, required or not, and the failure table does not contradict it.
    #[must_use]
    pub fn holds(&self) -> bool {
        let is_met = self.verdict.is_acceptable() && self.missed().is_none();
        is_met && self.diagnosis.differences.is_empty()
    }
}

impl FailureImpact {
    /// None for a scenario that is not part of a standard suite, and without runs.
    #[must_use]
    pub fn of(suite: &ScenarioRuns) -> Option<Self> {
        let demand = suite.demand?;
        let verdict = suite.runs.iter().map(|run| run.verdict).max()?;
        Some(Self {
            asked: demand.asked,
            within_ms: demand.within.as_ms(),
            holds: suite.runs.iter().all(RunOutcome::holds),
            needs_orchestrator: suite
                .runs
                .iter()
                .any(|run| run.diagnosis.needs_orchestrator),
            cause: suite
                .missed_run()
                .and_then(|run| run.diagnosis.cause.clone()),
            hardest_hit: hardest_hit(&suite.runs),
            verdict,
        })
    }

    /// The worst failure has the lowest rank: first those that have to be survived and are not, then by
    /// what users notice.
    #[must_use]
    pub fn rank(&self) -> (u8, Reverse<(u64, u64)>) {
        let class = match (self.verdict.is_acceptable(), self.holds) {
            (false, _) => 0,
            (true, false) => 1,
            (true, true) => 2,
        };
        let pain = self.hardest_hit.as_ref().map(HitClients::pain);
        (class, Reverse(pain.unwrap_or_default()))
    }
}

impl HitClients {
    /// The share of requests that failed, in millionths.
    #[must_use]
    pub fn failed_share(&self) -> u64 {
        self.failed * 1_000_000 / self.requests.max(1)
    }

    fn pain(&self) -> (u64, u64) {
        let recovery = self.recovery.map(|recovery| recovery.p99);
        (recovery.unwrap_or_default(), self.failed_share())
    }
}

fn hardest_hit(runs: &[RunOutcome]) -> Option<HitClients> {
    let complete = runs.iter().find(|run| !run.clients.is_empty())?;
    let names = complete.clients.iter().map(|clients| clients.of.as_str());
    let hits = names.map(|of| hit_clients(of, runs));
    hits.min_by_key(|hit| Reverse(hit.pain()))
}

fn hit_clients(of: &str, runs: &[RunOutcome]) -> HitClients {
    let longest = |run: &RunOutcome| {
        let recoveries = run.recoveries.iter().filter(|one| one.of == of);
        recoveries.map(|one| one.recovery.as_ms()).max()
    };
    let recoveries: Vec<u64> = runs.iter().filter_map(longest).collect();
    let clients = runs.iter().flat_map(|run| &run.clients);
    let clients = clients.filter(|clients| clients.of == of);
    let (requests, failed) = clients.fold((0, 0), |(requests, failed), clients| {
        (requests + clients.requests, failed + clients.failed)
    });
    HitClients {
        of: of.to_owned(),
        recovery: ValueDistribution::of(&recoveries, MeasureUnit::Ms),
        requests,
        failed,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::sample;
    use crate::suite::FailureDemand;
    use quorate_manifest::time::Span;

    #[test]
    fn failure_does_not_hold_after_a_miss_that_fails_no_run() {
        let impact = |change: fn(&mut RunOutcome)| {
            let mut run = sample::outage(1, Verdict::Pass);
            change(&mut run);
            let suite = ScenarioRuns {
                demand: Some(FailureDemand {
                    asked: false,
                    within: Span::from_secs(4),
                }),
                runs: vec![sample::outage(2, Verdict::Pass), run],
                ..ScenarioRuns::default()
            };
            FailureImpact::of(&suite).expect("it is part of a suite")
        };
        let met = impact(|_| ());
        let missed = impact(|run| run.expectations[1] = run.expectations[1].clone().excused());
        let disputed = impact(|run| run.diagnosis.differences.push("etcd".to_owned()));
        assert!(met.holds && !missed.holds && !disputed.holds);
        assert!(missed.verdict.is_acceptable() && missed.rank() < met.rank());
        assert_eq!(FailureImpact::of(&ScenarioRuns::default()), None);
    }

    #[test]
    fn hardest_hit_clients_wait_longest() {
        let mut run = sample::outage(3, Verdict::FailSlo);
        run.recoveries[1].recovery = Span::from_secs(60);
        run.clients = ["shoppers", "operators"]
            .map(|of| crate::outcome::ClientRequests {
                of: of.to_owned(),
                requests: 4_000,
                failed: 10,
            })
            .to_vec();
        let hit = hardest_hit(&[run]).expect("there are clients");
        assert_eq!((&*hit.of, hit.failed_share()), ("operators", 2_500));
        assert_eq!(hit.recovery.map(|recovery| recovery.p50), Some(60_000));
    }
}
