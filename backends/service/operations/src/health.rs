//! The health of a running cluster, for `quorate status` and the metrics of `quorate run`.
//!
//! Reading order: `network` (the machines' reports), `incident` and `diagnosis` (the smallest set of faults that
//! explains them), and `survey` with `outage` (an observation that does not wait for a provider that is down).

mod diagnosis;
mod incident;
mod listeners;
mod network;
mod outage;
mod pings;
mod survey;
#[cfg(test)]
mod tests;
mod witness_view;

pub use diagnosis::{degraded_machines, diagnose};
pub use incident::{Cause, Incident, IncidentScope, TrafficResponse};
pub use listeners::{ListenerState, ListenerStatus};
pub use network::{MeshMachine, NetworkView, ProviderPath};
pub(crate) use pings::PingTotals;
pub use survey::{ClusterHealth, survey};
