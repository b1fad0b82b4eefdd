//! When the phases, changes and faults of a scenario begin and end.
//!
//! Every world plays a scenario by this one timeline: it asks for the next step, carries it out, and
//! reports what was injected. The timeline has no clock and must not know any world.

mod early_end;
mod lasting;
mod skips;

use super::evidence::{InjectedFault, PlayedPhase};
use crate::scenario::{Scenario, ScenarioChange, ScenarioPhase};
use quorate_manifest::time::{Span, Time};
use quorate_model::random::{Seed, SeededRng};
use quorate_world::fault::{Fault, FaultCondition};
use std::collections::VecDeque;

/// How often a condition is checked.
const CONDITION_INTERVAL: Span = Span::from_ms(100);

/// What a world does next.
#[derive(Debug)]
pub enum TimelineStep<'a> {
    /// Note that a phase begins.
    BeginPhase(&'a ScenarioPhase),
    /// Let time pass until this instant.
    RunUntil(Time),
    /// End an injected fault, by its number in the order of injection.
    EndFault(usize),
    /// Make a change on purpose.
    MakeChange(&'a ScenarioChange),
    /// Check what a fault waits for, by its index in the phase: see
    /// [`ScenarioTimeline::condition_holds`].
    CheckCondition(usize, FaultCondition),
    /// Inject a fault: see [`ScenarioTimeline::injected`].
    BeginFault(DueFault<'a>),
    /// Record the state of the world at the end of a phase.
    EndPhase(PlayedPhase),
}

/// A fault that is due.
#[derive(Debug)]
pub struct DueFault<'a> {
    /// Index of its phase.
    pub phase: usize,
    /// Its index in the phase.
    pub number: usize,
    /// The fault.
    pub fault: &'a Fault,
    /// Draws its targets: the same seed hits the same machines in every world.
    pub rng: SeededRng,
}

/// The timeline of one run.
#[derive(Debug)]
pub struct ScenarioTimeline<'a> {
    scenario: &'a Scenario,
    seed: Seed,
    /// Faults that the world itself brings about.
    excluded: fn(&Scenario, &Fault) -> bool,
    phase: usize,
    from: Time,
    to: Time,
    /// How much time of the phase was skipped.
    skipped: Span,
    part: RoundPart,
    steps: VecDeque<TimelineStep<'a>>,
    /// Starts of the phase that are still to come.
    planned: Vec<PlannedStart>,
    /// Faults of the phase whose condition did not hold yet.
    waiting: Vec<usize>,
    /// Changes of the phase that were not made yet.
    changes: Vec<usize>,
    /// Injected faults that have not ended, with their ends.
    active: Vec<(usize, Time)>,
    injected: Vec<InjectedFault>,
}

/// When a fault begins, and how often it began before.
#[derive(Debug, Clone, Copy)]
struct PlannedStart {
    at: Time,
    fault: usize,
    nth: u64,
}

/// At each instant faults end first, then changes are made, then other faults begin.
#[derive(Debug, Clone, Copy)]
enum RoundPart {
    BeginPhase,
    Wait,
    EndFaults,
    Changes,
    Conditions,
    BeginFaults,
    EndPhase,
}

/// Draws the targets of a fault that begins for the `nth` time, by its [`Fault::draw_place`].
pub(super) fn target_rng(seed: Seed, place: &str, nth: u64) -> SeededRng {
    seed.stream(&format!("{place}/{nth}"), "fault-target")
}

impl<'a> ScenarioTimeline<'a> {
    /// The first phase begins at the first [`Self::next`].
    #[must_use]
    pub fn new(scenario: &'a Scenario, seed: u64) -> Self {
        Self {
            scenario,
            seed: Seed(seed),
            excluded: |_, _| false,
            phase: 0,
            from: Time::ZERO,
            to: Time::ZERO,
            skipped: Span::ZERO,
            part: RoundPart::BeginPhase,
            steps: VecDeque::new(),
            planned: Vec::new(),
            waiting: Vec::new(),
            changes: Vec::new(),
            active: Vec::new(),
            injected: Vec::new(),
        }
    }

    /// Leaves out faults that the world brings about by itself.
    #[must_use]
    pub(super) fn without(self, excluded: fn(&Scenario, &Fault) -> bool) -> Self {
        Self { excluded, ..self }
    }

