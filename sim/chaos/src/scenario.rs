//! Scenarios: a manifest, clients, faults over time, and what is expected. Data, no code.

mod change;
mod clients;
mod expectation;
mod retries;
mod types;

pub use change::*;
pub use clients::*;
pub use expectation::*;
pub use retries::*;
pub use types::*;
