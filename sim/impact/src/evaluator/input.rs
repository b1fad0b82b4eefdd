//! The evaluator's input, apart from the scheduler's state. It is built from a dump or from a manifest.

use super::pod_outcome::PodOutcome;
use super::token_bucket::RateLimits;
use quorate_manifest::time::Span;
use quorate_placement::{Node, Pod, Protection, ResourceList, TemplateId};
use quorate_rules::{Timers, ZoneHealth};
use std::collections::{BTreeMap, BTreeSet};

/// How a cluster reacts to losses. The placement of its pods is read from the scheduler's state.
#[derive(Debug, Clone, Default)]
pub struct Evaluator {
    /// The timers of the control plane.
    pub timers: Timers,
    /// The API rate limits of the control plane. `None` for a manifest, because the simulated world has no rate limits
    /// either.
    pub rate_limits: Option<RateLimits>,
    /// For each node, its index in `zones`, or `None` if it is not a Kubernetes node.
    pub zone_of: Vec<Option<usize>>,
    /// The zones before the loss.
    pub zones: Vec<ZoneHealth>,
    /// The behavior of each pod template.
    pub behaviors: Vec<Behavior>,
    /// The webhooks that fail closed.
    pub webhooks: Vec<BlockingWebhook>,
    /// The CSI attachers.
    pub attachers: Vec<Attacher>,
    /// The image registries that run in the cluster.
    pub registries: Vec<Registry>,
    /// The pools that add nodes for pending pods.
    pub pools: Vec<GrowingPool>,
    /// The pods that are created only when their predecessors in a set are ready, each with the index of the set and
    /// the pod's ordinal.
    pub ordinals: BTreeMap<Pod, (usize, u32)>,
    /// What protects each pod from preemption, if known: its start time in seconds, and its budget before the loss.
    pub protections: BTreeMap<Pod, Protection>,
    /// The pending pods that a loss can unblock.
    pub blocked: Vec<BlockedPod>,
}

/// A pod that fits on no node before the loss.
#[derive(Debug, Clone)]
pub struct BlockedPod {
    /// The pending pod. It has no entry in the result's `pod_outcomes`.
    pub pod: Pod,
    /// The running pods of its workload, whose loss it can make up for.
    pub siblings: Vec<Pod>,
}

/// What happens to the pods of one template.
#[derive(Debug, Clone, Default)]
pub struct Behavior {
    /// How long a pod stays on a tainted node; `None` means indefinitely.
    pub toleration: Option<Span>,
    /// When a failover agent evicts the pod without waiting for a taint, counted from the loss.
    pub evicted_early: Option<Span>,
    /// When the pod's controller replaces it.
    pub replacement: Replacement,
    /// How the pod's volume moves from a lost node to another node.
    pub volume: VolumeMove,
    /// The indices of the attachers that the pod's volumes need.
    pub attachers: Vec<usize>,
    /// How long the pod takes to terminate when it is preempted or drained.
    pub grace: Span,
    /// How long a new pod takes to become ready.
    pub start: Span,
    /// How long the pod must be ready before the next pod of its set is created.
    pub min_ready: Span,
    /// A scheduling rule of the pod that the scheduler's model does not implement. It makes the outcome unknown.
    pub unknown_rule: Option<String>,
    /// Why a replacement that gets a node may still not work.
    pub uncertainty: Option<String>,
    /// The time to create a node, if each pod gets its own node without the scheduler, as on Fargate.
    pub own_node_start: Option<Span>,
}

impl Behavior {
    /// Returns the outcome of a pod that has a node, and should be ready at `time`.
    pub(super) fn ready_at(&self, time: Span) -> PodOutcome {
        match (&self.unknown_rule, &self.uncertainty) {
            (Some(rule), _) => PodOutcome::Unknown(rule.clone()),
            (None, Some(uncertainty)) => PodOutcome::Likely(time, uncertainty.clone()),
            (None, None) => PodOutcome::Recovers(time),
        }
    }
}

/// When a controller replaces a pod.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Replacement {
    /// As soon as the pod is evicted, as a ReplicaSet does.
    #[default]
    OnEviction,
    /// Only when the Pod object is deleted, as a StatefulSet does. The text is the reason to report while the pod's
    /// Node object remains.
    OnDeletion(String),
    /// Whether the pod is replaced is unknown, for this reason. A replacement may use capacity.
    Unknown(String),
    /// The pod is never replaced, for this reason.
    Never(String),
}

/// How a volume moves from a lost node to another node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum VolumeMove {
    /// The pod has no volume, or several nodes can mount it.
    #[default]
    Immediate,
    /// The storage system moves the volume this long after the eviction.
    After(Span),
    /// Kubernetes force-detaches the named volume some time after the Pod object is deleted.
    ForceDetach(String),
    /// The named volume stays attached, because force detach is disabled.
    Stuck(String),
    /// The volume is on the node's own disk, so not even a preempted pod can move elsewhere.
    Local,
}

