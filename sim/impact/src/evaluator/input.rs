//! What the evaluator has to know besides the scheduler's state. A dump and a design both produce it.

use super::fate::Fate;
use super::token_bucket::RateLimits;
use quorate_manifest::time::Span;
use quorate_placement::{Node, Pod, ResourceList, Standing, TemplateId};
use quorate_rules::{Timers, ZoneHealth};
use std::collections::{BTreeMap, BTreeSet};

/// How a cluster reacts to losses. Where its pods are is read from the scheduler's state.
#[derive(Debug, Clone, Default)]
pub struct Evaluator {
    /// The timers of the control plane.
    pub timers: Timers,
    /// The API rate limits of the control plane. A design has none, like the simulated world.
    pub rate_limits: Option<RateLimits>,
    /// By node: its index in `zones`, or `None` if it is not a Kubernetes node.
    pub zone_of: Vec<Option<usize>>,
    /// The zones before the loss.
    pub zones: Vec<ZoneHealth>,
    /// By template.
    pub behaviors: Vec<Behavior>,
    /// The webhooks that fail closed.
    pub gates: Vec<BlockingWebhook>,
    /// The CSI attachers.
    pub attachers: Vec<Attacher>,
    /// The image registries that run in the cluster.
    pub registries: Vec<Registry>,
    /// The pools that add nodes for pending pods.
    pub pools: Vec<GrowingPool>,
    /// The pods that are created only when those before them in their set are ready: the number of
    /// the set, and the pod's ordinal.
    pub ordinals: BTreeMap<Pod, (usize, u32)>,
    /// The start times of pods, in seconds, and their budgets before the loss, as far as they are known.
    pub standings: BTreeMap<Pod, Standing>,
    /// The pending pods that a loss can unblock.
    pub blocked: Vec<BlockedPod>,
}

/// A pod that fits on no node before the loss.
#[derive(Debug, Clone)]
pub struct BlockedPod {
    /// The pod. It gets no fate.
    pub pod: Pod,
    /// The running pods in whose place it can serve.
    pub siblings: Vec<Pod>,
}

/// What happens to the pods of one template.
#[derive(Debug, Clone, Default)]
pub struct Behavior {
    /// How long a pod stays on a tainted node; `None` means indefinitely.
    pub stays: Option<Span>,
    /// When an agent evicts it, counted from the loss, without waiting for a taint.
    pub evicted_early: Option<Span>,
    /// When its controller replaces it.
    pub replacement: Replacement,
    /// How its volume gets from a lost node to another one.
    pub volume: VolumeMove,
    /// The indices of the attachers that its volumes need.
    pub attachers: Vec<usize>,
    /// How long it takes to terminate when it is preempted or drained.
    pub grace: Span,
    /// How long a new pod takes to become ready.
    pub start: Span,
    /// How long it has to be ready before the next pod of its set is created.
    pub min_ready: Span,
    /// A rule of the pod that the scheduler's model does not know.
    pub unknown_rule: Option<String>,
    /// Why a replacement that gets a node may still not work.
    pub doubt: Option<String>,
    /// The time to create a node, if each pod gets its own without the scheduler, as on Fargate.
    pub own_node: Option<Span>,
}

impl Behavior {
    /// The fate of a pod that has a node, and should be ready at this time.
    pub(super) fn ready_at(&self, time: Span) -> Fate {
        match (&self.unknown_rule, &self.doubt) {
            (Some(rule), _) => Fate::Unknown(rule.clone()),
            (None, Some(doubt)) => Fate::Likely(time, doubt.clone()),
            (None, None) => Fate::Back(time),
        }
    }
}

/// When a controller replaces a pod.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Replacement {
    /// As soon as the pod is evicted, as a ReplicaSet does.
    #[default]
    OnEviction,
    /// Only when the pod's object is gone, as a StatefulSet does. The text is the reason to give
    /// while its Node remains.
    OnDeletion(String),
    /// It is not known, for this reason. A replacement may take room.
    Unknown(String),
    /// It does not, for this reason.
    Never(String),
}

/// How a volume gets from a lost node to another one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum VolumeMove {
    /// There is none, or several nodes can mount it.
    #[default]
    Immediate,
    /// The storage system moves it in this time after the eviction.
    After(Span),
    /// Kubernetes detaches the named volume by force, some time after the pod's object is gone.
    ForceDetach(String),
    /// The named volume stays attached, because force detach is disabled.
    Stuck(String),
    /// It is on the node's own disk, so not even a preempted pod can go elsewhere.
    Local,
}

