//! The impact on users of a failure of the standard suite, over all its runs.

use super::ScenarioRuns;
use super::statistics::ValueDistribution;
use crate::outcome::{MeasureUnit, RunCause, RunOutcome, Verdict};
use serde::Serialize;
use std::cmp::Reverse;

/// The impact of a failure on users, over all runs.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct FailureImpact {
    /// Whether the manifest requires the cluster to survive the failure.
    #[serde(rename = "asked")]
    pub is_required: bool,
    /// The time within which users have to be served again, in milliseconds.
    pub within_ms: u64,
    /// In every run, users are served and the cluster works again in time during the failure, and recovers after it.
    #[serde(rename = "holds")]
    pub survives: bool,
    /// Whether some part of the cluster would stay down without the repairs of `quorate run`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub needs_orchestrator: bool,
    /// Why the cluster does not survive, according to the worst run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<RunCause>,
    /// The most affected population (group of clients), or `None` if no client sends requests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hardest_hit: Option<AffectedClients>,
    /// The worst verdict of all runs.
    #[serde(skip)]
    pub verdict: Verdict,
}

/// The impact of a failure on one population.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct AffectedClients {
    /// The name of the client group.
    #[serde(rename = "of")]
    pub population: String,
    /// From the failure to the end of the last request that it made fail, in milliseconds. `None` if the scenario is a
    /// planned change, and not a failure.
    #[serde(skip_serializing_if = "Option::is_none", rename = "recovery_ms")]
    pub recovery: Option<ValueDistribution>,
    /// Requests in all runs.
    pub requests: u64,
    /// Requests that failed.
    pub failed: u64,
}

impl RunOutcome {
    /// Whether the run met every expectation, required or not, and the failure table does not contradict it.
    #[must_use]
    pub fn passes(&self) -> bool {
        let is_met = self.verdict.is_acceptable() && self.missed().is_none();
        is_met && self.diagnosis.differences.is_empty()
    }
}

impl FailureImpact {
    /// Returns `None` for a scenario that is not part of a standard suite, or has no runs.
    #[must_use]
    pub fn of(suite: &ScenarioRuns) -> Option<Self> {
        let demand = suite.demand?;
        let verdict = suite.runs.iter().map(|run| run.verdict).max()?;
        Some(Self {
            is_required: demand.must_survive,
            within_ms: demand.within.as_ms(),
            survives: suite.runs.iter().all(RunOutcome::passes),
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

    /// A sort key that puts the worst failure first: required failures that are not survived, then by impact on users.
    #[must_use]
    pub fn rank(&self) -> (u8, Reverse<(u64, u64)>) {
        let class = match (self.verdict.is_acceptable(), self.survives) {
            (false, _) => 0,
            (true, false) => 1,
            (true, true) => 2,
        };
        let severity = self.hardest_hit.as_ref().map(AffectedClients::severity);
        (class, Reverse(severity.unwrap_or_default()))
    }
}

impl AffectedClients {
    /// The share of requests that failed, in millionths.
    #[must_use]
    pub fn failed_share(&self) -> u64 {
        self.failed * 1_000_000 / self.requests.max(1)
    }

    fn severity(&self) -> (u64, u64) {
        let recovery = self.recovery.map(|recovery| recovery.p99);
        (recovery.unwrap_or_default(), self.failed_share())
    }
}

fn hardest_hit(runs: &[RunOutcome]) -> Option<AffectedClients> {
    let with_clients = runs.iter().find(|run| !run.clients.is_empty())?;
    let populations = with_clients
        .clients
        .iter()
        .map(|clients| clients.population.as_str());
    let impacts = populations.map(|population| impact_on(population, runs));
    impacts.min_by_key(|hit| Reverse(hit.severity()))
}

fn impact_on(population: &str, runs: &[RunOutcome]) -> AffectedClients {
    let longest = |run: &RunOutcome| {
        let recoveries = run
            .recoveries
            .iter()
            .filter(|one| one.population == population);
        recoveries.map(|one| one.recovery.as_ms()).max()
    };
    let recoveries: Vec<u64> = runs.iter().filter_map(longest).collect();
    let clients = runs.iter().flat_map(|run| &run.clients);
    let clients = clients.filter(|clients| clients.population == population);
    let (requests, failed) = clients.fold((0, 0), |(requests, failed), clients| {
        (requests + clients.requests, failed + clients.failed)
    });
    AffectedClients {
        population: population.to_owned(),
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
    fn failure_is_not_survived_after_a_miss_that_fails_no_run() {
        let impact = |change: fn(&mut RunOutcome)| {
            let mut run = sample::outage(1, Verdict::Pass);
            change(&mut run);
            let suite = ScenarioRuns {
                demand: Some(FailureDemand {
                    must_survive: false,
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
        assert!(met.survives && !missed.survives && !disputed.survives);
        assert!(missed.verdict.is_acceptable() && missed.rank() < met.rank());
        assert_eq!(FailureImpact::of(&ScenarioRuns::default()), None);
    }

    #[test]
    fn hardest_hit_clients_wait_longest() {
        let mut run = sample::outage(3, Verdict::FailSlo);
        run.recoveries[1].recovery = Span::from_secs(60);
        run.clients = ["shoppers", "operators"]
            .map(|of| crate::outcome::ClientRequests {
                population: of.to_owned(),
                requests: 4_000,
                failed: 10,
            })
            .to_vec();
        let hit = hardest_hit(&[run]).expect("there are clients");
        assert_eq!((&*hit.population, hit.failed_share()), ("operators", 2_500));
        assert_eq!(hit.recovery.map(|recovery| recovery.p50), Some(60_000));
    }
}
