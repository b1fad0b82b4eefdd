//! The latency of a database's commit, by the region of its primary.
//!
//! As in PostgreSQL, the primary writes to its own volume first. With a `lag` of zero, it then waits until a replica
//! has written the data, too.

use super::Latency;
use super::regions::{ProviderRegion, round_trip};
use super::storage::WriteLatency;
use crate::data::PlanningData;
use crate::design::Design;
use crate::placement::PodPlacement;
use quorate_manifest::time::Span;
use quorate_model::topology::Node;
use schemars::JsonSchema;
use serde::Serialize;

/// The latency of a commit, measured at the primary.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct DatabaseLatency {
    /// The workload.
    pub workload: String,
    /// The region of the primary.
    #[serde(rename = "place")]
    pub region: String,
    /// Whether a commit waits for a replica.
    pub synchronous: bool,
    /// The latency if the nearest replica confirms the commit.
    pub nearest: Latency,
    /// The latency if the farthest replica has to confirm it.
    pub farthest: Latency,
}

/// Returns a row for each database and each region with one of its pods.
pub(super) fn database_latencies(
    design: &Design,
    placement: &PodPlacement,
    data: &PlanningData,
    volumes: &[WriteLatency],
) -> Vec<DatabaseLatency> {
    let local_disk = Latency::NONE.plus(data.assumption("storage.sync").value);
    let mut rows = Vec::new();
    for (workload, pods) in design.manifest.spec.workloads.iter().zip(&placement.pods) {
        let Some(replication) = workload.data.and_then(|it| it.replication) else {
            continue;
        };
        let pods: Vec<&Node> = pods
            .iter()
            .flatten()
            .map(|at| &design.nodes()[*at])
            .collect();
        let storage = design.manifest.spec.storage_of(workload);
        let write_time = |node: &Node| {
            let replicated = storage.and_then(|_| volume_write(volumes, node));
            replicated.unwrap_or(local_disk)
        };
        let synchronous = replication.lag.0 == Span::ZERO && pods.len() > 1;
        for (index, primary) in pods.iter().enumerate() {
            let replicas = pods
                .iter()
                .enumerate()
                .filter(|(at, _)| synchronous && *at != index);
            let waits =
                replicas.map(|(_, it)| round_trip(design, primary, it).then(write_time(it)));
            let waits = [
                waits.clone().min_by(Latency::order),
                waits.max_by(Latency::order),
            ];
            let [nearest, farthest] =
                waits.map(|it| write_time(primary).then(it.unwrap_or(Latency::NONE)));
            rows.push(DatabaseLatency {
                workload: workload.name.clone(),
                region: ProviderRegion::of(primary).name(),
                synchronous,
                nearest,
                farthest,
            });
        }
    }
    let key = |row: &DatabaseLatency| (row.workload.clone(), row.region.clone());
    rows.sort_by(|a, b| key(a).cmp(&key(b)).then(b.nearest.order(&a.nearest)));
    rows.dedup_by_key(|row| key(row));
    rows
}

/// The write latency of replicated storage in a node's region, or else in the slowest region. `None` if no volume is on
/// replicated storage.
fn volume_write(volumes: &[WriteLatency], node: &Node) -> Option<Latency> {
    let region = ProviderRegion::of(node).name();
    let local = volumes
        .iter()
        .find(|it| it.region == region)
        .map(|it| it.nearest);
    local.or_else(|| volumes.iter().map(|it| it.nearest).max_by(Latency::order))
}
