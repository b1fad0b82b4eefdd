//! Connects unit tests to the machines and servers of `quorate-fake-cluster`.

use crate::ClusterAccess;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_fake_cluster::{
    FakeApi, FakeMachines, FakeRunner, machine_adapter, manifest, serve_control_plane,
};
use quorate_manifest::manifest::Manifest;
use std::sync::Arc;

/// Access to the cluster on these machines.
pub(crate) fn access(lab: &Arc<FakeMachines>) -> ClusterAccess<FakeRunner> {
    ClusterAccess::new(machine_adapter(lab), manifest())
}

/// An API server that also answers as the etcd member of control plane 1, and access through it.
pub(crate) async fn serve_api(manifest: Manifest) -> (FakeApi, ClusterAccess<FakeRunner>) {
    let (api, hosts) = serve_control_plane().await;
    (api, ClusterAccess::new(hosts, Arc::new(manifest)))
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
