//! The decisions of the failover agent, which runs on every machine.
//!
//! [`FailoverAgent`] finds out which machines are lost, and which are reached only through a third one.
//! [`pods_to_withdraw`] says which pods of lost nodes leave their Services, and [`nodes_to_evict`] when they move.
//! Real machines and the simulated world run this same code.
//! It knows machines by their mesh addresses, and neither sockets nor Kubernetes' objects.
//!
//! It has no clock, but counts ticks. So an agent that was paused, or got no processor, does not take its own absence
//! for the silence of others.

mod agent;
mod evictions;
mod path;
mod services;

pub use agent::{
    AgentMessages, AgentReport, DETECTION_TICKS, FailoverAgent, FailoverSettings, PeerHealth,
};
pub use evictions::{LOST_TAINT, SeenNode, nodes_to_evict};
pub use services::{ServiceEndpoint, pods_to_withdraw};

/// The time between two ticks, in milliseconds. A driver that is late does not catch up.
pub const TICK_MS: u64 = 100;
