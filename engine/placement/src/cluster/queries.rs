//! Cluster queries for reports and the autoscaler.

use super::filter::{Filter, Victims};
use super::{Cluster, NodeId, NodeState, Pod, TemplateId};
use crate::node::Node;
use crate::reason::Unschedulable;

impl Cluster {
    /// Returns the reasons for which nodes refuse a pod of this template.
    #[must_use]
    pub fn explain(&self, template: TemplateId) -> Unschedulable {
        Filter::new(self, template).explain(0..self.states.len())
    }

    /// Checks whether a pod of this template fits on the node now.
    ///
    /// # Errors
    /// The reasons why the pod does not fit.
    pub fn fits(&self, template: TemplateId, node: NodeId) -> Result<(), Unschedulable> {
        let filter = Filter::new(self, template);
        match filter.refusal(node.0, &Victims::default()) {
            None => Ok(()),
            Some(_) => Err(filter.explain([node.0].into_iter())),
        }
    }

    /// Whether labels, taints and volumes allow a pod on a node, regardless of other pods. A DaemonSet has a pod on
    /// each such node.
    #[must_use]
    pub fn is_eligible(&self, template: TemplateId, node: NodeId) -> bool {
        let pod = &self.catalog.templates[template.0];
        let fit = self.catalog.fits[pod.rules][node.0];
        self.states[node.0] != NodeState::Deleted
            && !(fit.is_cordoned || fit.is_tainted || self.is_barred_as_unreachable(pod, node.0))
            && fit.is_selected
            && fit.reaches_volumes
    }

    /// The amount of a resource that the pods on a node have not requested.
    #[must_use]
    pub fn free(&self, node: NodeId, resource: &str) -> u64 {
        let mut resources = self.catalog.resources.iter();
        match resources.position(|it| it.name == resource) {
            Some(resource) => self.unrequested(node, resource),
            None => self.node(node).allocatable.get(resource),
        }
    }

    /// The resources that a pod uses, with their amounts: its requests, and one slot of the node's pod limit.
    pub fn requests(&self, template: TemplateId) -> impl Iterator<Item = (&str, u64)> {
        let requests = self.catalog.templates[template.0].requests.iter();
        requests
            .map(|(resource, amount)| (self.catalog.resources[*resource].name.as_str(), *amount))
    }

    /// How many more pods of a template a node has the resources for, ignoring all other rules.
    #[must_use]
    pub fn capacity_for(&self, template: TemplateId, node: NodeId) -> u64 {
        let requests = self.catalog.templates[template.0].requests.iter();
        let pods = requests.map(|(resource, amount)| self.unrequested(node, *resource) / amount);
        pods.min().expect("each pod counts for the limit of pods")
    }

    /// Adds a node with one pod of each of these DaemonSets that is eligible and fits. The `id` of each such pod is the
    /// node's index.
    pub fn add_node_with_daemons(&mut self, node: Node, daemons: &[TemplateId]) -> NodeId {
        let node = self.add_node(node);
        for template in daemons.iter().copied() {
            if self.fits(template, node).is_ok() {
                let id = node.0;
                self.bind(Pod { template, id }, node);
            }
        }
        node
    }

    /// Deletes a node and binds the given pods of that node elsewhere, without preemption. Changes nothing if one of
    /// them does not fit.
    ///
    /// # Errors
    /// The first pod that does not fit, and why.
    pub fn move_pods_away(
        &mut self,
        node: NodeId,
        pods: &[Pod],
        seed: u64,
    ) -> Result<(), (Pod, Unschedulable)> {
        let moves = self.trial(|cluster| {
            cluster.set_state(node, NodeState::Deleted);
            let moved = pods.iter().map(|pod| {
                let to = cluster.best_node(*pod, seed);
                let to = to.ok_or_else(|| (*pod, cluster.explain(pod.template)))?;
                cluster.bind(*pod, to);
                Ok((*pod, to))
            });
            moved.collect::<Result<Vec<_>, _>>()
        })?;
        self.set_state(node, NodeState::Deleted);
        for (pod, to) in moves {
            self.unbind(pod, node);
            self.bind(pod, to);
        }
        Ok(())
    }

    fn unrequested(&self, node: NodeId, resource: usize) -> u64 {
        let allocatable = self.catalog.resources[resource].allocatable[node.0];
        allocatable.saturating_sub(self.requested[resource][node.0])
    }
}
