//! The driver of the engine in the simulated world. It asserts the contract of
//! `engine/reconcile/src/seam.rs`.
//!
//! A journal entry takes one synced write. A call starts when all entries before it are durable, and gets exactly one
//! response, at its deadline at the latest. The orchestrator can die at any journal entry, and restarts from the
//! journal alone.

mod lifecycle;
mod notices;
mod operator;
mod waits;

pub use waits::OrchestratorWait;

pub(super) use notices::unsound_text;
pub(super) use operator::{Mistake, OperatorCommand, SimOperator, without_pools};

use super::events::{DriverTimer, WorldEvent};
use super::shared::SharedState;
use crate::timeline::TimelineTrack;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{Call, CallId, Verb};
use quorate_reconcile::contract::{Contract, EVENT_BUDGET, NoProgress};
use quorate_reconcile::engine::{Engine, Mode, Task};
use quorate_reconcile::journal::JournalEntry;
use quorate_reconcile::seam::{Effect, EngineExit, Event};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The duration of a synced journal write on a normal SSD.
const FSYNC: Span = Span::from_ms(2);

/// The point at which the orchestrator dies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CrashPoint {
    /// The journal entry, counted from 1.
    pub entry: u32,
    /// Whether the orchestrator dies after the entry became durable, or before.
    pub durable: bool,
}

/// The orchestrator and its journal.
#[derive(Clone)]
pub(crate) struct SimDriver {
    task: Task,
    /// The manifest from which the current plan was made.
    pub(super) manifest_of_plan: Arc<Manifest>,
    engine: Option<Engine>,
    journal: Vec<JournalEntry>,
    crash: Option<CrashPoint>,
    /// The time from a crash or stop to the next start.
    restart_delay: Span,
    /// Counts the orchestrator's starts, so that timers from earlier starts are ignored.
    starts: u32,
    /// The calls that have no response yet, with their deadlines.
    open_calls: BTreeMap<CallId, (Arc<Call>, Time)>,
    /// When the last journal entry becomes durable.
    durable_at: Time,
    exit: Option<EngineExit>,
    converged_at: Option<Time>,
    /// Whether the last plan has blocked resources, or only powers on a machine and leaves the rest to the next plan.
    is_plan_partial: bool,
    pub(super) waits: waits::OrchestratorWaits,
    crashes: u32,
    /// Whether an outage of its location stopped the running orchestrator, which then restarts when the outage ends.
    awaits_location: bool,
    contract: Contract,
    /// The number of events that one engine may use without converging. Tests set a lower budget.
    event_budget: u64,
    /// The simulated human operator. Without one, the same process runs with the correct manifest all the time.
    operator: Option<SimOperator>,
    /// Whether the running process was asked to stop.
    is_stopping: bool,
    /// Whether no process is running, and none starts until the operator acts.
    is_idle: bool,
}

impl SimDriver {
    pub(super) fn new(task: Task, restart_delay: Span) -> Self {
        Self {
            manifest_of_plan: Arc::clone(&task.manifest),
            task,
            engine: None,
            journal: Vec::new(),
            crash: None,
            restart_delay,
            starts: 0,
            open_calls: BTreeMap::new(),
            durable_at: Time::ZERO,
            exit: None,
            converged_at: None,
            is_plan_partial: false,
            waits: waits::OrchestratorWaits::default(),
            crashes: 0,
            awaits_location: false,
            contract: Contract::default(),
            event_budget: EVENT_BUDGET,
            operator: None,
            is_stopping: false,
            is_idle: false,
        }
    }

    /// The number of times that the orchestrator has started.
    pub(super) fn starts(&self) -> u32 {
        self.starts
    }

    /// The calls that have no response yet.
    pub(super) fn open_calls(&self) -> impl Iterator<Item = &Call> {
        self.open_calls.values().map(|(call, _)| &**call)
    }

    /// The engine, while the orchestrator runs.
    pub(super) fn engine(&self) -> Option<&Engine> {
        self.engine.as_ref()
    }

    /// The manifest of the current plan. A real orchestrator finishes its plan before it accepts another manifest.
    pub(super) fn manifest_of_plan(&self) -> &Arc<Manifest> {
        &self.manifest_of_plan
    }

    pub(super) fn mode(&self) -> Mode {
        self.task.mode
    }

    pub(super) fn repair_timeout(&self) -> Span {
        self.task.repair_timeout
    }

    pub(super) fn operator(&self) -> Option<&SimOperator> {
        self.operator.as_ref()
    }

    pub(super) fn operator_mut(&mut self) -> Option<&mut SimOperator> {
        self.operator.as_mut()
    }

    pub(super) fn journal(&self) -> &[JournalEntry] {
        &self.journal
    }

    pub(super) fn exit(&self) -> Option<&EngineExit> {
        self.exit.as_ref()
    }

    pub(super) fn converged_at(&self) -> Option<Time> {
        self.converged_at
    }

