//! The measurements of one run of a scenario, as plain data.
//!
//! Each world fills in the same struct, so that a drill on real machines gets its verdicts by the same rules as a
//! simulated run. This module does not depend on any particular world.

use super::share::{ShareResult, evaluate_share};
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
    /// The index of the fault's phase.
    pub phase: usize,
    /// The fault's index in that phase.
    pub fault: usize,
    /// The fault's targets and effect.
    pub label: String,
    /// When the fault started.
    pub from: Time,
    /// When the fault ended.
    pub to: Time,
}

/// A fault or a change that this world did not apply.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SkippedFault {
    /// The index of the fault's phase.
    pub phase: usize,
    /// The fault's description, as in the scenario.
    pub what: String,
    /// Why it was skipped.
    pub reason: String,
    /// Whether the injection was attempted and failed.
    pub failed: bool,
}

/// A phase that has been run.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PhaseRun {
    /// The phase's name.
    pub name: String,
    /// When the phase started.
    pub from: Time,
    /// When the phase ended.
    pub to: Time,
    /// The number of machines by pool, at the end of the phase.
    pub machines: BTreeMap<String, u64>,
    /// The number of etcd voters by provider, at the end of the phase.
    pub voters: BTreeMap<String, u64>,
    /// The number of failed calls by provider, from the start of the first phase to the end of this phase.
    pub failed_calls: BTreeMap<String, u64>,
    /// Whether this world ends a phase as soon as its goal is reached.
    pub may_end_early: bool,
}

/// The requests of one population: a named group of clients.
#[derive(Debug, Clone, Default)]
pub struct ClientEvidence {
    /// The population's name.
    pub name: String,
    /// Whether its requests are API writes, which need an etcd quorum.
    pub writes: bool,
    /// The results of its requests.
    pub requests: RequestStats,
}

/// The measurements of a run. Times are on the world's clock.
///
/// Each list of states has an entry for each change, in order of time.
#[derive(Debug, Clone, Default)]
pub struct RunEvidence {
    /// When the first phase started.
    pub zero: Time,
    /// Phases, in order.
    pub phases: Vec<PhaseRun>,
    /// Faults that were injected, in order.
    pub injected: Vec<InjectedFault>,
    /// Faults that were not injected.
    pub skipped: Vec<SkippedFault>,
    /// Clients, in the order of their populations.
    pub clients: Vec<ClientEvidence>,
    /// The leader of etcd, if a quorum follows one.
    pub leader: Vec<(Time, Option<String>)>,
    /// The numbers of etcd voters and of healthy voters.
    pub quorum: Vec<(Time, u32, u32)>,
    /// Whether a write from outside could succeed, according to the state of the world. This list is needed only if no
    /// client writes.
    pub writable: Vec<(Time, bool)>,
    /// When leaders were elected.
    pub elections: Vec<Time>,
    /// Nodes that became Ready (true) or NotReady (false).
    pub readiness: Vec<(Time, String, bool)>,
    /// The number of acknowledged etcd writes that were lost.
    pub lost_writes: u64,
    /// The part of `lost_writes` that etcd restores discarded.
    pub discarded_writes: u64,
    /// The PersistentVolumeClaims whose data was lost.
    pub lost_volumes: Vec<(Time, String)>,
    /// Machines that were deleted or recreated.
    pub replaced: Vec<(Time, String)>,
    /// Crashes of the orchestrator.
    pub crashes: u32,
    /// When the orchestrator found nothing to do.
    pub converged: Vec<Time>,
    /// The reasons why the orchestrator had not converged, in order of start time.
    pub waits: Vec<quorate_world::world::OrchestratorWait>,
    /// When the scenario made a change.
    pub changes: Vec<Time>,
    /// Codes of findings about the manifest.
    pub findings: Vec<&'static str>,
    /// How many of the pods that a workload should have are not ready, by workload.
    pub pods_missing: BTreeMap<String, Vec<(Time, u32)>>,
    /// The obstacles that kept the cluster from serving, in order of start time.
    pub obstacles: Vec<ObstacleEpisode>,
    /// If DNS records were lost: how much longer than the normal TTL of a minute resolvers could cache them.
    pub longer_caching: Span,
    /// What happened to databases, by workload.
    pub databases: BTreeMap<String, DatabaseHistory>,
    /// The coverage points (`sometimes` assertions) that the run reached.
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

