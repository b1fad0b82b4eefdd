//! The decisions of the failover agent, which runs on every machine.
//!
//! [`FailoverAgent`] detects which machines are lost or degraded, and which are reachable only through a relay.
//! [`endpoints_to_remove`] decides which pods of lost nodes are removed from their Services' endpoints, and
//! [`nodes_to_evict`] when those pods are evicted. Real machines and the simulated world run this same code. The crate
//! identifies machines by their mesh addresses, and depends neither on sockets nor on Kubernetes objects.
//!
//! The agent has no clock, and counts ticks instead. An agent that was paused or starved of CPU therefore does not
//! conclude that the other machines are unreachable.

mod agent;
mod backends;
mod ballot;
mod etcd_leader;
mod evictions;
mod locality;
mod path;
mod quality;
mod services;
mod settings;
mod spread;
mod status;
mod switchover;
mod witness;

pub use agent::{AgentMessages, AgentReport, DETECTION_TICKS, FailoverAgent, PeerHealth, PingKind};
pub use backends::{BACKEND_RETURN_MS, bypasses_backend, returning_weight};
pub use ballot::{Avoidance, Ballot, ProviderMachines, RelayOrder, Symptom};
pub use etcd_leader::{EtcdVoter, TRANSFER_WAIT_MS, etcd_pause_seconds, etcd_successors};
pub use evictions::{LOST_TAINT, ObservedNode, nodes_to_evict};
pub use locality::{Locality, shares_without};
pub use path::TICK_MS;
pub use services::{ServiceEndpoint, endpoints_to_remove};
pub use settings::{DegradationSettings, FailoverSettings};
pub use spread::{
    RESPREAD_CALM_SECONDS, RespreadBudget, concentration, crowded_providers, has_lost_spread,
};
pub use status::{AgentStatus, Degradation, LinkStatus, Obstacle, STATUS_FILE};
pub use switchover::{
    HealthyReplica, SWITCHOVER_INTERVAL_SECONDS, SwitchoverRefusal, switchover_target,
};
