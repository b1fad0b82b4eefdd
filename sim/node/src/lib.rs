//! A simulated node: its files, kubeadm, the kubelet with its static pods, and the proxy to the API servers. It
//! executes the steps of `quorate-node`, as SSH does on a real machine.
//!
//! Processes read their files when they start, so a missing restart is detected. Must not know any procedure, or how
//! etcd and the API server behave: it queries its [`NodeEnv`].

mod config_maps;
mod env;
mod node;
mod procedure;

pub use config_maps::{ClusterObjects, StoredConfigMap};
pub use env::{NodeEffect, NodeEnv, NodeMembership, PodEnd};
pub use node::{NodeTrust, PendingChange, SimNode, cas_pem};
pub use procedure::{ProcedureProgress, Request, Response, SimProcedure, Work};
