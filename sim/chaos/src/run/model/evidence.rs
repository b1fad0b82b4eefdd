//! Collects the evidence of a simulated run from the final state of the world.

use super::{ModelRun, is_planned_crash};
use crate::outcome::{ExpectationOutcome, RunOutcome, Verdict};
use crate::run::cause::FinishedRun;
use crate::run::conclude::{RunFacts, check, conclude, validity};
use crate::run::evidence::{ClientEvidence, RunEvidence};
use quorate_manifest::time::Time;
use quorate_world::database::DatabaseHistory;
use quorate_world::kube::WorkloadId;
use quorate_world::timeline::{TimelineEvent, TimelineNote};
use quorate_world::world::{Invariant, InvariantViolation};
use std::collections::BTreeMap;

/// Invariants that every run checks.
/// The names identify the rules in JSON and JUnit reports, so they must not change.
const INVARIANTS: [(Invariant, &str); 6] = [
    (
        Invariant::Raft,
        "one leader per term, no acknowledged write lost",
    ),
    (Invariant::Guard, "the quorum guard is never violated"),
    (Invariant::DataGuard, "Quorate destroyed no last copy"),
    (
        Invariant::Owned,
        "no orphan and no duplicate at any provider",
    ),
    (
        Invariant::Mesh,
        "every two machines have a tunnel once converged",
    ),
    (
        Invariant::Plan,
        "every plan is sound, and a converged world plans empty",
    ),
];

