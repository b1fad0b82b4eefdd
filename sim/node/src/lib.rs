//! A simulated node: its files, kubeadm, the kubelet with its static pods, and the proxy to the API servers. It
//! executes the steps of `quorate-node`, as SSH does on a real machine.
//!
//! Simulated processes read their files only when they start, so tests detect a procedure that omits a restart. This
//! crate does not know the steps of any procedure, or how etcd and the API server behave: it queries its [`NodeEnv`].

mod config_maps;
mod env;
mod node;
mod procedure;

pub use config_maps::{ClusterObjects, StoredConfigMap};
pub use env::{NodeEffect, NodeEnv, NodeMembership, PodEnd};
pub use node::{NodeTrust, PendingChange, SimNode, cas_pem};
pub use procedure::{ProcedureProgress, Request, Response, SimProcedure, Work};