    pub(super) fn is_plan_partial(&self) -> bool {
        self.is_plan_partial
    }

    pub(super) fn crashes(&self) -> u32 {
        self.crashes
    }

    /// A call that has no response yet.
    pub(super) fn open_call(&self, id: CallId) -> Option<&Call> {
        self.open_calls.get(&id).map(|(call, _)| &**call)
    }

    /// Starts the engine from the journal, unless the operator has stopped all processes.
    pub(super) fn start(&mut self, shared: &mut SharedState) {
        if let Some(operator) = &mut self.operator {
            let started = operator.start_process(shared.now(), &mut self.task, &mut self.journal);
            (self.is_idle, self.is_stopping) = (started.is_none(), false);
            let Some(text) = started else { return };
            self.converged_at = None;
            shared.note(TimelineTrack::Engine, text);
        }
        self.engine = Some(Engine::new(self.task.clone(), &self.journal));
        shared.is_orchestrator_down = false;
        self.contract = Contract::with_budget(self.event_budget);
    }

    /// Passes an event to the engine, if it is running, and returns its effects.
    pub(super) fn handle(&mut self, now: Time, event: Event) -> Result<Vec<Effect>, NoProgress> {
        let mut effects = Vec::new();
        if let Some(engine) = &mut self.engine {
            self.contract.check_event(now, &event)?;
            if !engine.is_changing() {
                self.manifest_of_plan.clone_from(&self.task.manifest);
            }
            engine.handle(now, event, &mut effects);
            self.contract.check_effects(&effects);
        }
        Ok(effects)
    }

    /// Executes an effect. Returns false if the orchestrator crashes during it.
    pub(super) fn execute(&mut self, shared: &mut SharedState, effect: Effect) -> bool {
        let (now, start) = (shared.now(), self.starts);
        let mut set_timer = |at, timer| shared.queue.at(at, WorldEvent::Control(timer));
        match effect {
            Effect::Record(entry) => return self.record(shared, entry),
            Effect::Call { id, call, deadline } => {
                self.open_calls.insert(id, (call, deadline));
                set_timer(self.durable_at.max(now), DriverTimer::Launch(start, id));
                set_timer(deadline, DriverTimer::Deadline(start, id));
            }
            Effect::WakeAt(at) => {
                set_timer(at, DriverTimer::Wake(start));
            }
            Effect::Notify(notice) => self.on_notice(shared, &notice),
            Effect::Done(ending) => {
                self.exit = Some(ending);
                let is_command = self.operator().is_some_and(SimOperator::runs_command);
                self.stop(shared);
                if self.is_stopping || is_command {
                    self.schedule_restart(shared);
                }
            }
        }
        true
    }

    /// The crash point, if the orchestrator dies at its next journal entry.
    fn next_crash(&self) -> Option<CrashPoint> {
        let entry = self.journal.len() as u32 + 1;
        self.crash.filter(|point| point.entry == entry)
    }

    /// Whether the next journal entry becomes durable.
    pub(super) fn keeps_next_entry(&self) -> bool {
        self.next_crash().is_none_or(|point| point.durable)
    }

    fn record(&mut self, shared: &mut SharedState, entry: JournalEntry) -> bool {
        let crash = self.next_crash();
        if self.keeps_next_entry() {
            self.journal.push(entry);
            self.durable_at = shared.now() + FSYNC;
        }
        let Some(point) = crash else { return true };
        self.crash = None;
        let when = if point.durable { "after" } else { "before" };
        let text = format!(
            "orchestrator crashes {when} journal entry {} is durable",
            point.entry
        );
        shared.note(TimelineTrack::Fault, text);
        false
    }

    /// Starts a call. Returns the call with its deadline, if the engine still waits for it.
    pub(super) fn launch(&mut self, id: CallId) -> Option<(Arc<Call>, Time)> {
        let (call, deadline) = self.open_calls.get(&id).cloned()?;
        self.is_plan_partial |= matches!(call.verb, Verb::Start | Verb::Restart);
        Some((call, deadline))
    }

    /// Closes a call that gets its response. Returns the call, if the engine still waited for it.
    pub(super) fn close_call(&mut self, id: CallId) -> Option<Arc<Call>> {
        self.open_calls.remove(&id).map(|(call, _)| call)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::monitor::Invariant;
    use crate::world::shared::mesh::tests::new_world;

    #[test]
    fn engine_without_progress_ends_with_a_violation() {
        let mut world = new_world(1, Mode::Apply);
        world.driver.event_budget = 20; // far less than the creation of a cluster needs
        world.start_orchestrator();
        world.run(Time::ZERO + Span::from_secs(3_600));
        let invariants = world.monitor().violations().iter().map(|v| v.invariant);
        assert_eq!(invariants.collect::<Vec<_>>(), [Invariant::Progress]);
        assert_eq!((world.converged_at(), world.engine_exit()), (None, None));
    }
}
