//! The number of pods that DaemonSets have on the nodes of a design.

use quorate_manifest::manifest::{Manifest, Role, Workload};
use quorate_model::scheduling::{pod_template, topology_node};
use quorate_model::topology::Topology;
use quorate_placement::Cluster;
use std::sync::Arc;

/// The topology's manifest, in which each DaemonSet has one replica for each node that it runs on.
pub(super) fn with_sized_daemon_sets(topology: &Topology) -> Arc<Manifest> {
    let mut manifest = Arc::clone(&topology.manifest);
    if !manifest.spec.workloads.iter().any(Workload::is_daemon_set) {
        return manifest;
    }
    let mut cluster = Cluster::default();
    for node in &topology.nodes {
        if node.has_role(Role::Worker) || node.has_role(Role::ControlPlane) {
            cluster.add_node(topology_node(&manifest, node));
        }
    }
    let workloads = Arc::make_mut(&mut manifest).spec.workloads.iter_mut();
    for workload in workloads.filter(|it| it.is_daemon_set()) {
        let template = cluster.add_template(pod_template(&topology.manifest, workload));
        let nodes = cluster
            .nodes()
            .filter(|it| cluster.is_eligible(template, *it));
        workload.replicas = nodes.count() as u32;
    }
    manifest
}
