//! Runs the engine against the real world: driver, state store, lock and replay.
//!
//! Reading order: `driver` (the loop around the engine), `store` (what survives a crash), `lock`
//! (one process at a time), `shared` (a state in an object store), `trace` (the events and effects of
//! a run, for replay), `accepted` (which run has the manifest to keep). This crate knows no provider
//! and no ssh: its caller supplies the [`Adapters`] that carry out calls.

mod accepted;
mod driver;
mod lock;
mod progress;
mod shared;
mod store;
mod trace;

pub use driver::{
    Adapter, Adapters, DriveError, RunNews, RunObserver, RunResult, RunningCall, SilentObserver,
    StopRequest, StopRequests, drive, observe, process_signals,
};
pub use lock::{LockError, LockHolder, StateLock, UnlockResult, unlock};
pub use progress::{OverdueStep, PlanProgress, ProgressRow, StepProgress};
pub use store::{
    Accounts, HostKeyChanged, Inventory, MachineFacts, PROGRAM, PinSource, PinnedKey, PinnedKeys,
    RunRecord, StateDocument, StateStore, StoreError, make_private_dir, random_u64, unix_ms,
};
pub use trace::{ReplayDifference, ReplayResult, ReplayVerdict, replay};
