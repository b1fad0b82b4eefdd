//! Why drills do not begin, or end early.

use crate::input::TextError;
use crate::live::joined;
use crate::live::world::LastManifestError;
use quorate_drill::action_error::ActionError;
use quorate_drill::cluster_api::ClusterApiError;
use quorate_drill::cluster_observer::MemberError;
use quorate_drill::http::CredentialsError;
use quorate_drill::undo_list::UndoListError;
use quorate_model::call::ApiError;
use quorate_model::resource::ResourceId;
use quorate_model::topology::MeshFull;
use quorate_state::StoreError;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::time::Duration;
use tokio::task::JoinError;

/// Why `quorate drill` fails, apart from the verdict of a drill.
#[derive(Debug, thiserror::Error)]
pub(super) enum DrillError {
    /// Findings or problems were printed, and nothing is left to say.
    #[error("see the errors above")]
    Reported,
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Manifest(#[from] LastManifestError),
    #[error(transparent)]
    Topology(#[from] MeshFull),
    #[error(transparent)]
    NamedMachines(#[from] TextError),
    #[error(transparent)]
    Libvirt(ActionError),
    #[error(transparent)]
    UndoList(#[from] UndoListError),
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
    #[error(transparent)]
    Api(#[from] ClusterApiError),
    #[error(transparent)]
    Member(#[from] MemberError),
    #[error(transparent)]
    Signals(io::Error),
    #[error("{0} cannot be written: {1}")]
    Unwritable(PathBuf, #[source] io::Error),
    #[error("give the scenario, or the state with `--state DIR`")]
    NoScenario,
    #[error("a drill needs the admin kubeconfig: specify it with `--kubeconfig FILE`")]
    NoKubeconfig,
    #[error("there is no state in {0}: run `quorate apply` first")]
    NoState(PathBuf),
    #[error("the state in {0} has no runs: specify the manifest with `--manifest FILE`")]
    NoRuns(PathBuf),
    #[error("there is no process {0}")]
    NoProcess(u32),
    #[error(
        "phase `{0}` skips time, which is not possible on real machines: remove `skipQuietTime`"
    )]
    SkipsTime(String),
    #[error("the manifest has no load balancer listener {0}")]
    UnknownRole(String),
    #[error("{0}: none of its nodes has a public address")]
    RoleWithoutAddress(String),
    #[error(
        "these machines were not created in a lab on this host: {}; nothing was changed. To use \
         them anyway, give `--on real --allow-machines FILE` with their names in FILE, one on each \
         line",
        joined(.0, ", ")
    )]
    NotPermitted(Vec<ResourceId>),
    #[error("the cluster is not healthy after {} s: leaders {leaders:?}, nodes {nodes:?}", .waited.as_secs())]
    Unhealthy {
        waited: Duration,
        leaders: BTreeSet<u64>,
        nodes: Option<BTreeMap<String, bool>>,
    },
    #[error("some faults could not be undone: {}; run `quorate drill --undo --state DIR`", joined(.0, "; "))]
    NotUndone(Vec<ActionError>),
    #[error("after the drill: {}", joined(.0, "; "))]
    Machines(Vec<MachineTrouble>),
    #[error("a bug in Quorate ended the drill; all its faults are undone: {0}")]
    Panicked(#[source] JoinError),
}

/// What is wrong with a machine after a drill.
#[derive(Debug, thiserror::Error)]
pub(super) enum MachineTrouble {
    /// `faults` is what the machine has listed.
    #[error("{machine}: faults that are not undone: {faults}")]
    Leftovers { machine: String, faults: String },
    #[error("{machine}: {source}")]
    NoAnswer { machine: String, source: ApiError },
}
