//! All workloads and PodDisruptionBudgets that made a run fail, in addition to its main cause. A baseline (a file of
//! accepted failures) uses them to distinguish a new problem from an accepted one.

use super::FinishedRun;
use crate::outcome::{AffectedWorkload, RunOutcome};
use crate::run::evaluate::{bound, expectation_of, interval};
use crate::scenario::{Expectation, ScenarioMeasure};
use quorate_manifest::manifest::Workload;
use quorate_rules::{PodHealth, design_budgets, eviction_refusal};
use quorate_world::obstacle::ObstacleKind;
use std::collections::{BTreeMap, BTreeSet};

impl FinishedRun<'_> {
    /// The workloads whose outages miss an expectation, in order of name.
    pub(in crate::run) fn affected(&self, run: &RunOutcome) -> Vec<AffectedWorkload> {
        let missed = run
            .expectations
            .iter()
            .filter(|it| !it.verdict.is_acceptable());
        let mut by_workload = BTreeMap::new();
        for at in missed.filter_map(|it| expectation_of(it, self.scenario)) {
            let expected = &self.scenario.expect[at];
            let (from, to) = interval(self.evidence, expected);
            let outages = self.evidence.workload_outages(from, to).into_iter();
            for outage in
                outages.filter(|it| self.outage_misses(expected, it.workload, it.length().as_ms()))
            {
                let affected = by_workload
                    .entry(outage.workload)
                    .or_insert(AffectedWorkload {
                        name: outage.workload.to_owned(),
                        down_ms: 0,
                        recovers: true,
                    });
                affected.down_ms = affected.down_ms.max(outage.length().as_ms());
                affected.recovers &= outage.is_over;
            }
        }
        by_workload.into_values().collect()
    }

    fn outage_misses(&self, expected: &Expectation, workload: &str, down_ms: u64) -> bool {
        let workloads = &self.cluster.workloads;
        match expected.measure {
            ScenarioMeasure::WorkloadDown => {
                let limit = expected.at_most.as_ref();
                let limit = limit.and_then(|limit| bound(expected.measure, limit));
                expected.of.iter().all(|of| of == workload) && limit.is_some_and(|it| down_ms > it)
            }
            ScenarioMeasure::Availability => {
                let mut with_users = workloads.iter().filter(|it| it.traffic.is_some());
                with_users
                    .any(|it| it.reaches(workloads, |other: &Workload| other.name == workload))
            }
            _ => false,
        }
    }

    /// The budgets that blocked a drain for much of a failed run, and those that would block later drains.
    pub(in crate::run) fn blocking_budgets(&self, run: &RunOutcome) -> Vec<String> {
        let mut blocked_workloads = BTreeSet::new();
        for phase in &self.evidence.phases {
            for episode in self.long_drains(phase.from, phase.to) {
                if let ObstacleKind::Drain(workload) = &episode.obstacle.kind {
                    blocked_workloads.insert(workload);
                }
            }
        }
        if blocked_workloads.is_empty() || run.verdict.is_acceptable() {
            return Vec::new();
        }
        let budgets = design_budgets(&self.cluster.workloads);
        let mut names = BTreeSet::new();
        for (at, workload) in self.cluster.workloads.iter().enumerate() {
            let own_budgets = || budgets.iter().filter(|it| it.workloads.contains(&at));
            let statuses_when_healthy: Vec<_> =
                own_budgets().map(|it| it.status(it.expected)).collect();
            let is_refused = eviction_refusal(PodHealth::Ready, &statuses_when_healthy).is_some();
            if blocked_workloads.contains(&workload.name)
                || (is_refused && !workload.is_daemon_set())
            {
                names.extend(own_budgets().map(|it| it.budget.name.clone()));
            }
        }
        names.into_iter().collect()
    }
}
