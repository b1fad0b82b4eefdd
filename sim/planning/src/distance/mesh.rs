//! The throughput of one TCP flow through the mesh between two regions.
//!
//! The formula is that of the simulated network. Its limits are the assumptions `mesh.rate` and `tcp.window`.

use super::Latency;
use super::regions::{ProviderRegion, region_round_trip};
use crate::data::PlanningData;
use crate::design::Design;
use quorate_world::net::FlowLimits;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A flow between two regions.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Flow")]
pub struct MeshFlow {
    /// The two regions.
    pub between: (String, String),
    /// The round trip.
    pub round_trip: Latency,
    /// In megabits per second.
    pub mbit_per_s: f64,
    /// What limits it.
    pub limit: FlowLimit,
}

/// What limits a flow.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum FlowLimit {
    /// The mesh agent.
    Agent,
    /// The TCP window and the round trip.
    Window,
}

/// Returns the flow between each pair of regions with machines.
pub(super) fn mesh_flows(
    design: &Design,
    data: &PlanningData,
    regions: &[ProviderRegion],
) -> Vec<MeshFlow> {
    assert!(
        regions.len() <= design.nodes().len(),
        "a place has a machine"
    );
    let limits = FlowLimits {
        agent_mbit_per_s: data.assumption("mesh.rate").value,
        window_bytes: data.assumption("tcp.window").value,
    };
    let mut flows = Vec::new();
    for (at, a) in regions.iter().enumerate() {
        for b in &regions[at + 1..] {
            let round_trip = region_round_trip(design, a, b);
            let limit = if limits.by_window(round_trip.ms) < limits.agent_mbit_per_s {
                FlowLimit::Window
            } else {
                FlowLimit::Agent
            };
            flows.push(MeshFlow {
                between: (a.name(), b.name()),
                round_trip,
                mbit_per_s: limits.mbit_per_s(round_trip.ms),
                limit,
            });
        }
    }
    flows
}
