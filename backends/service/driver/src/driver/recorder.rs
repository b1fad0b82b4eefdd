//! Writes journal entries, trace and inventory of a run.
//!
//! Each event that has journal entries costs one synced transaction, whatever their number. Lines
//! of the trace and observations of machines wait for the next such transaction.
//!
//! A service writes lines only together with journal entries, so the state does not grow while the
//! cluster is at rest. A replay needs every line up to a change, so they wait in memory. The first
//! convergence of a service is noted in the record of its run.

use crate::trace::TraceRecorder;
use quorate_manifest::time::Time;
use quorate_model::call::{Call, CallResult, Reply, Verb};
use quorate_model::resource::{Kind, ResourceId};
use quorate_reconcile::journal::JournalEntry;
use quorate_reconcile::seam::{Effect, Event, Notice};
use quorate_state::{MachineObservation, RunUpdate, StateStore, StoreError};
use std::collections::BTreeSet;

/// After so many events without a journal entry, what waits is written nevertheless.
const MAX_WAITING_EVENTS: usize = 256;

/// Writes one run into the state.
pub(super) struct RunWriter<'a> {
    store: &'a mut StateStore,
    run: u64,
    /// Whether the run goes on when the cluster matches its manifest.
    service: bool,
    /// The task that a service stores at its first convergence.
    converged_task: Option<String>,
    /// Events since the last write.
    events: usize,
    recorder: TraceRecorder,
    observations: Vec<MachineObservation>,
    /// Machines that their providers still delete. Answers bring them back into the inventory until they are gone.
    deleted: BTreeSet<ResourceId>,
}

impl<'a> RunWriter<'a> {
    /// For a run that starts. Only a service has a `converged_task`.
    pub(super) fn of_run(
        store: &'a mut StateStore,
        run: u64,
        converged_task: Option<String>,
    ) -> Self {
        Self {
            store,
            run,
            service: converged_task.is_some(),
            converged_task,
            events: 0,
            recorder: TraceRecorder::of_run(run),
            observations: Vec::new(),
            deleted: BTreeSet::new(),
        }
    }

    /// Returns when this process must not act any more, because it has lost the state.
    pub(super) fn lost(&self) -> impl Future<Output = StoreError> + Send + use<> {
        self.store.lost()
    }

    /// Keeps what an answer says about machines.
    pub(super) fn observe(&mut self, call: &Call, outcome: &CallResult) {
        self.observations
            .extend(MachineObservation::of(call, outcome));
        let machine = &call.target;
        if call.verb == Verb::Delete && call.kind == Kind::Machine && outcome.is_ok() {
            self.deleted.insert(machine.clone());
        } else if call.verb == Verb::Create {
            self.deleted.remove(machine);
        } else if matches!(outcome, Ok(Reply::Absent)) && self.deleted.remove(machine) {
            self.observations
                .push(MachineObservation::Removed(machine.clone()));
        }
    }

    /// Makes the engine's journal entries durable.
    pub(super) fn save(
        &mut self,
        now: Time,
        event: &Event,
        effects: &[Effect],
    ) -> Result<(), StoreError> {
        self.recorder.line(now, event, effects);
        let mut entries = Vec::new();
        let mut ending = None;
        let mut task = None;
        for effect in effects {
            match effect {
                Effect::Record(entry) => entries.push(entry.clone()),
                Effect::Done(how) => {
                    ending = Some(serde_json::to_string(how).expect("an ending is plain data"));
                }
                Effect::Notify(Notice::Converged) => task = self.converged_task.take(),
                Effect::Call { .. } | Effect::WakeAt(_) | Effect::Notify(_) => {}
            }
        }
        self.events += 1;
        let few = self.events < MAX_WAITING_EVENTS;
        if entries.is_empty() && ending.is_none() && task.is_none() && few {
            return Ok(());
        }
        self.write(&entries, task.as_deref(), ending.as_deref())
    }

    /// Ends the run before the engine is done.
    pub(super) fn stop(&mut self, why: &str) -> Result<(), StoreError> {
        self.write(&[], None, Some(why))
    }

    /// The journal in the file.
    pub(super) fn journal(&self) -> Vec<JournalEntry> {
        let journal = self.store.journal();
        journal.expect("the journal that was just written is readable")
    }

    fn write(
        &mut self,
        entries: &[JournalEntry],
        task: Option<&str>,
        ending: Option<&str>,
    ) -> Result<(), StoreError> {
        let (run, observations) = (self.run, &self.observations);
        let rests = self.service && entries.is_empty();
        let lines = if rests { &[] } else { self.recorder.waiting() };
        self.store.update_run(&RunUpdate {
            run,
            entries,
            lines,
            observations,
            task,
            ending,
        })?;
        if !rests {
            self.recorder.written();
        }
        self.events = 0;
        self.observations.clear();
        Ok(())
    }
}
