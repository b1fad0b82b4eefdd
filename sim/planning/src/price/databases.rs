//! The replication traffic of databases. Each pod is assumed to be the primary for an equal share of the time.

use super::flows::{PodMachine, TrafficModel, add_evenly};
use super::traffic::{TrafficPurpose, TrafficVolumes};
use quorate_manifest::manifest::Workload;

impl TrafficModel<'_> {
    /// Adds the writes that a database's primary sends to each of its other pods.
    pub(super) fn add_database_writes(
        &self,
        workload: &Workload,
        machines: &[PodMachine<'_>],
        pods: u32,
        flows: &mut TrafficVolumes,
    ) {
        let data = workload.data.filter(|_| workload.is_database() && pods > 1);
        if let Some(gb) = data.and_then(|data| self.written_gb(workload, data, flows)) {
            // This counts the primary as a receiver, but its share stays in its zone and is dropped.
            let gb = gb * f64::from(pods);
            add_evenly(machines, machines, TrafficPurpose::Database, gb, flows);
        }
    }
}
