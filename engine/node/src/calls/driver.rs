//! The orchestrator's part of a call: everything that is not a step on a node.

use crate::credentials::IssuedCertificate;
use crate::init::InitialCas;
use crate::node::{NodeResult, NodeSession};
use crate::step::Pending;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::MemberView;
use quorate_model::resource::{NodeMetadata, ResourceId};
use std::net::Ipv4Addr;

/// The orchestrator's access to the cluster during one call. "The node" means the node on the call's machine.
pub trait ClusterDriver: Sync {
    /// Opens a session with a machine, for one procedure. After `timeout`, the session's next step fails with `Busy`.
    ///
    /// # Errors
    /// As [`NodeSession::new`].
    fn node(&self, machine: &ResourceId, timeout: Span) -> NodeResult<NodeSession<'_>>;

    /// The time since the Unix epoch.
    fn now(&self) -> Time;

    /// Executes a step.
    fn step(&self, step: ClusterStep) -> Pending<'_>;

    /// The members of etcd.
    fn members(&self) -> Pending<'_, Vec<MemberView>>;

    /// Returns a control plane node, other than the call's machine, whose API server responds.
    fn other_control_plane(&self) -> Pending<'_, ServingControlPlane>;

    /// Returns the newest CAs on any control plane node, even if nothing uses them yet. Each entry has a path relative
    /// to kubeadm's certificate directory, and its PEM content.
    fn newest_cas(&self) -> Pending<'_, Vec<(&'static str, String)>>;

    /// Returns the node's metadata with the labels that the storage system needs.
    fn with_storage_labels<'a>(&'a self, metadata: &'a NodeMetadata) -> Pending<'a, NodeMetadata>;

    /// Whether the node has reported Ready since the boot with this id. True for a machine that is not a node.
    fn is_ready_since<'a>(&'a self, boot_id: &'a str) -> Pending<'a, bool>;

    /// Validates a certificate that one machine has printed, so that it can safely be sent to another machine.
    ///
    /// # Errors
    /// The input is not a certificate with a key.
    fn validate_certificate(&self, issued: IssuedCertificate) -> NodeResult<IssuedCertificate>;
}

/// A control plane node whose API server responds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServingControlPlane {
    /// Its machine.
    pub machine: ResourceId,
    /// The CA certificate hash with which a joining node verifies the cluster.
    pub ca_cert_hash: String,
}

/// An action that the orchestrator performs itself, rather than on a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClusterStep {
    /// Waits for the given time.
    Pause(Span),
    /// Pins the cluster's CAs: from now on, the orchestrator rejects a machine that reports different ones.
    PinCas(InitialCas),
    /// Drops the cached API credentials, which may have come from this node before its certificates changed.
    ForgetCredentials,
    /// Removes the node's etcd member, if it has one that does not vote.
    RemoveNonVoter,
    /// Takes an etcd snapshot, unless a recent one exists. A failure is ignored.
    SnapshotBeforeJoin,
    /// Deletes a bootstrap token. A failure is ignored, because the token expires anyway.
    DeleteToken(String),
    /// Installs the network plugin and the cluster's DNS.
    InstallAddons,
    /// Fails with `Busy` unless pods can be scheduled on the node within a few seconds.
    AwaitSchedulable,
    /// Sets the node's labels, annotations and taints, and ends its drain.
    Label(NodeMetadata),
    /// Adds the Node's `providerID`, and this machine type as its instance type label, if they are missing. The machine
    /// type is empty if it is unknown.
    Identify(String),
    /// Approves the kubelet's request for a serving certificate, if it names only the node and this address. Fails with
    /// `NotFound` if no request is pending, and with `Invalid` if the request does not match.
    ApproveKubelet(Ipv4Addr),
    /// Drains the node.
    Drain,
    /// Uncordons the node, if Quorate has drained it.
    EndDrain,
}
