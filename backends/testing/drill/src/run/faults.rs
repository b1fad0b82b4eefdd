//! Runs a scenario's timeline on real machines, injecting and undoing its faults.

use super::DrillRun;
use crate::action::DrillAction;
use crate::clients::DrillClock;
use crate::evidence::{DrillRecord, note};
use crate::injector::FaultInjector;
use crate::injector::{self, InjectError, InjectedActions};
use crate::observer::SharedObservations;
use crate::plan::{FaultContext, fault_name, plan};
use quorate_chaos::run::{
    DueFault, InjectedFault, PhaseRun, ScenarioTimeline, SkippedFault, TimelineStep,
};
use quorate_manifest::time::{Span, Time};
use quorate_model::resource::ResourceId;
use quorate_world::fault::{Fault, FaultCondition, TargetPick};
use quorate_world::timeline::TimelineTrack;
use std::collections::BTreeMap;
use std::time::Duration;

/// How often the observations are polled for an etcd leader while there is none.
const LEADER_POLL: Span = Span::from_ms(100);

/// How long a fault that targets the leader waits for one to be elected: the time of two elections.
const ELECTION_TIMEOUT: Span = Span::from_secs(5);

/// A fault that is still in effect.
struct ActiveFault {
    label: String,
    actions: InjectedActions,
    unreachable: Vec<ResourceId>,
}

/// The state of a drill while its phases run.
pub(super) struct TimelineRunner<'a, H, E, A> {
    drill: &'a DrillRun<H, E, A>,
    clock: DrillClock,
    observations: SharedObservations,
    pub(super) record: DrillRecord,
    /// The number of faults attempted so far, which gives each fault a unique key on the machines.
    attempts: usize,
    /// The active faults, by their number in the timeline.
    active: BTreeMap<usize, ActiveFault>,
}

impl<'a, H: FaultInjector, E, A> TimelineRunner<'a, H, E, A> {
    pub(super) fn new(
        drill: &'a DrillRun<H, E, A>,
        clock: DrillClock,
        observations: SharedObservations,
    ) -> Self {
        Self {
            drill,
            clock,
            observations,
            record: DrillRecord::default(),
            attempts: 0,
            active: BTreeMap::new(),
        }
    }

    pub(super) async fn run(&mut self, mut timeline: ScenarioTimeline<'_>) {
        while let Some(step) = timeline.next(self.clock.now()) {
            match step {
                TimelineStep::StartPhase(phase) => {
                    self.note(self.clock.now(), TimelineTrack::Phase, &phase.name);
                }
                TimelineStep::RunUntil(time) => self.sleep_until(time).await,
                TimelineStep::EndFault(number) => {
                    let at = self.clock.now();
                    self.end_fault(number, at).await;
                    timeline.record_end(number, at);
                }
                TimelineStep::MakeChange(change) => {
                    self.skip(change.name(), "a drill makes no changes", false);
                }
                TimelineStep::CheckCondition(fault, condition) => match self.is_met(condition) {
                    Some(true) => timeline.on_condition_met(fault, self.clock.now()),
                    Some(false) => {}
                    None => {
                        timeline.stop_waiting(fault);
                        self.skip_fault(fault, "a drill runs no orchestrator", false);
                    }
                },
                TimelineStep::StartFault(due) => self.start_fault(due, &mut timeline).await,
                TimelineStep::EndPhase(phase) => {
                    for fault in timeline.waiting() {
                        self.skip_fault(*fault, "its condition was never met", false);
                    }
                    self.end_phase(phase);
                }
            }
        }
        self.record.evidence.injected = timeline.into_injected();
    }

    fn note(&mut self, at: Time, track: TimelineTrack, text: &str) {
        self.record.notes.push(note(at, track, text));
    }

    async fn sleep_until(&self, at: Time) {
        let span = at.since(self.clock.now());
        tokio::time::sleep(Duration::from_nanos(span.0)).await;
    }

    /// Returns whether a condition is met, or `None` if it cannot be met without an orchestrator.
    fn is_met(&self, condition: FaultCondition) -> Option<bool> {
        match condition {
            FaultCondition::Converged => Some(true),
            FaultCondition::Leaderless => {
                let observations = self.observations.lock();
                let last = observations.leader.last();
                Some(last.is_some_and(|(_, leader)| leader.is_none()))
            }
            FaultCondition::Changing | FaultCondition::LearnerInFlight => None,
        }
    }

