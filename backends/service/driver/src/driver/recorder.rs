//! Writes the journal entries, the trace and the inventory of a run.
//!
//! Each event with journal entries costs one synced transaction, however many entries it has. Trace lines and
//! observations of machines are buffered until the next such transaction.
//!
//! A service (`quorate run`) writes trace lines only together with journal entries, so the state does not grow while
//! the cluster is idle. A replay needs every line up to a change, so the lines stay buffered in memory. When the
//! cluster first matches the manifest, a service notes that in the record of its run.

use crate::trace::TraceRecorder;
use quorate_manifest::time::Time;
use quorate_model::call::{Call, CallResult, Reply, Verb};
use quorate_model::resource::{Kind, ResourceId};
use quorate_reconcile::journal::JournalEntry;
use quorate_reconcile::seam::{Effect, Event, Notice};
use quorate_state::{MachineObservation, RunUpdate, StateStore, StoreError};
use std::collections::BTreeSet;

/// After this many events without a journal entry, the buffered data is written anyway.
const MAX_BUFFERED_EVENTS: usize = 256;

/// Writes one run into the state.
pub(super) struct RunWriter<'a> {
    store: &'a mut StateStore,
    /// The number of the run.
    run: u64,
    /// Whether the run continues after the cluster matches its manifest.
    is_service: bool,
    /// The serialized task that a service writes to the run's record when the cluster first converges.
    converged_task: Option<String>,
    buffered_events: usize,
    recorder: TraceRecorder,
    observations: Vec<MachineObservation>,
    /// Machines that their providers are still deleting. Providers still list such a machine, which adds it to the
    /// inventory again, so it is removed once more when it is reported absent.
    deleting: BTreeSet<ResourceId>,
}

impl<'a> RunWriter<'a> {
    /// Creates the writer for a new run. Only a service has a `converged_task`.
    pub(super) fn new(store: &'a mut StateStore, run: u64, converged_task: Option<String>) -> Self {
        Self {
            store,
            run,
            is_service: converged_task.is_some(),
            converged_task,
            buffered_events: 0,
            recorder: TraceRecorder::new(run),
            observations: Vec::new(),
            deleting: BTreeSet::new(),
        }
    }

    /// Resolves when this process has lost its lease on the state, and so must stop acting.
    pub(super) fn lease_lost(&self) -> impl Future<Output = StoreError> + Send + use<> {
        self.store.lease_lost()
    }

    /// Buffers the information about machines in a response.
    pub(super) fn observe(&mut self, call: &Call, outcome: &CallResult) {
        self.observations
            .extend(MachineObservation::from_response(call, outcome));
        let machine = &call.target;
        if call.verb == Verb::Delete && call.kind == Kind::Machine && outcome.is_ok() {
            self.deleting.insert(machine.clone());
        } else if call.verb == Verb::Create {
            self.deleting.remove(machine);
        } else if matches!(outcome, Ok(Reply::Absent)) && self.deleting.remove(machine) {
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
        self.recorder.record(now, event, effects);
        let mut entries = Vec::new();
        let mut ending = None;
        let mut task = None;
        for effect in effects {
            match effect {
                Effect::Record(entry) => entries.push(entry.clone()),
                Effect::Done(exit) => {
                    ending = Some(serde_json::to_string(exit).expect("an ending is plain data"));
                }
                Effect::Notify(Notice::Converged) => task = self.converged_task.take(),
                Effect::Call { .. } | Effect::WakeAt(_) | Effect::Notify(_) => {}
            }
        }
        self.buffered_events += 1;
        let can_buffer = self.buffered_events < MAX_BUFFERED_EVENTS;
        if entries.is_empty() && ending.is_none() && task.is_none() && can_buffer {
            return Ok(());
        }
        self.write(&entries, task.as_deref(), ending.as_deref())
    }

    /// Records that the run stops before the engine is done.
    pub(super) fn stop(&mut self, why: &str) -> Result<(), StoreError> {
        self.write(&[], None, Some(why))
    }

    /// Reads the journal from the state file.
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
        let is_idle = self.is_service && entries.is_empty();
        let lines = if is_idle {
            &[]
        } else {
            self.recorder.buffered()
        };
        self.store.update_run(&RunUpdate {
            run,
            entries,
            lines,
            observations,
            task,
            ending,
        })?;
        if !is_idle {
            self.recorder.mark_written();
        }
        self.buffered_events = 0;
        self.observations.clear();
        Ok(())
    }
}
