//! A call from the engine to a world, and its response: the types that every adapter understands.
//!
//! This module has only plain data. It knows neither who decides to make a call nor how an adapter executes it.

mod addons;
mod backups;
mod budgets;
mod ca_rotation;
mod certificates;
mod data;
mod databases;
mod limits;
mod permissions;
mod pod_risks;
mod pods;
mod policies;
mod replica_removal;
mod software;
mod storage_details;
mod views;
mod volume_groups;

pub use addons::{AddonView, AddonsView, ChartPreview, ReleaseView};
pub use backups::{BackupGap, BackupsView};
pub use budgets::{BlockingBudget, BudgetCause};
pub use ca_rotation::{CaReport, CaRotationStage};
pub use certificates::{
    CertificateAge, CertificateHash, CertificateReport, ClusterCa, InvalidCertificateHash,
};
pub use data::{
    DataView, StorageNodeView, VolumeReplicaState, VolumeReplicaView, VolumeSystem, VolumeView,
    names_volume,
};
pub use databases::{DatabaseView, FAST_FAILOVER, ReplicaState, ReplicaView, RetainedVolumes};
pub use limits::{AdapterLimits, DRAIN_TIMEOUT};
pub use permissions::names_machine;
pub use pod_risks::{PodLoss, PodRisks};
pub use pods::{NodePods, PodGroup, PodsView};
pub use policies::UnenforcedPolicies;
pub use replica_removal::DatabaseRefusal;
pub use software::{AgentKind, AgentVersion, SoftwareReport};
pub use storage_details::StorageDetails;
pub use views::{
    ClusterDns, ClusterNetwork, ClusterView, MachineReport, MachineState, MaintenanceReport,
    MemberView, MissingIdentity, NodeView, ProviderResource,
};
pub use volume_groups::{MovePhase, MoveProgress, VolumeGroupView, VolumePlacement, VolumeUsage};

use crate::mesh::PeerTable;
use crate::resource::{Kind, Resource, ResourceId};
use quorate_manifest::time::Span;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::Ipv4Addr;
use std::sync::Arc;

/// The number of a call, counted from 1 for each engine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct CallId(pub u64);

/// The idempotency key of a call. A repeated call carries the same key, so that its work is done
/// once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct IdempotencyKey(pub u64);

impl fmt::Display for IdempotencyKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// The adapter that executes a call. Each adapter has its own limits.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AdapterId {
    /// A provider's API, by the provider's name in the manifest.
    Provider(Arc<str>),
    /// Machines, reached over SSH.
    #[serde(rename = "hosts")]
    Machines,
    /// The Kubernetes API and etcd.
    Cluster,
}

impl fmt::Display for AdapterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Provider(name) => f.pad(name),
            Self::Machines => f.pad("hosts"),
            Self::Cluster => f.pad("cluster"),
        }
    }
}

/// One request to a provider, a machine or the cluster.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Call {
    /// The adapter that executes the call.
    #[serde(rename = "lane")]
    pub adapter: AdapterId,
    /// The operation.
    pub verb: Verb,
    /// The resource to act on. For [`Verb::List`] and [`Verb::Read`] this is the cluster itself.
    pub target: ResourceId,
    /// The kind of the target.
    pub kind: Kind,
    /// The desired state of the target, where the verb needs it.
    pub resource: Option<Arc<Resource>>,
    /// The idempotency key, which is the same for every retry.
    pub key: IdempotencyKey,
    /// Public addresses of the machines that the resource refers to.
    pub addresses: Vec<(ResourceId, Ipv4Addr)>,
    /// For [`Kind::Links`], all peers of the mesh. For a call that issues a node's certificates, that node's own mesh
    /// peer. For a volume move, the machines that may receive the volumes.
    #[serde(with = "crate::mesh::as_list")]
    pub peers: PeerTable,
    /// For a change on a machine, the run that makes it. The machine stores the serial and includes it in its reports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub serial: Option<StateSerial>,
}

impl Call {
    /// Whether the call reads the cluster including [`ClusterView::pods`].
    #[must_use]
    pub fn reads_pods(&self) -> bool {
        let suffix = self
            .target
            .as_str()
            .split_once('/')
            .map(|(_, suffix)| suffix);
        self.verb == Verb::Read && suffix == Some(PodsView::TARGET)
    }
}

/// Identifies the run that changed a machine. If a machine reports a run that a copy of Quorate's state does not
/// contain, that copy is outdated or has diverged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateSerial {
    /// The number of the run.
    pub run: u32,
    /// The fingerprint of the run's plan.
    pub plan: u64,
}

