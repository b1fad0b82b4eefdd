//! Drives the engine in the real world. This module does not depend on any provider.
//!
//! The driver passes the engine one event at a time. It writes the engine's journal entries and the trace line in one
//! transaction, and only then executes the other effects, in order. So the journal and the trace always agree, and the
//! journal records every call before the call is made.
//!
//! Design decisions:
//! - Each call is a Tokio task. At its deadline the driver drops the task, reports an unknown outcome to the engine,
//!   and ignores a late response.
//! - A panic in an adapter is a bug in Quorate. The driver stops, notes the panic in the run's record and resumes
//!   unwinding, because continuing would hide the bug behind retries. The journal still lists the call as started, so
//!   the next run looks for anything that the call may have created.
//! - If the state cannot be written, the run and its calls stop immediately, because another process may take over a
//!   state in a bucket.
//! - The first SIGINT or SIGTERM cancels the run: the engine starts no more calls, and running calls finish and are
//!   recorded. The second signal stops the driver immediately, and the next run continues from what exists.
//!
//! Reading order: this file (how a run starts), `event_loop`, `recorder` (journal and trace), `adapter` (the functions
//! that execute calls), `running_calls`, `clock`, `observer` (for progress displays), `signal`.

mod adapter;
mod clock;
mod event_loop;
mod observer;
mod recorder;
mod running_calls;
mod signal;

pub use adapter::{Adapter, Adapters};
pub use observer::{NoopObserver, RunEvent, RunObserver, RunningCall};
pub use signal::{StopRequest, StopRequests, hang_up, has_hung_up, process_signals};

use clock::EngineClock;
use event_loop::EventLoop;
use quorate_manifest::manifest::ProviderKind;
use quorate_model::call::AdapterId;
use quorate_reconcile::contract::NoProgress;
use quorate_reconcile::engine::{Engine, Mode, Task};
use quorate_reconcile::journal::JournalEntry;
use quorate_reconcile::seam::EngineExit;
use quorate_state::{StateStore, StoreError, StoredTask};
use recorder::RunWriter;
use tokio::sync::mpsc;

/// Why the driver stopped before the engine was done.
#[derive(Debug, thiserror::Error)]
pub enum DriveError {
    /// The state could not be written. The driver started no further calls.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A repeated stop request stopped the run immediately.
    #[error(
        "stopped immediately{}; run the command again: the next run detects what these calls \
         have changed",
        list_calls(.in_flight)
    )]
    Stopped {
        /// The titles of the calls that had no response yet, such as `create shop/cp/1`.
        in_flight: Vec<String>,
    },
    /// The manifest needs an adapter that is missing.
    #[error("no adapter for {adapter}: {fix}")]
    NoAdapter {
        /// The missing adapter.
        adapter: AdapterId,
        /// How to fix the error.
        fix: &'static str,
    },
    /// The engine keeps requesting events without making progress.
    #[error("{0}. This is a bug in Quorate. The state is intact: run the command again")]
    NoProgress(#[from] NoProgress),
}

fn list_calls(in_flight: &[String]) -> String {
    if in_flight.is_empty() {
        return String::new();
    }
    format!(" while these calls were running: {}", in_flight.join(", "))
}

/// The result of a run.
#[derive(Debug)]
pub struct RunResult {
    /// How the engine exited.
    pub exit: EngineExit,
    /// The engine with its last observation.
    pub engine: Engine,
}

/// Runs the engine until it has finished `task`. The engine is created from the store's journal, so that the two agree.
///
/// # Errors
/// If the state cannot be written, an adapter is missing, or a second signal stopped the run.
///
/// # Panics
/// If the engine breaks its contract, or an adapter panics.
pub async fn drive(
    task: Task,
    store: &mut StateStore,
    adapters: &Adapters,
    observer: &mut dyn RunObserver,
    signals: &mut StopRequests,
) -> Result<RunResult, DriveError> {
    check_adapters(&task, adapters)?;
    let converged_task = StoredTask::converged_text(&task);
    let (stored, task) = StoredTask::round_trip(&task);
    let mode = task.mode;
    let engine = Engine::new(task, &store.journal()?);
    let clock = EngineClock::after(store.latest_trace_time()?);
    let run = store.start_run(stored, converged_task.as_deref())?;
    let recorder = RunWriter::new(store, run, converged_task);
    let driver = EventLoop::new(engine, mode, clock, Some(recorder), adapters, observer);
    driver.run(signals).await
}

/// Observes the world once and writes nothing, so it does not disturb another run of the same
/// cluster. The returned engine has the observation. Drop the future to stop.
///
/// # Errors
/// As with [`drive`].
///
/// # Panics
/// As with [`drive`].
pub async fn observe(
    task: Task,
    journal: &[JournalEntry],
    adapters: &Adapters,
    observer: &mut dyn RunObserver,
) -> Result<RunResult, DriveError> {
    check_adapters(&task, adapters)?;
    let mode = Mode::Observe;
    let engine = Engine::new(Task { mode, ..task }, journal);
    let driver = EventLoop::new(
        engine,
        mode,
        EngineClock::after(0),
        None,
        adapters,
        observer,
    );
    driver.run(&mut mpsc::unbounded_channel().1).await
}

fn check_adapters(task: &Task, adapters: &Adapters) -> Result<(), DriveError> {
    let spec = &task.manifest.spec;
    let without_adapter = spec.providers.iter().filter(|provider| {
        provider.kind != ProviderKind::Static && !adapters.providers.contains_key(&*provider.name)
    });
    if let Some(provider) = without_adapter.into_iter().next() {
        return Err(DriveError::NoAdapter {
            adapter: AdapterId::Provider(provider.name.as_str().into()),
            fix: "there is no adapter for providers of this type",
        });
    }
    if spec.kubernetes.is_some() && adapters.cluster.is_none() {
        return Err(DriveError::NoAdapter {
            adapter: AdapterId::Cluster,
            fix: "the caller of the driver has to supply one",
        });
    }
    Ok(())
}
