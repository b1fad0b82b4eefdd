//! Scenarios as plain data: a manifest, clients, faults over time, and expectations.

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
