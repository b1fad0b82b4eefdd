//! A cluster for tests: machines without SSH, an API server that keeps objects in memory, and real etcd with TLS if
//! etcd is installed. This crate must not depend on the cluster adapter, whose unit tests use it.

mod api;
mod etcd;
pub mod large;
mod machines;
mod shop;

pub use api::{FakeApi, FakeObjects, FakeProgram, merge};
pub use etcd::{TestEtcd, TestPki};
pub use machines::{
    FakeMachines, FakeRunner, credentials, machine_adapter, serve_control_plane, serve_machines,
};
pub use shop::{call, control_plane, manifest};
