//! Real machines, playing a scenario: faults are injected and undone as its timeline says.

use super::DrillRun;
use crate::action::DrillAction;
use crate::clients::DrillClock;
use crate::evidence::{DrillRecord, note};
use crate::injector::FaultInjector;
use crate::injector::{self, InjectError, InjectedActions};
use crate::observer::SharedObservations;
use crate::plan::{FaultContext, fault_name, plan};
use quorate_chaos::run::{
    DueFault, InjectedFault, PlayedPhase, ScenarioTimeline, SkippedFault, TimelineStep,
};
use quorate_manifest::time::{Span, Time};
use quorate_model::resource::ResourceId;
use quorate_world::fault::{Fault, FaultCondition, TargetPick};
use quorate_world::timeline::TimelineTrack;
use std::collections::BTreeMap;
use std::time::Duration;

/// How often the observer is asked for the leader of etcd while there is none.
const LEADER_INTERVAL: Span = Span::from_ms(100);

/// How long a fault of the leader waits until there is one: two elections.
const ELECTION_TIMEOUT: Span = Span::from_secs(5);

/// A fault that has not ended.
struct ActiveFault {
    label: String,
    actions: InjectedActions,
    silenced: Vec<ResourceId>,
}

/// The state of a drill while phases are played.
pub(super) struct DrillPlayer<'a, H, E, A> {
    drill: &'a DrillRun<H, E, A>,
    clock: DrillClock,
    observations: SharedObservations,
    pub(super) record: DrillRecord,
    /// Faults that were tried: each has its own key on machines.
    tried: usize,
    /// By number.
    active: BTreeMap<usize, ActiveFault>,
}

impl<'a, H: FaultInjector, E, A> DrillPlayer<'a, H, E, A> {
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
            tried: 0,
            active: BTreeMap::new(),
        }
    }

    pub(super) async fn play(&mut self, mut timeline: ScenarioTimeline<'_>) {
        while let Some(step) = timeline.next(self.clock.now()) {
            match step {
                TimelineStep::BeginPhase(phase) => {
                    self.note(self.clock.now(), TimelineTrack::Phase, &phase.name);
                }
                TimelineStep::RunUntil(time) => self.sleep_until(time).await,
                TimelineStep::EndFault(number) => {
                    let at = self.clock.now();
                    self.end_fault(number, at).await;
                    timeline.ended(number, at);
                }
                TimelineStep::MakeChange(change) => {
                    self.skip(change.name(), "a drill makes no changes", false);
                }
                TimelineStep::CheckCondition(fault, condition) => match self.holds(condition) {
                    Some(true) => timeline.condition_holds(fault, self.clock.now()),
                    Some(false) => {}
                    None => {
                        timeline.stop_waiting(fault);
                        self.skip_fault(fault, "a drill runs no orchestrator", false);
                    }
                },
                TimelineStep::BeginFault(due) => self.begin_fault(due, &mut timeline).await,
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

    /// Whether a condition holds; none if it cannot hold without an orchestrator.
    fn holds(&self, condition: FaultCondition) -> Option<bool> {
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
    fn skip_fault(&mut self, fault: usize, reason: &str, failed: bool) {
        let phase = &self.drill.scenario.phases[self.record.evidence.phases.len()];
        let name = fault_name(phase.faults[fault].verb);
        let text = format!("skipped: {name}: {reason}");
        self.note(self.clock.now(), TimelineTrack::Fault, &text);
        self.skip(&name, reason, failed);
    }

    async fn begin_fault(&mut self, mut due: DueFault<'_>, timeline: &mut ScenarioTimeline<'_>) {
        let drill = self.drill;
        let leader = self.leader(due.fault, timeline).await;
        let now = self.clock.now();
        let end = timeline.end_of(due.fault, now);
        let context = FaultContext {
            targets: &drill.targets,
            leader: leader.as_ref(),
            name_servers: &drill.name_servers,
            duration: end.since(now),
            key: format!("{}_{}", drill.key, self.tried),
        };
        self.tried += 1;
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
        let from = self.clock.at(actions.from);
        self.observations
            .lock()
            .silence(from, &planned.silenced, &drill.targets);
        self.note(from, TimelineTrack::Fault, &planned.label);
        // A machine that restarts is observed again as soon as it is back.
        let is_over = planned.actions.iter().all(DrillAction::ends_at_once);
        let number = timeline.injected(InjectedFault {
            phase: due.phase,
            fault: due.number,
            label: planned.label.clone(),
            from,
            to: if is_over { self.clock.now() } else { end },
        });
        let fault = ActiveFault {
            label: planned.label,
            actions,
            silenced: planned.silenced,
        };
        self.active.insert(number, fault);
    }

    /// The leader of etcd. A fault of the leader waits for an election that is under way.
    async fn leader(&self, fault: &Fault, timeline: &ScenarioTimeline<'_>) -> Option<ResourceId> {
        let mut sides = fault.between.iter().chain(&fault.target);
        let is_meant = sides.any(|side| side.pick == TargetPick::Leader);
        let until = (self.clock.now() + ELECTION_TIMEOUT).min(timeline.phase_end());
        loop {
            let leader = self.observations.lock().leader(&self.drill.targets);
            if leader.is_some() || !is_meant || self.clock.now() >= until {
                return leader;
            }
            self.sleep_until(self.clock.now() + LEADER_INTERVAL).await;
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
        self.record.invalid.extend(errors);
        self.observations
            .lock()
            .unsilence(self.clock.now(), &fault.silenced, &drill.targets);
        self.note(at, TimelineTrack::Fault, &format!("ended: {label}"));
    }

    fn end_phase(&mut self, phase: PlayedPhase) {
        let mut voters: BTreeMap<String, u64> = BTreeMap::new();
        for machine in self.observations.lock().known_members() {
            if let Some(machine) = self.drill.targets.get(&machine) {
                *voters.entry(machine.provider.clone()).or_default() += 1;
            }
        }
        self.record.evidence.phases.push(PlayedPhase {
            to: phase.to.max(self.clock.now()),
            voters,
            ..phase
        });
    }
}
