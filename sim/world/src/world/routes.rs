//! Routes events, effects and commands to the models that they concern, in a fixed order. Apart from the event loop,
//! this is the only code with access to the whole world. State and rules belong in a model.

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
mod queries;
mod replicas;
mod retained_replicas;
mod setup;
mod storage;
mod volume_moves;
mod with_env;
mod workloads;

pub use faults::{AppliedFault, FaultError};
pub use setup::WorldSettings;