/// The operation of a call. Each variant's comment starts with the adapter that executes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verb {
    /// Provider: list all resources with the cluster's ownership label.
    List,
    /// Provider: read one resource, repeatedly until the plan's wait condition is met.
    #[serde(rename = "describe")]
    Await,
    /// Provider: create the resource. Machine: install it.
    Create,
    /// Change the resource in place to match its spec.
    Update,
    /// Delete the resource. Succeeds if it is already absent.
    Delete,
    /// Machine: read what is installed and running.
    Probe,
    /// Cluster: read the etcd members, the nodes and the volume replicas, with their health.
    #[serde(rename = "cluster")]
    Read,
    /// Cluster: run `kubeadm init` for the first control plane.
    Init,
    /// Cluster: add a learner and start it.
    AddLearner,
    /// Cluster: make a learner a voter.
    Promote,
    /// Cluster: transfer leadership to another voter, if this member is the leader.
    MoveLeader,
    /// Cluster: remove a member.
    RemoveMember,
    /// Cluster: cordon a node and evict its pods.
    Drain,
    /// Provider: power on a stopped machine, with its disks. Succeeds if it is already running.
    Start,
    /// Provider: hard-reset a running machine. Its disks are kept.
    Restart,
    /// Cluster: tell the replicated storage to move all replicas off a machine and to schedule no new ones there,
    /// without waiting for completion. For a local volume, move it and its pods to another node.
    Evacuate,
    /// Cluster: mark a node as not ready and delete its pods that have movable volumes. The volumes stay attached.
    Evict,
    /// Cluster: declare that a node's evicted pods have terminated, so that other nodes can attach their volumes.
    Detach,
    /// Cluster: for each database whose primary is on a machine, promote a replica on another machine.
    SwitchOver,
    /// Cluster: remove one replica of each database on a node. Cordons the node and deletes the replica's claims and
    /// pod, so that a successor is created on another node. Does not wait for the successor.
    Retire,
}

impl Verb {
    /// Whether the verb changes anything. Such a call is recorded in the journal before it is made.
    #[must_use]
    pub fn mutates(self) -> bool {
        !matches!(self, Self::List | Self::Await | Self::Probe | Self::Read)
    }

    /// Returns the verb as it appears in step titles.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::List => "list",
            Self::Await => "await",
            Self::Create => "create",
            Self::Update => "update",
            Self::Delete => "delete",
            Self::Probe => "probe",
            Self::Read => "read",
            Self::Init => "init",
            Self::AddLearner => "add-learner",
            Self::Promote => "promote",
            Self::MoveLeader => "move-leader",
            Self::RemoveMember => "remove-member",
            Self::Drain => "drain",
            Self::Start => "start",
            Self::Restart => "restart",
            Self::Evacuate => "evacuate",
            Self::Evict => "evict",
            Self::Detach => "detach",
            Self::SwitchOver => "switch-over",
            Self::Retire => "retire",
        }
    }
}

impl fmt::Display for Verb {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// The response to a call.
pub type CallResult = Result<Reply, ApiError>;

/// A successful response.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Reply {
    /// The operation is complete, or was already complete.
    Done,
    /// The resource exists.
    #[serde(rename = "Seen")]
    Exists(ProviderResource),
    /// The resource does not exist.
    Absent,
    /// All resources of the cluster at a provider.
    List(Vec<ProviderResource>),
    /// The state of a machine. Also the response to the creation of a [`Kind::Peer`], with the public mesh key, and to
    /// any other change on a machine that has notes for the user.
    #[serde(rename = "Host")]
    Machine(MachineReport),
    /// The state of etcd and Kubernetes.
    Cluster(ClusterView),
    /// The time since a machine's last WireGuard handshake with each peer; the response to [`Verb::Read`] on a machine.
    /// On a [`Kind::LoadBalancer`] that verb is a health check: [`Self::Done`] if it passes, else [`Self::Absent`].
    Handshakes(Vec<(crate::mesh::MeshKey, quorate_manifest::time::Span)>),
}

impl Reply {
    /// Attaches notes for the user, if this kind of response can carry them.
    #[must_use]
    pub fn with_notes(self, notes: Vec<String>) -> Self {
        let notes = notes.into_boxed_slice();
        match self {
            Self::Machine(report) => Self::Machine(MachineReport { notes, ..report }),
            Self::Done if !notes.is_empty() => Self::Machine(MachineReport {
                notes,
                ..MachineReport::default()
            }),
            other => other,
        }
    }

    /// Returns the notes for the user, one sentence each.
    #[must_use]
    pub fn notes(&self) -> &[String] {
        match self {
            Self::Machine(report) => &report.notes,
            _ => &[],
        }
    }
}

