//! The assumed pods of a cluster that exists only as a manifest: those of its workloads, placed by the scheduler.

use super::Observation;
use crate::call::{NodePods, PodGroup, PodsView};
use crate::scheduling::{pod_template, topology_node};
use crate::topology::{Node, Topology};
use quorate_manifest::manifest::Role;
use quorate_placement::{Cluster, NodeSelector, Pod, PodTemplate, label};
use std::sync::Arc;

/// The maximum number of a workload's pods that are placed, because a manifest may request millions.
const MAX_PODS: u32 = 10_000;

impl Observation {
    /// Adds the pods of the manifest's workloads to an observation that [`Self::as_desired`] has made. Pods that
    /// fit on no node are left out.
    pub fn assume_pods(&mut self, topology: &Topology) {
        if let Some(Ok(cluster)) = &mut self.cluster {
            cluster.pods = Some(Box::new(assumed_pods(topology)));
        }
    }
}

fn assumed_pods(topology: &Topology) -> PodsView {
    let manifest = &*topology.manifest;
    let (mut cluster, mut view) = (Cluster::default(), PodsView::default());
    let is_node = |it: &&Node| it.has_role(Role::Worker) || it.has_role(Role::ControlPlane);
    for node in topology.nodes.iter().filter(is_node) {
        let id = cluster.add_node(topology_node(manifest, node));
        view.nodes.push(NodePods {
            machine: Some(node.id.clone()),
            node: Arc::clone(cluster.node(id)),
            ready: true,
            stays: false,
            pods: Vec::new(),
        });
    }
    for workload in &manifest.spec.workloads {
        let base = pod_template(manifest, workload);
        let (template, base_index) = (cluster.add_template(base.clone()), view.templates.len());
        view.templates.push(Arc::new(base.clone()));
        let is_local = manifest.spec.has_local_volumes(workload);
        for id in 0..workload.replicas.min(MAX_PODS) as usize {
            let pod = Pod { template, id };
            let Some(at) = cluster.best_node(pod, 0) else {
                break;
            };
            cluster.bind(pod, at);
            let node = &mut view.nodes[at.0];
            if is_local {
                let name = &node.node.labels[label::HOSTNAME];
                view.templates.push(Arc::new(PodTemplate {
                    volume_affinity: vec![NodeSelector::label(label::HOSTNAME, name)],
                    ..base.clone()
                }));
            }
            node.pods.push(PodGroup {
                workload: workload.name.clone(),
                template: if is_local {
                    view.templates.len() - 1
                } else {
                    base_index
                },
                count: 1,
                has_claims: workload.data.is_some(),
                ..PodGroup::default()
            });
        }
    }
    view
}
