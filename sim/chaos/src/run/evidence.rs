//! What was measured in a run of a scenario, as plain data.
//!
//! Each world fills in the same struct, so that a drill on real machines gets its verdicts by the
//! same rules as a simulated run. Must not know any world.

use super::share::{ShareResult, judge_share};
use crate::scenario::Scenario;
use quorate_manifest::time::{Span, Time};
use quorate_world::database::DatabaseHistory;
use quorate_world::fault::Fault;
use quorate_world::obstacle::ObstacleEpisode;
use quorate_world::sometimes::Sometimes;
use quorate_world::traffic::RequestStats;
use std::collections::{BTreeMap, BTreeSet};

/// A fault that was injected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InjectedFault {
    /// Index of its phase.
    pub phase: usize,
    /// Its index in the phase.
    pub fault: usize,
    /// What it hit, and how.
    pub label: String,
    /// Its beginning.
    pub from: Time,
    /// Its end.
    pub to: Time,
}

/// A fault or a change that this world did not carry out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SkippedFault {
    /// Index of its phase.
    pub phase: usize,
    /// What it is, as in the scenario.
    pub what: String,
    /// Why.
    pub reason: String,
    /// The injection was tried, and failed.
    pub failed: bool,
}

/// A phase that was played.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PlayedPhase {
    /// Its name.
    pub name: String,
    /// Its beginning.
    pub from: Time,
    /// Its end.
    pub to: Time,
    /// Machines by pool, at its end.
    pub machines: BTreeMap<String, u64>,
    /// Voters of etcd by provider, at its end.
    pub voters: BTreeMap<String, u64>,
    /// Failed calls by provider, from the first phase to its end.
    pub failed_calls: BTreeMap<String, u64>,
    /// This world ends a phase as soon as what it waits for holds.
    pub may_end_early: bool,
}

/// Requests of one population of clients.
#[derive(Debug, Clone, Default)]
pub struct ClientEvidence {
    /// The population's name.
    pub name: String,
    /// Its requests are writes to the API, which need a quorum of etcd.
    pub writes: bool,
    /// How its requests ended.
    pub requests: RequestStats,
}

/// What was measured in a run. Times are those of the world's clock.
///
/// A list of states has an entry for each change, in order of time.
#[derive(Debug, Clone, Default)]
pub struct RunEvidence {
    /// When the first phase began.
    pub zero: Time,
    /// Phases, in order.
    pub phases: Vec<PlayedPhase>,
    /// Faults that were injected, in order.
    pub injected: Vec<InjectedFault>,
    /// Faults that were not injected.
    pub skipped: Vec<SkippedFault>,
    /// Clients, in the order of their populations.
    pub clients: Vec<ClientEvidence>,
    /// The leader of etcd, if a quorum follows one.
    pub leader: Vec<(Time, Option<String>)>,
    /// Voters and healthy voters of etcd.
    pub quorum: Vec<(Time, u32, u32)>,
    /// Whether a write from outside could succeed, by the state of the world. Only scenarios without
    /// clients that write need it.
    pub writable: Vec<(Time, bool)>,
    /// When leaders were elected.
    pub elections: Vec<Time>,
    /// Nodes that became Ready (true) or NotReady (false).
    pub readiness: Vec<(Time, String, bool)>,
    /// Acknowledged writes of etcd that were lost.
    pub lost_writes: u64,
    /// Those of them that restores of etcd gave up.
    pub given_up_writes: u64,
    /// Claims whose data are gone.
    pub lost_volumes: Vec<(Time, String)>,
    /// Machines that were deleted or made again.
    pub replaced: Vec<(Time, String)>,
    /// Crashes of the orchestrator.
    pub crashes: u32,
    /// When the orchestrator found nothing to do.
    pub converged: Vec<Time>,
    /// Why it was not done, in order of beginning.
    pub waits: Vec<quorate_world::world::OrchestratorWait>,
    /// When the scenario made a change.
    pub changes: Vec<Time>,
    /// Codes of findings about the manifest.
    pub findings: Vec<&'static str>,
    /// How many of the pods that a workload should have are not ready, by workload.
    pub pods_missing: BTreeMap<String, Vec<(Time, u32)>>,
    /// What kept the cluster from its work, in order of beginning.
    pub obstacles: Vec<ObstacleEpisode>,
    /// If names were lost: how much longer than a minute resolvers could keep answers for them.
    pub longer_caching: Span,
    /// What happened to databases, by workload.
    pub databases: BTreeMap<String, DatabaseHistory>,
    /// States of `sometimes` assertions that were reached.
    pub reached: BTreeSet<Sometimes>,
    /// Why expectations were not measured, by their index in the scenario.
    pub not_measured: BTreeMap<usize, String>,
}

impl RunEvidence {
    /// The end of the last phase.
    #[must_use]
    pub fn end(&self) -> Time {
        self.phases.last().map_or(self.zero, |phase| phase.to)
    }