    fn skip(&mut self, what: &str, reason: &str, failed: bool) {
        let evidence = &mut self.record.evidence;
        evidence.skipped.push(SkippedFault {
            phase: evidence.phases.len(),
            what: what.to_owned(),
            reason: reason.to_owned(),
            failed,
        });
    }

    /// Skips a fault of the current phase.
    fn skip_fault(&mut self, index: usize, reason: &str, failed: bool) {
        let phase = &self.drill.scenario.phases[self.record.evidence.phases.len()];
        let name = fault_name(phase.faults[index].verb);
        let text = format!("skipped: {name}: {reason}");
        self.note(self.clock.now(), TimelineTrack::Fault, &text);
        self.skip(&name, reason, failed);
    }

    async fn start_fault(&mut self, mut due: DueFault<'_>, timeline: &mut ScenarioTimeline<'_>) {
        let drill = self.drill;
        let leader = self.leader(due.fault, timeline).await;
        let now = self.clock.now();
        let end = timeline.end_of(due.fault, now);
        let context = FaultContext {
            targets: &drill.targets,
            leader: leader.as_ref(),
            name_servers: &drill.name_servers,
            duration: end.since(now),
            key: format!("{}_{}", drill.key, self.attempts),
        };
        self.attempts += 1;
        let planned = match plan(due.fault, &context, &mut due.rng) {
            Ok(planned) => planned,
            Err(reason) => return self.skip_fault(due.number, &reason.to_string(), false),
        };
        let injected = injector::inject(&drill.injector, &drill.undo_list, &planned.actions).await;
        let actions = match injected {
            Ok(actions) => actions,
            Err(InjectError::Unsupported(why)) => {
                return self.skip_fault(due.number, &why.to_string(), false);
            }
            Err(InjectError::Failed(why)) => {
                return self.skip_fault(due.number, &why.to_string(), true);
            }
        };
        let started_at = self.clock.at(actions.started_at);
        self.observations
            .lock()
            .mark_unreachable(started_at, &planned.unreachable, &drill.targets);
        self.note(started_at, TimelineTrack::Fault, &planned.label);
        // A machine that reboots is observed again as soon as it is back.
        let is_one_shot = planned.actions.iter().all(DrillAction::is_one_shot);
        let number = timeline.record_injected(InjectedFault {
            phase: due.phase,
            fault: due.number,
            label: planned.label.clone(),
            from: started_at,
            to: if is_one_shot { self.clock.now() } else { end },
        });
        let fault = ActiveFault {
            label: planned.label,
            actions,
            unreachable: planned.unreachable,
        };
        self.active.insert(number, fault);
    }

    /// Returns the etcd leader. If the fault targets the leader, waits for an election in progress.
    async fn leader(&self, fault: &Fault, timeline: &ScenarioTimeline<'_>) -> Option<ResourceId> {
        let mut sides = fault.between.iter().chain(&fault.target);
        let targets_leader = sides.any(|side| side.pick == TargetPick::Leader);
        let deadline = (self.clock.now() + ELECTION_TIMEOUT).min(timeline.phase_end());
        loop {
            let leader = self.observations.lock().leader(&self.drill.targets);
            if leader.is_some() || !targets_leader || self.clock.now() >= deadline {
                return leader;
            }
            self.sleep_until(self.clock.now() + LEADER_POLL).await;
        }
    }

    async fn end_fault(&mut self, number: usize, at: Time) {
        let drill = self.drill;
        let fault = self.active.remove(&number).expect("it was injected");
        let errors = injector::undo(&drill.injector, &drill.undo_list, &fault.actions.undo).await;
        let label = fault.label;
        let errors = errors
            .iter()
            .map(|error| format!("{label}: not undone: {error}"));
        self.record.invalid_reasons.extend(errors);
        self.observations.lock().mark_reachable(
            self.clock.now(),
            &fault.unreachable,
            &drill.targets,
        );
        self.note(at, TimelineTrack::Fault, &format!("ended: {label}"));
    }

    fn end_phase(&mut self, phase: PhaseRun) {
        let mut voters: BTreeMap<String, u64> = BTreeMap::new();
        for machine in self.observations.lock().known_members() {
            if let Some(machine) = self.drill.targets.get(&machine) {
                *voters.entry(machine.provider.clone()).or_default() += 1;
            }
        }
        self.record.evidence.phases.push(PhaseRun {
            to: phase.to.max(self.clock.now()),
            voters,
            ..phase
        });
    }
}
