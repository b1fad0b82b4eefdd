//! The driver of the engine in the simulated world. It asserts the contract of
//! `engine/src/seam.rs`.
//!
//! An entry of the journal takes a synced write; a call starts when all entries before it are
//! durable; each call gets one answer, at its deadline at the latest. The orchestrator can die at
//! any entry of its journal, and restarts from the journal only.

mod notices;
mod orchestrator;
mod place;

use super::SimWorld;
use super::WorldEvent;
use super::cluster::RestoreStep;
use super::monitor::Invariant;
use super::shared::ORCHESTRATOR;
use crate::outcome::TimelineTrack;
use quorate_engine::contract::{Contract, EVENT_BUDGET, NoProgress};
use quorate_engine::engine::{Engine, Task};
use quorate_engine::journal::JournalEntry;
use quorate_engine::seam::{
    AdapterId, ApiError, Call, CallId, CallResult, Effect, EngineExit, ErrorClass, Event, Verb,
};
use quorate_engine::time::{Span, Time};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A synced write of the journal on an ordinary SSD.
const FSYNC: Span = Span::from_ms(2);

/// A timer of the driver.
#[derive(Debug, Clone, Copy)]
pub(crate) enum DriverTimer {
    /// The engine asked to be woken.
    Wake(u32),
    /// The entries before a call are durable: it starts.
    Launch(u32, CallId),
    /// The deadline of a call.
    Deadline(u32, CallId),
    /// The orchestrator starts or restarts.
    Start(u32),
    /// A call to the cluster's adapter enters its next stage.
    Work(u64),
    /// A snapshot of etcd may be due.
    Snapshot,
    /// A restore of etcd reaches its next step.
    Restore(RestoreStep),
}

impl DriverTimer {
    pub(crate) fn number(self) -> u64 {
        match self {
            Self::Wake(start) => 1 << 52 ^ u64::from(start),
            Self::Launch(start, call) => 2 << 52 ^ u64::from(start) << 32 ^ call.0,
            Self::Deadline(start, call) => 3 << 52 ^ u64::from(start) << 32 ^ call.0,
            Self::Start(start) => 4 << 52 ^ u64::from(start),
            Self::Work(number) => 5 << 52 ^ number,
            Self::Snapshot => 6 << 52,
            Self::Restore(step) => 7 << 52 ^ step as u64,
        }
    }
}

/// The point at which the orchestrator dies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CrashPoint {
    /// The entry of its journal, counted from 1.
    pub entry: u32,
    /// It dies after the entry became durable; else before.
    pub durable: bool,
}

/// The orchestrator and its journal.
#[derive(Clone)]
pub(crate) struct SimDriver {
    pub(super) task: Task,
    pub(super) engine: Option<Engine>,
    pub(super) journal: Vec<JournalEntry>,
    pub(super) crash: Option<CrashPoint>,
    pub(super) restart: Span,
    /// Counts starts of the orchestrator: timers of earlier ones are void.
    starts: u32,
    /// Calls without an answer.
    open: BTreeMap<CallId, (Arc<Call>, Time)>,
    durable_at: Time,
    pub(super) ending: Option<EngineExit>,
    pub(super) converged_at: Option<Time>,
    /// The last plan holds some resources, or only switches a machine on and leaves the rest to the next one.
    pub(super) holds_some: bool,
    pub(super) crashes: u32,
    /// It ran when its place was lost, and starts when that is back.
    awaits_place: bool,
    contract: Contract,
    /// Events that one engine may need without converging; tests set less.
    pub(super) event_budget: u64,
}

impl SimDriver {
    pub(super) fn new(task: Task, restart: Span) -> Self {
        Self {
            task,
            engine: None,
            journal: Vec::new(),
            crash: None,
            restart,
            starts: 0,
            open: BTreeMap::new(),
            durable_at: Time::ZERO,
            ending: None,
            converged_at: None,
            holds_some: false,
            crashes: 0,
            awaits_place: false,
            contract: Contract::default(),
            event_budget: EVENT_BUDGET,
        }
    }

    /// The number of the orchestrator's starts.
    pub(super) fn starts(&self) -> u32 {
        self.starts
    }

    /// Calls without an answer.
    pub(super) fn open_calls(&self) -> impl Iterator<Item = &Call> {
        self.open.values().map(|(call, _)| &**call)
    }
}

impl SimWorld {
    pub(super) fn on_control(&mut self, event: DriverTimer) {
        let current = |start: u32| start == self.driver.starts;
        match event {
            DriverTimer::Start(start) if current(start) => {
                let engine = Engine::new(self.driver.task.clone(), &self.driver.journal);
                self.driver.engine = Some(engine);
                self.shared.is_orchestrator_down = false;
                self.driver.contract = Contract::with_budget(self.driver.event_budget);
                self.send_to_engine(Event::Start);
            }
            DriverTimer::Wake(start) if current(start) => self.send_to_engine(Event::Wake),
            DriverTimer::Launch(start, call) if current(start) => self.launch(call),
            DriverTimer::Deadline(start, call) if current(start) => {
                let made = self.driver.open.get(&call).map(|(made, _)| made);
                let drain = made.filter(|made| made.verb == Verb::Drain);
                let drained = drain.and_then(|drain| self.shared.find(&drain.target.machine()));
                let why = drained.and_then(|node| self.why_drain_waits(node));
                let why = why.unwrap_or_else(|| "no answer in time".to_owned());
                let error = ApiError::new(ErrorClass::Unknown, why);
                self.on_answer(call, Err(error));
            }
            DriverTimer::Work(number) => self.continue_call(number),
            DriverTimer::Snapshot => self.snapshot_if_due(),
            DriverTimer::Restore(step) => self.continue_restore(step),
            DriverTimer::Start(_)
            | DriverTimer::Wake(_)
            | DriverTimer::Launch(..)
            | DriverTimer::Deadline(..) => {} // of an earlier start
        }
    }

