//! The cluster as it will be once new machines have joined, in the scheduler's terms.

use super::is_lost;
use super::shapes::Shapes;
use quorate_manifest::manifest::{Manifest, NodePool, Role};
use quorate_model::call::{NodePods, PodGroup, PodsView};
use quorate_model::observation::{NewTaints, Observation};
use quorate_model::resource::ResourceId;
use quorate_model::scheduling::{NodeSite, ends_with_its_node};
use quorate_model::topology::{self, Topology};
use quorate_placement::{Cluster, Node, NodeId, NodeState, Pod, PodTemplate, Taint, TemplateId};
use std::collections::{BTreeMap, BTreeSet};

/// Of equally good nodes any will do.
pub(super) const SEED: u64 = 0;

pub(super) struct Forecast<'a> {
    pub(super) cluster: Cluster,
    pub(super) view: &'a PodsView,
    /// The nodes that exist, by their machines.
    nodes: BTreeMap<&'a ResourceId, (NodeId, &'a NodePods)>,
    /// Pods that will lose their node, because it is not ready or not desired.
    leaving: Vec<(Pod, NodeId)>,
    /// Pods that a new taint will evict. They are on no node.
    pub(super) displaced: Vec<&'a PodGroup>,
    /// The group of each pod, by its id.
    groups: BTreeMap<usize, &'a PodGroup>,
    awaits_nodes: bool,
}

impl<'a> Forecast<'a> {
    pub(super) fn of(
        view: &'a PodsView,
        topology: &Topology,
        observed: &Observation,
        shapes: &Shapes,
        tainted: &NewTaints,
    ) -> Self {
        let mut forecast = Self {
            cluster: Cluster::default(),
            view,
            nodes: BTreeMap::new(),
            leaving: Vec::new(),
            displaced: Vec::new(),
            groups: BTreeMap::new(),
            awaits_nodes: false,
        };
        for template in &view.templates {
            forecast.cluster.add_template(PodTemplate::clone(template));
        }
        let manifest = &*topology.manifest;
        let is_coming = |node: &&topology::Node| {
            shapes.is_expected(&node.id)
                && (observed.answers(&node.id) || !is_lost(observed, &node.provider))
        };
        let coming = topology.with_role(Role::Worker).filter(is_coming);
        let mut coming: BTreeMap<_, _> = coming.map(|node| (&node.id, node)).collect();
        for node in &view.nodes {
            let expected = node.machine.as_ref().and_then(|id| coming.remove(id));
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
        for node in coming.into_values() {
            let pool = &manifest.spec.node_pools[node.pool];
            forecast.add_new(shapes, manifest, pool, &NodeSite::of(node));
            forecast.awaits_nodes = true;
        }
        forecast
    }

    /// `expected`: what a young node will be. `new_taints`: those that it is about to get.
    fn add_existing(
        &mut self,
        seen: &'a NodePods,
        expected: Option<(Node, &NodePool)>,
        is_desired: bool,
        new_taints: &[Taint],
    ) {
        let mut node = Node::clone(&seen.node);
        let is_usable = seen.ready || expected.is_some();
        self.awaits_nodes |= is_usable && !seen.ready;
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
            .extend(seen.machine.iter().map(|it| (it, (id, seen))));
        for group in &seen.pods {
            let template = self.view.templates.get(group.template);
            let movable = template.filter(|it| !group.terminating && !ends_with_its_node(it));
            if movable.is_some_and(|it| it.is_evicted_by(new_taints)) {
                self.displaced.push(group);
                continue;
            }
            for pod in self.pods_of(group) {
                self.cluster.bind(pod, id);
                if group.terminating {
                    self.cluster.terminate(pod, id);
                } else if movable.is_some() && !(is_usable && is_desired) {
                    self.leaving.push((pod, id));
                }
            }
        }
    }

    /// Adds the node that a new machine will be, with the pods of DaemonSets.
    pub(super) fn add_new(
        &mut self,
        shapes: &Shapes,
        manifest: &Manifest,
        pool: &NodePool,
        site: &NodeSite<'_>,
    ) -> NodeId {
        let templates = &self.view.templates;
        // What the manifest says of a node leaves room for the system's own pods.
        let counts =
            |template: &PodTemplate| shapes.is_learned(pool) || template.namespace != "kube-system";
        let daemons = self.view.daemons.iter().copied();
        let daemons = daemons.filter(|it| templates.get(*it).is_some_and(|it| counts(it)));
        let daemons: Vec<_> = daemons.map(TemplateId).collect();
        let node = shapes.node(manifest, pool, site);
        self.cluster.add_node_with_daemons(node, &daemons)
    }

    /// Gives each pod of a group an id.
    pub(super) fn pods_of(&mut self, group: &'a PodGroup) -> Vec<Pod> {
        let is_known = group.template < self.view.templates.len();
        let pods = (0..group.count).filter(|_| is_known).map(|_| {
            // The low numbers are those of the pods of DaemonSets on new nodes.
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

    /// Notes that a pool grows.
    pub(super) fn await_node(&mut self) {
        self.awaits_nodes = true;
    }

    /// Whether it has a node that is not ready yet.
    pub(super) fn awaits_nodes(&self) -> bool {
        self.awaits_nodes
    }

    /// Puts the pods that will lose their node on others, as far as they fit.
    pub(super) fn move_leaving_pods(&mut self) {
        let mut refused = BTreeSet::new();
        for (pod, node) in std::mem::take(&mut self.leaving) {
            self.cluster.unbind(pod, node);
            let is_hopeless = refused.contains(&pod.template);
            match (!is_hopeless).then(|| self.cluster.best_node(pod, SEED)) {
                Some(Some(to)) => self.cluster.bind(pod, to),
                _ => drop(refused.insert(pod.template)),
            }
        }
    }
}
