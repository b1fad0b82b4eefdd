//! The state of a cluster: its journal, its runs and its inventory, in a directory or in a bucket.
//!
//! Reading order: `store` (what survives a crash), `lock` (one process at a time), `shared` (a state in a bucket),
//! `task` (the task of a run), `accepted` (which run has the manifest to reconcile). This crate does not run the
//! engine.

mod accepted;
mod entropy;
mod lock;
mod shared;
mod store;
mod task;

pub use entropy::random_u64;
pub use lock::{LockError, LockHolder, StateLock, UnlockResult, unlock};
pub use store::{
    Accounts, HostKeyChanged, Inventory, MAX_TRACE_BYTES, MachineFacts, MachineObservation,
    PROGRAM, PinSource, PinnedKey, PinnedKeys, RunRecord, RunUpdate, StateDocument, StateStore,
    StoreError, TraceLine, make_private_dir, unix_ms,
};
pub use task::StoredTask;
