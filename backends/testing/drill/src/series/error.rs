//! The errors of a series of drills.

use crate::action_error::ActionError;
use crate::cluster_api::ClusterApiError;
use crate::cluster_observer::MemberError;
use crate::http::CredentialsError;
use crate::undo_list::UndoListError;
use quorate_model::call::ApiError;
use quorate_model::resource::ResourceId;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;
use tokio::task::JoinError;

/// Why a series of drills does not start, or stops early.
#[derive(Debug, thiserror::Error)]
pub enum SeriesError {
    /// The file with the machines that the user has allowed cannot be read.
    #[error(transparent)]
    NamedMachines(Box<dyn std::error::Error + Send + Sync>),
    /// libvirt on this host cannot be queried.
    #[error(transparent)]
    Libvirt(ActionError),
    /// The undo list cannot be read or written.
    #[error(transparent)]
    UndoList(#[from] UndoListError),
    /// The kubeconfig cannot be used.
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
    /// A request to the Kubernetes API has failed.
    #[error(transparent)]
    Api(#[from] ClusterApiError),
    /// An etcd member cannot be queried.
    #[error(transparent)]
    Member(#[from] MemberError),
    /// The cluster was never applied.
    #[error("there is no state in {0}: run `quorate apply` first")]
    NoState(PathBuf),
    /// This phase of the scenario has `skipQuietTime`.
    #[error(
        "phase `{0}` skips time, which is not possible on real machines: remove `skipQuietTime`"
    )]
    SkipsTime(String),
    /// No kubeconfig was given.
    #[error("a drill needs the admin kubeconfig: specify it with `--kubeconfig FILE`")]
    NoKubeconfig,
    /// The process of a name server does not exist.
    #[error("there is no process {0}")]
    NoProcess(u32),
    /// The drill would have to inspect this computer's processes in `/proc`.
    #[error("{0} needs Linux. Run the drill on a Linux computer")]
    NeedsLinux(&'static str),
    /// Clients use a listener that the manifest does not have.
    #[error("the manifest has no load balancer listener {0}")]
    UnknownListener(String),
    /// Clients use a listener that has no public address.
    #[error("{0}: none of its nodes has a public address")]
    ListenerWithoutAddress(String),
    /// These machines are neither local libvirt machines of this cluster nor allowed by the user.
    #[error(
        "these machines were not created in a lab on this host: {}; nothing was changed. To use \
         them anyway, give `--on real --allow-machines FILE` with their names in FILE, one on each \
         line",
        joined(.0, ", ")
    )]
    NotPermitted(Vec<ResourceId>),
    /// The cluster has not become healthy in time.
    #[error("the cluster is not healthy after {} s: leaders {leaders:?}, nodes {nodes:?}", .waited.as_secs())]
    Unhealthy {
        /// How long the drill has waited.
        waited: Duration,
        /// The IDs of the leaders that the etcd members follow; 0 means none.
        leaders: BTreeSet<u64>,
        /// Whether each node is Ready, if the nodes could be listed.
        nodes: Option<BTreeMap<String, bool>>,
    },
    /// Faults are still in effect.
    #[error("some faults could not be undone: {}; run `quorate drill --undo --state DIR`", joined(.0, "; "))]
    NotUndone(Vec<ActionError>),
    /// The check of the machines has failed.
    #[error("after the drill: {}", joined(.0, "; "))]
    Machines(Vec<MachineProblem>),
    /// The drill has panicked.
    #[error("a bug in Quorate ended the drill; all its faults are undone: {0}")]
    Panicked(#[source] JoinError),
}

/// A problem that is found on a machine after a drill.
#[derive(Debug, thiserror::Error)]
pub enum MachineProblem {
    /// `faults` is the machine's list of faults that are still in effect.
    #[error("{machine}: faults that are not undone: {faults}")]
    Leftovers { machine: String, faults: String },
    #[error("{machine}: {source}")]
    NoResponse { machine: String, source: ApiError },
}

fn joined(items: &[impl ToString], separator: &str) -> String {
    let items: Vec<_> = items.iter().map(ToString::to_string).collect();
    items.join(separator)
}
