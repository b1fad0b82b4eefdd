//! The simulated world: virtual time, and models of clouds, network, etcd, Kubernetes, storage and clients.
//!
//! This crate does not depend on scenarios, their expectations or reports.

pub mod cloud;
pub mod database;
pub mod etcd;
pub mod failover;
pub mod fault;
pub mod ids;
pub mod kernel;
pub mod kube;
pub mod net;
pub mod obstacle;
pub mod recording;
pub mod serving;
pub mod sometimes;
pub mod storage;
pub mod timeline;
pub mod traffic;
pub mod world;
