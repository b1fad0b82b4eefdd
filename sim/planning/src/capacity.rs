//! What still fits: now, after the loss of each failure domain, and as the load grows.
//!
//! All results come from placing pods, never from sums, so free capacity that is too small for a pod does not count.
//! This module knows neither prices nor probabilities.

mod burst;
mod growth;
mod headroom;
mod misfits;
mod section;
mod traffic;

#[cfg(test)]
mod tests;

pub use burst::{Burst, BurstPool};
pub use growth::{FACTOR_MAX_PERCENT, Growth, GrowthLimit, MONTHS_MAX};
pub use headroom::{Headroom, LargestPod};
pub use traffic::TrafficShortfall;

use crate::design::Design;
use crate::placement::SchedulerInput;
use misfits::Misfits;
use quorate_model::domains::DomainKind;
use quorate_model::topology::MeshFull;
use quorate_pages::PageSection;
use schemars::JsonSchema;
use serde::Serialize;

/// Free capacity, and how far the load can grow.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct Capacity {
    /// Names of workloads, in the manifest's order; other lists by workload follow it.
    pub workloads: Vec<String>,
    /// First with all nodes, then without each domain that has workers, in the design's order.
    pub headroom: Vec<Headroom>,
    /// First with all nodes, then without any one domain of each kind.
    pub growth: Vec<Growth>,
    /// The capacity that autoscaled pools add at their maximum size; null if no worker pool is autoscaled.
    pub burst: Option<Burst>,
    #[serde(skip)]
    pub(crate) misfits: Misfits,
}

/// A lost domain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "Without")]
pub struct NamedLoss {
    /// Its kind.
    pub kind: String,
    /// Its name.
    pub name: String,
}

/// Calculates the capacity of a design by placing its pods.
///
/// # Errors
/// If the mesh has too few addresses for the nodes when autoscaled pools are at their maximum size.
pub fn capacity(design: &Design) -> Result<Capacity, MeshFull> {
    let workloads = design.manifest.spec.workloads.iter();
    Ok(Capacity {
        workloads: workloads.map(|workload| workload.name.clone()).collect(),
        headroom: headroom::headroom(design),
        growth: growth::growth(design),
        burst: burst::burst(design)?,
        misfits: Misfits::of(design),
    })
}

impl Capacity {
    /// Renders the capacity as a section of a report.
    #[must_use]
    pub fn section(&self) -> PageSection {
        section::section(self)
    }
}

/// Domains with nodes that can run pods, by index.
fn worker_domains(design: &Design, input: &SchedulerInput) -> Vec<usize> {
    let runs_pods = |at: &usize| {
        let mut nodes = design.domains[*at].nodes.iter();
        nodes.any(|node| input.nodes[*node].is_usable)
    };
    (0..design.domains.len()).filter(runs_pods).collect()
}

fn named_loss(design: &Design, domain: usize) -> NamedLoss {
    let domain = &design.domains[domain];
    NamedLoss {
        kind: domain.kind.word().to_owned(),
        name: domain.name.clone(),
    }
}

/// Kinds of domains that contain nodes, the largest first.
const DOMAIN_KINDS: [DomainKind; 5] = [
    DomainKind::Group,
    DomainKind::Provider,
    DomainKind::Region,
    DomainKind::Zone,
    DomainKind::Node,
];
