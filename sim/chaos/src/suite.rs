//! The standard suite: the failures that every cluster meets, as scenarios made from its manifest.
//!
//! A pure function of the manifest. Clients are those of its workloads and entry points, and `resilience` says what they may
//! notice. Each scenario is one that a user could have written. Only the choice of seeds knows verdicts.

mod cause;
mod clients;
mod domains;
mod leader;
mod left_out;
mod objectives;
mod operations;
mod pairs;
mod partial_failures;
mod partitions;
mod providers;
mod replacements;
mod scenario;
mod seeds;
mod storage;
#[cfg(test)]
mod tests;

pub use cause::failed_part;
pub(crate) use clients::clients;
pub use domains::outage_faults;
pub use left_out::left_out;
pub(crate) use operations::next_patch;
pub use seeds::next_seeds;
pub(crate) use storage::can_move_replicas;

use crate::scenario::Scenario;
use objectives::Objectives;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use quorate_manifest::yaml::document_text;
use quorate_model::domains::failure_domains;
use quorate_model::topology::{MeshFull, Topology};
use quorate_reconcile::engine::settled_inputs;
use scenario::ScenarioParts;
use serde_json::{Map, Value};
use std::sync::Arc;

/// The runs of a whole suite by default, if each failure needs all its seeds.
const RUNS: usize = 1_300;

/// The bounds for the number of seeds in the scenario of a failure.
const SEEDS: (usize, usize) = (10, 100);

/// A failure of the suite.
#[derive(Debug, Clone, PartialEq)]
pub struct SuiteFailure {
    /// The scenario that plays it, which has its name.
    pub scenario: Scenario,
    /// What the manifest asks of its cluster then.
    pub demand: FailureDemand,
    /// The scenario as a person would write it, without defaults.
    document: Map<String, Value>,
}

impl SuiteFailure {
    /// The scenario as YAML, for a file that a person changes. Ends with a line break.
    #[must_use]
    pub fn text(&self) -> String {
        document_text(&self.document)
    }
}

/// What a manifest asks of its cluster in a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FailureDemand {
    /// Users have to be served again while the failure lasts. The others are played to show what they
    /// do: only the return has to succeed.
    pub asked: bool,
    /// In this time.
    pub within: Span,
}

/// The cluster in which runs begin. In its manifest, the minimum of each autoscaled pool is its size then.
fn settled_topology(manifest: &Arc<Manifest>) -> Result<Topology, MeshFull> {
    let inputs = settled_inputs(manifest);
    let mut settled = Manifest::clone(manifest);
    for pool in &mut settled.spec.node_pools {
        if let Some((bounds, size)) = pool.autoscale.as_mut().zip(inputs.sizes.get(&pool.name)) {
            bounds.min = *size;
        }
    }
    Topology::resolve(&Arc::new(settled), &inputs)
}

/// The suite of a valid manifest, which the scenarios name by `path`. Empty without Kubernetes: nothing
/// serves users then.
///
/// # Errors
/// If the mesh has fewer addresses than there are nodes.
pub fn suite(manifest: &Arc<Manifest>, path: &str) -> Result<Vec<SuiteFailure>, MeshFull> {
    if manifest.spec.kubernetes.is_none() {
        return Ok(Vec::new());
    }
    let topology = settled_topology(manifest)?;
    let manifest = &topology.manifest;
    let objectives = Objectives::of(&manifest.spec.resilience);
    let all_domains = failure_domains(&topology);
    let failures = [
        domains::failures(&topology, &all_domains, &objectives),
        pairs::failures(&topology, &all_domains),
        partitions::failures(&all_domains),
        leader::failures(&topology),
        providers::failures(manifest),
        operations::failures(&topology),
        storage::failures(&topology),
        replacements::failures(&manifest.spec),
    ]
    .concat();
    let seeds = (RUNS / failures.len().max(1)).clamp(SEEDS.0, SEEDS.1);
    let mut parts = ScenarioParts {
        manifest: path,
        cluster: &manifest.spec,
        clients: clients::clients_with_load(manifest),
        objectives,
        seeds,
        repair: scenario::REPAIR + storage::catching_up(&manifest.spec),
    };
    let mut all: Vec<_> = failures.iter().map(|it| parts.scenario_of(it)).collect();
    // The clients of resolvers that ignore the TTL keep using a load balancer that still accepts connections.
    // Their sporadic failures would make the verdict of a partial failure depend on the seed.
    for clients in &mut parts.clients {
        clients["strictTtl"] = true.into();
    }
    let partial = partial_failures::failures(&all_domains, &manifest.spec.resilience);
    all.extend(partial.iter().map(|it| parts.scenario_of(it)));
    Ok(all)
}
