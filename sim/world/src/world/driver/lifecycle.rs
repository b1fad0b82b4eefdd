//! The orchestrator's lifecycle: its settings, starts, stops and crashes.

use super::{CrashPoint, SimDriver, SimOperator};
use crate::timeline::TimelineTrack;
use crate::world::events::{DriverTimer, WorldEvent};
use crate::world::shared::SharedState;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use quorate_reconcile::engine::{Mode, Safeguards};
use quorate_reconcile::journal::JournalEntry;
use std::sync::Arc;

/// The time that running steps get to finish when their process has to stop.
const GRACE_PERIOD: Span = Span::from_secs(20);

impl SimDriver {
    pub(in crate::world) fn add_operator(&mut self, notice_period: Span) {
        self.operator = Some(SimOperator::new(&self.task, notice_period));
    }

    /// Applies the human operator's last action: schedules a start if no process is running. Returns whether the
    /// running process has to be cancelled.
    pub(in crate::world) fn follow_operator(&mut self, shared: &mut SharedState) -> bool {
        if std::mem::take(&mut self.is_idle) {
            self.schedule_restart(shared);
        }
        let must_stop =
            !self.is_stopping && self.operator().is_some_and(SimOperator::must_stop_process);
        if must_stop {
            (self.is_stopping, self.converged_at) = (true, None);
            let timer = DriverTimer::Handover(self.starts);
            shared.after(GRACE_PERIOD, WorldEvent::Control(timer));
        }
        must_stop
    }

    /// Marks the orchestrator as down, and schedules the next start after the restart delay.
    pub(in crate::world) fn schedule_restart(&mut self, shared: &mut SharedState) {
        shared.is_orchestrator_down = true;
        let timer = DriverTimer::Start(self.starts);
        shared.after(self.restart_delay, WorldEvent::Control(timer));
    }

    /// Whether the operator adopts the cluster when the running process reports that machines belong to another state.
    /// Like `quorate adopt`, this requires a response from every provider and machine.
    pub(in crate::world) fn can_adopt(&self) -> bool {
        let observed = self.engine().and_then(|engine| engine.observation());
        let is_complete = observed.is_some_and(|seen| {
            let is_gone =
                |id| seen.history.created.contains(id) && seen.listed().all(|(_, it)| it.id != *id);
            let mut machines = seen.machines.iter();
            seen.unreachable_providers().next().is_none()
                && machines.all(|(id, report)| report.is_ok() || is_gone(id))
        });
        is_complete
            && self
                .operator()
                .is_some_and(|it| it.has_two_states && it.runs_as_intended())
    }

    /// Schedules the orchestrator to start without delay.
    pub(in crate::world) fn schedule_start(&mut self, shared: &mut SharedState) {
        assert!(self.engine.is_none(), "there is one orchestrator");
        self.exit = None;
        shared.after(
            Span::ZERO,
            WorldEvent::Control(DriverTimer::Start(self.starts)),
        );
    }

    pub(in crate::world) fn set_mode(&mut self, mode: Mode) {
        assert!(self.engine.is_none(), "orders are for the next start");
        self.task.mode = mode;
        if let Some(operator) = &mut self.operator {
            operator.service_mode = mode;
        }
        self.converged_at = None;
    }

    pub(in crate::world) fn set_safeguards(&mut self, safeguards: Safeguards) {
        self.task.safeguards = Some(safeguards);
    }

    pub(in crate::world) fn set_manifest(&mut self, manifest: &Arc<Manifest>) {
        self.converged_at = None;
        if let Some(operator) = &mut self.operator {
            // Like the real `quorate run`, the orchestrator starts a new engine for the new manifest.
            operator.intended = Arc::clone(manifest);
            return;
        }
        self.task.manifest = Arc::clone(manifest);
        if let Some(engine) = &mut self.engine {
            engine.set_manifest(Arc::clone(manifest));
        }
    }

    /// Stops the engine immediately, and keeps its journal.
    pub(in crate::world) fn stop(&mut self, shared: &SharedState) {
        if let Some(operator) = &mut self.operator {
            operator.on_exit(shared.now(), &mut self.journal);
        }
        self.engine = None;
        self.starts += 1;
        self.open_calls.clear();
    }

    /// Replaces the journal with one that is rebuilt from the engine's last observation.
    pub(in crate::world) fn lose_journal(&mut self) {
        let engine = self.engine.as_ref().expect("it runs");
        let uid = engine.journal_state().uid.expect("a cluster was observed");
        self.journal = vec![JournalEntry::Initialised { uid }];
        self.journal.extend(engine.adopted_entries(None));
        if let Some(operator) = &mut self.operator {
            operator.forget_runs();
        }
    }

    pub(in crate::world) fn crash_at(&mut self, point: CrashPoint) {
        self.crash = Some(point);
    }

    /// Counts a crash of the orchestrator, and schedules its restart.
    pub(in crate::world) fn restart_after_crash(&mut self, shared: &mut SharedState) {
        self.crashes += 1;
        self.schedule_restart(shared);
    }

    /// Records that the orchestrator is about to stop because its location is down.
    pub(in crate::world) fn on_location_down(&mut self, shared: &mut SharedState) {
        self.awaits_location = self.engine.is_some() || shared.is_orchestrator_down;
        shared.is_orchestrator_down = true;
        shared.note(TimelineTrack::Engine, "quorate run is down");
    }

    /// Restarts the orchestrator when its location recovers, if it was running before.
    pub(in crate::world) fn on_location_up(&mut self, shared: &mut SharedState) {
        shared.is_orchestrator_down = false;
        shared.note(TimelineTrack::Engine, "quorate run is back");
        if std::mem::take(&mut self.awaits_location) && self.engine.is_none() {
            self.schedule_start(shared);
        }
    }
}
