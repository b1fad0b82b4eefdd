//! The possible single changes to a manifest, as JSON Patches.
//!
//! The candidate regions are those that the manifest uses, and one for each other allowed cloud. A new pool copies the
//! largest pool of its role, with the cheapest machine type that is at least as large. This module does not know
//! whether a change is an improvement.

mod control_planes;
mod disks;
mod new_dns_records;
mod node_counts;
mod one_more;
mod processors;
mod regions;
mod second_dns_provider;
mod settings;

pub use regions::provider_limits;
pub(super) use second_dns_provider::second_dns_provider;

use super::PatchOperation;
use super::changed_part::ChangedPart;
use crate::data::PlanningData;
use control_planes::control_planes;
use new_dns_records::new_dns_records;
use node_counts::{load_balancers, workers};
use quorate_manifest::manifest::{Dns, Manifest};
use regions::candidate_regions;
use serde_json::Value;
use settings::{dns_names, storage, workloads};

/// A JSON Patch of the manifest, with a description of each part that it changes.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct ManifestChange {
    pub(super) parts: Vec<ChangedPart>,
    pub(super) patch: Vec<PatchOperation>,
}

impl ManifestChange {
    fn new(part: ChangedPart, patch: Vec<PatchOperation>) -> Self {
        Self {
            parts: vec![part],
            patch,
        }
    }
}

/// Lists the single changes that the design search tries on this manifest.
pub(super) fn possible_changes(manifest: &Manifest, data: &PlanningData) -> Vec<ManifestChange> {
    let mut moves = Vec::new();
    let regions = candidate_regions(manifest, data);
    new_dns_records(manifest, &mut moves);
    moves.extend(disks::larger_disks(manifest, data));
    control_planes(manifest, data, &regions, &mut moves);
    load_balancers(manifest, data, &regions, &mut moves);
    workers(manifest, data, &regions, &mut moves);
    dns_names(manifest, &mut moves);
    // No objective covers the loss of a provider that hosts only DNS records.
    let (pools, records) = (&manifest.spec.node_pools, &manifest.spec.dns);
    let has_machines = |dns: &Dns| pools.iter().any(|pool| pool.provider == dns.provider);
    if records.iter().any(has_machines) {
        moves.extend(second_dns_provider(manifest, data));
    }
    storage(manifest, &mut moves);
    workloads(manifest, &mut moves);
    moves
}

fn add(path: impl Into<String>, value: Value) -> PatchOperation {
    PatchOperation::Add {
        path: path.into(),
        value,
    }
}

fn replace(path: impl Into<String>, value: Value) -> PatchOperation {
    PatchOperation::Replace {
        path: path.into(),
        value,
    }
}

fn remove(path: impl Into<String>) -> PatchOperation {
    PatchOperation::Remove { path: path.into() }
}
