//! Schedules the start and end of a scenario's phases, changes and faults.
//!
//! Every world runs a scenario by this one timeline: the world requests the next step, executes it, and reports what
//! was injected. The timeline has no clock, and does not depend on any particular world.

mod early_end;
mod fault_ends;
mod skips;

use super::evidence::{InjectedFault, PhaseRun};
use crate::scenario::{Scenario, ScenarioChange, ScenarioPhase};
use quorate_manifest::time::{Span, Time};
use quorate_model::random::{Seed, SeededRng};
use quorate_world::fault::{Fault, FaultCondition};
use std::collections::VecDeque;

/// How often a condition is checked.
const CONDITION_INTERVAL: Span = Span::from_ms(100);

/// The next action of a world.
#[derive(Debug)]
pub enum TimelineStep<'a> {
    /// Record the start of a phase.
    StartPhase(&'a ScenarioPhase),
    /// Let time pass until this instant.
    RunUntil(Time),
    /// End an injected fault, by its number in the order of injection.
    EndFault(usize),
    /// Make a deliberate change.
    MakeChange(&'a ScenarioChange),
    /// Check the condition of the fault with this index in the phase: see [`ScenarioTimeline::on_condition_met`].
    CheckCondition(usize, FaultCondition),
    /// Inject a fault: see [`ScenarioTimeline::record_injected`].
    StartFault(DueFault<'a>),
    /// Record the state of the world at the end of a phase.
    EndPhase(PhaseRun),
}

/// A fault that is due.
#[derive(Debug)]
pub struct DueFault<'a> {
    /// The index of the fault's phase.
    pub phase: usize,
    /// The fault's index in that phase.
    pub number: usize,
    /// The fault.
    pub fault: &'a Fault,
    /// The random generator that picks the fault's targets. The same seed affects the same machines in every world.
    pub rng: SeededRng,
}

/// The timeline of one run.
#[derive(Debug)]
pub struct ScenarioTimeline<'a> {
    scenario: &'a Scenario,
    seed: Seed,
    /// Selects the faults that the world injects by itself.
    is_excluded: fn(&Scenario, &Fault) -> bool,
    phase: usize,
    /// When the current phase started.
    from: Time,
    /// When the current phase ends.
    to: Time,
    /// How much time of the phase was skipped.
    skipped: Span,
    stage: TimelineStage,
    /// The steps that are due, and that [`Self::next`] has not returned yet.
    steps: VecDeque<TimelineStep<'a>>,
    /// The fault starts of this phase that are still to come.
    planned: Vec<PlannedStart>,
    /// The indices of this phase's faults whose condition has not been met yet.
    waiting: Vec<usize>,
    /// The indices of the phase's changes that have not been made yet.
    changes: Vec<usize>,
    /// The injected faults that have not ended: their indices in `injected`, and their end times.
    active: Vec<(usize, Time)>,
    injected: Vec<InjectedFault>,
}

/// When a fault starts, and how often it has started before.
#[derive(Debug, Clone, Copy)]
struct PlannedStart {
    at: Time,
    fault: usize,
    nth: u64,
}

/// The stages of a phase. At each instant, faults end first, then changes are made, and then other faults start.
#[derive(Debug, Clone, Copy)]
enum TimelineStage {
    StartPhase,
    Wait,
    EndFaults,
    Changes,
    Conditions,
    StartFaults,
    EndPhase,
}

/// The generator for the targets of a fault's `nth` start. `fault_key` ([`Fault::draw_position`]) names the fault.
pub(super) fn target_rng(seed: Seed, fault_key: &str, nth: u64) -> SeededRng {
    seed.stream(&format!("{fault_key}/{nth}"), "fault-target")
}

impl<'a> ScenarioTimeline<'a> {
    /// The first phase starts at the first call of [`Self::next`].
    #[must_use]
    pub fn new(scenario: &'a Scenario, seed: u64) -> Self {
        Self {
            scenario,
            seed: Seed(seed),
            is_excluded: |_, _| false,
            phase: 0,
            from: Time::ZERO,
            to: Time::ZERO,
            skipped: Span::ZERO,
            stage: TimelineStage::StartPhase,
            steps: VecDeque::new(),
            planned: Vec::new(),
            waiting: Vec::new(),
            changes: Vec::new(),
            active: Vec::new(),
            injected: Vec::new(),
        }
    }

    /// Excludes faults that the world injects by itself.
    #[must_use]
    pub(super) fn without(self, is_excluded: fn(&Scenario, &Fault) -> bool) -> Self {
        Self {
            is_excluded,
            ..self
        }
    }

