//! Clusters with fewer etcd heartbeats, for tests in which only the orchestrator and providers matter. Heartbeats are
//! nine of ten events in an idle cluster.

use quorate_manifest::manifest::Manifest;

/// The same cluster with a third of the heartbeats; elections take three times as long.
pub(crate) fn with_few_heartbeats(mut manifest: Manifest) -> Manifest {
    let kubernetes = manifest.spec.kubernetes.as_mut();
    let etcd = &mut kubernetes.expect("it has Kubernetes").etcd;
    etcd.heartbeat = Some("300ms".parse().expect("a time"));
    manifest
}