/// A webhook that fails closed.
#[derive(Debug, Clone, Default)]
pub struct BlockingWebhook {
    /// A title such as `webhook policy.example.com`.
    pub title: String,
    /// The ready pods that serve the webhook, or `None` if they are not known.
    pub pods: Option<Vec<Pod>>,
    /// The templates whose pods the webhook intercepts: `true` if that is certain, `false` if it is possible.
    pub templates: BTreeMap<TemplateId, bool>,
    /// The nodes whose updates, and thus taints, the webhook intercepts, each with `true` if that is certain.
    pub nodes: BTreeMap<usize, bool>,
    /// The pods that the webhook needs in order to respond.
    pub supports: Vec<Support>,
}

/// A dependency of a webhook, a controller or a registry: a set of pods, of which it needs some.
#[derive(Debug, Clone)]
pub struct Support {
    /// A title such as `cluster DNS`.
    pub title: String,
    /// The ready pods.
    pub pods: Vec<Pod>,
    /// How many of the pods are needed.
    pub needed: usize,
}

/// The controller that attaches the volumes of a CSI driver.
#[derive(Debug, Clone)]
pub struct Attacher {
    /// The attacher's ready pods.
    pub pods: Vec<Pod>,
    /// The pods that the attacher depends on.
    pub supports: Vec<Support>,
}

/// An image registry that runs in the cluster.
#[derive(Debug, Clone)]
pub struct Registry {
    /// The registry's host name.
    pub host: String,
    /// The registry's own pods, and the pods that they depend on.
    pub supports: Vec<Support>,
    /// The templates with an image in this registry: `true` if a node pulls the image even if it is cached.
    pub templates: BTreeMap<TemplateId, bool>,
}

/// A pool to which an autoscaler or the cloud adds nodes.
#[derive(Debug, Clone, Default)]
pub struct GrowingPool {
    /// The pool's current nodes with their capacity. They count toward the limits until they are deleted.
    pub nodes: Vec<(usize, ResourceList)>,
    /// The kinds of nodes that the pool can add.
    pub shapes: Vec<NodeShape>,
    /// The maximum number of nodes.
    pub max_nodes: Option<usize>,
    /// The maximum total of each listed resource across the pool's nodes.
    pub limits: ResourceList,
    /// The ready pods of the pool's autoscaler, or `None` if it runs outside the cluster.
    pub autoscaler: Option<Vec<Pod>>,
    /// The pods that the autoscaler depends on.
    pub supports: Vec<Support>,
    /// The time from the request for a node until the node is ready.
    pub provisioning: Span,
    /// Whether the autoscaler counts a lost zone for topology spread, even if no Node is left there.
    pub spreads_over_lost_zones: bool,
    /// Whether the autoscaler stops while much of the cluster is NotReady.
    pub needs_healthy_cluster: bool,
}

/// A kind of node that a pool can add.
#[derive(Debug, Clone, Default)]
pub struct NodeShape {
    /// The node, without a name.
    pub node: Node,
    /// The resources that the node counts toward the limits of its pool.
    pub capacity: ResourceList,
    /// The DaemonSet pods that use capacity on the node.
    pub daemons: Vec<Pod>,
    /// The names of the losses, such as `zone-eu-west-1a`, during which the node cannot be created.
    pub domains: BTreeSet<String>,
    /// Why the pool may be unable to add the node.
    pub uncertainty: Option<String>,
}

/// One loss.
#[derive(Debug, Clone, Default)]
pub struct Loss<'a> {
    /// The lost nodes.
    pub nodes: &'a [usize],
    /// Whether the nodes are tainted, and their pods scheduled, in the order of `nodes`. Otherwise each node may be the
    /// last of its zone, and the seed orders the pods.
    pub is_ordered: bool,
    /// Whether the nodes are drained and deleted, so that their pods terminate at once and release their volumes.
    pub is_drain: bool,
    /// Pods of a drained node that are not evicted in this evaluation, such as those that a budget delays.
    pub spared: &'a [Pod],
    /// The time from the loss until the nodes are NotReady.
    pub not_ready_after: Span,
    /// Whether the control plane is down, so that nothing reacts to the loss.
    pub is_frozen: bool,
    /// When the Node objects of lost nodes are deleted. The others remain.
    pub deleted: BTreeMap<usize, Span>,
    /// The name of the loss, as in [`NodeShape::domains`].
    pub domain: &'a str,
    /// Pods that were pending before the loss. They are scheduled first, and have no entry in `pod_outcomes`.
    pub pending: &'a [Pod],
    /// Pods that are scheduled after all other pods that are created at the same time.
    pub scheduled_last: BTreeSet<Pod>,
    /// Pods whose outcome cannot be better than the given one, such as pods whose data is lost. They can be on any
    /// node.
    pub doomed: Vec<(Pod, PodOutcome)>,
    /// The seed of the scheduler's choices.
    pub seed: u64,
}
