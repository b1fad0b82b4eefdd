//! Nodes in the Kubernetes API: observe, label, drain and delete them; the cluster's network; and the
//! tokens of joins.

mod addons;
mod budgets;
mod delete_node;
mod drain;
mod error;
mod exec;
mod label;
mod network;
mod nodes;
mod pages;
mod pods;
mod reboot;
mod returns;
mod taints;
mod takes_pods;
mod tokens;

pub(crate) use addons::is_ready;
pub(crate) use drain::{DRAINED, is_terminating, pods_on};
pub(crate) use error::api_error;
pub(crate) use exec::{Container, exec};
pub(crate) use label::{CONTROL_PLANE, WORKER};
pub(crate) use nodes::{
    Scope, has_ended, is_control_plane, is_evictable, milli, node_ready, unschedulable,
};
pub(crate) use pages::{PAGE_OBJECTS, PAGE_TIMEOUT, Pages};

#[cfg(test)]
mod tests;
