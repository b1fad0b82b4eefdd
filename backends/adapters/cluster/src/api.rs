//! Observes, labels, drains and deletes nodes through the Kubernetes API. Also covers the cluster's network and join
//! tokens.

mod addons;
mod budgets;
mod delete_node;
mod drain;
mod error;
mod exec;
mod fast_failover;
mod identity;
mod label;
mod network;
mod node_state;
mod observe;
mod pages;
mod pod_losses;
mod pod_state;
mod pods;
mod policies;
mod rebalance;
mod reboot;
mod redundancy;
mod replicas;
mod resource_client;
mod serving_certificates;
mod taints;
mod takes_pods;
mod tokens;

pub(crate) use drain::{evict, try_eviction};
pub(crate) use error::{api_error, unless_missing, with_timeout};
pub(crate) use exec::{ExecTarget, exec};
pub(crate) use node_state::{
    CONTROL_PLANE, DRAINED, internal_addresses, is_control_plane, is_cordoned, is_schedulable,
    node_ready,
};
pub(crate) use observe::Scope;
pub(crate) use pages::{PAGE_OBJECTS, PAGE_TIMEOUT, PageMetadata, Pages, pods_on};
pub(crate) use pod_state::{is_evictable, is_finished, is_ready, is_terminating, milli, node_of};
pub(crate) use pods::to_json;
pub use replicas::WorkloadReplicas;
pub(crate) use replicas::workload_replicas;
pub(crate) use resource_client::ResourceClient;

#[cfg(test)]
mod tests;
