//! Connects unit tests to the machines and servers of `quorate-fake-cluster`.

use crate::ClusterAccess;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_fake_cluster::{
    FakeApi, FakeMachines, FakeRunner, TestEtcd, control_plane, credentials, machine_adapter,
    manifest, serve_control_plane,
};
use quorate_manifest::manifest::Manifest;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::sync::Arc;

/// Access to the cluster on these machines.
pub(crate) fn access(lab: &Arc<FakeMachines>) -> ClusterAccess<FakeRunner> {
    ClusterAccess::new(machine_adapter(lab), manifest())
}

/// An API server that also responds as the etcd member of control plane node 1, and access through it.
pub(crate) async fn serve_api(manifest: Manifest) -> (FakeApi, ClusterAccess<FakeRunner>) {
    let (api, hosts) = serve_control_plane().await;
    (api, ClusterAccess::new(hosts, Arc::new(manifest)))
}

/// Control plane 1 with real etcd and a fake API server, and access through it.
pub(crate) async fn serve_api_with_etcd() -> (TestEtcd, FakeApi, ClusterAccess<FakeRunner>) {
    let etcd = TestEtcd::start_cluster(1);
    let api = FakeApi::serve(&etcd.pki).await;
    let here = |port| SocketAddrV4::new(Ipv4Addr::LOCALHOST, port);
    let mut lab = FakeMachines::default();
    let member = SocketAddr::from((etcd.address(1), 2379));
    lab.routes.insert((control_plane(1), here(2379)), member);
    lab.routes
        .insert((control_plane(1), here(6443)), api.address);
    lab.credentials
        .insert(control_plane(1), credentials(&etcd.pki));
    (etcd, api, access(&Arc::new(lab)))
}

/// The output of the step that reads files, on a prepared machine with these paths and texts.
pub(crate) fn node_files(files: &[(String, String)]) -> String {
    let texts = files
        .iter()
        .map(|(path, text)| format!("text {path}\n{}\n", STANDARD.encode(text)));
    format!(
        "{}name {}\n\n0 ",
        texts.collect::<Vec<_>>().concat(),
        quorate_node::paths::OWNER
    )
}
