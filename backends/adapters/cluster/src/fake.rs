//! Connects unit tests to the machines and servers of `quorate-fake-cluster`.

use crate::ClusterAccess;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_fake_cluster::{
    FakeApi, FakeMachines, FakeRunner, TestEtcd, control_plane, credentials, machine_adapter,
    manifest, serve_control_plane,
};
use quorate_manifest::manifest::Manifest;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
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
    let (lab, api) = machines_with_etcd(&etcd, 1).await;
    (etcd, api, access(&Arc::new(lab)))
}

/// This many control plane nodes, whose tunnels lead to their own members of `etcd` and to one fake API server.
pub(crate) async fn machines_with_etcd(etcd: &TestEtcd, count: u32) -> (FakeMachines, FakeApi) {
    let api = FakeApi::serve(&etcd.pki).await;
    let mut lab = FakeMachines::default();
    for number in 1..=count {
        let machine = control_plane(number);
        let member = SocketAddr::from((etcd.address(number), 2379));
        for (port, server) in [(2379, member), (6443, api.address)] {
            let local = SocketAddrV4::new(Ipv4Addr::LOCALHOST, port);
            lab.routes.insert((machine.clone(), local), server);
        }
        lab.credentials.insert(machine, credentials(&etcd.pki));
    }
    (lab, api)
}

/// The public address of control plane node 1.
pub(crate) fn addresses() -> Vec<(ResourceId, Ipv4Addr)> {
    vec![(control_plane(1), Ipv4Addr::new(192, 0, 2, 1))]
}

/// Asserts that an error has this class, and that its message contains `part`.
#[track_caller]
pub(crate) fn assert_error(error: &ApiError, class: ErrorClass, part: &str) {
    assert_eq!(error.class, class, "{error}");
    assert_contains(&error.detail, part);
}

#[track_caller]
pub(crate) fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "`{part}` is not in `{text}`");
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
