//! Checks whether the pods that new taints evict fit on the other nodes, once all nodes have their taints.

use quorate_model::call::{PodGroup, PodsView};
use quorate_model::observation::NewTaints;
use quorate_model::resource::ResourceId;
use quorate_model::scheduling::{is_node_bound, placement_taints, topology_node};
use quorate_model::topology::Topology;
use quorate_placement::{Cluster, Node, NodeState, Pod, PodTemplate, ResourceList, TemplateId};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The scheduler's seed for breaking ties. Any of several equally good nodes will do.
const SEED: u64 = 0;

/// A pod that needs another node.
struct DisplacedPod<'a> {
    pod: Pod,
    group: &'a PodGroup,
    /// The machine whose taint evicts the pod, or `None` if the pod moves because its machine is removed.
    tainted: Option<&'a ResourceId>,
}

/// The machines with a pod that would find no other node, each with the cause. The `joining` workers count as ready.
pub(super) fn stranded_pods<'a>(
    view: &PodsView,
    topology: &Topology,
    new_taints: &NewTaints,
    joining: impl Iterator<Item = &'a ResourceId>,
) -> BTreeMap<ResourceId, String> {
    let mut cluster = Cluster::default();
    for template in &view.templates {
        // A node whose taint a pod tolerates only for some seconds is not a valid target for it.
        let mut template = PodTemplate::clone(template);
        template.tolerations.retain(|it| it.seconds.is_none());
        cluster.add_template(template);
    }
    let mut displaced = add_existing_nodes(&mut cluster, view, topology, new_taints);
    let daemons = view.daemons.iter().filter(|it| **it < view.templates.len());
    let daemons: Vec<_> = daemons.copied().map(TemplateId).collect();
    for node in joining.filter_map(|machine| topology.node(machine)) {
        cluster.add_node_with_daemons(topology_node(&topology.manifest, node), &daemons);
    }
    // The pods of removed machines are placed first. Then small pods fill the gaps that large ones leave.
    displaced.sort_by_key(|it| {
        let requests = &cluster.template(it.pod.template).requests;
        let size = [ResourceList::CPU, ResourceList::MEMORY].map(|name| requests.get(name));
        (it.tainted.is_some(), Reverse(size))
    });
    let mut stranded = BTreeMap::new();
    for DisplacedPod {
        pod,
        group,
        tainted,
    } in displaced
    {
        if tainted.is_some_and(|machine| stranded.contains_key(machine)) {
            continue;
        }
        let workload = &group.workload;
        let why = match (&group.unknown_rule, cluster.best_node(pod, SEED)) {
            (None, Some(node)) => {
                cluster.bind(pod, node);
                continue;
            }
            (Some(rule), _) => format!("may fit on no other node, because {rule}"),
            (None, None) => format!("fits on no other node ({})", cluster.explain(pod.template)),
        };
        let why = format!(
            "it would evict a pod of {workload}, which {why}; add a toleration to the pod, or nodes that can take it"
        );
        stranded.extend(tainted.map(|machine| (machine.clone(), why)));
    }
    stranded
}

/// Adds the nodes with the taints of their pools and the pods that stay on them. Returns the other pods.
fn add_existing_nodes<'a>(
    cluster: &mut Cluster,
    view: &'a PodsView,
    topology: &Topology,
    new_taints: &NewTaints,
) -> Vec<DisplacedPod<'a>> {
    let mut displaced = Vec::new();
    // Low IDs are used by the DaemonSet pods on new nodes.
    let mut ids = (0..usize::MAX).rev();
    for observed in &view.nodes {
        let machine = observed.machine.as_ref();
        let desired = machine.and_then(|machine| topology.node(machine));
        let is_removed = machine.is_some() && desired.is_none();
        let taints = machine.and_then(|machine| new_taints.get(machine));
        let mut node = Node::clone(&observed.node);
        if let Some(desired) = desired {
            let pool = &topology.manifest.spec.node_pools[desired.pool];
            node.taints.extend(placement_taints(&pool.taints));
        }
        node.unschedulable |= is_removed;
        let node = cluster.add_node(node);
        if !observed.ready {
            cluster.set_state(node, NodeState::Unreachable);
        }
        for group in observed.pods.iter().filter(|group| !group.terminating) {
            let Some(template) = view.templates.get(group.template) else {
                continue;
            };
            let tainted = machine.filter(|_| taints.is_some_and(|it| template.is_evicted_by(it)));
            let must_move = (is_removed || tainted.is_some()) && !is_node_bound(template);
            for id in ids.by_ref().take(group.count as usize) {
                let template = TemplateId(group.template);
                let pod = Pod { template, id };
                if must_move {
                    displaced.push(DisplacedPod {
                        pod,
                        group,
                        tainted,
                    })
                } else {
                    cluster.bind(pod, node)
                }
            }
        }
    }
    displaced
}
