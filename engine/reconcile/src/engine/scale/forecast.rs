//! The cluster as it will be once new machines have joined, in the scheduler's terms.

use super::is_provider_down;
use super::shapes::NodeShapes;
use quorate_manifest::manifest::{Manifest, NodePool, Role};
use quorate_model::call::{NodePods, PodGroup, PodsView};
use quorate_model::observation::{NewTaints, Observation};
use quorate_model::resource::ResourceId;
use quorate_model::scheduling::{NodeSite, is_node_bound};
use quorate_model::topology::{self, Topology};
use quorate_placement::{Cluster, Node, NodeId, NodeState, Pod, PodTemplate, Taint, TemplateId};
use std::collections::{BTreeMap, BTreeSet};

/// The scheduler's seed for breaking ties. Any of several equally good nodes will do.
pub(super) const SEED: u64 = 0;

/// The scheduler's model of the cluster, including the nodes that are expected to join.
pub(super) struct Forecast<'a> {
    pub(super) cluster: Cluster,
    pub(super) view: &'a PodsView,
    /// The existing nodes, by machine.
    nodes: BTreeMap<&'a ResourceId, (NodeId, &'a NodePods)>,
    /// Pods that will lose their node, because it is not ready or not desired.
    pods_to_move: Vec<(Pod, NodeId)>,
    /// Pods that a new taint will evict. They are not bound to any node.
    pub(super) displaced: Vec<&'a PodGroup>,
    /// The group of each pod, by pod ID.
    groups: BTreeMap<usize, &'a PodGroup>,
    /// Whether the forecast includes a node that is not ready yet.
    awaits_nodes: bool,
}

impl<'a> Forecast<'a> {
    pub(super) fn of(
        view: &'a PodsView,
        topology: &Topology,
        observed: &Observation,
        shapes: &NodeShapes,
        tainted: &NewTaints,
    ) -> Self {
        let mut forecast = Self {
            cluster: Cluster::default(),
            view,
            nodes: BTreeMap::new(),
            pods_to_move: Vec::new(),
            displaced: Vec::new(),
            groups: BTreeMap::new(),
            awaits_nodes: false,
        };
        for template in &view.templates {
            forecast.cluster.add_template(PodTemplate::clone(template));
        }
        let manifest = &*topology.manifest;
        let is_joining = |node: &&topology::Node| {
            shapes.is_expected(&node.id)
                && (observed.responds(&node.id) || !is_provider_down(observed, &node.provider))
        };
        let joining = topology.with_role(Role::Worker).filter(is_joining);
        let mut joining: BTreeMap<_, _> = joining.map(|node| (&node.id, node)).collect();
        for node in &view.nodes {
            let expected = node.machine.as_ref().and_then(|id| joining.remove(id));
            let expected = expected.map(|it| {
                let pool = &manifest.spec.node_pools[it.pool];
                (shapes.node(manifest, pool, &NodeSite::of(it)), pool)
            });
            let is_desired = (node.machine.as_ref()).is_none_or(|id| topology.node(id).is_some());
            let taints = node.machine.as_ref().and_then(|id| tainted.get(id));
            forecast.add_existing(
                node,
                expected,
                is_desired,
                taints.map_or(&[], Vec::as_slice),
            );
        }
        for node in joining.into_values() {
            let pool = &manifest.spec.node_pools[node.pool];
            forecast.add_new(shapes, manifest, pool, &NodeSite::of(node));
            forecast.awaits_nodes = true;
        }
        forecast
    }

    /// `expected` is what a joining node will look like once ready. `new_taints` are the taints that it will get.
    fn add_existing(
        &mut self,
        observed: &'a NodePods,
        expected: Option<(Node, &NodePool)>,
        is_desired: bool,
        new_taints: &[Taint],
    ) {
        let mut node = Node::clone(&observed.node);
        let is_usable = observed.ready || expected.is_some();
        self.awaits_nodes |= is_usable && !observed.ready;
        if let Some((mut expected, pool)) = expected {
            expected.labels.extend(node.labels);
            (node.labels, node.taints) = (expected.labels, expected.taints);
            node.allocatable.0.extend(pool.extended_resources.clone());
        }
        node.unschedulable |= !is_desired;
        node.taints.extend_from_slice(new_taints);
        let id = self.cluster.add_node(node);
        if !is_usable {
            self.cluster.set_state(id, NodeState::Unreachable);
        }
        self.nodes
            .extend(observed.machine.iter().map(|it| (it, (id, observed))));
        for group in &observed.pods {
            let template = self.view.templates.get(group.template);
            let movable = template.filter(|it| !group.terminating && !is_node_bound(it));
            if movable.is_some_and(|it| it.is_evicted_by(new_taints)) {
                self.displaced.push(group);
                continue;
            }
            for pod in self.pods_of(group) {
                self.cluster.bind(pod, id);
                if group.terminating {
                    self.cluster.terminate(pod, id);
                } else if movable.is_some() && !(is_usable && is_desired) {
                    self.pods_to_move.push((pod, id));
                }
            }
        }
    }

    /// Adds the node that a new machine will become, with its DaemonSet pods.
    pub(super) fn add_new(
        &mut self,
        shapes: &NodeShapes,
        manifest: &Manifest,
        pool: &NodePool,
        site: &NodeSite<'_>,
    ) -> NodeId {
        let templates = &self.view.templates;
        // A node size from the manifest, unlike an observed one, already excludes the requests of `kube-system` pods.
        let is_counted =
            |template: &PodTemplate| shapes.is_learned(pool) || template.namespace != "kube-system";
        let daemons = self.view.daemons.iter().copied();
        let daemons = daemons.filter(|it| templates.get(*it).is_some_and(|it| is_counted(it)));
        let daemons: Vec<_> = daemons.map(TemplateId).collect();
        let node = shapes.node(manifest, pool, site);
        self.cluster.add_node_with_daemons(node, &daemons)
    }

    /// Returns the pods of a group, each with a new ID.
    pub(super) fn pods_of(&mut self, group: &'a PodGroup) -> Vec<Pod> {
        let is_known = group.template < self.view.templates.len();
        let pods = (0..group.count).filter(|_| is_known).map(|_| {
            // Low IDs are used by the DaemonSet pods on new nodes.
            let id = usize::MAX - self.groups.len();
            self.groups.insert(id, group);
            let template = TemplateId(group.template);
            Pod { template, id }
        });
        pods.collect()
    }

    pub(super) fn group_of(&self, pod: Pod) -> Option<&'a PodGroup> {
        self.groups.get(&pod.id).copied()
    }

    pub(super) fn node_of(&self, machine: &ResourceId) -> Option<(NodeId, &'a NodePods)> {
        self.nodes.get(machine).copied()
    }

    /// Records that the forecast now includes a node that is not ready yet.
    pub(super) fn await_node(&mut self) {
        self.awaits_nodes = true;
    }

    /// Whether the forecast includes a node that is not ready yet.
    pub(super) fn awaits_nodes(&self) -> bool {
        self.awaits_nodes
    }

    /// Moves the pods that will lose their node to other nodes, as far as they fit.
    pub(super) fn reschedule_pods(&mut self) {
        let mut unschedulable_templates = BTreeSet::new();
        for (pod, node) in std::mem::take(&mut self.pods_to_move) {
            self.cluster.unbind(pod, node);
            let is_unschedulable = unschedulable_templates.contains(&pod.template);
            match (!is_unschedulable).then(|| self.cluster.best_node(pod, SEED)) {
                Some(Some(to)) => self.cluster.bind(pod, to),
                _ => drop(unschedulable_templates.insert(pod.template)),
            }
        }
    }
}
