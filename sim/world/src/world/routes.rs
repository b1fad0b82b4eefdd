//! The only code beside the loop that has the whole world: it passes events, effects and orders on to the
//! models that they concern, in a fixed order. State and rules belong into a model.

mod avoidance;
mod changes;
mod clients;
mod cluster;
mod entries;
mod failover;
mod faults;
mod nodes;
mod notes;
mod operator;
mod orchestrator;
mod questions;
mod replicas;
mod retained_replicas;
mod setup;
mod storage;
mod volume_moves;
mod with_env;
mod workloads;

pub use faults::{AppliedFault, FaultError};
pub use setup::WorldSettings;
