//! Nodes with the pods that are bound to them.
//!
//! Every change keeps the sums of requests and the counts for selectors up to date, so the time to place a pod depends
//! on the number of nodes, and not on the number of pods.

mod add_template;
mod catalog;
mod closed_nodes;
mod divisor;
mod filter;
mod headroom;
mod node_rules;
mod pod_groups;
mod preempt;
mod queries;
mod queue;
mod running_sums;
mod score;
mod template;
mod tie_break;
mod topology;
mod trial;

pub use preempt::{Preemption, Protection};
pub use queue::ScheduledPods;

use crate::node::Node;
use crate::pod::PodTemplate;
use catalog::Catalog;
use running_sums::RunningSums;
use std::collections::BTreeMap;
use std::sync::Arc;
use trial::Undo;

/// The index of a node, in order of addition from 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodeId(pub usize);

/// The index of a template, in order of addition from 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct TemplateId(pub usize);

/// A pod.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pod {
    /// Its template.
    pub template: TemplateId,
    /// The caller's ID for the pod, unique among the pods of its template.
    pub id: usize,
}

/// A pod on a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BoundPod {
    /// The pod.
    pub pod: Pod,
    /// Whether the pod is being deleted. It then counts for requests and affinity, but not for spread constraints.
    pub terminating: bool,
}

/// The state of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeState {
    /// The node is as its [`Node`] describes it.
    Present,
    /// The node also has the taints of an unreachable node. Its domain still counts for a spread constraint that
    /// ignores taints.
    Unreachable,
    /// The Node object is deleted: neither the node nor its pods count.
    Deleted,
}

/// The number of pods on one node that belong to one counter. A *counter* is the index of a set of pods, such as the
/// pods that a selector matches; see [`pod_groups`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct PodCount {
    all: u32,
    not_terminating: u32,
}

/// A cluster as the scheduler sees it. Clones share nodes and templates.
#[derive(Debug, Clone, Default)]
pub struct Cluster {
    catalog: Arc<Catalog>,
    states: Vec<NodeState>,
    /// The pods of each node, oldest first.
    pods: Vec<Vec<BoundPod>>,
    /// The sum of the pods' requests, indexed by resource, then by node.
    requested: Vec<Vec<u64>>,
    /// Each node's requested CPU and memory for scoring, with a default for pods that request none.
    scoring_requests: Vec<[u64; 2]>,
    /// The number of pods, indexed by counter, then by node.
    counts: Vec<BTreeMap<usize, PodCount>>,
    /// Cached pod counts by topology domain, indexed by counter; see [`Self::expect_many_pods`].
    sums: BTreeMap<usize, Vec<RunningSums>>,
    /// The maximum number of nodes to score for a pod. `None` scores as many as kube-scheduler does.
    score_limit: Option<usize>,
    /// The undo log of the innermost running [`Self::trial`].
    undo: Option<Vec<Undo>>,
}

impl Cluster {
    /// Adds a node without pods.
    pub fn add_node(&mut self, node: Node) -> NodeId {
        let id = self.states.len();
        self.nodes_mut().set_node(id, Arc::new(node));
        self.states.push(NodeState::Deleted);
        self.pods.push(Vec::new());
        self.scoring_requests.push([0, 0]);
        self.grow_sums();
        self.set_state(NodeId(id), NodeState::Present);
        NodeId(id)
    }

    /// Changes a node. Its pods stay.
    pub fn update_node(&mut self, id: NodeId, node: Node) {
        if **self.node(id) != node {
            self.record(Undo::Node(id, Arc::clone(&self.catalog.nodes[id.0])));
            self.nodes_mut().set_node(id.0, Arc::new(node));
            self.grow_sums();
        }
    }

    /// Changes the state of a node. Its pods stay.
    pub fn set_state(&mut self, node: NodeId, state: NodeState) {
        let previous = std::mem::replace(&mut self.states[node.0], state);
        self.recount(node.0);
        self.record(Undo::State(node, previous));
    }

    /// Adds a template, even if an equal one exists.
    pub fn add_template(&mut self, template: PodTemplate) -> TemplateId {
        let id = Arc::make_mut(&mut self.catalog).add_template(template);
        self.grow_sums();
        let first_new = self.counts.len();
        let counters = self.catalog.groups.counter_count();
        self.counts.resize(counters, BTreeMap::new());
        for counter in first_new..counters {
            self.count_bound_pods(counter);
        }
        TemplateId(id)
    }

    /// Binds a pod to a node, whether it fits or not.
    pub fn bind(&mut self, pod: Pod, node: NodeId) {
        let bound = BoundPod {
            pod,
            terminating: false,
        };
        self.insert(node, self.pods[node.0].len(), bound);
    }

