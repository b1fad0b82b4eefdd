//! A node's interface to the rest of the world: its queries and its effects.

use crate::config_maps::ClusterObjects;
use quorate_manifest::time::{Span, Time};
use quorate_node::{ApiRoute, Component};

/// The rest of the world, as one node sees it.
pub trait NodeEnv {
    /// The simulated time.
    fn now(&self) -> Time;
    /// The simulated date, which is ahead of [`Self::now`] after idle time was skipped.
    fn date(&self) -> Time;
    /// A random duration for work that normally takes `typical`.
    fn duration(&mut self, typical: Span) -> Span;
    /// The objects of the cluster.
    fn objects(&self) -> &ClusterObjects;
    /// Mutable access to the objects of the cluster.
    fn objects_mut(&mut self) -> &mut ClusterObjects;
    /// False while a fault keeps the kubelet from working.
    fn kubelet_runs(&self) -> bool;
    /// Whether the etcd process exists. It may outlive its termination signal.
    fn etcd_runs(&self) -> bool;
    /// Whether a static pod that has started is ready.
    fn is_ready(&self, component: Component) -> bool;
    /// Whether a process would fail to start with this configuration or pod manifest.
    fn refuses(&self, settings: &str) -> bool;
    /// Whether a write to the API would succeed over this route.
    fn reaches_api(&self, route: ApiRoute) -> bool;
    /// The node's membership in etcd.
    fn membership(&self) -> NodeMembership;
    /// Whether all members of etcd are healthy.
    fn are_members_healthy(&self) -> bool;
    /// Whether the cluster considers the node Ready, or `None` if it is not registered.
    fn node_is_ready(&self) -> Option<bool>;
    /// A one-word name for a certificate authority that is created now.
    fn new_ca_name(&self) -> String;
    /// Reports an effect to the rest of the world.
    fn emit(&mut self, effect: NodeEffect);
}

/// A node's membership in etcd.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeMembership {
    /// Not a member.
    Outside,
    /// A member without a vote.
    Learner,
    /// A voting member.
    Voter,
}

/// An event on a node that affects the rest of the world.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NodeEffect {
    /// The node's etcd is about to start without data, as a new cluster.
    FoundsCluster {
        /// The heartbeat interval.
        heartbeat_ms: u32,
        /// The election timeout.
        election_ms: u32,
    },
    /// The node's etcd is about to start with restored data for the first time.
    OpensRestoredData,
    /// The manifest of the node's running etcd has changed. From now on, the restart cannot be prevented.
    OrdersEtcdRestart,
    /// A static pod starts.
    PodStarts(Component),
    /// A static pod is told to terminate.
    PodEnds(Component, PodEnd),
    /// The kubelet starts with a different release than before.
    KubeletUpgrades {
        /// The old release.
        from: String,
        /// The new release.
        to: String,
    },
    /// The kubelet registers the node.
    Registers,
    /// The node's API server is taken out of rotation at proxies and load balancers (`true`), or put back.
    Aside(bool),
    /// kubeadm has issued the certificates of the node's control plane.
    IssuesCertificates,
    /// kubeadm requests that etcd add this node as a learner, and retries until it succeeds.
    AddsLearner,
    /// kubeadm requests the promotion of the learner, and retries until it succeeds.
    PromotesLearner,
    /// kubeadm undoes an init or a join, which deletes etcd's data.
    Resets,
    /// The machine shuts down for a reboot.
    Reboots,
}

/// Why a static pod terminates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PodEnd {
    /// Gracefully, because its manifest has changed.
    Replaced,
    /// Gracefully, because its manifest was removed.
    Removed,
    /// Immediately, because the pod is killed.
    Killed,
}
