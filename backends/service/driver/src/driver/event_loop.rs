//! The event loop of a run: passes the engine one event at a time and executes its effects.

use super::clock::EngineClock;
use super::recorder::RunWriter;
use super::running_calls::{CallOutcome, RunningCalls};
use super::{
    Adapters, DriveError, RunEvent, RunObserver, RunResult, RunningCall, StopRequest, StopRequests,
};
use quorate_manifest::time::Time;
use quorate_model::call::{ApiError, CallResult, ErrorClass};
use quorate_reconcile::contract::{Contract, assert_changes_nothing};
use quorate_reconcile::engine::{Engine, Mode};
use quorate_reconcile::journal::{JournalEntry, JournalState};
use quorate_reconcile::seam::{Effect, EngineExit, Event};
use quorate_state::StoreError;
use std::collections::BTreeSet;

/// Logs a call and whether it succeeded, but not its data, which can contain secrets.
fn log_response(call: &RunningCall, now: Time, result: &CallResult) {
    let (adapter, title) = (&call.call.adapter, call.title());
    let answer = result
        .as_ref()
        .err()
        .map_or("ok".to_owned(), ToString::to_string);
    let ms = now.since(call.since).as_ms();
    tracing::debug!(%adapter, call = title, answer, ms, "call");
}

pub(super) struct EventLoop<'a> {
    engine: Engine,
    clock: EngineClock,
    /// `None` if the run only observes, and so writes nothing.
    recorder: Option<RunWriter<'a>>,
    calls: RunningCalls,
    /// The times at which the engine has asked for an [`Event::Wake`].
    wake_ups: BTreeSet<Time>,
    contract: Contract,
    /// Whether any stop request has arrived, and so the engine was cancelled.
    cancelled: bool,
    /// Whether SIGINT or SIGTERM has arrived. The next such request stops the run immediately.
    interrupted: bool,
    mode: Mode,
    adapters: &'a Adapters,
    observer: &'a mut dyn RunObserver,
}

impl<'a> EventLoop<'a> {
    pub(super) fn new(
        engine: Engine,
        mode: Mode,
        clock: EngineClock,
        recorder: Option<RunWriter<'a>>,
        adapters: &'a Adapters,
        observer: &'a mut dyn RunObserver,
    ) -> Self {
        Self {
            engine,
            clock,
            recorder,
            calls: RunningCalls::default(),
            wake_ups: BTreeSet::new(),
            contract: Contract::default(),
            cancelled: false,
            interrupted: false,
            mode,
            adapters,
            observer,
        }
    }

    pub(super) async fn run(mut self, signals: &mut StopRequests) -> Result<RunResult, DriveError> {
        let mut exit = self.handle_event(Event::Start)?;
        let mut is_listening = true;
        let lease_lost = self.recorder.as_ref().map(|recorder| recorder.lease_lost());
        let lease_lost = async move {
            match lease_lost {
                Some(lease_lost) => lease_lost.await,
                None => std::future::pending().await,
            }
        };
        tokio::pin!(lease_lost);
        loop {
            if let Some(exit) = exit {
                self.assert_finished();
                let engine = self.engine;
                return Ok(RunResult { exit, engine });
            }
            let next_timer_at = self.next_timer();
            assert!(
                next_timer_at.is_some() || !self.calls.is_empty(),
                "an engine that is not done waits for a call or a wake-up"
            );
            let sleep = self.clock.sleep_until(next_timer_at);
            tokio::select! {
                biased;
                // Running calls are dropped with the driver.
                error = &mut lease_lost => return Err(error.into()),
                signal = signals.recv(), if is_listening => match signal {
                    Some(signal) => exit = self.stop_requested(signal)?,
                    None => is_listening = false,
                },
                end = self.calls.join_next(), if !self.calls.is_empty() => {
                    exit = self.call_finished(end)?;
                }
                () = sleep => exit = self.timer_fired()?,
            }
        }
    }

