//! The order of the actions that restore etcd. One machine gets the data and starts as a single-member cluster. The
//! engine then lets the other control plane nodes join as usual.

use super::{EtcdPaths, RestoreAction, restore};
use crate::node::{NodeResult, NodeSession};
use quorate_manifest::time::Span;
use quorate_model::resource::ResourceId;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::Ipv4Addr;
use std::path::PathBuf;

/// The timeout of actions that copy data. It is long enough for a machine to read and write 8 GB, etcd's largest
/// recommended size, at 10 MB/s.
const DATA_TIMEOUT: Span = Span::from_secs(1_800);
/// The timeout for stopping or starting the static pods. The kubelet stops a pod within 30 s.
const TIMEOUT: Span = Span::from_secs(180);

/// One step of a restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoreStep {
    /// The machine.
    pub machine: ResourceId,
    /// The action.
    pub action: RestoreAction,
}

impl RestoreStep {
    /// The time limit for the step on the machine, excluding the transfer of a snapshot.
    #[must_use]
    pub fn timeout(&self) -> Span {
        match self.action {
            RestoreAction::Stop | RestoreAction::Start => TIMEOUT,
            _ => DATA_TIMEOUT,
        }
    }

    /// Executes the step on its machine, for the restore `id`. `address` is the machine's mesh address.
    ///
    /// # Errors
    /// The same as for [`restore`].
    pub async fn execute(&self, node: NodeSession<'_>, id: &str, address: Ipv4Addr) -> NodeResult {
        let (paths, peer) = (EtcdPaths::of(id), format!("https://{address}:2380"));
        let done = Box::pin(restore(node, &paths, &self.action, &peer));
        done.await.map(drop)
    }
}

impl fmt::Display for RestoreStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let machine = &self.machine;
        match &self.action {
            RestoreAction::Upload(file) => {
                write!(f, "upload {} to {machine}, and check it", file.display())
            }
            RestoreAction::CopyDisk => write!(f, "copy the data on the disk of {machine}"),
            RestoreAction::Prepare => {
                write!(
                    f,
                    "prepare the data of a single-member etcd cluster on {machine}"
                )
            }
            RestoreAction::Stop => write!(f, "stop etcd and the API server on {machine}"),
            RestoreAction::Replace => {
                write!(f, "replace the data on {machine}, and keep the old data")
            }
            RestoreAction::Start => write!(f, "start etcd and the API server on {machine}"),
            RestoreAction::MoveAside => {
                write!(
                    f,
                    "move the data on {machine} aside, so that it can join again"
                )
            }
        }
    }
}

/// The source of the data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum EtcdRestoreSource {
    /// A file with a snapshot.
    Snapshot(PathBuf),
    /// The disk of the machine that starts the new cluster.
    Disk,
}

/// Returns the steps that restore the data on the control plane node `target`. A snapshot is uploaded and prepared
/// before anything stops. All other members stop before the new cluster starts, as two clusters must never serve under
/// one name. An unreachable control plane node must be destroyed or disconnected first, and is not in `control_planes`.
///
/// # Panics
/// If `target` is not in `control_planes`.
#[must_use]
pub fn restore_plan(
    source: &EtcdRestoreSource,
    target: &ResourceId,
    control_planes: &[ResourceId],
) -> Vec<RestoreStep> {
    assert!(
        control_planes.contains(target),
        "{target} is not a control plane node"
    );
    let step = |machine: &ResourceId, action| RestoreStep {
        machine: machine.clone(),
        action,
    };
    let others: Vec<_> = control_planes
        .iter()
        .filter(|machine| *machine != target)
        .collect();
    let mut steps = Vec::new();
    if let EtcdRestoreSource::Snapshot(file) = source {
        steps.push(step(target, RestoreAction::Upload(file.clone())));
        steps.push(step(target, RestoreAction::Prepare));
    }
    steps.extend(
        others
            .iter()
            .map(|machine| step(machine, RestoreAction::Stop)),
    );
    steps.push(step(target, RestoreAction::Stop));
    if *source == EtcdRestoreSource::Disk {
        steps.push(step(target, RestoreAction::CopyDisk));
        steps.push(step(target, RestoreAction::Prepare));
    }
    steps.extend(
        others
            .iter()
            .map(|machine| step(machine, RestoreAction::MoveAside)),
    );
    steps.push(step(target, RestoreAction::Replace));
    steps.push(step(target, RestoreAction::Start));
    steps
}