    /// What to do now; none after the last phase.
    pub fn next(&mut self, now: Time) -> Option<TimelineStep<'a>> {
        loop {
            if let Some(step) = self.steps.pop_front() {
                return Some(step);
            }
            self.part = match self.part {
                RoundPart::BeginPhase => {
                    self.begin_phase(now)?;
                    RoundPart::Wait
                }
                RoundPart::Wait => {
                    let next = self.next_instant(now);
                    self.steps.push_back(TimelineStep::RunUntil(next));
                    if next < self.to {
                        RoundPart::EndFaults
                    } else {
                        RoundPart::EndPhase
                    }
                }
                RoundPart::EndFaults => {
                    self.end_faults(now);
                    RoundPart::Changes
                }
                RoundPart::Changes => {
                    self.make_changes(now);
                    RoundPart::Conditions
                }
                RoundPart::Conditions => {
                    self.check_conditions();
                    RoundPart::BeginFaults
                }
                RoundPart::BeginFaults => {
                    self.begin_faults(now);
                    RoundPart::Wait
                }
                RoundPart::EndPhase => {
                    self.end_faults_of_phase();
                    let phase = PlayedPhase {
                        name: self.scenario.phases[self.phase].name.clone(),
                        from: self.from,
                        to: self.to,
                        ..PlayedPhase::default()
                    };
                    self.steps.push_back(TimelineStep::EndPhase(phase));
                    self.phase += 1;
                    RoundPart::BeginPhase
                }
            };
        }
    }

    fn begin_phase(&mut self, now: Time) -> Option<()> {
        let phase = self.scenario.phases.get(self.phase)?;
        (self.from, self.to) = (now, now + phase.duration.0);
        self.skipped = Span::ZERO;
        self.waiting = (0..phase.faults.len())
            .filter(|number| phase.faults[*number].when.is_some())
            .collect();
        self.changes = (0..phase.changes.len()).collect();
        self.planned = self.planned_starts(phase);
        self.steps.push_back(TimelineStep::BeginPhase(phase));
        Some(())
    }

    /// When each fault of a phase begins; those with a condition come later.
    fn planned_starts(&self, phase: &ScenarioPhase) -> Vec<PlannedStart> {
        let mut planned = Vec::new();
        for (number, fault) in phase.faults.iter().enumerate() {
            if fault.when.is_some() || (self.excluded)(self.scenario, fault) {
                continue;
            }
            let place = fault.draw_place(self.phase, number);
            let mut gaps = self.seed.stream(&place, "fault-gaps");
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

    /// When a fault begins or ends, a change is made, or the phase ends.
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
        let over = self.active.extract_if(.., |(_, end)| *end <= now);
        let steps = over.map(|(number, _)| TimelineStep::EndFault(number));
        self.steps.extend(steps);
    }

    fn make_changes(&mut self, now: Time) {
        let changes = &self.scenario.phases[self.phase].changes;
        let passed = now.since(self.from) + self.skipped;
        let due = |number: &mut usize| changes[*number].at.0 <= passed;
        let steps = self.changes.extract_if(.., due);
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

    fn begin_faults(&mut self, now: Time) {
        let mut due: Vec<PlannedStart> = self
            .planned
            .extract_if(.., |start| start.at <= now)
            .collect();
        due.sort_by_key(|start| (start.at, start.fault));
        let (seed, phase) = (self.seed, self.phase);
        let faults = &self.scenario.phases[phase].faults;
        let begin = |start: PlannedStart| {
            let fault = &faults[start.fault];
            let place = fault.draw_place(phase, start.fault);
            TimelineStep::BeginFault(DueFault {
                phase,
                number: start.fault,
                fault,
                rng: target_rng(seed, &place, start.nth),
            })
        };
        self.steps.extend(due.into_iter().map(begin));
    }

    /// The condition of a fault of the current phase holds: its time `at` counts from now.
    pub fn condition_holds(&mut self, fault: usize, now: Time) {
        self.stop_waiting(fault);
        self.planned.push(PlannedStart {
            at: now + self.scenario.phases[self.phase].faults[fault].at.0,
            fault,
            nth: 0,
        });
    }

    /// The condition of a fault of the current phase cannot hold in this world.
    pub fn stop_waiting(&mut self, fault: usize) {
        self.waiting.retain(|known| *known != fault);
    }

    /// Faults of the phase that ends whose condition never held.
    #[must_use]
    pub fn waiting(&self) -> &[usize] {
        &self.waiting
    }

    /// The end of the current phase.
    #[must_use]
    pub fn phase_end(&self) -> Time {
        self.to
    }

    /// A fault was injected. Returns its number.
    pub fn injected(&mut self, fault: InjectedFault) -> usize {
        let number = self.injected.len();
        self.active.push((number, fault.to));
        self.injected.push(fault);
        number
    }

    /// A fault ended at another instant than planned.
    pub fn ended(&mut self, number: usize, at: Time) {
        let fault = &mut self.injected[number];
        fault.to = at.max(fault.from);
    }

    /// All faults that were injected, in order.
    #[must_use]
    pub fn into_injected(self) -> Vec<InjectedFault> {
        self.injected
    }
}
