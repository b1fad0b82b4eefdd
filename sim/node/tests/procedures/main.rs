//! Tests of the procedures on a node model: their effects, and the state after an interruption at any step.

mod cas;
mod certificates;
mod creation;
mod earlier_releases;
mod interruptions;
mod model;
mod procedures;
mod reboot;
mod restore;
mod settings;
mod surroundings;
mod upgrade;
