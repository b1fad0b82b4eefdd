//! Converts what a drill's observer and clients recorded into evidence that the simulator's rules can evaluate.

use crate::clients::{DrillPopulation, DrillRequest, DrillRequestKind};
use crate::observer::DrillObservations;
use crate::targets::DrillTargets;
use quorate_chaos::outcome::{ExpectationOutcome, OutcomeKind, RunOutcome, Verdict};
use quorate_chaos::run::{
    ClientEvidence, InjectedFault, RunEvidence, RunFacts, SkippedFault, check, conclude, validity,
};
use quorate_chaos::scenario::{Expectation, Scenario, ScenarioMeasure};
use quorate_manifest::time::{Span, Time};
use quorate_model::random::hash_name;
use quorate_world::timeline::{TimelineNote, TimelineTrack};
use quorate_world::traffic::RequestStats;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The outcome of a drill.
#[derive(Debug, Clone)]
pub struct DrillOutcome {
    /// The verdict and measurements, for reports.
    pub run: RunOutcome,
    /// The evidence from which `run` was evaluated.
    pub evidence: RunEvidence,
    /// The median latency of successful requests before the first phase.
    pub steady_latency: Option<Span>,
}

/// Everything that was recorded during a drill.
#[derive(Debug, Default)]
pub(crate) struct DrillRecord {
    pub(crate) seed: u64,
    /// The evidence so far, with the phases and faults. `conclude` adds the measurements.
    pub(crate) evidence: RunEvidence,
    /// Reasons why the drill proves nothing.
    pub(crate) invalid_reasons: Vec<String>,
    pub(crate) notes: Vec<TimelineNote>,
    pub(crate) parameters: Vec<(String, String)>,
    pub(crate) populations: Arc<Vec<DrillPopulation>>,
    pub(crate) requests: Vec<DrillRequest>,
    /// The unexpected responses that clients received.
    pub(crate) refusals: Vec<(Time, String)>,
    pub(crate) observations: DrillObservations,
    /// The number of acknowledged writes that were missing at the end, or `None` if they could not be read.
    pub(crate) lost_writes: Option<u64>,
}

impl DrillRecord {
    /// Turns the periods in which etcd only failed to respond to this host into notes. As time without a leader, they
    /// would be reported as elections, and would excuse failed requests.
    pub(crate) fn note_unresponsive_etcd(&mut self, scenario: &Scenario, targets: &DrillTargets) {
        let may_affect_etcd = |injected: &&InjectedFault| {
            targets.may_affect_etcd(&scenario.phases[injected.phase].faults[injected.fault])
        };
        let injected = self.evidence.injected.iter();
        let etcd_faults: Vec<_> = injected.filter(may_affect_etcd).collect();
        for (from, to) in self.observations.remove_unresponsive_periods(&etcd_faults) {
            let text = format!(
                "members did not respond for {} ms, but kept their leader",
                to.since(from).as_ms()
            );
            self.notes.push(note(from, TimelineTrack::Etcd, text));
        }
    }

    pub(crate) fn conclude(mut self, scenario: &Scenario) -> DrillOutcome {
        self.evidence.clients = self.clients();
        self.evidence.lost_writes = self.lost_writes.unwrap_or(0);
        self.evidence.not_measured = scenario
            .expect
            .iter()
            .enumerate()
            .filter_map(|(index, expected)| Some((index, self.not_measured(scenario, expected)?)))
            .collect();
        let checks = self.checks(scenario);
        let notes = self.all_notes();
        let evidence = RunEvidence {
            leader: self.observations.leader,
            quorum: self.observations.quorum,
            elections: self.observations.elections,
            readiness: self.observations.readiness,
            pods_missing: self.observations.pods_missing,
            writable: self.observations.writable,
            ..self.evidence
        };
        // A drill is not reproducible, so its trace hash only identifies the run.
        let text: String = notes.iter().map(|note| format!("{note:?}")).collect();
        let facts = RunFacts {
            seed: self.seed,
            trace_hash: hash_name(&text),
            events: self.requests.len() as u64,
            simulated: evidence.end().since(evidence.zero),
            checks,
            notes,
            parameters: self.parameters,
        };
        DrillOutcome {
            run: conclude(scenario, &evidence, facts),
            steady_latency: median_latency(&self.requests, evidence.zero),
            evidence,
        }
    }

