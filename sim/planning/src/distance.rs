//! The cost of distance: the latency of requests, databases, etcd, the API and volumes, and the mesh's throughput.
//!
//! The figures come from the catalogue's round-trip times, each marked as measured or estimated, and from a few
//! assumptions. They are lower bounds, because they exclude queueing, packet loss and busy disks. Reading order:
//! `regions`, `etcd` (commits and the API), `storage`, `databases`, `requests`, `mesh`.

mod cells;
mod databases;
mod etcd;
mod mesh;
mod regions;
mod requests;
mod section;
mod storage;
mod workload_section;

pub use databases::DatabaseLatency;
pub use etcd::{ApiLatency, CommitLatency, CommitWithoutProvider, EtcdLatency};
pub use mesh::{FlowLimit, MeshFlow};
pub use requests::{RequestLatency, RequestTimes};
pub use storage::WriteLatency;

use crate::data::{PlanningData, UsedRow};
use crate::design::{Design, LostParts};
use crate::placement::PodPlacement;
use schemars::JsonSchema;
use serde::Serialize;

/// The latencies and throughputs of a design.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Distance")]
pub struct DistanceCosts {
    /// Regions with machines, by name.
    #[serde(rename = "places")]
    pub regions: Vec<String>,
    /// The round trip between any two of them, row by row. Within a region: the longest between its
    /// machines.
    pub round_trips: Vec<Vec<Latency>>,
    /// The latency of etcd; null without Kubernetes or without control plane nodes.
    pub etcd: Option<EtcdLatency>,
    /// The API, by region of the entry point.
    pub api: Vec<ApiLatency>,
    /// Volumes of each workload with data, by region of the pod.
    pub storage: Vec<WriteLatency>,
    /// The requests to each workload that has clients.
    pub requests: Vec<RequestLatency>,
    /// The commits of each database, by region of the primary.
    pub databases: Vec<DatabaseLatency>,
    /// One TCP flow through the mesh, by pair of regions.
    pub mesh: Vec<MeshFlow>,
    /// The assumptions that were used.
    pub used: Vec<UsedRow>,
}

/// A latency, and whether it was measured.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, JsonSchema)]
pub struct Latency {
    /// In milliseconds.
    pub ms: f64,
    /// Whether all round trips in it were measured.
    pub measured: bool,
}

impl Latency {
    /// No latency, as between two processes on one machine.
    pub(crate) const NONE: Self = Self {
        ms: 0.0,
        measured: true,
    };

    /// The sum of two latencies.
    pub(crate) fn then(self, next: Self) -> Self {
        Self {
            ms: self.ms + next.ms,
            measured: self.measured && next.measured,
        }
    }

    /// Adds an assumed latency of `ms`.
    pub(crate) fn plus(self, ms: f64) -> Self {
        Self {
            ms: self.ms + ms,
            ..self
        }
    }

    /// Returns the mean, or `None` for an empty list.
    pub(crate) fn mean(all: &[Self]) -> Option<Self> {
        let sum: f64 = all.iter().map(|one| one.ms).sum();
        (!all.is_empty()).then(|| Self {
            ms: sum / all.len() as f64,
            measured: all.iter().all(|one| one.measured),
        })
    }

    /// Orders by latency, with a measured latency before an equal estimate.
    pub(crate) fn order(&self, other: &Self) -> std::cmp::Ordering {
        let by_length = self.ms.total_cmp(&other.ms);
        by_length.then(other.measured.cmp(&self.measured))
    }
}

/// Calculates the latencies and throughputs of a design.
#[must_use]
pub fn distance(design: &Design, data: &PlanningData) -> DistanceCosts {
    let in_use = regions::regions_in_use(design);
    let keys = [
        "etcd.fsync",
        "api.service",
        "storage.sync",
        "mesh.rate",
        "tcp.window",
    ];
    let placement = PodPlacement::scheduled(design, &LostParts::default());
    let storage = storage::write_latencies(design, data);
    DistanceCosts {
        regions: in_use.iter().map(regions::ProviderRegion::name).collect(),
        round_trips: regions::round_trip_matrix(design, &in_use),
        etcd: etcd::etcd_latency(design, data),
        api: etcd::api_latencies(design, data),
        requests: requests::request_latencies(design, &placement),
        databases: databases::database_latencies(design, &placement, data, &storage),
        storage,
        mesh: mesh::mesh_flows(design, data, &in_use),
        used: keys
            .iter()
            .map(|key| data.assumption(key).to_used_row())
            .collect(),
    }
}