    /// Intervals within `[from, to)` in which no write from outside could succeed, according to the state of the world.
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

    /// Describes the scenario's faults that were never injected. A run without them proves nothing. `is_required`
    /// selects the faults that count.
    #[must_use]
    pub fn never_injected(
        &self,
        scenario: &Scenario,
        is_required: impl Fn(&Fault) -> bool,
    ) -> Vec<String> {
        let mut missing = Vec::new();
        for (index, phase) in scenario.phases.iter().enumerate() {
            for (number, fault) in phase.faults.iter().enumerate() {
                let is_same = |one: &InjectedFault| (one.phase, one.fault) == (index, number);
                if !fault.optional && is_required(fault) && !self.injected.iter().any(is_same) {
                    let (verb, name) = (fault.verb, &phase.name);
                    missing.push(format!("{verb:?} of phase {name} was never injected"));
                }
            }
        }
        missing
    }

    /// The obstacle episodes that started in `[from, to)`.
    pub(super) fn obstacles_within(
        &self,
        from: Time,
        to: Time,
    ) -> impl Iterator<Item = &ObstacleEpisode> {
        let all = self.obstacles.iter();
        all.filter(move |episode| (from..to).contains(&episode.from))
    }

    /// Faults that started in `[from, to)`, with their indices in `injected`.
    pub(super) fn faults_within(
        &self,
        from: Time,
        to: Time,
    ) -> impl Iterator<Item = (usize, &InjectedFault)> {
        let injected = self.injected.iter().enumerate();
        injected.filter(move |(_, fault)| (from..to).contains(&fault.from))
    }

    /// The time until which effects are attributed to an injected fault: the next fault, or the end of its phase.
    pub(super) fn until_next_fault(&self, index: usize) -> Time {
        self.until_next_matching_fault(index, |_| true)
    }

    /// Like [`Self::until_next_fault`], but ignores faults that do not match.
    pub(super) fn until_next_matching_fault(
        &self,
        index: usize,
        matches: impl Fn(&InjectedFault) -> bool,
    ) -> Time {
        let injected = &self.injected[index];
        let next = self.injected[index + 1..]
            .iter()
            .find(|next| next.from > injected.from && matches(next));
        let end = self.phases.get(injected.phase);
        let end = end.map_or(injected.to, |phase| phase.to);
        next.map_or(end, |next| next.from)
            .max(injected.from + Span(1))
    }
}

/// Intervals within `[from, to)` in which the state matches. `states` has an entry for each change.
fn intervals<T>(
    states: &[(Time, T)],
    from: Time,
    to: Time,
    is_match: impl Fn(&T) -> bool,
) -> Vec<(Time, Time)> {
    let mut found = Vec::new();
    for (index, (since, state)) in states.iter().enumerate() {
        let until = states.get(index + 1).map_or(to, |(at, _)| *at);
        let (start, end) = ((*since).max(from), until.min(to));
        if is_match(state) && start < end {
            found.push((start, end));
        }
    }
    found
}

/// The share of requests that may fail before the first phase, in millionths.
const STEADY_FAILURE_SHARE: u64 = 10_000;

/// Why clients were not in a steady state before the first phase, or `None` if they were.
#[must_use]
pub fn unsteady(clients: &str, ok: u64, ended: u64) -> Option<String> {
    // A single failure among few requests does not show an unsteady state.
    let too_many = evaluate_share(ended - ok, ended, STEADY_FAILURE_SHARE) == ShareResult::Missed;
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
