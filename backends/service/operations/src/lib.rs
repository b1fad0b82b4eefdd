//! Assembles the real world, and runs operations on a real cluster, such as adoption, backup and restore.
//!
//! Start with [`world`], which opens the adapters of a manifest, and with [`ClusterContext`]. Most other modules have
//! the logic of one command. This crate does not depend on the command line or the terminal: it writes to [`Messages`],
//! and leaves prompts to its caller.

pub mod adopt;
pub mod apply;
pub mod backup;
pub mod bundle;
#[cfg(test)]
mod cluster_tests;
mod context;
mod error;
mod existing;
pub mod forget;
mod former_manifests;
pub mod health;
mod known_machines;
pub mod mesh_health;
pub mod mesh_keys;
mod messages;
pub mod migration;
mod migration_record;
pub mod observe;
pub mod offline_check;
mod open_files;
pub mod preflight;
pub mod provider_check;
pub mod recover;
pub mod restore;
mod retry;
mod rotation_record;
pub mod round_trips;
pub mod runtime;
mod secret_filter;
pub mod secrets;
pub mod snapshot_dir;
pub mod state;
pub mod trial;
pub mod unfinished;
pub mod volumes;
pub mod witnesses;
pub mod world;

pub use context::ClusterContext;
pub use error::OperationError;
pub use existing::read_objects;
pub use former_manifests::{LastManifestError, last_manifest};
pub use known_machines::KnownMachines;
pub use messages::{Messages, format_size};
