//! Drills: scenarios on real machines, with the targets and verdicts of the simulator.
//!
//! Reading order: `targets` (the machines), `action` (a fault on one machine, and its undo action), `plan` (from a
//! scenario's fault to actions), `undo_list` and `injector` (safe injection), `machines` (the injector for real
//! machines), `clients` and `observer` (measurements), `run` and `evidence`.
//!
//! This crate must not decide which machines may be touched: its caller does.

pub mod action;
pub mod action_error;
pub mod clients;
pub mod cluster_api;
pub mod cluster_observer;
pub mod evidence;
pub mod http;
pub mod injector;
pub mod machines;
pub mod observer;
pub mod plan;
pub mod run;
pub mod series;
pub mod targets;
pub mod undo_list;
mod workloads;