    /// The time of the next wake-up or deadline.
    fn next_timer(&self) -> Option<Time> {
        let wake = self.wake_ups.first().copied();
        wake.into_iter().chain(self.calls.next_deadline()).min()
    }

    fn stop_requested(&mut self, signal: StopRequest) -> Result<Option<EngineExit>, DriveError> {
        let now = self.clock.now();
        let is_first = !std::mem::replace(&mut self.cancelled, true);
        let is_from_user = matches!(signal, StopRequest::Interrupt | StopRequest::Terminate);
        let is_repeated = is_from_user && std::mem::replace(&mut self.interrupted, true);
        if !is_first && !is_from_user {
            return Ok(None);
        }
        self.observer.notify(
            now,
            RunEvent::Signal {
                signal,
                first: !is_repeated,
            },
        );
        if is_first {
            return self.handle_event(Event::Cancel);
        }
        if !is_repeated {
            return Ok(None);
        }
        let in_flight = self.calls.titles();
        self.stop("stopped immediately on request")?;
        Err(DriveError::Stopped { in_flight })
    }

    /// Records that the run stops before the engine is done.
    fn stop(&mut self, why: &str) -> Result<(), StoreError> {
        let recorder = self.recorder.as_mut();
        recorder.map_or(Ok(()), |recorder| recorder.stop(why))
    }

    fn call_finished(&mut self, finished: CallOutcome) -> Result<Option<EngineExit>, DriveError> {
        let now = self.clock.now();
        match finished {
            CallOutcome::Late => Ok(None),
            CallOutcome::Responded(running, outcome) => {
                self.observer
                    .notify(now, RunEvent::Responded(&running, &outcome));
                log_response(&running, now, &outcome);
                if let Some(recorder) = &mut self.recorder {
                    recorder.observe(&running.call, &outcome);
                }
                let call = running.id;
                self.handle_event(Event::Response { call, outcome })
            }
            CallOutcome::Panicked(running, panic) => {
                let title = running.title();
                self.stop(&format!(
                    "bug in Quorate: the adapter panicked during `{title}`"
                ))?;
                std::panic::resume_unwind(panic)
            }
        }
    }

    /// Handles a deadline or a wake-up that is due.
    fn timer_fired(&mut self) -> Result<Option<EngineExit>, DriveError> {
        let now = self.clock.now();
        if let Some(running) = self.calls.expire(now) {
            let error = ApiError::new(ErrorClass::Unknown, "the call timed out");
            let outcome = Err(error);
            self.observer
                .notify(now, RunEvent::Responded(&running, &outcome));
            log_response(&running, now, &outcome);
            let call = running.id;
            return self.handle_event(Event::Response { call, outcome });
        }
        let count_before = self.wake_ups.len();
        self.wake_ups.retain(|at| *at > now);
        if self.wake_ups.len() == count_before {
            return Ok(None);
        }
        self.handle_event(Event::Wake)
    }

    /// Passes an event to the engine and executes its effects, in order.
    fn handle_event(&mut self, event: Event) -> Result<Option<EngineExit>, DriveError> {
        let now = self.clock.now();
        if let Err(error) = self.contract.check_event(now, &event) {
            self.stop("bug in Quorate: the engine makes no progress")?;
            return Err(error.into());
        }
        let mut effects = Vec::new();
        self.engine.handle(now, event.clone(), &mut effects);
        self.contract.check_effects(&effects);
        match &mut self.recorder {
            Some(recorder) => recorder.save(now, &event, &effects)?,
            None => assert_changes_nothing(&effects),
        }
        self.show_plan(now, &effects);
        let mut exit = None;
        for effect in effects {
            match effect {
                Effect::Record(entry) => self.observer.notify(now, RunEvent::Recorded(&entry)),
                Effect::Call { id, call, deadline } => {
                    let adapter = self.adapters.get(&call.adapter);
                    let running = RunningCall::new(id, call, now, deadline);
                    self.observer.notify(now, RunEvent::Called(&running));
                    self.calls.start(running, adapter);
                }
                Effect::WakeAt(at) => {
                    self.wake_ups.insert(at);
                }
                Effect::Notify(notice) => self.observer.notify(now, RunEvent::Notice(&notice)),
                Effect::Done(reason) => exit = Some(reason),
            }
        }
        let running: Vec<&RunningCall> = self.calls.iter().collect();
        self.observer.notify(now, RunEvent::InFlight(&running));
        Ok(exit)
    }

