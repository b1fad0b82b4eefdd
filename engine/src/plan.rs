//! Plans: steps in topological order, each with its reason.
//!
//! `build` makes the plan towards a desired state, `destroy` the one that removes a cluster.

mod adapters;
mod build;
mod condition;
mod data_effects;
mod destroy;
mod draft;
mod durations;
mod index;
mod types;

pub use build::plan;
pub(crate) use build::{same_version, upgrade_refusal};
pub use destroy::destroy;
pub use durations::{copy_duration, critical_path, deadline, expected_duration, reversibility};
pub use types::*;
