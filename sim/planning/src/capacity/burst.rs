//! The capacity that autoscaled pools add at their maximum size, and how soon it is available.

use super::Growth;
use super::growth::growth;
use super::headroom::more_pods;
use crate::design::{Design, LostParts};
use crate::placement::{PodPlacement, SchedulerInput, at_maximum};
use quorate_manifest::manifest::Role;
use quorate_model::call::Verb;
use quorate_model::resource::Kind;
use quorate_model::scheduling::allocatable;
use quorate_model::topology::MeshFull;
use quorate_placement::ResourceList;
use quorate_reconcile::plan::expected_duration;
use quorate_world::cloud::{profile, uses_containers};
use quorate_world::kube::KubeSettings;
use schemars::JsonSchema;
use serde::Serialize;

/// All autoscaled pools at their maximum size.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct Burst {
    /// The autoscaled worker pools.
    pub pools: Vec<BurstPool>,
    /// How many more pods of each workload fit then.
    pub more: Vec<u64>,
    /// Pods without a node even then.
    pub pending: usize,
    /// How far the load can grow with these pool sizes.
    pub growth: Vec<Growth>,
}

/// An autoscaled pool.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Growing")]
pub struct BurstPool {
    /// Its name.
    pub pool: String,
    /// Its provider's name.
    pub provider: String,
    /// Nodes that it can add.
    pub nodes: u32,
    /// Their allocatable CPU, in thousandths of a core.
    pub cpu_milli: u64,
    /// Their allocatable memory, in bytes.
    pub memory_bytes: u64,
    /// From the decision until a node is Ready, in seconds: the median.
    pub median_s: f64,
    /// The 90th percentile.
    pub p90_s: f64,
}

/// The 90th percentile of the standard normal distribution.
const Z90: f64 = 1.281_551_565_5;

pub(super) fn burst(design: &Design) -> Result<Option<Burst>, MeshFull> {
    let pools: Vec<BurstPool> = pools(design);
    if pools.is_empty() {
        return Ok(None);
    }
    let largest = at_maximum(design)?;
    let placed = PodPlacement::scheduled_without_volumes(
        SchedulerInput::of(&largest),
        &LostParts::default(),
    );
    Ok(Some(Burst {
        pools,
        more: (0..placed.pods.len())
            .map(|at| more_pods(placed.free_capacity(), at))
            .collect(),
        pending: placed.pending(),
        growth: growth(&largest),
    }))
}

/// The autoscaled worker pools that can still add nodes.
fn pools(design: &Design) -> Vec<BurstPool> {
    let mut found = Vec::new();
    for (at, pool) in design.manifest.spec.node_pools.iter().enumerate() {
        let mut providers = design.manifest.spec.providers.iter();
        let provider = providers.find(|provider| provider.name == pool.provider);
        let (Some(bounds), Some(provider)) = (pool.autoscale, provider) else {
            continue;
        };
        let nodes = bounds.max.saturating_sub(design.pool_size(at));
        if nodes == 0 || !pool.roles.contains(&Role::Worker) {
            continue;
        }
        let existing = design.nodes().iter().find(|node| node.pool == at);
        let by_type = || {
            let name = pool.machine_type.as_deref()?;
            quorate_model::catalog::machine(provider.kind, name)
        };
        let machine = existing.and_then(|node| node.capacity).or(pool.capacity);
        let per_node = allocatable(&design.manifest, machine.or_else(by_type));
        // One machine's steps run in sequence, and machines are created in parallel. Host preparation includes booting.
        let steps = [
            (Verb::Create, Kind::Machine),
            (Verb::Create, Kind::Host),
            (Verb::Create, Kind::Peer),
            (Verb::Create, Kind::Links),
            (Verb::Create, Kind::ApiProxy),
            (Verb::Create, Kind::Worker),
        ];
        let steps = steps.map(|(verb, kind)| expected_duration(verb, kind).as_ms() as f64 / 1e3);
        let join_secs = KubeSettings::of_minor(0).join.as_ms() as f64 / 1e3;
        let setup_secs = steps.iter().sum::<f64>() + join_secs;
        let build = profile(provider.kind, uses_containers(provider)).build;
        let median = build.median_ms as f64 / 1e3;
        found.push(BurstPool {
            pool: pool.name.clone(),
            provider: pool.provider.clone(),
            nodes,
            cpu_milli: per_node.get(ResourceList::CPU) * u64::from(nodes),
            memory_bytes: per_node.get(ResourceList::MEMORY) * u64::from(nodes),
            median_s: median + setup_secs,
            p90_s: median * libm::exp(Z90 * build.sigma) + setup_secs,
        });
    }
    found
}
