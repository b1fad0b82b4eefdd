//! Runs a scenario in the simulated world: injects and ends faults, and collects the evidence.

mod build;
mod changes;
mod clients;
mod crash;
mod early_end;
mod evidence;
mod quiet_time;
mod recorder;
mod start;
mod watch;
mod writable;

pub(super) use start::StartSettings;
pub use start::StartedWorld;
pub(crate) use watch::longer_caching;

use super::PreparedScenario;
use super::evidence::{InjectedFault, PhaseRun, RunEvidence};
use super::timeline::{DueFault, ScenarioTimeline, TimelineStep};
use crate::outcome::RunOutcome;
use crate::scenario::ScenarioStart;
use crash::is_planned_crash;
use quiet_time::QuietTime;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::{Span, Time};
use quorate_world::fault::Fault;
use quorate_world::kube::WorkloadId;
use quorate_world::timeline::TimelineTrack;
use quorate_world::world::{AppliedFault, SimWorld};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The time that in-flight requests get to finish after the last phase.
const COOL_DOWN: Span = Span::from_secs(30);

/// One simulated run.
pub(super) struct ModelRun<'a> {
    prepared: &'a PreparedScenario,
    seed: u64,
    world: SimWorld,
    /// Whether the first phase can start.
    is_ready: bool,
    /// The manifest that the orchestrator was last given.
    manifest: Arc<Manifest>,
    /// The number of calls that failed before the first phase, by provider.
    failed_before: BTreeMap<String, u64>,
    /// Collected during the run. The world's own records are added at the end.
    evidence: RunEvidence,
    workloads: BTreeMap<String, WorkloadId>,
    /// The active faults, by their index in the order of injection.
    active: BTreeMap<usize, (AppliedFault, &'a Fault)>,
    /// Reasons why the run proves nothing.
    invalid: Vec<String>,
    /// The names and values of the run's parameters, for reports.
    parameters: Vec<(String, String)>,
    /// Detects idle time that can be skipped.
    quiet: QuietTime,
    /// Records the obstacles that keep the cluster from serving.
    watch: watch::ClusterWatch,
    recorder: Option<recorder::SimRunRecorder>,
}

impl<'a> ModelRun<'a> {
    pub(super) fn new(prepared: &'a PreparedScenario, started: StartedWorld) -> Self {
        Self {
            prepared,
            seed: started.seed,
            failed_before: started.world.failed_calls(),
            world: started.world,
            is_ready: started.is_ready,
            manifest: Arc::clone(&prepared.manifest),
            evidence: RunEvidence::default(),
            workloads: BTreeMap::new(),
            active: BTreeMap::new(),
            invalid: started.invalid,
            parameters: started.parameters,
            quiet: QuietTime::default(),
            watch: watch::ClusterWatch::default(),
            recorder: None,
        }
    }

    /// Runs the scenario from its first phase on.
    pub(super) fn run(mut self) -> RunOutcome {
        if self.prepared.is_recorded {
            self.recorder = Some(recorder::SimRunRecorder::of(&self.world, &self.manifest));
        }
        if !self.is_ready {
            return self.conclude();
        }
        self.find_workloads();
        self.watch = watch::ClusterWatch::of(&self.world, &self.prepared.manifest);
        self.evidence.zero = self.world.now();
        self.world.forget_reached();
        if self.prepared.scenario.start == ScenarioStart::Empty {
            self.plan_crash();
            self.world.start_orchestrator();
        }
        self.run_phases();
        for population in 0..self.population_count() {
            self.world.stop_population(population);
        }
        let end = self.world.now() + self.cool_down();
        self.world.run(end);
        self.conclude()
    }

    fn run_phases(&mut self) {
        let scenario = &self.prepared.scenario;
        let mut timeline = ScenarioTimeline::new(scenario, self.seed).without(is_planned_crash);
        while let Some(step) = timeline.next(self.world.now()) {
            match step {
                TimelineStep::StartPhase(_) if self.quiet.is_aborted() => break,
                TimelineStep::StartPhase(phase) => {
                    self.quiet.start_phase(self.world.now());
                    self.world.note(TimelineTrack::Phase, phase.name.clone());
                    self.world.start_part();
                }
                TimelineStep::RunUntil(time) => {
                    let is_over = if timeline.current_phase().skip_quiet_time {
                        self.run_with_skips(time, &mut timeline)
                    } else {
                        self.run_phase(time, &timeline)
                    };
                    if is_over {
                        timeline.end_phase(self.world.now());
                    }
                }
                TimelineStep::EndFault(number) => {
                    let (applied, _) = self.active.remove(&number).expect("it was injected");
                    self.world.end_fault(applied);
                }
                TimelineStep::MakeChange(change) => self.make_change(change),
                TimelineStep::CheckCondition(fault, condition) => {
                    if self.world.condition_holds(condition) {
                        timeline.on_condition_met(fault, self.world.now());
                    }
                }
                TimelineStep::StartFault(due) => self.start_fault(due, &mut timeline),
                TimelineStep::EndPhase(phase) => self.end_phase(phase),
            }
        }
        self.evidence.injected = timeline.into_injected();
    }

    /// Runs the world until `until`, and observes it once a second.
    fn run_until(&mut self, until: Time) {
        let needs_samples = self.needs_samples();
        loop {
            let from = self.world.now();
            let next = (from + early_end::CHECK_INTERVAL).min(until);
            self.world.run(next);
            if next > from {
                self.watch.observe(&self.world, from);
                if let Some(recorder) = &mut self.recorder {
                    recorder.observe(&self.world, &self.watch);
                }
            }
            if needs_samples {
                self.sample_writable();
            }
            if next == until {
                return;
            }
        }
    }

    /// Injects a fault. A fault that finds no target is reported at the end of the run, as never injected.
    fn start_fault(&mut self, mut due: DueFault<'a>, timeline: &mut ScenarioTimeline<'a>) {
        let now = self.world.now();
        if let Ok(applied) = self.world.start_fault(due.fault, &mut due.rng) {
            let number = timeline.record_injected(InjectedFault {
                phase: due.phase,
                fault: due.number,
                label: applied.label.clone(),
                from: now,
                to: timeline.end_of(due.fault, now),
            });
            self.active.insert(number, (applied, due.fault));
            self.evidence.longer_caching =
                self.evidence.longer_caching.max(self.extra_cache_time());
        }
    }

    fn end_phase(&mut self, phase: PhaseRun) {
        self.watch.end_phase();
        let mut failed_calls = self.world.failed_calls();
        for (provider, before) in &self.failed_before {
            *failed_calls.entry(provider.clone()).or_default() -= before;
        }
        self.evidence.phases.push(PhaseRun {
            machines: self.world.machines_by_pool(),
            voters: self.world.voters_by_provider(),
            failed_calls,
            may_end_early: true,
            ..phase
        });
        self.find_workloads();
    }

    fn find_workloads(&mut self) {
        for workload in &self.prepared.manifest.spec.workloads {
            if let Some(id) = self.world.kube().workload(&workload.name) {
                self.workloads.insert(workload.name.clone(), id);
            }
        }
    }

    /// How long in-flight requests may take to finish.
    fn cool_down(&self) -> Span {
        let populations =
            (0..self.population_count()).map(|at| self.world.traffic().population(at));
        let retrying = populations.filter(|clients| clients.retries.max_retries > 0);
        let longest =
            retrying.map(|clients| clients.retries.longest_request(clients.request_timeout));
        longest.fold(COOL_DOWN, Span::max)
    }

    fn population_count(&self) -> u16 {
        self.world.monitor().populations().len() as u16
    }
}
