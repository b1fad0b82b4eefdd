//! Runs scenarios in the simulated world: runs and their outcomes, the standard suite, searches, and their results.

pub mod evaluator;
pub mod outcome;
pub mod rehearsal;
pub mod results;
pub mod run;
pub mod scenario;
pub mod shrink;
pub mod suite;
pub mod swarm;
