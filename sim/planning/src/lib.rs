//! Planning reports: what a design survives, at what capacity and at what cost.
//!
//! This crate is pure, like the engine and the simulation: it turns a manifest and dated data into a
//! [`report::PlanningReport`]. Reading order: `data` (the assumptions and their sources), `design` (a manifest as a set
//! of failure domains), one module for each section, `report` (all sections together).

pub mod advice;
pub mod availability;
pub mod capacity;
pub mod change;
pub mod compare;
pub mod data;
pub mod design;
pub mod distance;
pub mod document;
pub mod existing;
pub mod exit_plan;
pub mod failures;
pub mod objectives;
pub mod opening;
pub mod placement;
pub mod price;
pub mod progress;
pub mod recovery;
pub mod reliability;
pub mod report;
pub mod review;
mod routing;
pub mod simulated_losses;
pub mod sizing;
pub mod suite_check;
mod unknowns;
pub mod volume_backups;