    /// Returns the request statistics of each client population, with a marker at the start of each fault.
    fn clients(&self) -> Vec<ClientEvidence> {
        let mut template = RequestStats::default();
        for fault in &self.evidence.injected {
            template.mark(fault.from);
        }
        for phase in &self.evidence.phases {
            template.begin_part(phase.from);
        }
        let population = |clients: &DrillPopulation| ClientEvidence {
            name: clients.name.clone(),
            writes: clients.kind == DrillRequestKind::Write,
            requests: template.clone(),
        };
        let mut clients: Vec<ClientEvidence> = self.populations.iter().map(population).collect();
        for request in &self.requests {
            let requests = &mut clients[request.population].requests;
            requests.count(request.start, request.end, request.outcome);
        }
        clients
    }

    fn checks(&self, scenario: &Scenario) -> Vec<ExpectationOutcome> {
        let skipped_check = |fault: &SkippedFault| {
            let phase = &scenario.phases[fault.phase].name;
            let verdict = if fault.failed {
                Verdict::Invalid
            } else {
                Verdict::Skipped
            };
            let name = format!("{} in \"{phase}\" is injected", fault.what);
            ExpectationOutcome {
                kind: OutcomeKind::FaultNotInjected,
                ..check(name, verdict, fault.reason.clone())
            }
        };
        let mut reasons = self.invalid_reasons.clone();
        if self.evidence.injected.is_empty() && !self.evidence.skipped.is_empty() {
            reasons.push("no fault was injected, so the drill proves nothing".to_owned());
        }
        let valid = validity("the drill is valid", &reasons).into_iter();
        valid
            .chain(self.evidence.skipped.iter().map(skipped_check))
            .collect()
    }

    /// Returns why an expectation was not measured, or `None` if it was.
    fn not_measured(&self, scenario: &Scenario, expected: &Expectation) -> Option<String> {
        let no_etcd = self.observations.known_members().is_empty();
        let no_etcd = no_etcd.then(|| "no etcd member responded".to_owned());
        let phase = expected.phase.as_deref();
        let reason = match expected.measure {
            ScenarioMeasure::Availability
            | ScenarioMeasure::Latency
            | ScenarioMeasure::Recovery => {
                let name = expected.of.as_ref()?;
                let mut clients = self.populations.iter();
                if !clients.any(|clients| clients.name == *name) {
                    return Some(format!("{name} sent no requests"));
                }
                let is_in_phase = |fault: &InjectedFault| {
                    phase.is_none_or(|phase| scenario.phases[fault.phase].name == phase)
                };
                let has_fault = self.evidence.injected.iter().any(is_in_phase);
                let needs_fault = expected.measure == ScenarioMeasure::Recovery;
                return if needs_fault && !has_fault {
                    self.evidence.skipped_in(scenario, phase)
                } else {
                    None
                };
            }
            ScenarioMeasure::FailedOutsideElections if self.populations.is_empty() => {
                "no clients sent requests"
            }
            ScenarioMeasure::Leaderless
            | ScenarioMeasure::FailedOutsideElections
            | ScenarioMeasure::Voters => return no_etcd,
            ScenarioMeasure::Elections => {
                return self.evidence.skipped_in(scenario, phase).or(no_etcd);
            }
            ScenarioMeasure::LostWrites if expected.of.is_some() => {
                "a drill does not observe databases"
            }
            ScenarioMeasure::LostVolumes => "a drill does not observe volumes",
            ScenarioMeasure::Repair => "a drill does not observe databases",
            ScenarioMeasure::LostWrites if self.lost_writes.is_some() => return None,
            ScenarioMeasure::LostWrites => "no write could be read back",
            ScenarioMeasure::Converged
            | ScenarioMeasure::Replaced
            | ScenarioMeasure::Machines
            | ScenarioMeasure::Crashes
            | ScenarioMeasure::FailedCalls => "a drill runs no orchestrator",
            ScenarioMeasure::Diagnosed => "a drill does not report findings: use `quorate check`",
            ScenarioMeasure::WorkloadDown => {
                "a drill cannot measure this: use the measure `pods-missing`"
            }
            ScenarioMeasure::WorkersApart => "a drill sends no traffic between pods",
            ScenarioMeasure::PodsMissing => {
                let name = expected.of.as_ref()?;
                let is_known = self.observations.pods_missing.contains_key(name);
                return (!is_known)
                    .then(|| format!("the cluster has no Deployment or StatefulSet {name}"));
            }
        };
        Some(reason.to_owned())
    }