    /// Intervals within `[from, to)` in which etcd had no leader.
    #[must_use]
    pub fn leaderless(&self, from: Time, to: Time) -> Vec<(Time, Time)> {
        intervals(&self.leader, from, to, Option::is_none)
    }

    /// Intervals within `[from, to)` in which no write from outside could succeed, by the state of
    /// the world.
    pub(super) fn unwritable(&self, from: Time, to: Time) -> Vec<(Time, Time)> {
        intervals(&self.writable, from, to, |writable| !writable)
    }

    /// Faults and changes that were skipped in a phase, or in all phases, with their reasons.
    #[must_use]
    pub fn skipped_in(&self, scenario: &Scenario, phase: Option<&str>) -> Option<String> {
        let within = |one: &&SkippedFault| {
            phase.is_none_or(|phase| phase == scenario.phases[one.phase].name)
        };
        let skipped = self.skipped.iter().filter(within);
        let texts: Vec<String> = skipped
            .map(|one| format!("{}: {}", one.what, one.reason))
            .collect();
        (!texts.is_empty()).then(|| texts.join("; "))
    }

    /// Faults of the scenario that were never injected, for people. A run without them proves
    /// nothing. `expected` tells which faults count.
    #[must_use]
    pub fn never_injected(
        &self,
        scenario: &Scenario,
        expected: impl Fn(&Fault) -> bool,
    ) -> Vec<String> {
        let mut missing = Vec::new();
        for (index, phase) in scenario.phases.iter().enumerate() {
            for (number, fault) in phase.faults.iter().enumerate() {
                let is = |one: &InjectedFault| (one.phase, one.fault) == (index, number);
                if !fault.optional && expected(fault) && !self.injected.iter().any(is) {
                    let (verb, name) = (fault.verb, &phase.name);
                    missing.push(format!("{verb:?} of phase {name} was never injected"));
                }
            }
        }
        missing
    }

    /// The obstacles of the phases in this time.
    pub(super) fn obstacles_within(
        &self,
        from: Time,
        to: Time,
    ) -> impl Iterator<Item = &ObstacleEpisode> {
        let all = self.obstacles.iter();
        all.filter(move |episode| (from..to).contains(&episode.from))
    }

    /// Faults that began in `[from, to)`, with their numbers.
    pub(super) fn faults_within(
        &self,
        from: Time,
        to: Time,
    ) -> impl Iterator<Item = (usize, &InjectedFault)> {
        let injected = self.injected.iter().enumerate();
        injected.filter(move |(_, fault)| (from..to).contains(&fault.from))
    }

    /// The end of what can be an effect of an injected fault: the next fault, or the end of its
    /// phase.
    pub(super) fn until_next_fault(&self, number: usize) -> Time {
        self.until_next_matching_fault(number, |_| true)
    }

    /// As [`Self::until_next_fault`], without the faults that do not match.
    pub(super) fn until_next_matching_fault(
        &self,
        number: usize,
        matches: impl Fn(&InjectedFault) -> bool,
    ) -> Time {
        let injected = &self.injected[number];
        let next = self.injected[number + 1..]
            .iter()
            .find(|next| next.from > injected.from && matches(next));
        let end = self.phases.get(injected.phase);
        let end = end.map_or(injected.to, |phase| phase.to);
        next.map_or(end, |next| next.from)
            .max(injected.from + Span(1))
    }
}

/// Intervals within `[from, to)` in which a state is such. `states` has an entry for each change.
fn intervals<T>(
    states: &[(Time, T)],
    from: Time,
    to: Time,
    is_such: impl Fn(&T) -> bool,
) -> Vec<(Time, Time)> {
    let mut found = Vec::new();
    for (index, (since, state)) in states.iter().enumerate() {
        let until = states.get(index + 1).map_or(to, |(at, _)| *at);
        let (begin, end) = ((*since).max(from), until.min(to));
        if is_such(state) && begin < end {
            found.push((begin, end));
        }
    }
    found
}

/// The share of requests that may fail before the first phase, in millionths.
const STEADY_FAILURES: u64 = 10_000;

/// Why clients were not in a steady state before the first phase, if so.
#[must_use]
pub fn unsteady(clients: &str, ok: u64, ended: u64) -> Option<String> {
    // A single failure among few requests shows no unsteady state.
    let too_many = judge_share(ended - ok, ended, STEADY_FAILURES) == ShareResult::Missed;
    (ok == 0 || too_many).then(|| {
        format!(
            "no steady state: {ok} of {ended} requests of {clients} succeeded before the first \
             phase, and 99% are needed"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_slow_request_of_few_is_steady() {
        assert_eq!(unsteady("kubectl", 26, 27), None);
        assert!(unsteady("kubectl", 25, 27).is_some());
        assert_eq!(unsteady("kubectl", 297, 300), None);
        assert!(unsteady("kubectl", 296, 300).is_some());
        assert!(
            unsteady("kubectl", 0, 0).is_some(),
            "no request says nothing"
        );
        assert!(unsteady("kubectl", 0, 1).is_some(), "none succeeded");
    }
}
