//! Plans: steps in topological order, each with its reason.
//!
//! `build` makes the plan that reaches a desired state, and `destroy` makes the plan that removes a cluster.

mod adapters;
mod build;
mod condition;
mod data_effects;
mod destroy;
mod differences;
mod draft;
mod durations;
mod index;
mod interim_access;
mod lost_volumes;
mod overview;
mod reasons;
mod types;
mod warnings;

pub use build::plan;
pub(crate) use build::{same_version, upgrade_refusal};
pub use destroy::destroy;
pub use differences::name_differences;
pub use durations::{copy_duration, critical_path, deadline, expected_duration, reversibility};
pub(crate) use interim_access::with_api_port;
pub use lost_volumes::lost_volumes;
pub use overview::{MachineGroup, PlanOverview};
pub use reasons::{BlockCause, Deviation};
pub use types::*;