/// An error returned by a provider, a machine or the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(from = "StoredApiError", into = "StoredApiError")]
#[error("{class}: {detail}")]
pub struct ApiError {
    /// The class, which tells the executor what to do.
    pub class: ErrorClass,
    /// The cause, as a message for the user.
    pub detail: String,
    /// How long to wait before the next call, if the server requested a delay.
    pub retry_after: Option<Span>,
    /// Whether the call transferred more data, so that a retry continues from there.
    pub made_progress: bool,
    /// Where the error arose. Only the adapter that made the request reads this field, and it is not stored.
    pub origin: ErrorOrigin,
    /// How many bytes at the end of `detail` are advice, for [`Self::without_advice`]. It is not stored.
    pub advice_length: usize,
}

/// Where an [`ApiError`] arose.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorOrigin {
    /// A vendor's API refused the request with this HTTP status.
    HttpStatus(u16),
    /// A vendor's response has a missing or malformed field.
    UnreadableResponse,
    /// Any other origin.
    Other,
}

/// The stored form of an [`ApiError`]. New error classes are stored as extra fields, so that a standby of an earlier
/// release can read the journal.
#[derive(Serialize, Deserialize)]
struct StoredApiError {
    class: ErrorClass,
    detail: String,
    after: Option<Span>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    made_progress: bool,
    /// The class is [`ErrorClass::Policy`], which is stored as [`ErrorClass::Invalid`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    policy: bool,
}

impl From<ApiError> for StoredApiError {
    fn from(error: ApiError) -> Self {
        let is_policy = error.class == ErrorClass::Policy;
        Self {
            class: if is_policy {
                ErrorClass::Invalid
            } else {
                error.class
            },
            detail: error.detail,
            after: error.retry_after,
            made_progress: error.made_progress,
            policy: is_policy,
        }
    }
}

impl From<StoredApiError> for ApiError {
    fn from(stored: StoredApiError) -> Self {
        Self {
            class: if stored.policy {
                ErrorClass::Policy
            } else {
                stored.class
            },
            detail: stored.detail,
            retry_after: stored.after,
            made_progress: stored.made_progress,
            origin: ErrorOrigin::Other,
            advice_length: 0,
        }
    }
}

impl ApiError {
    /// Creates an error without a retry delay.
    pub fn new(class: ErrorClass, detail: impl Into<String>) -> Self {
        Self {
            class,
            detail: detail.into(),
            retry_after: None,
            made_progress: false,
            origin: ErrorOrigin::Other,
            advice_length: 0,
        }
    }

    /// Returns the detail without its advice, for a caller that has better advice.
    #[must_use]
    pub fn without_advice(&self) -> &str {
        let end = self.detail.len().saturating_sub(self.advice_length);
        self.detail.get(..end).unwrap_or(&self.detail)
    }
}

/// What an error means for the step. Every adapter sorts its errors into these classes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ErrorClass {
    /// Not done; try again later (rate limit, 5xx, connection refused).
    Retryable,
    /// Locked by another change, or not ready yet; try again.
    Busy,
    /// A resource of this name exists. The executor uses it if it has the cluster's ownership labels.
    Exists,
    /// The provider has no machine of this type available in that location.
    Capacity,
    /// The account's quota is used up.
    Quota,
    /// The credentials are wrong or lack a permission.
    Auth,
    /// The request is invalid.
    Invalid,
    /// The target does not exist.
    NotFound,
    /// Sent, but no response arrived, so it may or may not have taken effect. Check before retrying.
    Unknown,
    /// Refused by the quorum guard or the data guard, or by etcd's own rule.
    Refused,
    /// A policy or a setting of the account forbids the request, whatever the permissions are.
    Policy,
}

impl fmt::Display for ErrorClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Retryable => "retryable",
            Self::Busy => "busy",
            Self::Exists => "exists",
            Self::Capacity => "no capacity",
            Self::Quota => "quota",
            Self::Auth => "not authorised",
            Self::Invalid => "invalid",
            Self::NotFound => "not found",
            Self::Unknown => "unknown outcome",
            Self::Refused => "refused",
            Self::Policy => "denied by a policy",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn denial_by_a_policy_is_stored_with_a_class_that_earlier_releases_read() {
        let error = ApiError::new(ErrorClass::Policy, "no public addresses");
        let stored = serde_json::to_value(&error).unwrap();
        let expected = json!({"class": "invalid", "detail": "no public addresses", "after": null, "policy": true});
        assert_eq!(stored, expected);
        assert_eq!(serde_json::from_value::<ApiError>(stored).unwrap(), error);
    }
}