    /// The next step, or `None` after the last phase.
    pub fn next(&mut self, now: Time) -> Option<TimelineStep<'a>> {
        loop {
            if let Some(step) = self.steps.pop_front() {
                return Some(step);
            }
            self.stage = match self.stage {
                TimelineStage::StartPhase => {
                    self.start_phase(now)?;
                    TimelineStage::Wait
                }
                TimelineStage::Wait => {
                    let next = self.next_instant(now);
                    self.steps.push_back(TimelineStep::RunUntil(next));
                    if next < self.to {
                        TimelineStage::EndFaults
                    } else {
                        TimelineStage::EndPhase
                    }
                }
                TimelineStage::EndFaults => {
                    self.end_faults(now);
                    TimelineStage::Changes
                }
                TimelineStage::Changes => {
                    self.make_changes(now);
                    TimelineStage::Conditions
                }
                TimelineStage::Conditions => {
                    self.check_conditions();
                    TimelineStage::StartFaults
                }
                TimelineStage::StartFaults => {
                    self.start_faults(now);
                    TimelineStage::Wait
                }
                TimelineStage::EndPhase => {
                    self.end_faults_of_phase();
                    let phase = PhaseRun {
                        name: self.scenario.phases[self.phase].name.clone(),
                        from: self.from,
                        to: self.to,
                        ..PhaseRun::default()
                    };
                    self.steps.push_back(TimelineStep::EndPhase(phase));
                    self.phase += 1;
                    TimelineStage::StartPhase
                }
            };
        }
    }

    fn start_phase(&mut self, now: Time) -> Option<()> {
        let phase = self.scenario.phases.get(self.phase)?;
        (self.from, self.to) = (now, now + phase.duration.0);
        self.skipped = Span::ZERO;
        self.waiting = (0..phase.faults.len())
            .filter(|number| phase.faults[*number].when.is_some())
            .collect();
        self.changes = (0..phase.changes.len()).collect();
        self.planned = self.planned_starts(phase);
        self.steps.push_back(TimelineStep::StartPhase(phase));
        Some(())
    }

    /// The start times of a phase's faults. Faults with a condition are scheduled later.
    fn planned_starts(&self, phase: &ScenarioPhase) -> Vec<PlannedStart> {
        let mut planned = Vec::new();
        for (number, fault) in phase.faults.iter().enumerate() {
            if fault.when.is_some() || (self.is_excluded)(self.scenario, fault) {
                continue;
            }
            let fault_key = fault.draw_position(self.phase, number);
            let mut gaps = self.seed.stream(&fault_key, "fault-gaps");
            let mut at = self.from + fault.at.0;
            for nth in 0.. {
                if at >= self.to {
                    break;
                }
                planned.push(PlannedStart {
                    at,
                    fault: number,
                    nth,
                });
                let Some(every) = fault.every else { break };
                at += if fault.poisson {
                    gaps.exponential(every.0).max(Span::from_ms(1))
                } else {
                    every.0
                };
            }
        }
        planned
    }

    fn next_instant(&self, now: Time) -> Time {
        let planned = self.next_planned();
        if self.waiting.is_empty() {
            planned
        } else {
            planned.min(now + CONDITION_INTERVAL)
        }
    }

    /// The next time at which a fault starts or ends, a change is made, or the phase ends.
    pub(super) fn next_planned(&self) -> Time {
        let phase = &self.scenario.phases[self.phase];
        let starts = self.planned.iter().map(|start| start.at);
        let ends = self.active.iter().map(|(_, end)| *end);
        let changes = self.changes.iter();
        let changes = changes.map(|number| phase.changes[*number].at.0 - self.skipped);
        let changes = changes.map(|after| self.from + after);
        starts.chain(ends).chain(changes).fold(self.to, Time::min)
    }

    fn end_faults(&mut self, now: Time) {
        let ended = self.active.extract_if(.., |(_, end)| *end <= now);
        let steps = ended.map(|(number, _)| TimelineStep::EndFault(number));
        self.steps.extend(steps);
    }

    fn make_changes(&mut self, now: Time) {
        let changes = &self.scenario.phases[self.phase].changes;
        let elapsed = now.since(self.from) + self.skipped;
        let is_due = |number: &mut usize| changes[*number].at.0 <= elapsed;
        let steps = self.changes.extract_if(.., is_due);
        let steps = steps.map(|number| TimelineStep::MakeChange(&changes[number]));
        self.steps.extend(steps);
    }

    fn check_conditions(&mut self) {
        let faults = &self.scenario.phases[self.phase].faults;
        let check = |number: &usize| {
            let condition = faults[*number].when.expect("only such faults wait");
            TimelineStep::CheckCondition(*number, condition)
        };
        self.steps.extend(self.waiting.iter().map(check));
    }

    fn start_faults(&mut self, now: Time) {
        let mut due: Vec<PlannedStart> = self
            .planned
            .extract_if(.., |start| start.at <= now)
            .collect();
        due.sort_by_key(|start| (start.at, start.fault));
        let (seed, phase) = (self.seed, self.phase);
        let faults = &self.scenario.phases[phase].faults;
        let to_step = |start: PlannedStart| {
            let fault = &faults[start.fault];
            let fault_key = fault.draw_position(phase, start.fault);
            TimelineStep::StartFault(DueFault {
                phase,
                number: start.fault,
                fault,
                rng: target_rng(seed, &fault_key, start.nth),
            })
        };
        self.steps.extend(due.into_iter().map(to_step));
    }

    /// Schedules a fault of the current phase whose condition is met. Its time `at` counts from now.
    pub fn on_condition_met(&mut self, fault: usize, now: Time) {
        self.stop_waiting(fault);
        self.planned.push(PlannedStart {
            at: now + self.scenario.phases[self.phase].faults[fault].at.0,
            fault,
            nth: 0,
        });
    }

    /// Stops waiting for the condition of a fault of the current phase, such as one that this world cannot meet.
    pub fn stop_waiting(&mut self, fault: usize) {
        self.waiting.retain(|it| *it != fault);
    }

    /// The faults of the current phase whose condition has not been met.
    #[must_use]
    pub fn waiting(&self) -> &[usize] {
        &self.waiting
    }

    /// The end of the current phase.
    #[must_use]
    pub fn phase_end(&self) -> Time {
        self.to
    }

    /// Records an injected fault, and returns its index in the order of injection.
    pub fn record_injected(&mut self, fault: InjectedFault) -> usize {
        let number = self.injected.len();
        self.active.push((number, fault.to));
        self.injected.push(fault);
        number
    }

    /// Records that a fault ended at a different time than planned.
    pub fn record_end(&mut self, number: usize, at: Time) {
        let fault = &mut self.injected[number];
        fault.to = at.max(fault.from);
    }

    /// All faults that were injected, in order.
    #[must_use]
    pub fn into_injected(self) -> Vec<InjectedFault> {
        self.injected
    }
}
