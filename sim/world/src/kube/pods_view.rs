//! Nodes and pods as the API shows them to an autoscaler.

use super::SimKube;
use super::pod::PodState;
use crate::ids::EndpointId;
use quorate_engine::resource::ResourceId;
use quorate_engine::seam::{NodePods, PodGroup, PodsView};
use std::collections::BTreeMap;
use std::sync::Arc;

impl SimKube {
    /// All nodes with their pods. `id_of` names the machine with a number.
    pub fn pods_view(&self, id_of: impl Fn(EndpointId) -> Option<ResourceId>) -> PodsView {
        let mut on_node = BTreeMap::<_, Vec<&PodState>>::new();
        for pod in self.pods.values() {
            match pod.node.or_else(|| self.kept_for(pod)) {
                None if !pod.noted_unschedulable => {}
                node => on_node.entry(node).or_default().push(pod),
            }
        }
        let mut groups = |node| self.groups(&on_node.remove(&node).unwrap_or_default());
        let pending = groups(None);
        let nodes = self.node_numbers().into_iter().filter_map(|machine| {
            let state = self.node(machine)?;
            let mut node = Arc::clone(self.scheduler.node(state.id));
            if node.unschedulable != state.cordoned {
                Arc::make_mut(&mut node).unschedulable = state.cordoned;
            }
            Some(NodePods {
                machine: id_of(machine),
                node,
                ready: state.ready,
                stays: false,
                pods: groups(Some(machine)),
            })
        });
        PodsView {
            templates: self.scheduler.templates().cloned().collect(),
            nodes: nodes.collect(),
            pending,
            // Nodes have set the part of DaemonSets aside.
            daemons: Vec::new(),
        }
    }

    /// The node on which the victims of a pod are still ending.
    fn kept_for(&self, pod: &PodState) -> Option<EndpointId> {
        let node = self.node(pod.nominated?).filter(|node| node.ready)?;
        let ends = node.pods.iter().any(|id| self.pods[id].terminating);
        pod.nominated.filter(|_| ends)
    }

    fn groups(&self, pods: &[&PodState]) -> Vec<PodGroup> {
        let mut counts = BTreeMap::new();
        for pod in pods {
            let key = (pod.workload, pod.template, pod.terminating);
            *counts.entry(key).or_default() += 1;
        }
        let groups = counts.into_iter();
        let groups = groups.map(|((workload, template, terminating), count)| PodGroup {
            workload: self.workloads[usize::from(workload.0)].spec.name.clone(),
            template: template.0,
            count,
            terminating,
            ..PodGroup::default()
        });
        groups.collect()
    }
}
