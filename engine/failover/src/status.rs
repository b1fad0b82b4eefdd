//! What an agent reports to `quorate status`, to metrics and to its `identity` helper process. Add fields only with a
//! default.

use crate::ballot::{Avoidance, RelayOrder, Symptom};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// A real agent writes its [`AgentStatus`] to this file every second, and whenever the avoidance changes.
pub const STATUS_FILE: &str = "/run/quorate-failover/status.json";

/// The view of one agent. Only witnesses have `links`, `degraded_machines` and `obstacle`.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AgentStatus {
    /// The provider of the agent's own machine.
    pub provider: Option<String>,
    /// The decision of a majority of the witnesses.
    pub avoidance: Avoidance,
    /// The degraded paths whose traffic is relayed.
    pub relays: Vec<RelayOrder>,
    /// The lost machines, with the seconds since their last reply.
    pub lost: BTreeMap<Ipv4Addr, u64>,
    /// The direct paths to each provider, including the agent's own provider.
    pub links: BTreeMap<String, LinkStatus>,
    /// The machines that this witness considers degraded, whatever the other witnesses measure.
    pub degraded_machines: BTreeMap<Ipv4Addr, Degradation>,
    /// Why this witness does not vote to avoid a degraded provider.
    pub obstacle: Option<Obstacle>,
}

/// The measurements of the last few seconds from one witness to the machines of one provider.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LinkStatus {
    /// The share of pings without a reply, from 0 to 1, which includes loss in both directions. Unreachable machines
    /// are excluded, unless all machines are unreachable.
    pub loss: f32,
    /// The median, over the machines, of the fastest recent round trip.
    pub round_trip_ms: Option<f32>,
    /// The median, over the machines, of the fastest round trip since the agent started.
    #[serde(rename = "usualRoundTripMs")]
    pub baseline_round_trip_ms: Option<f32>,
    /// Set if this witness considers the provider degraded.
    pub degradation: Option<Degradation>,
}

/// A symptom that a witness has measured.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Degradation {
    /// The symptom.
    pub symptom: Symptom,
    /// The seconds since the symptom was first measured.
    pub age_seconds: u64,
    /// If the symptom has ended, the seconds until traffic may return.
    pub returns_in_seconds: Option<u64>,
}

/// Why traffic does not avoid a degraded provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Obstacle {
    /// `spec.failover.degraded` is false.
    Disabled,
    /// With fewer than three providers, nothing shows which end of a path is at fault.
    TooFewProviders,
    /// The manifest already avoids another provider.
    AvoidedByManifest,
    /// Another provider is degraded or unreachable, too.
    OthersUnhealthy,
    /// The other providers have less than a third of the ready pods.
    TooFewPods,
    /// The provider was already avoided twice in ten minutes.
    TooManySwitches,
    /// Only one path is degraded, and its traffic is relayed.
    Relayed,
}
