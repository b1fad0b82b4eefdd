//! The reasons for refusing a restore, each with a remedy.

use crate::messages::joined;
use quorate_model::resource::ResourceId;

/// Why the remaining data and the user's options allow no restore.
#[derive(Debug, thiserror::Error)]
pub enum RestoreRefusal {
    #[error(
        "the cluster has a quorum: the etcd member on {0} has a leader. To replace failed \
         members, run `quorate apply`. To return to older data and lose everything newer, add \
         --despite-quorum --snapshot FILE"
    )]
    HasQuorum(ResourceId),
    #[error("--lost-node {0}: no control plane node has this name")]
    LostNodeUnknown(String),
    #[error("--lost-node {0}: this control plane node is reachable, so it is not lost")]
    LostNodeReachable(String),
    #[error(
        "these control plane nodes are unreachable: {}. If they came back with their old data, \
         two clusters would serve under one name (split brain). Destroy them or disconnect them \
         permanently, then confirm it with: --lost-node {}",
        joined(.0, ", "),
        joined(.0, " --lost-node ")
    )]
    MayComeBack(Vec<ResourceId>),
    #[error(
        "no control plane node is reachable: at least one is needed to restore onto, and \
         `quorate apply` cannot create one while the quorum is lost"
    )]
    NoneReachable,
    #[error("{name} is not a reachable control plane node: choose one of {}", joined(.reachable, ", "))]
    NotReachable {
        name: String,
        reachable: Vec<ResourceId>,
    },
    #[error(
        "there is no intact snapshot to restore onto {0}: give one with --snapshot, or keep the \
         data of a disk with --survivor in place of --first-node"
    )]
    NoSnapshot(String),
    #[error("{0} has no readable etcd data")]
    EmptySurvivor(ResourceId),
    #[error(
        "there is neither an intact snapshot nor a disk with etcd data: give a snapshot with \
         --snapshot"
    )]
    NoData,
}