    /// Removes a pod from its node.
    ///
    /// # Panics
    /// If the pod is not on the node.
    pub fn unbind(&mut self, pod: Pod, node: NodeId) {
        self.remove(node, self.position(pod, node));
    }

    /// Marks a pod as terminating. On an unreachable node it remains terminating until the node is deleted.
    ///
    /// # Panics
    /// If the pod is not on the node.
    pub fn terminate(&mut self, pod: Pod, node: NodeId) {
        let at = self.position(pod, node);
        self.remove(node, at);
        let terminating = true;
        self.insert(node, at, BoundPod { pod, terminating });
    }

    /// All nodes that are not deleted.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> {
        let all = (0..self.states.len()).map(NodeId);
        all.filter(|node| self.states[node.0] != NodeState::Deleted)
    }

    /// A node.
    #[must_use]
    pub fn node(&self, node: NodeId) -> &Arc<Node> {
        &self.catalog.nodes[node.0]
    }

    /// The state of a node.
    #[must_use]
    pub fn state(&self, node: NodeId) -> NodeState {
        self.states[node.0]
    }

    /// A template.
    #[must_use]
    pub fn template(&self, template: TemplateId) -> &PodTemplate {
        &self.catalog.templates[template.0].source
    }

    /// All templates, in the order of their IDs.
    pub fn templates(&self) -> impl Iterator<Item = &Arc<PodTemplate>> {
        self.catalog.templates.iter().map(|it| &it.source)
    }

    /// The pods on a node, oldest first.
    #[must_use]
    pub fn pods_on(&self, node: NodeId) -> &[BoundPod] {
        &self.pods[node.0]
    }

    /// Returns the catalog for changing its nodes. Clears the running sums, which such a change invalidates.
    fn nodes_mut(&mut self) -> &mut Catalog {
        self.sums.clear();
        Arc::make_mut(&mut self.catalog)
    }

    fn position(&self, pod: Pod, node: NodeId) -> usize {
        let at = self.pods[node.0].iter().position(|it| it.pod == pod);
        at.expect("the pod is on this node")
    }

    fn insert(&mut self, node: NodeId, at: usize, bound: BoundPod) {
        self.pods[node.0].insert(at, bound);
        self.update_sums(node.0, bound, u64::wrapping_add, 1);
        self.record(Undo::Inserted(node, at));
    }

    fn remove(&mut self, node: NodeId, at: usize) {
        let bound = self.pods[node.0].remove(at);
        self.update_sums(node.0, bound, u64::wrapping_sub, -1);
        self.record(Undo::Removed(node, at, bound));
    }

    /// Adds a pod to all sums and counts (`delta` is 1), or subtracts it (`delta` is -1). `apply` adds or subtracts
    /// accordingly.
    fn update_sums(
        &mut self,
        node: usize,
        bound: BoundPod,
        apply: fn(u64, u64) -> u64,
        delta: i32,
    ) {
        let template = &self.catalog.templates[bound.pod.template.0];
        for (resource, amount) in &template.requests {
            let sum = &mut self.requested[*resource][node];
            *sum = apply(*sum, *amount);
        }
        for (sum, amount) in self.scoring_requests[node]
            .iter_mut()
            .zip(template.scoring_requests)
        {
            *sum = apply(*sum, amount);
        }
        for counter in self.catalog.groups.counters_of(bound.pod.template.0) {
            update_count(&mut self.counts[*counter], node, bound, delta);
            for sums in self.sums.get_mut(counter).into_iter().flatten() {
                sums.add_pod(node, bound, delta);
            }
        }
    }

    /// Initialises a new counter, whose selector may match pods that are already bound.
    fn count_bound_pods(&mut self, counter: usize) {
        let groups = &self.catalog.groups;
        if !groups.counts_older_templates(counter) {
            return;
        }
        for (node, pods) in self.pods.iter().enumerate() {
            for bound in pods {
                if groups.counters_of(bound.pod.template.0).contains(&counter) {
                    update_count(&mut self.counts[counter], node, *bound, 1);
                }
            }
        }
    }

    /// Extends the sums for new nodes and resources.
    fn grow_sums(&mut self) {
        let resources = self.catalog.resources.len();
        self.requested.resize(resources, Vec::new());
        for by_node in &mut self.requested {
            by_node.resize(self.states.len(), 0);
        }
    }
}

fn update_count(by_node: &mut BTreeMap<usize, PodCount>, node: usize, bound: BoundPod, delta: i32) {
    let count = by_node.entry(node).or_default();
    count.all = count.all.strict_add_signed(delta);
    if !bound.terminating {
        count.not_terminating = count.not_terminating.strict_add_signed(delta);
    }
    if count.all == 0 {
        by_node.remove(&node);
    }
}
