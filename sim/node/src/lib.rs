//! A simulated node: its files, kubeadm, the kubelet with its static pods, and the proxy to the API servers. It carries
//! out the steps of `quorate-node`, as ssh does on a real machine.
//!
//! Processes read their files when they start, so a missing restart shows. Must not know any procedure, nor what etcd
//! and the API server do: it asks its [`NodeEnv`].

mod config_maps;
mod env;
mod node;
mod procedure;

pub use config_maps::{ClusterObjects, StoredConfigMap};
pub use env::{NodeEffect, NodeEnv, NodeMembership, PodEnd};
pub use node::{NodeTrust, PendingChange, SimNode, authorities_pem};
pub use procedure::{ProcedureProgress, Request, Response, SimProcedure, Work};
