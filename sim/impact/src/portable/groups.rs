//! Derives the kind of node that a workload needs from its scheduling rules and from the nodes that run it now.

use super::selectors::{current_key, is_control_plane_key, is_user_defined};
use super::workload::MovingWorkload;
use quorate_kubernetes::{Node, Objects};
use quorate_manifest::manifest::Resources;
use quorate_placement::{Labels, Operator, PodTemplate, Requirement, ResourceList, Taint, label};
use std::collections::BTreeSet;

/// The resource name of NVIDIA's GPUs.
pub const GPU: &str = "nvidia.com/gpu";

/// The label of the nodes that store databases.
pub const DATABASE_ROLE: &str = "node-role.kubernetes.io/database";

/// Nodes that are interchangeable for their workloads.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeGroup {
    /// Whether the nodes have ARM processors.
    pub is_arm: bool,
    /// Whether the nodes have GPUs.
    pub has_gpus: bool,
    /// The user's own labels that workloads select.
    pub labels: Labels,
    /// The user's own taints.
    pub taints: Vec<Taint>,
}

impl NodeGroup {
    /// The value of the label `kubernetes.io/arch`.
    #[must_use]
    pub fn architecture(&self) -> &'static str {
        if self.is_arm { "arm64" } else { "amd64" }
    }
}

pub(super) struct OldNodes<'a> {
    objects: &'a Objects,
    /// The keys of the user's own labels that any workload selects.
    selected_keys: BTreeSet<String>,
    is_all_arm: bool,
    /// Whether the new cluster needs both architectures.
    is_mixed: bool,
}

fn is_arm(labels: &Labels) -> bool {
    labels.get(label::ARCH).is_some_and(|it| it == "arm64")
}

/// The CPU and memory of all nodes that run workloads.
pub(super) fn worker_capacity(objects: &Objects) -> Resources {
    let mut total = Resources::default();
    for node in objects.nodes.values() {
        let mut taints = node.placement.taints.iter();
        if !taints.any(|it| is_control_plane_key(&it.key)) {
            let capacity = |resource| node.capacity.get(resource);
            total.cpu.0 = total.cpu.0.saturating_add(capacity(ResourceList::CPU));
            total.memory.0 = total
                .memory
                .0
                .saturating_add(capacity(ResourceList::MEMORY));
        }
    }
    total
}

/// Labels that satisfy a pod's node selector and one term of its node affinity, taken from `node` if possible.
fn required_labels(pod: &PodTemplate, node: Option<&Node>) -> Labels {
    let node = node.map(|it| &it.placement);
    let terms = || {
        pod.node_affinity
            .iter()
            .flat_map(|it| &it.node_selector_terms)
    };
    let matching = terms().find(|term| node.is_some_and(|it| term.matches(&it.name, &it.labels)));
    let rules = matching
        .or(terms().next())
        .into_iter()
        .flat_map(|it| &it.match_expressions);
    let rules = rules.filter(|it| !matches!(it.operator, Operator::NotIn | Operator::DoesNotExist));
    let labels = rules.map(|Requirement { key, values, .. }| {
        let value = node.and_then(|it| it.labels.get(key)).or(values.first());
        (key.clone(), value.cloned().unwrap_or_default())
    });
    let labels = labels.chain(pod.node_selector.clone());
    labels
        .map(|(key, value)| (current_key(&key).to_owned(), value))
        .collect()
}

impl<'a> OldNodes<'a> {
    pub(super) fn of(objects: &'a Objects, workloads: &[MovingWorkload<'_>]) -> Self {
        let keys = workloads
            .iter()
            .flat_map(|it| required_labels(&it.declared_spec().template, None).into_keys());
        let mut nodes = Self {
            objects,
            selected_keys: keys.filter(|it| is_user_defined(it)).collect(),
            is_all_arm: !objects.nodes.is_empty()
                && objects
                    .nodes
                    .values()
                    .all(|it| is_arm(&it.placement.labels)),
            is_mixed: false,
        };
        let mut placed = workloads.iter().filter(|it| it.new_kind() != "DaemonSet");
        nodes.is_mixed = placed.any(|it| nodes.group_of(it).is_arm != nodes.is_all_arm);
        nodes
    }

    pub(super) fn default_group(&self) -> NodeGroup {
        NodeGroup {
            is_arm: self.is_all_arm,
            ..NodeGroup::default()
        }
    }

    /// Whether to pin a workload to its current architecture. A dump does not show which architectures the images
    /// support.
    pub(super) fn needs_architecture(&self, workload: &MovingWorkload<'_>) -> bool {
        self.is_mixed
            && !required_labels(&workload.declared_spec().template, None).contains_key(label::ARCH)
    }

    pub(super) fn group_of(&self, workload: &MovingWorkload<'_>) -> NodeGroup {
        let nodes = workload
            .pods
            .iter()
            .filter_map(|(_, pod)| self.objects.nodes.get(pod.node.as_ref()?));
        let node = nodes.min_by_key(|it| is_arm(&it.placement.labels));
        let pod = &workload.declared_spec().template;
        let required = required_labels(pod, node);
        let needs_user_label = required.keys().any(|it| is_user_defined(it));
        let mut labels = node
            .map(|it| it.placement.labels.clone())
            .unwrap_or_default();
        labels.extend(required.clone());
        let mut group = NodeGroup {
            is_arm: is_arm(&labels) || (self.is_all_arm && !labels.contains_key(label::ARCH)),
            has_gpus: workload.spec.template.requests.get(GPU) > 0,
            ..NodeGroup::default()
        };
        if needs_user_label {
            labels.retain(|key, _| {
                is_user_defined(key)
                    && (self.selected_keys.contains(key) || required.contains_key(key))
            });
            group.labels = labels;
        }
        // The pods of the storage system tolerate no taints, so volumes cannot be mounted on tainted nodes.
        if (needs_user_label || group.has_gpus) && !workload.has_claims() {
            let taints = node.into_iter().flat_map(|it| &it.placement.taints);
            group.taints = taints
                .filter(|it| is_user_defined(&it.key) && it.is_tolerated(&pod.tolerations))
                .cloned()
                .collect();
        }
        group
    }
}