impl ModelRun<'_> {
    pub(super) fn conclude(mut self) -> RunOutcome {
        self.collect_evidence();
        let scenario = &self.prepared.scenario;
        let aborted = self.quiet.abort_outcome();
        if !self.evidence.phases.is_empty() && aborted.is_none() {
            let crashed = self.evidence.crashes > 0;
            let missing = self.evidence.never_injected(scenario, |fault| {
                !(crashed && is_planned_crash(scenario, fault))
            });
            self.invalid.extend(missing);
        }
        self.invalid.extend(self.world.failed_restores());
        self.invalid.extend(self.world.missed_interruptions());
        let mut checks: Vec<ExpectationOutcome> = Vec::new();
        checks.extend(validity("the run is valid", &self.invalid));
        checks.extend(INVARIANTS.map(|(invariant, name)| self.safety_check(invariant, name)));
        let writers = self.safety_check(Invariant::OneWriter, "no volume ever has two writers");
        let has_fencing = self.prepared.manifest.spec.moves_volumes_with_fencing();
        checks.extend(Some(writers).filter(|row| has_fencing || row.verdict != Verdict::Pass));
        let deletions =
            self.safety_check(Invariant::Deletion, "Quorate deleted no machine on a guess");
        let has_operator = scenario.orchestrator.safeguards.is_some();
        checks.extend(Some(deletions).filter(|row| has_operator || row.verdict != Verdict::Pass));
        let avoidance_check = self.safety_check(
            Invariant::Avoidance,
            "automatic avoidance stays within its limits",
        );
        checks.extend(Some(avoidance_check).filter(|row| row.verdict != Verdict::Pass));
        // This check is listed only if it fails, so that the reports of all other runs do not change.
        let progress_check = self.safety_check(Invariant::Progress, "the engine makes progress");
        checks.extend(Some(progress_check).filter(|row| row.verdict != Verdict::Pass));
        checks.extend(aborted);
        let mut notes = self.world.take_notes();
        notes.append(&mut self.watch.notes);
        notes.sort_by_key(|note| note.at);
        let facts = RunFacts {
            seed: self.seed,
            trace_hash: self.world.trace_hash(),
            events: self.world.events(),
            simulated: self.world.date().since(Time::ZERO),
            checks,
            notes,
            parameters: self.parameters,
        };
        let mut run = conclude(scenario, &self.evidence, facts);
        let recording = self.recorder.map(|recorder| recorder.finish(&self.world));
        run.series.recording = recording.map(Box::new);
        let finished = FinishedRun {
            scenario,
            cluster: &self.prepared.manifest.spec,
            evidence: &self.evidence,
        };
        run.diagnosis.cause = finished.cause_of(&run);
        let workloads = finished.cluster.workloads.iter();
        run.diagnosis.not_evaluated = workloads.filter_map(|it| it.unknown_verdict()).collect();
        run.diagnosis.unknown = finished.cluster.unknowns();
        run.diagnosis.assumptions = crate::run::assumptions(&self.prepared.manifest);
        run.diagnosis.affected = finished.affected(&run);
        run.diagnosis.blocking_budgets = finished.blocking_budgets(&run);
        run.diagnosis.aftermath = self.watch.aftermath.map(|mut aftermath| {
            aftermath.entries = scenario
                .clients
                .iter()
                .map(|it| it.through.clone())
                .collect();
            Box::new(aftermath)
        });
        run
    }

    fn safety_check(&self, invariant: Invariant, name: &str) -> ExpectationOutcome {
        let violations = self.world.monitor().violations().iter();
        let broken = violations.filter(|violation| violation.invariant == invariant);
        let text = |violation: &InvariantViolation| {
            let at = Time(violation.at.since(self.evidence.zero).0);
            format!("{at}: {}", violation.text)
        };
        let texts: Vec<String> = broken.map(text).collect();
        let verdict = if texts.is_empty() {
            Verdict::Pass
        } else {
            Verdict::FailSafety
        };
        check(format!("safety: {name}"), verdict, texts.join("; "))
    }

    fn collect_evidence(&mut self) {
        let world = &self.world;
        let monitor = world.monitor();
        let is_lost_write = |v: &&InvariantViolation| v.invariant == Invariant::Raft;
        let discarded_writes = world.writes_lost_by_restores();
        let clients = monitor.populations().iter().enumerate();
        let evidence = std::mem::take(&mut self.evidence);
        self.evidence = RunEvidence {
            clients: clients
                .map(|(number, name)| ClientEvidence {
                    name: name.clone(),
                    writes: self.writes(number as u16),
                    requests: world.traffic().stats(number as u16).clone(),
                })
                .collect(),
            leader: monitor.leader().to_vec(),
            quorum: monitor.quorum().to_vec(),
            elections: monitor.elections().to_vec(),
            readiness: readiness(world.notes()),
            lost_writes: monitor.violations().iter().filter(is_lost_write).count() as u64
                + discarded_writes,
            discarded_writes,
            replaced: monitor
                .replaced()
                .iter()
                .map(|(at, machine)| (*at, machine.to_string()))
                .collect(),
            lost_volumes: monitor.lost_volumes().to_vec(),
            crashes: world.crashes(),
            converged: monitor.converged().to_vec(),
            waits: world.orchestrator_waits().to_vec(),
            findings: self.prepared.finding_codes.clone(),
            pods_missing: self.pods_missing(),
            databases: self.databases(),
            obstacles: self.watch.episodes.clone(),
            reached: monitor.reached().clone(),
            ..evidence
        };
    }

    fn databases(&self) -> BTreeMap<String, DatabaseHistory> {
        let history = |(name, id): (&String, &WorkloadId)| {
            Some((name.clone(), self.world.database_history(*id)?.clone()))
        };
        self.workloads.iter().filter_map(history).collect()
    }

    fn pods_missing(&self) -> BTreeMap<String, Vec<(Time, u32)>> {
        let missing = |(name, id): (&String, &WorkloadId)| {
            let counts = self.world.kube().series(*id).iter();
            let states =
                counts.map(|(at, counts)| (*at, counts.desired.saturating_sub(counts.ready)));
            (name.clone(), states.collect())
        };
        self.workloads.iter().map(missing).collect()
    }
}

/// Nodes that became Ready or NotReady, according to the timeline.
fn readiness(notes: &[TimelineNote]) -> Vec<(Time, String, bool)> {
    let change = |note: &TimelineNote| match &note.event {
        Some(TimelineEvent::NodeReady(node)) => Some((note.at, node.clone(), true)),
        Some(TimelineEvent::NodeNotReady(node)) => Some((note.at, node.clone(), false)),
        _ => None,
    };
    notes.iter().filter_map(change).collect()
}
