//! Reconciliation: from the desired and the observed state to a checked plan, and to its effects.

pub mod check;
pub mod contract;
pub mod data_guard;
pub mod engine;
pub mod exec;
pub mod journal;
pub mod migration;
pub mod plan;
pub mod quorum;
pub mod seam;

#[cfg(test)]
mod tests;
