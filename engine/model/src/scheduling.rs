//! Translates a manifest into the scheduler's terms: a workload to a pod template, and a pool's machine to a node.
//!
//! Validation, reports, the simulated world and the objects for real clusters all use this translation. This module
//! does not decide where pods are placed.

mod allocatable;
mod builtin_pods;
mod movable;
mod nodes;
mod pods;
mod taints;

#[cfg(test)]
mod tests;

pub use crate::location_labels::{
    EVICTION_ZONE, NAME, PROVIDER, WORKER, spread_key, storage_key, with_storage_labels,
};
pub use allocatable::allocatable;
pub use allocatable::ephemeral_storage;
pub use movable::{
    PodFacts, STORAGE_NAMESPACES, StoragePod, is_disposable_volume, is_node_bound, is_safe_to_evict,
};
pub use nodes::pool_size;
pub use nodes::{NodeSite, pool_node, topology_node};
pub use pods::{EVENLY, LOWEST_PRIORITY_TO_GROW, TAINTS_POLICY, has_minor, pod_template, spreads};
pub use taints::placement_taints;
pub use taints::{drained_for, evicting_taints, has_evicting_taints};
