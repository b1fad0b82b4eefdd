//! Controls the orchestrator, and routes timers, calls and responses between its driver and the world.

use crate::timeline::TimelineTrack;
use crate::world::SimWorld;
use crate::world::cluster::SimCluster;
use crate::world::driver::CrashPoint;
use crate::world::events::DriverTimer;
use crate::world::monitor::Invariant;
use quorate_manifest::manifest::Manifest;
use quorate_model::call::{AdapterId, ApiError, CallId, CallResult, ErrorClass, Verb};
use quorate_node::needs_procedures;
use quorate_reconcile::contract::NoProgress;
use quorate_reconcile::engine::{Mode, Safeguards};
use quorate_reconcile::seam::{Effect, Event, Notice, WaitReason};
use std::sync::Arc;

impl SimWorld {
    /// Starts the orchestrator now.
    pub fn start_orchestrator(&mut self) {
        self.driver.schedule_start(&mut self.shared);
    }

    /// Sets the mode for the next start of the orchestrator.
    ///
    /// # Panics
    /// If the orchestrator runs.
    pub fn set_mode(&mut self, mode: Mode) {
        self.driver.set_mode(mode);
    }

    /// Gives the orchestrator its real safeguards, from its next start on.
    pub fn set_safeguards(&mut self, safeguards: Safeguards) {
        self.driver.set_safeguards(safeguards);
    }

    /// Stops the orchestrator immediately, and keeps its journal.
    pub fn stop_orchestrator(&mut self) {
        self.driver.stop(&self.shared);
        self.cloud.drop_callers();
    }

    /// Stops the orchestrator, discards its journal, and starts a new journal from its last observation.
    ///
    /// # Panics
    /// If the orchestrator does not run, or has not observed a cluster yet.
    pub fn restart_without_journal(&mut self) {
        self.driver.lose_journal();
        self.stop_orchestrator();
    }

    /// Gives the orchestrator another manifest.
    pub fn set_manifest(&mut self, manifest: &Arc<Manifest>) {
        self.open_accounts(manifest);
        self.shared.apply_settings(manifest);
        self.manifest = Arc::clone(manifest);
        self.replace_old_records();
        self.add_static_hosts();
        self.driver.set_manifest(manifest);
        self.operate(|_| ());
    }

    /// Schedules a crash of the orchestrator at a future journal entry.
    pub fn crash_at(&mut self, point: CrashPoint) {
        self.driver.crash_at(point);
    }

    /// Crashes the orchestrator, which restarts after a delay.
    pub fn crash_orchestrator(&mut self) {
        if self.driver.engine().is_some() {
            self.observer().on_orchestrator_lost();
            self.stop_orchestrator();
            self.driver.restart_after_crash(&mut self.shared);
        }
    }

    pub(in crate::world) fn on_control(&mut self, event: DriverTimer) {
        let is_current = |start: u32| start == self.driver.starts();
        match event {
            DriverTimer::Handover(start) if is_current(start) => self.force_handover(),
            DriverTimer::Start(start) if is_current(start) && self.driver.engine().is_none() => {
                self.driver.start(&mut self.shared);
                self.send_to_engine(Event::Start);
            }
            DriverTimer::Wake(start) if is_current(start) => self.send_to_engine(Event::Wake),
            DriverTimer::Launch(start, call) if is_current(start) => self.launch(call),
            DriverTimer::Deadline(start, call) if is_current(start) => self.time_out(call),
            DriverTimer::Work(work_id) => {
                self.with_cluster(|cluster, env| cluster.continue_call(env, work_id))
            }
            DriverTimer::Snapshot => self.with_cluster(SimCluster::snapshot_if_due),
            DriverTimer::Restore => self.with_cluster(SimCluster::await_restored_api),
            DriverTimer::Start(_)
            | DriverTimer::Handover(_)
            | DriverTimer::Wake(_)
            | DriverTimer::Launch(..)
            | DriverTimer::Deadline(..) => {} // stale: from an earlier start
        }
    }

    /// Passes a response to the engine, if it is still waiting for the call.
    pub(in crate::world) fn on_response(&mut self, call: CallId, outcome: CallResult) {
        if let Some(request) = self.driver.close_call(call) {
            self.observer().on_response(&request, &outcome);
            self.observer().record_liveness(&request, &outcome);
            self.send_to_engine(Event::Response { call, outcome });
        }
    }

    /// Fails a call whose deadline has passed.
    fn time_out(&mut self, call: CallId) {
        let Some(request) = self.driver.open_call(call) else {
            return;
        };
        let drain = Some(request).filter(|request| request.verb == Verb::Drain);
        let drained = drain.and_then(|drain| self.shared.find(&drain.target.machine()));
        let why = drained.and_then(|node| self.view().why_drain_waits(node));
        let why = why.unwrap_or_else(|| "no response in time".to_owned());
        self.on_response(call, Err(ApiError::new(ErrorClass::Unknown, why)));
    }

    /// Passes an event to the engine, and its effects in order to the monitor and the driver.
    pub(super) fn send_to_engine(&mut self, event: Event) {
        let effects = match self.driver.handle(self.shared.now(), event) {
            Ok(effects) => effects,
            Err(no_progress) => return self.end_without_progress(&no_progress),
        };
        let mut is_other_state = false;
        for effect in effects {
            match &effect {
                Effect::Notify(Notice::AwaitingApproval { cause, .. }) => {
                    is_other_state = *cause == WaitReason::OtherState;
                }
                Effect::Record(entry) if self.driver.keeps_next_entry() => {
                    self.observer().on_journal_entry(entry)
                }
                Effect::Notify(notice) => self.observer().on_notice(notice),
                _ => {}
            }
            if !self.driver.execute(&mut self.shared, effect) {
                return self.crash_orchestrator();
            }
        }
        if is_other_state && self.driver.can_adopt() {
            self.adopt_cluster();
        }
    }

    /// Handles an engine that has used up its event budget: the run continues without the orchestrator, and fails.
    fn end_without_progress(&mut self, no_progress: &NoProgress) {
        let text = no_progress.to_string();
        self.monitor
            .add_violation(Invariant::Progress, self.shared.now(), text.clone());
        self.shared.note(TimelineTrack::Check, text);
        self.stop_orchestrator();
    }

    fn launch(&mut self, id: CallId) {
        let Some((call, deadline)) = self.driver.launch(id) else {
            return;
        };
        self.observer().check_call(&call);
        if let Some(outcome) = self.wrong_account_response(&call) {
            return self.on_response(id, outcome);
        }
        match call.adapter {
            AdapterId::Provider(_) | AdapterId::Machines if !needs_procedures(&call) => {
                self.with_cloud(|cloud, env| cloud.call(env, id, call, deadline));
            }
            _ => self.with_cluster(|cluster, env| cluster.call(env, id, &call)),
        }
    }
}
