//! Whether the pods that have a node answer all requests of their workload.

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
    pub answered_milli: u64,
    /// All requests, in thousandths per second.
    pub rate_milli: u64,
}

pub(super) fn shortfalls(design: &Design, placement: &PodPlacement) -> Vec<TrafficShortfall> {
    let workloads = design.manifest.spec.workloads.iter().enumerate();
    let short = workloads.filter_map(|(at, workload)| {
        let traffic = workload.limited_traffic(&design.manifest.spec.workloads)?;
        let pods = placement.pods[at].iter().flatten().count() as u32;
        let answered = traffic.capacity(pods)?;
        (answered < traffic.rate).then(|| TrafficShortfall {
            workload: workload.name.clone(),
            pods,
            answered_milli: answered.0,
            rate_milli: traffic.rate.0,
        })
    });
    short.collect()
}
