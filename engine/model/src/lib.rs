//! The model of a cluster: resources, calls, observations, topology and failure domains.
//!
//! Adapters depend on this crate. It does not know how a change is planned or executed.

pub mod call;
pub mod catalog;
pub mod cluster_dns;
pub mod dns_checks;
pub mod domains;
pub mod drift;
pub mod etcd_version;
pub mod fixed_settings;
pub mod graph;
pub mod host_settings;
pub mod jump_nodes;
pub mod kubelet;
pub mod locality;
mod location_labels;
pub mod mesh;
pub mod observation;
pub mod random;
pub mod resource;
pub mod scheduling;
pub mod storage;
pub mod timing;
pub mod topology;
pub mod traffic;