    /// Returns the notes about faults, etcd, nodes and clients, in chronological order.
    fn all_notes(&mut self) -> Vec<TimelineNote> {
        let mut notes = std::mem::take(&mut self.notes);
        notes.extend(refusal_notes(std::mem::take(&mut self.refusals)));
        for (at, leader) in &self.observations.leader {
            let text = match leader {
                Some(label) => format!("{label} is the leader"),
                None => "no leader".to_owned(),
            };
            notes.push(note(*at, TimelineTrack::Etcd, text));
        }
        for (at, node, ready) in &self.observations.readiness {
            let state = if *ready { "Ready" } else { "NotReady" };
            let text = format!("node {node} {state}");
            notes.push(note(*at, TimelineTrack::Kube, text));
        }
        notes.sort_by_key(|note| note.at);
        notes
    }
}

/// Returns the median latency of the successful requests that finished by `until`.
fn median_latency(requests: &[DrillRequest], until: Time) -> Option<Span> {
    let successful = requests
        .iter()
        .filter(|r| r.outcome.is_ok() && r.end <= until);
    let mut latencies: Vec<Span> = successful.map(|r| r.end.since(r.start)).collect();
    latencies.sort_unstable();
    latencies.get(latencies.len() / 2).copied()
}

/// Converts unexpected responses to notes. Identical texts in the same second are merged into one note.
fn refusal_notes(refusals: Vec<(Time, String)>) -> Vec<TimelineNote> {
    let mut texts: BTreeMap<(u64, String), (Time, u32)> = BTreeMap::new();
    for (at, text) in refusals {
        let second = at.0 / Span::from_secs(1).0;
        texts.entry((second, text)).or_insert((at, 0)).1 += 1;
    }
    let to_note = |((_, text), (at, count))| match count {
        1 => note(at, TimelineTrack::Client, text),
        count => note(at, TimelineTrack::Client, format!("{text} ({count} times)")),
    };
    texts.into_iter().map(to_note).collect()
}

pub(crate) fn note(at: Time, track: TimelineTrack, text: impl Into<String>) -> TimelineNote {
    TimelineNote {
        at,
        track,
        text: text.into(),
        event: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusal_notes_merges_equal_texts_of_one_second() {
        let refusal = |ms: u64, text: &str| (Time(ms * 1_000_000), text.to_owned());
        let all = [
            refusal(2_900, "a"),
            refusal(1_100, "a"),
            refusal(1_200, "b"),
            refusal(1_900, "a"),
        ];
        let notes = refusal_notes(all.into());
        let texts: Vec<_> = notes
            .iter()
            .map(|n| (n.at.0 / 1_000_000, n.text.as_str()))
            .collect();
        assert_eq!(texts, [(1_100, "a (2 times)"), (1_200, "b"), (2_900, "a")]);
    }
}
