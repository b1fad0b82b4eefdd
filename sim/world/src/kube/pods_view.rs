//! Nodes and pods as the API shows them to the engine.

use super::pod::PodState;
use super::{SimKube, VolumeClass};
use crate::ids::EndpointId;
use quorate_model::call::{NodePods, PodGroup, PodsView};
use quorate_model::resource::ResourceId;
use quorate_model::scheduling::PodFacts;
use quorate_placement::{Labels, NodeSelector, PodTemplate, label};
use std::collections::BTreeMap;
use std::sync::Arc;

impl SimKube {
    /// All nodes with their pods. `id_of` returns a machine's resource ID.
    pub fn pods_view(&self, id_of: impl Fn(EndpointId) -> Option<ResourceId>) -> PodsView {
        let mut by_node = BTreeMap::<_, Vec<&PodState>>::new();
        for pod in self.pods.values() {
            match pod.node.or_else(|| self.reserved_node(pod)) {
                None if !pod.is_unschedulable => {}
                node => by_node.entry(node).or_default().push(pod),
            }
        }
        let mut templates = self.scheduler.templates().cloned().collect();
        let mut take_groups =
            |node| self.groups(&by_node.remove(&node).unwrap_or_default(), &mut templates);
        let pending = take_groups(None);
        let nodes = self.node_machines().into_iter().filter_map(|machine| {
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
                pods: take_groups(Some(machine)),
            })
        });
        PodsView {
            nodes: nodes.collect(),
            templates,
            pending,
            // No DaemonSets are listed, because the nodes already account for their resources.
            daemons: Vec::new(),
        }
    }

    /// The pod's nominated node, while its preemption victims there are still terminating.
    fn reserved_node(&self, pod: &PodState) -> Option<EndpointId> {
        let node = self.node(pod.nominated?).filter(|node| node.ready)?;
        let has_terminating = node.pods.iter().any(|id| self.pods[id].terminating);
        pod.nominated.filter(|_| has_terminating)
    }

    /// Groups identical pods. For pods that a local volume ties to their node, appends a new template to `templates`.
    fn groups(&self, pods: &[&PodState], templates: &mut Vec<Arc<PodTemplate>>) -> Vec<PodGroup> {
        let mut counts = BTreeMap::new();
        for pod in pods {
            let key = (pod.workload, pod.template, pod.terminating, pod.node);
            *counts.entry(key).or_default() += 1;
        }
        let groups = counts.into_iter();
        let groups = groups.map(|((workload, template, terminating, node), count)| {
            let spec = &self.workloads[usize::from(workload.0)].spec;
            let is_local = spec.has_volume && spec.volumes == VolumeClass::Local;
            let (mut index, template) = (template.0, self.scheduler.template(template));
            if let Some(node) = node.filter(|_| is_local).and_then(|it| self.node(it)) {
                let host = self.scheduler.node(node.id).labels.get(label::HOSTNAME);
                let on_host = host.map(|name| NodeSelector::label(label::HOSTNAME, name));
                index = templates.len();
                templates.push(Arc::new(PodTemplate {
                    volume_affinity: Vec::from_iter(on_host),
                    ..template.clone()
                }));
            }
            let facts = PodFacts {
                template,
                has_controller: true,
                annotations: &Labels::new(),
                node_volumes: &[],
            };
            PodGroup {
                workload: spec.name.clone(),
                template: index,
                count,
                terminating,
                has_claims: spec.has_volume,
                stays: facts.reason_not_to_evict(),
                unknown_rule: None,
            }
        });
        groups.collect()
    }
}
