//! Labels, annotations and taints of Kubernetes nodes.

use crate::kubelet::location_label;
use crate::resource::NodeMetadata;
use crate::topology::{Node, Topology};
use quorate_manifest::manifest::{NodePool, Role, Taint, TaintEffect};

/// The taint that kubeadm sets on control plane nodes.
const CONTROL_PLANE_TAINT: &str = "node-role.kubernetes.io/control-plane";
const NVIDIA_GPU: &str = "nvidia.com/gpu";

pub(super) fn node_metadata(topology: &Topology, node: &Node) -> NodeMetadata {
    let topology_labels = [
        ("topology.kubernetes.io/region", &node.region),
        ("topology.kubernetes.io/zone", &node.zone),
    ];
    let topology_labels = topology_labels.map(|(key, value)| (key.to_owned(), value.clone()));
    pool_node_metadata(
        &topology.manifest.spec.node_pools[node.pool],
        topology_labels,
    )
}

/// Returns the metadata of a pool's node, with that node's region and zone labels added. Control plane nodes that are
/// not workers get kubeadm's taint.
pub fn pool_node_metadata(
    pool: &NodePool,
    location: impl IntoIterator<Item = (String, String)>,
) -> NodeMetadata {
    let mut node_labels = pool.labels.clone();
    node_labels.extend(
        location
            .into_iter()
            .map(|(key, value)| (key, location_label(&value))),
    );
    node_labels.insert("quorate.dev/provider".to_owned(), pool.provider.clone());
    node_labels.insert("quorate.dev/pool".to_owned(), pool.name.clone());
    if pool.extended_resources.get(NVIDIA_GPU) > Some(&0) {
        // The chart of NVIDIA's device plugin schedules the plugin only on nodes with such a label.
        node_labels
            .entry(format!("{NVIDIA_GPU}.present"))
            .or_insert_with(|| "true".to_owned());
    }
    let mut taints = pool.taints.clone();
    let is_worker = pool.roles.contains(&Role::Worker);
    if !is_worker && !taints.iter().any(|taint| taint.key == CONTROL_PLANE_TAINT) {
        taints.push(Taint {
            key: CONTROL_PLANE_TAINT.to_owned(),
            value: String::new(),
            effect: TaintEffect::NoSchedule,
        });
    }
    NodeMetadata {
        labels: node_labels.into_iter().collect(),
        annotations: pool.annotations.clone().into_iter().collect(),
        taints,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn availability_domain_is_a_valid_label_value() {
        let zone = |value: &str| ("zone".to_owned(), value.to_owned());
        let metadata = pool_node_metadata(&NodePool::default(), [zone("abCD:EU-AD-1")]);
        assert!(metadata.labels.contains(&zone("abCD-EU-AD-1")));
    }

    #[test]
    fn nodes_with_gpus_have_the_label_for_the_device_plugin() {
        for (gpus, labelled) in [(0, false), (1, true)] {
            let pool = NodePool {
                extended_resources: [(NVIDIA_GPU.to_owned(), gpus)].into(),
                ..NodePool::default()
            };
            let label = ("nvidia.com/gpu.present".to_owned(), "true".to_owned());
            assert_eq!(
                pool_node_metadata(&pool, []).labels.contains(&label),
                labelled
            );
        }
    }
}
