//! The standard suite: the failures that every cluster encounters, as scenarios derived from its manifest.
//!
//! The suite is a pure function of the manifest: clients come from its workloads and entry points, and `resilience`
//! limits the impact on them. A user could have written each scenario. Only the number of seeds depends on the results
//! of earlier runs.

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

/// The default number of runs of a whole suite, if each failure needs all its seeds.
const RUN_BUDGET: usize = 1_300;

/// The minimum and maximum number of seeds per failure.
const SEED_RANGE: (usize, usize) = (10, 100);

/// A failure of the suite.
#[derive(Debug, Clone, PartialEq)]
pub struct SuiteFailure {
    /// The scenario that simulates the failure, and has the same name.
    pub scenario: Scenario,
    /// What the manifest requires of the cluster during the failure.
    pub demand: FailureDemand,
    /// The scenario as a person would write it, without defaults.
    document: Map<String, Value>,
}

impl SuiteFailure {
    /// Renders the scenario as editable YAML, with a trailing newline.
    #[must_use]
    pub fn text(&self) -> String {
        document_text(&self.document)
    }
}

/// What a manifest requires of its cluster during a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FailureDemand {
    /// Whether users must be served again while the failure lasts. If false, the failure is simulated only to show its
    /// impact, and only the recovery after it must succeed.
    pub must_survive: bool,
    /// The time within which users must be served again.
    pub within: Span,
}

/// Returns the topology at the start of a run. Its manifest has each autoscaled pool's initial size as the minimum.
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

/// Returns the suite of a valid manifest, which the scenarios refer to as `path`. The suite is empty without
/// Kubernetes, because nothing serves users then.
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
    let seeds = (RUN_BUDGET / failures.len().max(1)).clamp(SEED_RANGE.0, SEED_RANGE.1);
    let mut parts = ScenarioParts {
        manifest_path: path,
        cluster: &manifest.spec,
        clients: clients::clients_with_load(manifest),
        objectives,
        seeds,
        repair_limit: scenario::REPAIR_LIMIT + storage::catch_up_time(&manifest.spec),
    };
    let mut all: Vec<_> = failures.iter().map(|it| parts.scenario_of(it)).collect();
    // The clients of resolvers that ignore the TTL keep using a load balancer that still accepts connections. Their
    // sporadic failures would make the verdict of a partial failure depend on the seed, so all resolvers respect the
    // TTL in these scenarios.
    for clients in &mut parts.clients {
        clients["strictTtl"] = true.into();
    }
    let partial = partial_failures::failures(&all_domains, &manifest.spec.resilience);
    all.extend(partial.iter().map(|it| parts.scenario_of(it)));
    Ok(all)
}
