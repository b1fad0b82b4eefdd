//! Groups of local volumes that move to another node together, and the progress of such a move.

use super::permissions::names_machine;
use crate::resource::ResourceId;
use quorate_manifest::manifest::VolumeConsent;
use quorate_manifest::manifest::names_claim;
use quorate_manifest::text::list_names;
use quorate_manifest::time::Span;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The local volumes of one node that must move together because pods share them. Database replicas are in no group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeGroupView {
    /// The machine that has the volumes. During a move, the source machine.
    pub machine: ResourceId,
    /// The names of the PersistentVolumes, sorted. There is at least one.
    pub volumes: Vec<String>,
    /// Their claims, as `namespace/name`.
    pub claims: BTreeSet<String>,
    /// The sum of their capacities in bytes.
    pub capacity: u64,
    /// Their usage, if it could be measured.
    pub usage: Option<VolumeUsage>,
    /// Whether a move stops all pods of a workload.
    pub interrupts: bool,
    /// The nodes that could take the volumes, or why they cannot move at all.
    pub placement: Result<VolumePlacement, String>,
    /// The move in progress, if any.
    pub moving: Option<MoveProgress>,
}

/// The measured usage of volumes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct VolumeUsage {
    /// The disk space that they use.
    pub bytes: u64,
    /// The number of files and directories.
    pub files: u64,
}

/// Where the pods of a volume group could run.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct VolumePlacement {
    /// Existing nodes, the best one first.
    pub nodes: Vec<ResourceId>,
    /// The manifest's node pools in which a new node would be suitable, the best one first. `None` means that any pool
    /// is assumed to be suitable.
    pub pools: Option<Vec<String>>,
}

/// A move in progress.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MoveProgress {
    /// The machine that receives the volumes.
    pub target: ResourceId,
    /// The current phase.
    pub phase: MovePhase,
}

/// The phases of a move, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MovePhase {
    /// The volumes are copied while their pods run.
    #[default]
    Copying,
    /// The volumes are fenced, and their pods are evicted.
    Stopping,
    /// The difference is copied and verified.
    Syncing,
    /// The PersistentVolumes are bound to the target. From here on, only the target has every write.
    Binding,
    /// The pods start on the target.
    Starting,
}

impl VolumeGroupView {
    /// Returns the resource id of the step that moves the group.
    #[must_use]
    pub fn id(&self) -> ResourceId {
        self.machine.volume(&self.volumes[0])
    }

    /// Formats the group's claims for a message, or its volumes if it has no claims.
    #[must_use]
    pub fn names(&self) -> String {
        if self.claims.is_empty() {
            list_names(&self.volumes.iter().cloned().collect())
        } else {
            list_names(&self.claims)
        }
    }

    /// The bytes to copy. Without a measurement, the volumes count as full.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.usage.map_or(self.capacity, |usage| usage.bytes)
    }

    /// The expected downtime of a move, for pods that terminate and start within seconds. The final copy reads the
    /// metadata of every file on both nodes, and the content only of files that have changed.
    #[must_use]
    pub fn expected_pause(&self) -> Span {
        Span::from_secs(15 + self.usage.map_or(0, |usage| usage.files) / 10_000)
    }

    /// Whether the manifest allows a move to stop all pods of a workload.
    #[must_use]
    pub fn may_interrupt(&self, permissions: &VolumeConsent) -> bool {
        let allowed = [&permissions.may_interrupt[..], &permissions.may_lose].concat();
        names_machine(&allowed, &self.machine)
            || self.volumes.iter().all(|volume| allowed.contains(volume))
            || self.claims.iter().all(|claim| names_claim(&allowed, claim))
    }

    /// Returns the message that asks the user to allow this interruption in the manifest.
    #[must_use]
    pub fn permission_request(&self) -> String {
        format!(
            "moving {} to another node stops all pods of a workload for about {}; to accept that, add the \
             PersistentVolumeClaims to spec.volumes.mayInterrupt",
            self.names(),
            self.expected_pause()
        )
    }
}
