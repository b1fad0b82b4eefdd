//! The service behind `quorate run` and `quorate standby`, which continuously reconciles a cluster with its manifest.
//!
//! Reading order: `standby` (acquiring the state), `service` (the loop around the driver), `manifest_choice` (when a
//! changed manifest is used), `installed` (a standby without a manifest file), `snapshots`, `metrics` and `web`. This
//! crate does not depend on the command line or the terminal.

mod installed;
mod manifest_choice;
mod metrics;
mod network_monitor;
mod renewed_keys;
mod requests;
mod service;
mod settings;
mod snapshots;
mod standby;
mod web;

pub use installed::{check_standby, standby_manifest, waiting_note};
pub use metrics::example_metrics;
pub use settings::{ManifestFile, ServiceExit, ServiceSettings};
pub use standby::serve;
