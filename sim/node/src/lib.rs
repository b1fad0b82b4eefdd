//! A simulated node: its files, kubeadm, the kubelet with its static pods, and the proxy to the API servers. It carries
//! out the steps of `quorate-node`, as ssh does on a real machine.
//!
//! Processes read their files when they start, so a missing restart shows. Must not know any procedure, nor what etcd
//! and the API server do: it asks its [`NodeEnv`].

mod api;
mod env;
mod job;
mod kubeadm;
mod node;
mod pki;
mod procedure;
mod processes;
mod report;
mod steps;

pub use api::{ClusterObjects, ConfigMap};
pub use env::{Membership, NodeEffect, NodeEnv, PodEnd};
pub use node::SimNode;
pub use pki::authorities_pem;
pub use procedure::{Progress, Request, Response, SimProcedure, Work};
pub use report::NodeTrust;
