//! The pods that Longhorn and Rook run on each of their nodes, as the API shows them.
//!
//! They have the labels, selectors and volumes of the real pods. They request no resources, because the simulated
//! storage uses no CPU.

use quorate_manifest::manifest::StorageEngine;
use quorate_model::call::{DataView, PodGroup, PodsView, VolumeSystem};
use quorate_model::scheduling::PodFacts;
use quorate_placement::{Labels, Node, PodTemplate, TaintEffect, label};
use std::collections::BTreeSet;
use std::sync::Arc;

/// One kind of storage pod.
#[derive(Clone, Copy)]
struct Component {
    namespace: &'static str,
    label: (&'static str, &'static str),
    /// The name of a `hostPath` volume.
    volume: &'static str,
}

const INSTANCE_MANAGER: Component = Component {
    namespace: "longhorn-system",
    label: ("longhorn.io/component", "instance-manager"),
    volume: "host",
};
const OSD: Component = Component {
    namespace: "rook-ceph",
    label: ("app", "rook-ceph-osd"),
    volume: "devices",
};
const MONITOR: Component = Component {
    namespace: "rook-ceph",
    label: ("app", "rook-ceph-mon"),
    volume: "ceph-daemon-data",
};

/// Adds the pods of the installed storage to the nodes that it uses.
pub(super) fn add_storage_pods(view: &mut PodsView, data: &DataView) {
    let on_each_node = match data.engine {
        Some(StorageEngine::Longhorn) => INSTANCE_MANAGER,
        Some(StorageEngine::RookCeph) => OSD,
        None => return,
    };
    let used: BTreeSet<_> = data.nodes.iter().map(|node| &node.machine).collect();
    let monitor_sets = data
        .volumes
        .iter()
        .filter(|it| it.system == VolumeSystem::CephMonitors);
    let monitors: Vec<_> = monitor_sets
        .flat_map(|it| &it.replicas)
        .map(|it| &it.machine)
        .collect();
    for entry in &mut view.nodes {
        // Storage pods tolerate no taints.
        let mut taints = entry.node.taints.iter();
        let is_untainted = taints.all(|taint| taint.effect == TaintEffect::PreferNoSchedule);
        let Some(machine) = entry
            .machine
            .as_ref()
            .filter(|it| is_untainted && used.contains(it))
        else {
            continue;
        };
        let monitor = monitors.contains(&machine).then_some(MONITOR);
        for component in [on_each_node].into_iter().chain(monitor) {
            let template = component.template(&entry.node);
            let facts = PodFacts {
                template: &template,
                has_controller: true,
                annotations: &Labels::new(),
                node_volumes: &[component.volume],
            };
            entry.pods.push(PodGroup {
                workload: format!("{}/{}", component.namespace, component.label.1),
                template: view.templates.len(),
                count: 1,
                stays: facts.reason_not_to_evict(),
                ..PodGroup::default()
            });
            view.templates.push(Arc::new(template));
        }
    }
}

impl Component {
    fn template(self, node: &Node) -> PodTemplate {
        let host = node.labels.get_key_value(label::HOSTNAME);
        PodTemplate {
            namespace: self.namespace.to_owned(),
            labels: [(self.label.0.to_owned(), self.label.1.to_owned())].into(),
            node_selector: host
                .map(|it| (it.0.clone(), it.1.clone()))
                .into_iter()
                .collect(),
            ..PodTemplate::default()
        }
    }
}
