//! Starts, stops and crashes of the orchestrator, its orders, and what it has reported.

use super::DriverTimer;
use crate::world::{CrashPoint, SimWorld, WorldEvent};
use quorate_engine::engine::{Engine, Mode, Safeguards};
use quorate_engine::journal::JournalEntry;
use quorate_engine::manifest::Manifest;
use quorate_engine::seam::EngineExit;
use quorate_engine::time::{Span, Time};
use std::sync::Arc;

impl SimWorld {
    /// Starts the orchestrator now.
    pub fn start_orchestrator(&mut self) {
        assert!(self.driver.engine.is_none(), "there is one orchestrator");
        self.driver.ending = None;
        let start = self.driver.starts;
        self.shared
            .after(Span::ZERO, WorldEvent::Control(DriverTimer::Start(start)));
    }

    /// Sets the mode for the next start of the orchestrator.
    ///
    /// # Panics
    /// If the orchestrator runs.
    pub fn set_task(&mut self, mode: Mode) {
        assert!(
            self.driver.engine.is_none(),
            "orders are for the next start"
        );
        self.driver.task.mode = mode;
        self.driver.converged_at = None;
    }

    /// Gives the orchestrator the safeguards of a real one, from its next start on.
    pub fn set_safeguards(&mut self, safeguards: Safeguards) {
        self.driver.task.safeguards = Some(safeguards);
    }

    /// Stops the orchestrator at once; its journal stays.
    pub fn stop_orchestrator(&mut self) {
        self.driver.engine = None;
        self.driver.starts += 1;
        self.driver.open.clear();
        self.cloud.drop_callers();
    }

    /// Stops the orchestrator, whose journal is lost, and begins a new journal from its last
    /// observation.
    ///
    /// # Panics
    /// If the orchestrator does not run, or has not observed a cluster yet.
    pub fn restart_without_journal(&mut self) {
        let engine = self.driver.engine.as_ref().expect("it runs");
        let uid = engine.journal_state().uid.expect("a cluster was observed");
        let adopted = engine.adopted_entries();
        self.stop_orchestrator();
        self.driver.journal = vec![JournalEntry::Initialised { uid }];
        self.driver.journal.extend(adopted);
    }

    /// Gives the orchestrator another manifest.
    pub fn set_manifest(&mut self, manifest: &Arc<Manifest>) {
        self.open_accounts(manifest);
        self.shared.take_settings(manifest);
        self.manifest = Arc::clone(manifest);
        self.replace_old_names();
        self.add_static_hosts();
        self.driver.task.manifest = Arc::clone(manifest);
        self.driver.converged_at = None;
        if let Some(engine) = &mut self.driver.engine {
            engine.set_manifest(Arc::clone(manifest));
        }
    }

    /// When the orchestrator found the world as desired; `None` if it has changed since.
    #[must_use]
    pub fn converged_at(&self) -> Option<Time> {
        self.driver.converged_at
    }

    /// How the orchestrator's work ended, if it has.
    #[must_use]
    pub fn ending(&self) -> Option<&EngineExit> {
        self.driver.ending.as_ref()
    }

    /// The journal so far.
    #[must_use]
    pub fn journal(&self) -> &[JournalEntry] {
        &self.driver.journal
    }

    /// Lets the orchestrator die at a future entry of its journal.
    pub fn crash_at(&mut self, point: CrashPoint) {
        self.driver.crash = Some(point);
    }

    /// Whether the orchestrator is carrying out a plan.
    #[must_use]
    pub fn is_changing(&self) -> bool {
        self.driver.engine.as_ref().is_some_and(Engine::is_changing)
    }

    /// The orchestrator dies, and restarts after a while.
    pub fn crash_orchestrator(&mut self) {
        if self.driver.engine.is_none() {
            return;
        }
        self.orchestrator_is_lost();
        self.stop_orchestrator();
        self.shared.is_orchestrator_down = true;
        self.driver.crashes += 1;
        let start = DriverTimer::Start(self.driver.starts);
        self.shared
            .after(self.driver.restart, WorldEvent::Control(start));
    }

    /// How often the orchestrator died.
    #[must_use]
    pub fn crashes(&self) -> u32 {
        self.driver.crashes
    }
}