    /// If these effects start a run, shows its plan to the observer.
    fn show_plan(&mut self, now: Time, effects: &[Effect]) {
        let started = effects.iter().find_map(|effect| match effect {
            Effect::Record(JournalEntry::RunStarted { plan, .. }) => Some(*plan),
            Effect::Record(_)
            | Effect::Call { .. }
            | Effect::WakeAt(_)
            | Effect::Notify(_)
            | Effect::Done(_) => None,
        });
        let Some(fingerprint) = started else { return };
        // A preview from the same observation equals the plan that has just started, unless a pool is being resized. In
        // that case no plan is shown.
        let preview = self.engine.preview(self.mode).ok();
        let plan = preview.map(|preview| preview.plan);
        if let Some(plan) = plan.filter(|plan| plan.fingerprint() == fingerprint) {
            self.observer.notify(now, RunEvent::Plan(&plan));
        }
    }

    /// Asserts that every call got its response, and that the engine's state matches the journal (see `seam.rs`).
    fn assert_finished(&self) {
        assert!(
            self.calls.is_empty(),
            "the engine got an answer to every call"
        );
        let Some(recorder) = &self.recorder else {
            return;
        };
        assert_eq!(
            *self.engine.journal_state(),
            JournalState::replay(&recorder.journal()),
            "the engine's state equals the one that is read from the journal"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::driver::{Adapter, NoopObserver};
    use quorate_manifest::time::Span;
    use quorate_model::etcd_version::EtcdVersion;
    use quorate_model::random::Seed;
    use quorate_reconcile::engine::Task;
    use quorate_reconcile::exec::{QuorumRules, RunLimits};
    use quorate_reconcile::quorum::Policy;
    use std::sync::Arc;
    use tokio::sync::mpsc;

    #[tokio::test(start_paused = true)]
    async fn run_ends_if_the_engine_makes_no_progress() {
        let manifest = serde_json::json!({
            "apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"},
            "spec": {
                "providers": [{"name": "a", "type": "hetzner", "credentials": {"env": "TOKEN"}}],
                "nodePools": [{"name": "w", "provider": "a", "region": "fsn1", "count": 1,
                               "machineType": "cx33", "image": "debian-12"}],
            }
        });
        let policy = Policy {
            declared: 0,
            scale_down: false,
            force: false,
        };
        let task = Task {
            manifest: serde_json::from_value(manifest).expect("a valid manifest"),
            mode: Mode::Observe,
            repair_timeout: Span::from_secs(300),
            limits: RunLimits::new(QuorumRules {
                version: EtcdVersion::NEWEST,
                policy,
            }),
            seed: Seed(1),
            uid: 1,
            approved: None,
            safeguards: None,
        };
        // Every call fails, so the engine repeats it.
        let error = ApiError::new(ErrorClass::Retryable, "unreachable");
        let adapter: Adapter = Arc::new(move |_| Box::pin(std::future::ready(Err(error.clone()))));
        let adapters = Adapters {
            providers: [("a".into(), Arc::clone(&adapter))].into(),
            machines: adapter,
            cluster: None,
        };
        let engine = Engine::new(task, &[]);
        let mut observer = NoopObserver;
        let clock = EngineClock::after(0);
        let mut driver =
            EventLoop::new(engine, Mode::Observe, clock, None, &adapters, &mut observer);
        driver.contract = Contract::with_budget(2);
        let end = driver.run(&mut mpsc::unbounded_channel().1).await;
        assert!(matches!(end, Err(DriveError::NoProgress(_))), "{end:?}");
    }
}