/// A webhook that fails closed.
#[derive(Debug, Clone, Default)]
pub struct BlockingWebhook {
    /// `webhook policy.example.com`.
    pub title: String,
    /// The ready pods that serve it, or `None` if they are not known.
    pub pods: Option<Vec<Pod>>,
    /// The templates whose pods it admits: `true` if that is certain, `false` if it is possible.
    pub templates: BTreeMap<TemplateId, bool>,
    /// The same for the nodes whose updates, and thus taints, it admits.
    pub nodes: BTreeMap<usize, bool>,
    /// What it needs to answer.
    pub supports: Vec<Support>,
}

/// Pods that a webhook, a controller or a registry needs.
#[derive(Debug, Clone)]
pub struct Support {
    /// `cluster DNS`.
    pub title: String,
    /// Those that are ready.
    pub pods: Vec<Pod>,
    /// How many of them are needed.
    pub needed: usize,
}

/// The controller that attaches the volumes of a CSI driver.
#[derive(Debug, Clone)]
pub struct Attacher {
    /// Its ready pods.
    pub pods: Vec<Pod>,
    /// What these need.
    pub supports: Vec<Support>,
}

/// An image registry that runs in the cluster.
#[derive(Debug, Clone)]
pub struct Registry {
    /// Its host name.
    pub host: String,
    /// Its own pods, and what these need.
    pub supports: Vec<Support>,
    /// The templates that have an image there: `true` if a node pulls it even if it has it.
    pub templates: BTreeMap<TemplateId, bool>,
}

/// Nodes that an autoscaler or the cloud adds.
#[derive(Debug, Clone, Default)]
pub struct GrowingPool {
    /// Its present nodes with their capacity. They count toward the limits until they are deleted.
    pub nodes: Vec<(usize, ResourceList)>,
    /// The kinds of nodes that it can add.
    pub shapes: Vec<NodeShape>,
    /// The most nodes that it may have.
    pub max_nodes: Option<usize>,
    /// The most that its nodes may have of each listed resource in total.
    pub limits: ResourceList,
    /// The ready pods of its autoscaler, or `None` if that runs outside the cluster.
    pub autoscaler: Option<Vec<Pod>>,
    /// What these pods need.
    pub supports: Vec<Support>,
    /// From the request for a node until it is ready.
    pub provisioning: Span,
    /// Its autoscaler counts a lost zone for topology spread, even if no Node is left there.
    pub spreads_over_lost_zones: bool,
    /// Its autoscaler stops while much of the cluster is NotReady.
    pub needs_healthy_cluster: bool,
}

/// A kind of node that a pool can add.
#[derive(Debug, Clone, Default)]
pub struct NodeShape {
    /// The node, without a name.
    pub node: Node,
    /// What it counts toward the limits of its pool.
    pub capacity: ResourceList,
    /// The pods of DaemonSets that take room on it.
    pub daemons: Vec<Pod>,
    /// The names of the losses during which it cannot be created.
    pub domains: BTreeSet<String>,
    /// Why the pool may be unable to add it.
    pub doubt: Option<String>,
}

/// One loss.
#[derive(Debug, Clone, Default)]
pub struct Loss<'a> {
    /// The lost nodes.
    pub nodes: &'a [usize],
    /// The nodes are tainted, and their pods scheduled, in this order. Otherwise each node may be
    /// the last of its zone, and the seed orders the pods.
    pub is_ordered: bool,
    /// The nodes are drained and deleted: their pods terminate at once and release their volumes.
    pub is_drain: bool,
    /// Pods of the lost nodes that are left out, because a budget delays their eviction.
    pub spared: &'a [Pod],
    /// From the loss until the nodes are NotReady.
    pub noticed: Span,
    /// The control plane is down, so nothing reacts.
    pub is_frozen: bool,
    /// When the Node objects of lost nodes are deleted. The others remain.
    pub deleted: BTreeMap<usize, Span>,
    /// The name of the loss, as in [`NodeShape::domains`].
    pub domain: &'a str,
    /// Pods that were pending before. They are scheduled first, and get no fate.
    pub pending: &'a [Pod],
    /// Pods that are scheduled after the others that are created at the same time.
    pub unlucky: BTreeSet<Pod>,
    /// Pods on any node that fare no better than this, such as those whose data is lost.
    pub doomed: Vec<(Pod, Fate)>,
    /// The seed of the scheduler's choices.
    pub seed: u64,
}
