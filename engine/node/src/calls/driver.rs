//! What the answer to a call needs besides the steps on nodes.

use crate::credentials::IssuedCertificate;
use crate::init::InitialCas;
use crate::node::{NodeResult, NodeSession};
use crate::step::Pending;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::MemberView;
use quorate_model::resource::{NodeMetadata, ResourceId};
use std::net::Ipv4Addr;

/// The cluster as the orchestrator reaches it, for one call. "The node" is that of the call's machine.
pub trait ClusterDriver: Sync {
    /// The node of a machine, for one procedure. That ends as busy at its first step after `patience`.
    ///
    /// # Errors
    /// As [`NodeSession::new`].
    fn node(&self, machine: &ResourceId, timeout: Span) -> NodeResult<NodeSession<'_>>;

    /// The time since the Unix epoch.
    fn now(&self) -> Time;

    /// Takes a step.
    fn step(&self, step: ClusterStep) -> Pending<'_>;

    /// The members of etcd.
    fn members(&self) -> Pending<'_, Vec<MemberView>>;

    /// A control plane whose API server answers, on another machine than the call's.
    fn other_control_plane(&self) -> Pending<'_, ServingControlPlane>;

    /// The newest certificate authorities that any control plane has, also if nothing uses them yet: paths below
    /// kubeadm's folder of certificates, each with its PEM.
    fn newest_cas(&self) -> Pending<'_, Vec<(&'static str, String)>>;

    /// The node's metadata with the labels that its storage needs.
    fn storage_place<'a>(&'a self, metadata: &'a NodeMetadata) -> Pending<'a, NodeMetadata>;

    /// Whether the node has reported since the boot with this id that it is ready. A machine that is no node has.
    fn is_ready_since<'a>(&'a self, boot_id: &'a str) -> Pending<'a, bool>;

    /// What one machine has printed, in a form that may get to another one.
    ///
    /// # Errors
    /// It is no certificate with a key.
    fn checked(&self, issued: IssuedCertificate) -> NodeResult<IssuedCertificate>;
}

/// A control plane whose API server answers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServingControlPlane {
    /// Its machine.
    pub machine: ResourceId,
    /// The hash by which a node that joins knows the cluster.
    pub ca_cert_hash: String,
}

/// One thing that the orchestrator does itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClusterStep {
    /// Lets time pass.
    Pause(Span),
    /// Accepts only these authorities from now on.
    PinCas(InitialCas),
    /// Reads the credentials for the API again before their next use, because they may be from the node.
    ForgetCredentials,
    /// Removes the node's member of etcd, if it has one without a vote.
    RemoveVoteless,
    /// Takes a snapshot of etcd, unless there is a recent one. It is no error if that fails.
    SnapshotBeforeJoin,
    /// Deletes a token for joins. It is no error if that fails, because it ends by itself.
    DeleteToken(String),
    /// Installs the network plugin and the cluster's DNS.
    InstallAddons,
    /// `Busy` unless pods can be put on the node within a few seconds.
    AwaitTakesPods,
    /// Sets the node's labels, annotations and taints, and ends its drain.
    Label(NodeMetadata),
    /// Adds the node's provider ID and the label for this machine type, where they are missing. An empty type is unknown.
    Identify(String),
    /// Approves the request of the node's kubelet for a serving certificate, if it is for the node's name and this
    /// address only. `NotFound`: no request is open. `Invalid`: the request does not match.
    ApproveKubelet(Ipv4Addr),
    /// Drains the node.
    Drain,
    /// Lets the node take pods again, if Quorate has drained it.
    EndDrain,
}
