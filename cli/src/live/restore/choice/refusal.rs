//! Why nothing is restored, with what the user can do.

use crate::live::joined;
use quorate_engine::resource::ResourceId;

/// Why the data that are left, and the user's request, allow no restore.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RestoreRefusal {
    #[error(
        "the cluster has a quorum: the member on {0} knows a leader. To replace dead members, \
         run `quorate apply`. To return to older data and lose everything newer, add \
         --despite-quorum --snapshot FILE"
    )]
    HasQuorum(ResourceId),
    #[error("--gone {0}: no control plane has this name")]
    GoneUnknown(String),
    #[error("--gone {0}: this control plane can be reached, so it is not gone")]
    GoneReachable(String),
    #[error(
        "these control planes cannot be reached: {}. If they came back with their old data, two \
         clusters would serve under one name. Destroy them or disconnect them for good, then \
         confirm it with: --gone {}",
        joined(.0, ", "),
        joined(.0, " --gone ")
    )]
    MayComeBack(Vec<ResourceId>),
    #[error(
        "no control plane can be reached: at least one is needed to restore onto, and `quorate \
         apply` cannot create one while the quorum is lost"
    )]
    NoneReachable,
    #[error("{name} is not a control plane that can be reached: choose one of {}", joined(.reached, ", "))]
    NotReachable {
        name: String,
        reached: Vec<ResourceId>,
    },
    #[error(
        "there is no intact snapshot to restore onto {0}: give one with --snapshot, or keep the \
         data of a disk with --survivor in place of --onto"
    )]
    NoSnapshot(String),
    #[error("{0} has no readable data of etcd")]
    EmptySurvivor(ResourceId),
    #[error(
        "there is neither an intact snapshot nor a disk with data of etcd: give a snapshot with \
         --snapshot"
    )]
    NoData,
}
