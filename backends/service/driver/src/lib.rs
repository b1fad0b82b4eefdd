//! Runs the engine against the real world, and replays recorded runs.
//!
//! Reading order: `driver` (the loop around the engine), `progress` (how much of a plan is done), `trace` (the events
//! and effects of a run, for replay). This crate does not depend on providers or SSH: its caller supplies the
//! [`Adapters`] that execute calls. `quorate-state` stores what a run records.

mod driver;
mod progress;
mod trace;

pub use driver::{
    Adapter, Adapters, DriveError, NoopObserver, RunEvent, RunObserver, RunResult, RunningCall,
    StopRequest, StopRequests, drive, hang_up, has_hung_up, observe, process_signals,
};
pub use progress::{OverdueStep, PlanProgress, ProgressRow, StepProgress, is_read_step};
pub use trace::{ReplayDifference, ReplayResult, ReplayVerdict, replay};
