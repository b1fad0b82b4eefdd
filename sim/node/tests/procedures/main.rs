//! The procedures on a model of a node: what they do, and what is left after an interruption at any step.

mod authorities;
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
