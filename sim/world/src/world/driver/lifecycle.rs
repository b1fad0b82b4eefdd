//! Orders of the orchestrator, and its starts, stops and crashes.

use super::{CrashPoint, SimDriver, SimOperator};
use crate::timeline::TimelineTrack;
use crate::world::events::{DriverTimer, WorldEvent};
use crate::world::shared::SharedState;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use quorate_reconcile::engine::{Mode, Safeguards};
use quorate_reconcile::journal::JournalEntry;
use std::sync::Arc;

/// Running steps get so long when their process has to stop.
const HANDOVER: Span = Span::from_secs(20);

impl SimDriver {
    pub(in crate::world) fn add_operator(&mut self, notice: Span) {
        self.operator = Some(SimOperator::new(&self.task, notice));
    }

    /// Starts a process if the operator wants one. Returns whether the running one has to be cancelled.
    pub(in crate::world) fn follow_operator(&mut self, shared: &mut SharedState) -> bool {
        if std::mem::take(&mut self.is_idle) {
            self.start_next(shared);
        }
        let stops = !self.is_stopping && self.operator().is_some_and(SimOperator::wants_another);
        if stops {
            (self.is_stopping, self.converged_at) = (true, None);
            let timer = DriverTimer::Handover(self.starts);
            shared.after(HANDOVER, WorldEvent::Control(timer));
        }
        stops
    }

    /// No process runs, and the next one starts after a while.
    pub(in crate::world) fn start_next(&mut self, shared: &mut SharedState) {
        shared.is_orchestrator_down = true;
        let timer = DriverTimer::Start(self.starts);
        shared.after(self.restart, WorldEvent::Control(timer));
    }

    /// Whether the operator adopts the cluster when the running process says that machines know another state. As
    /// `quorate adopt` does, that needs an answer of every provider and machine.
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
                .is_some_and(|it| it.has_two_states && it.is_right())
    }

    /// The orchestrator starts in this instant.
    pub(in crate::world) fn schedule_start(&mut self, shared: &mut SharedState) {
        assert!(self.engine.is_none(), "there is one orchestrator");
        self.ending = None;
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
            // As a real service does, it starts another engine for the new manifest.
            operator.meant = Arc::clone(manifest);
            return;
        }
        self.task.manifest = Arc::clone(manifest);
        if let Some(engine) = &mut self.engine {
            engine.set_manifest(Arc::clone(manifest));
        }
    }

    /// Ends the engine at once; its journal stays.
    pub(in crate::world) fn stop(&mut self, shared: &SharedState) {
        if let Some(operator) = &mut self.operator {
            operator.end(shared.now(), &mut self.journal);
        }
        self.engine = None;
        self.starts += 1;
        self.open.clear();
    }

    /// Replaces the journal by one that follows from the engine's last observation.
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

    /// The orchestrator has died, and starts again after a while.
    pub(in crate::world) fn restart_after_crash(&mut self, shared: &mut SharedState) {
        self.crashes += 1;
        self.start_next(shared);
    }

    /// The orchestrator is about to stop, because its place is lost.
    pub(in crate::world) fn lose_place(&mut self, shared: &mut SharedState) {
        self.awaits_place = self.engine.is_some() || shared.is_orchestrator_down;
        shared.is_orchestrator_down = true;
        shared.note(TimelineTrack::Engine, "quorate run is down");
    }

    /// Its place is back: it starts if it ran before.
    pub(in crate::world) fn regain_place(&mut self, shared: &mut SharedState) {
        shared.is_orchestrator_down = false;
        shared.note(TimelineTrack::Engine, "quorate run is back");
        if std::mem::take(&mut self.awaits_place) && self.engine.is_none() {
            self.schedule_start(shared);
        }
    }
}
