//! Whether the scheduled pods of a workload can serve all of its requests.

use crate::design::Design;
use crate::placement::PodPlacement;
use schemars::JsonSchema;
use serde::Serialize;

/// A workload whose pods cannot serve all its requests.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct TrafficShortfall {
    /// The workload.
    pub workload: String,
    /// Its pods that have a node.
    pub pods: u32,
    /// Requests that these pods serve, in thousandths per second.
    #[serde(rename = "answered_milli")]
    pub served_milli: u64,
    /// All requests, in thousandths per second.
    pub rate_milli: u64,
}

pub(super) fn shortfalls(design: &Design, placement: &PodPlacement) -> Vec<TrafficShortfall> {
    let workloads = design.manifest.spec.workloads.iter().enumerate();
    let overloaded = workloads.filter_map(|(at, workload)| {
        let traffic = workload.limited_traffic(&design.manifest.spec.workloads)?;
        let pods = placement.pods[at].iter().flatten().count() as u32;
        let served = traffic.capacity(pods)?;
        (served < traffic.rate).then(|| TrafficShortfall {
            workload: workload.name.clone(),
            pods,
            served_milli: served.0,
            rate_milli: traffic.rate.0,
        })
    });
    overloaded.collect()
}
