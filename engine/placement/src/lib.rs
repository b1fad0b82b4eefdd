//! The scheduler: places pods on nodes by the filters, scores and preemption of kube-scheduler's
//! default profile.
//!
//! [`Node`] and [`PodTemplate`] are plain values. A [`Cluster`] has the nodes and the pods that are bound to them. A
//! seed breaks ties between equally good nodes. This crate does not know time, controllers, or what makes a node fail.

mod cluster;
pub mod label;
mod node;
mod pod;
mod reason;
mod resources;
mod selector;
mod taint;

#[cfg(test)]
mod tests;

pub use cluster::{
    BoundPod, Cluster, NodeId, NodeState, Pod, Preemption, Protection, ScheduledPods, TemplateId,
};
pub use node::Node;
pub use pod::{
    HostPort, InclusionPolicy, Namespaces, PodAffinity, PodAffinityTerm, PodTemplate, Protocol,
    SpreadConstraint, Weighted, WhenUnsatisfiable,
};
pub use reason::{Reason, Unschedulable};
pub use resources::ResourceList;
pub use selector::{LabelSelector, Labels, NodeSelector, NodeSelectorTerm, Operator, Requirement};
pub use taint::{Taint, TaintEffect, Toleration};
