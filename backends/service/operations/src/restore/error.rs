//! The errors of `quorate etcd restore`.

use super::choice::RestoreRefusal;
use quorate_cluster::EncryptionKeys;
use quorate_model::call::ApiError;
use quorate_model::resource::ResourceId;
use quorate_node::RestoreStep;
use quorate_state::StoreError;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Why the quorum was not restored.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Refused(#[from] RestoreRefusal),
    #[error("the manifest has no `spec.kubernetes`")]
    NoKubernetes,
    #[error(
        "the state has no control plane nodes: if the state was lost, run `quorate adopt MANIFEST`"
    )]
    NoControlPlanes,
    #[error("{0}: {1}")]
    File(PathBuf, #[source] io::Error),
    #[error("the snapshot directory cannot be read: {0}")]
    SnapshotDir(#[source] io::Error),
    #[error(transparent)]
    SnapshotPath(io::Error),
    #[error("{snapshot} cannot be restored: {damage}")]
    Damaged { snapshot: PathBuf, damage: String },
    #[error(
        "{0} has no keys for encryption at rest: use the file `/etc/kubernetes/quorate/{file}` \
         from a control plane node",
        file = EncryptionKeys::FILE
    )]
    NoKeysInFile(PathBuf),
    #[error("{}", .0.detail)]
    FindKeys(ApiError),
    #[error(transparent)]
    PutKeys(ApiError),
    #[error("the interrupted restore belongs to the cluster {0}")]
    OtherCluster(String),
    #[error(
        "a restore onto {onto} was interrupted: to continue it, run the command without \
         --snapshot, --survivor and --first-node{}",
        start_over_hint(.deletable.as_deref())
    )]
    AlreadyDecided {
        onto: ResourceId,
        /// The progress file, if no step has finished yet.
        deletable: Option<PathBuf>,
    },
    #[error("{0}: {1}; resolve this error and run the command again to resume at this step")]
    Step(RestoreStep, #[source] ApiError),
    #[error(
        "{onto} does not serve the API after {} s: read the logs of its containers, and run the \
         command again",
        .waited.as_secs()
    )]
    NotServing { onto: ResourceId, waited: Duration },
}

fn start_over_hint(deletable: Option<&Path>) -> String {
    deletable.map_or_else(String::new, |file| {
        let file = file.display();
        format!("; nothing was changed yet, so you can also delete {file} to start over")
    })
}
