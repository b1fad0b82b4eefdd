//! Candidate sizes for existing hosts. Their number is fixed, so the search finds the smallest size that suffices.

use quorate_impact::NodeGroup;
use quorate_manifest::manifest::{NodePool, Resources};
use quorate_manifest::units::{Bytes, Cpu};

/// The smallest host that is considered.
pub const SMALLEST_HOST: Resources = Resources {
    cpu: Cpu(2_000),
    memory: Bytes(4 << 30),
};

/// A nominal price per CPU or per 4 GiB. The hosts are already paid for; this only makes the search prefer small ones.
const NOMINAL_EUROS: f64 = 0.01;

/// Returns a price and a pool for each size. Quorate knows of no labels or GPUs on existing hosts.
pub(super) fn sizes(template: &NodePool, group: &NodeGroup) -> Vec<(f64, NodePool)> {
    if group.has_gpus || !group.labels.is_empty() {
        return Vec::new();
    }
    let cpus = [2u64, 4, 8, 16, 32, 64, 128].into_iter();
    let sizes = cpus.flat_map(|cpus| [2, 4, 8].map(|gib_per_cpu| (cpus, cpus * gib_per_cpu)));
    let pools = sizes.map(|(cpus, gib)| {
        let pool = NodePool {
            capacity: Some(Resources {
                cpu: Cpu(cpus * 1_000),
                memory: Bytes(gib << 30),
            }),
            ..template.clone()
        };
        ((cpus + gib / 4) as f64 * NOMINAL_EUROS, pool)
    });
    pools.collect()
}