    /// Passes an answer to the engine, if it still waits for the call.
    pub(super) fn on_answer(&mut self, call: CallId, outcome: CallResult) {
        if let Some((made, _)) = self.driver.open.remove(&call) {
            self.call_is_answered(&made, &outcome);
            self.send_to_engine(Event::Answer { call, outcome });
        }
    }

    /// Passes an event to the engine, and carries out its effects in order.
    fn send_to_engine(&mut self, event: Event) {
        if self.driver.engine.is_none() {
            return;
        }
        let now = self.shared.now();
        if let Err(no_progress) = self.driver.contract.before(now, &event) {
            return self.end_without_progress(&no_progress);
        }
        let mut engine = self.driver.engine.take().expect("it runs");
        let mut effects = Vec::new();
        engine.handle(now, event, &mut effects);
        self.driver.engine = Some(engine);
        self.driver.contract.after(&effects);
        for effect in effects {
            if !self.carry_out(effect) {
                return;
            }
        }
    }

    /// The engine used up its budget of events: the run goes on without the orchestrator, and fails.
    fn end_without_progress(&mut self, no_progress: &NoProgress) {
        let text = no_progress.to_string();
        self.monitor
            .add_violation(Invariant::Progress, self.shared.now(), text.clone());
        self.shared.note(TimelineTrack::Check, text);
        self.stop_orchestrator();
    }

    /// Carries out an effect; false if the orchestrator died.
    fn carry_out(&mut self, effect: Effect) -> bool {
        let now = self.shared.now();
        let start = self.driver.starts;
        match effect {
            Effect::Record(entry) => return self.record(entry),
            Effect::Call { id, call, deadline } => {
                self.driver.open.insert(id, (call, deadline));
                let at = self.driver.durable_at.max(now);
                self.shared
                    .queue
                    .at(at, WorldEvent::Control(DriverTimer::Launch(start, id)));
                let late = DriverTimer::Deadline(start, id);
                self.shared.queue.at(deadline, WorldEvent::Control(late));
            }
            Effect::WakeAt(at) => {
                self.shared
                    .queue
                    .at(at, WorldEvent::Control(DriverTimer::Wake(start)));
            }
            Effect::Notify(notice) => self.on_notice(&notice),
            Effect::Done(ending) => {
                self.driver.ending = Some(ending);
                self.driver.engine = None;
                self.driver.starts += 1;
            }
        }
        true
    }

    fn record(&mut self, entry: JournalEntry) -> bool {
        let number = self.driver.journal.len() as u32 + 1;
        let crash = self.driver.crash.filter(|point| point.entry == number);
        if crash.is_none_or(|point| point.durable) {
            self.monitor.note_journal_entry(self.shared.now(), &entry);
            self.check_mesh_after(&entry);
            self.driver.journal.push(entry);
            self.driver.durable_at = self.shared.now() + FSYNC;
        }
        let Some(point) = crash else { return true };
        self.driver.crash = None;
        let when = if point.durable { "after" } else { "before" };
        let text = format!("orchestrator dies {when} entry {number} is durable");
        self.shared.note(TimelineTrack::Fault, text);
        self.crash_orchestrator();
        false
    }

    fn launch(&mut self, id: CallId) {
        let Some((call, deadline)) = self.driver.open.get(&id).cloned() else {
            return;
        };
        self.check_call(&call);
        self.driver.holds_some |= matches!(call.verb, Verb::Start | Verb::Restart);
        match call.adapter {
            AdapterId::Provider(_) | AdapterId::Machines => {
                self.with_cloud(|cloud, env| cloud.call(env, id, call, deadline));
            }
            AdapterId::Cluster => self.cluster_call(id, &call),
        }
    }

    /// Whether the orchestrator can reach a machine.
    pub(super) fn orchestrator_reaches(&self, endpoint: u16) -> bool {
        self.shared.reaches(ORCHESTRATOR, endpoint)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::mesh::tests::new_world;
    use quorate_engine::engine::Mode;

    #[test]
    fn engine_without_progress_ends_with_a_violation() {
        let mut world = new_world(1, Mode::Apply);
        world.driver.event_budget = 20; // far less than the creation of a cluster needs
        world.start_orchestrator();
        world.run(Time::ZERO + Span::from_secs(3_600));
        let invariants = world.monitor().violations().iter().map(|v| v.invariant);
        assert_eq!(invariants.collect::<Vec<_>>(), [Invariant::Progress]);
        assert_eq!((world.converged_at(), world.ending()), (None, None));
    }
}
