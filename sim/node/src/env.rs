//! What a node needs of the rest of the world, and what it reports to it.

use crate::config_maps::ClusterObjects;
use quorate_manifest::time::{Span, Time};
use quorate_node::{ApiRoute, Component};

/// The rest of the world, as one node sees it.
pub trait NodeEnv {
    /// The time on the clock.
    fn now(&self) -> Time;
    /// The time on the calendar.
    fn date(&self) -> Time;
    /// How long work takes this time that usually takes so long.
    fn duration(&mut self, usual: Span) -> Span;
    /// The objects of the cluster.
    fn objects(&self) -> &ClusterObjects;
    /// The same, to change them.
    fn objects_mut(&mut self) -> &mut ClusterObjects;
    /// False while a fault keeps the kubelet from its work.
    fn kubelet_runs(&self) -> bool;
    /// Whether the process of etcd is there. It may outlast the signal to end.
    fn etcd_runs(&self) -> bool;
    /// Whether a static pod that has started is ready.
    fn is_ready(&self, component: Component) -> bool;
    /// Whether a process refuses these settings.
    fn refuses(&self, settings: &str) -> bool;
    /// Whether a write to the API would succeed on this way.
    fn reaches_api(&self, route: ApiRoute) -> bool;
    /// What the node is in etcd.
    fn membership(&self) -> NodeMembership;
    /// Whether all members of etcd are healthy.
    fn are_members_healthy(&self) -> bool;
    /// Whether the cluster takes the node for ready; none if it does not know it.
    fn node_is_ready(&self) -> Option<bool>;
    /// A word that stands for a certificate authority which is made now.
    fn name_authority(&self) -> String;
    /// Reports what matters to the rest of the world.
    fn changed(&mut self, effect: NodeEffect);
}

/// What a node is in etcd.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeMembership {
    /// No member.
    Outside,
    /// A member without a vote.
    Learner,
    /// A member with one.
    Voter,
}

/// What happens on a node and matters elsewhere.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NodeEffect {
    /// Its etcd is about to start without data, as a new cluster.
    FoundsCluster {
        /// The heartbeat interval.
        heartbeat_ms: u32,
        /// The election timeout.
        election_ms: u32,
    },
    /// Its etcd is about to start with restored data for the first time.
    OpensRestoredData,
    /// The manifest of its running etcd has changed. Nobody can hold the restart back from now on.
    OrdersEtcdRestart,
    /// A static pod starts.
    PodStarts(Component),
    /// A static pod is told to end.
    PodEnds(Component, PodEnd),
    /// The kubelet starts with another release than before.
    KubeletUpgrades {
        /// The old release.
        from: String,
        /// The new one.
        to: String,
    },
    /// The kubelet registers the node.
    Registers,
    /// Proxies and load balancers keep away from its API server, or use it again.
    Aside(bool),
    /// kubeadm has issued the certificates of its control plane.
    IssuesCertificates,
    /// kubeadm asks etcd to add a learner here. It asks again until that is done.
    AddsLearner,
    /// The same for the promotion of the learner.
    PromotesLearner,
    /// kubeadm undoes an init or a join, and the data of etcd go with that.
    Resets,
    /// The machine shuts down, to boot again.
    Reboots,
}

/// Why a static pod ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PodEnd {
    /// In order, because its manifest has changed.
    Replaced,
    /// In order, because its manifest is gone.
    Removed,
    /// At once.
    Killed,
}
