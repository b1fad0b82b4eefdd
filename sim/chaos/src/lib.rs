//! Plays scenarios in the simulated world: runs and their outcomes, the standard suite, searches, and reports.

pub mod outcome;
pub mod report;
pub mod run;
pub mod scenario;
pub mod shrink;
pub mod suite;
pub mod swarm;
