//! Makes the jobs that run kubeadm: scripts with their arguments.
//!
//! Long work continues without a connection, see `run_in_background.sh`. Does not know the order of
//! jobs.

mod authorities;
mod secrets;

use super::config::{KubeadmConfig, ServerFile};
use crate::names;
use quorate_engine::graph::API_PROXY_PORT;
use quorate_engine::manifest::CniName;
use quorate_engine::random::hash_name;
use quorate_engine::resource::{Kind, NodeSettings, ResourceId};
use quorate_engine::seam::{ApiError, ErrorClass, IdempotencyKey};
use quorate_hosts::MachineJob;
use secrets::files_argument;
use std::time::Duration;

const RUN_IN_BACKGROUND: &str = include_str!("../../scripts/run_in_background.sh");
/// What scripts on a node begin with.
const NODE_LIB: &str = concat!(
    include_str!("../../scripts/node_lib.sh"),
    include_str!("../../scripts/static_pods_lib.sh"),
    include_str!("../../scripts/kubeadm_lib.sh"),
    include_str!("../../scripts/api_proxy_lib.sh"),
    include_str!("../../scripts/authorities_lib.sh"),
);
const SETTINGS_LIB: &str = include_str!("../../scripts/settings_lib.sh");
const INIT_LIB: &str = include_str!("../../scripts/init_lib.sh");
const INIT: &str = include_str!("../../scripts/init.sh");
const PROBE_STATE: &str = include_str!("../../scripts/probe_state.sh");
const JOIN: &str = include_str!("../../scripts/join.sh");
const CONTROL_PLANE: &str = include_str!("../../scripts/control_plane.sh");
const WORKER: &str = include_str!("../../scripts/worker.sh");
const ETCD_TIMING: &str = include_str!("../../scripts/etcd_timing.sh");
const STOP_API_SERVER: &str = include_str!("../../scripts/stop_api_server.sh");
const MARK_NODE: &str = include_str!("../../scripts/mark_node.sh");
const RENEW_CERTIFICATES: &str = include_str!("../../scripts/renew_certificates.sh");

/// The limits for init and join, and for all other changes. They are below those of the engine (600
/// s and 300 s), because an error message says more than a missing answer.
const JOIN_TIMEOUT: Duration = Duration::from_secs(570);
const CHANGE_TIMEOUT: Duration = Duration::from_secs(280);
/// How long a probe waits for a running job, within the same limits.
const PROBE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a script needs at most to end after its own limit.
const MARGIN: Duration = Duration::from_secs(15);
/// The limit for a few requests to a near API server.
const SHORT_TIMEOUT: Duration = Duration::from_secs(45);

/// The role of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NodeRole {
    /// It has a member of etcd and an API server.
    ControlPlane,
    /// It has a kubelet only.
    Worker,
}

impl NodeRole {
    fn word(self) -> String {
        match self {
            Self::ControlPlane => "control-plane".to_owned(),
            Self::Worker => "worker".to_owned(),
        }
    }
}

/// The progress of a machine that becomes a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum JoinState {
    /// Nothing has started.
    NotBegun,
    /// A join was interrupted, and has to start again.
    Interrupted,
    /// Everything runs, but marks on the node are missing.
    Running,
    /// The machine is a node.
    Joined,
}

impl JoinState {
    fn parse(stdout: &str) -> Option<Self> {
        match stdout.lines().next_back()?.trim() {
            "none" => Some(Self::NotBegun),
            "half" => Some(Self::Interrupted),
            "up" => Some(Self::Running),
            "joined" => Some(Self::Joined),
            _ => None,
        }
    }

    fn word(self) -> String {
        match self {
            Self::NotBegun => "none".to_owned(),
            Self::Interrupted => "half".to_owned(),
            Self::Running => "up".to_owned(),
            Self::Joined => "joined".to_owned(),
        }
    }
}

/// Makes jobs for one machine.
pub(super) struct NodeJobs {
    machine: ResourceId,
    basics: Vec<(&'static str, String)>,
    control_plane: NodeSettings,
    worker: NodeSettings,
}

impl NodeJobs {
    /// Jobs for a machine of this cluster.
    pub(super) fn on(machine: &ResourceId, documents: &KubeadmConfig<'_>) -> Self {
        let settings = documents.settings();
        let offline = quorate_hosts::brings_images(settings.packages.as_ref());
        let ours = settings.cni.name == CniName::Bridge;
        let basics = vec![
            ("Q_VERSION", documents.release().tag().to_owned()),
            ("Q_NODE", names::node_name(machine)),
            ("Q_RUNTIME", documents.release().runtime().to_owned()),
            ("Q_LOCAL", format!("https://127.0.0.1:{API_PROXY_PORT}")),
            ("Q_IGNORE", settings.ignore_preflight_errors.join(",")),
            ("Q_OFFLINE", if offline { "yes" } else { "" }.to_owned()),
            ("Q_PLUGIN", if ours { "" } else { "later" }.to_owned()),
        ];
        Self {
            machine: machine.clone(),
            basics,
            control_plane: NodeSettings::of_control_plane(settings),
            worker: NodeSettings::of_worker(settings),
        }
    }

    /// The manifest's settings for a node of this role, and the mark of those of the cluster.
    fn settings(&self, part: NodeRole) -> [(&'static str, String); 2] {
        let settings = match part {
            NodeRole::ControlPlane => &self.control_plane,
            NodeRole::Worker => &self.worker,
        };
        let all = self.control_plane.to_string();
        let mark = if all.is_empty() {
            String::new()
        } else {
            hex(hash_name(&all))
        };
        let settings = settings.to_string().trim_end().to_owned();
        [("Q_SETTINGS", settings), ("Q_MARK", mark)]
    }

    /// `kubeadm init` with these documents.
    pub(super) fn init(
        &self,
        config: String,
        files: &[ServerFile],
        names: &[String],
        fingerprint: u64,
    ) -> MachineJob<'static> {
        let work = [NODE_LIB, SETTINGS_LIB, INIT_LIB, INIT];
        let mut arguments = vec![
            ("Q_CONFIG", config),
            ("Q_FILES", files_argument(files)),
            ("Q_NAMES", names.join("\n")),
            ("Q_PRINT", hex(fingerprint)),
        ];
        arguments.extend(self.settings(NodeRole::ControlPlane));
        self.background_job("initialise the cluster", &work, &arguments, JOIN_TIMEOUT)
    }

    /// Finds out the state of a machine.
    pub(super) fn probe_state(&self, part: NodeRole) -> MachineJob<'static> {
        let arguments = [
            ("Q_WAIT", PROBE_TIMEOUT.as_secs().to_string()),
            ("Q_ROLE", part.word()),
        ];
        let limit = PROBE_TIMEOUT + SHORT_TIMEOUT;
        self.job(
            "read the state of the node",
            &[NODE_LIB, PROBE_STATE],
            &arguments,
            limit,
        )
    }

    /// `kubeadm join`, continued from a state.
    pub(super) fn join(
        &self,
        part: NodeRole,
        state: JoinState,
        config: String,
        files: &[ServerFile],
        fingerprint: u64,
    ) -> MachineJob<'static> {
        let mut arguments = vec![
            ("Q_ROLE", part.word()),
            ("Q_STATE", state.word()),
            ("Q_CONFIG", config),
            ("Q_FILES", files_argument(files)),
            ("Q_PRINT", hex(fingerprint)),
        ];
        arguments.extend(self.settings(part));
        let patience = match part {
            NodeRole::ControlPlane => JOIN_TIMEOUT - PROBE_TIMEOUT,
            NodeRole::Worker => CHANGE_TIMEOUT - PROBE_TIMEOUT,
        };
        let work = [NODE_LIB, SETTINGS_LIB, JOIN];
        self.background_job("join the cluster", &work, &arguments, patience)
    }

    /// Updates release, settings and certificate of a control plane. The second configuration is for
    /// clusters without our defaults.
    pub(super) fn control_plane(
        &self,
        [config, plain]: [String; 2],
        files: &[ServerFile],
        names: &[String],
    ) -> MachineJob<'static> {
        let work = [NODE_LIB, SETTINGS_LIB, INIT_LIB, CONTROL_PLANE];
        let mut arguments = vec![
            ("Q_CONFIG", config),
            ("Q_PLAIN", plain),
            ("Q_FILES", files_argument(files)),
            ("Q_NAMES", names.join("\n")),
        ];
        arguments.extend(self.settings(NodeRole::ControlPlane));
        self.background_job(
            "update the control plane",
            &work,
            &arguments,
            CHANGE_TIMEOUT,
        )
    }

    /// Updates the release of a worker, and the settings of its kubelet.
    pub(super) fn worker(&self, labels: Option<(String, String)>) -> MachineJob<'static> {
        let (region, zone) = labels.unwrap_or_default();
        let mut arguments = self.settings(NodeRole::Worker).to_vec();
        arguments.extend([("Q_REGION", region), ("Q_ZONE", zone)]);
        self.background_job(
            "update the worker",
            &[NODE_LIB, SETTINGS_LIB, WORKER],
            &arguments,
            CHANGE_TIMEOUT,
        )
    }

    /// Changes the timing of a member of etcd, in milliseconds. The second configuration is for
    /// clusters without our defaults.
    pub(super) fn member(
        &self,
        (heartbeat_ms, election_ms): (u32, u32),
        [config, plain]: [String; 2],
        fingerprint: u64,
    ) -> MachineJob<'static> {
        let arguments = [
            ("Q_HEARTBEAT", heartbeat_ms.to_string()),
            ("Q_ELECTION", election_ms.to_string()),
            ("Q_CONFIG", config),
            ("Q_PLAIN", plain),
            ("Q_PRINT", hex(fingerprint)),
        ];
        self.background_job(
            "change etcd's timing",
            &[NODE_LIB, SETTINGS_LIB, ETCD_TIMING],
            &arguments,
            CHANGE_TIMEOUT,
        )
    }

    /// Renews the certificates of a control plane. A repetition with the same key does nothing.
    pub(super) fn renew_certificates(&self, key: IdempotencyKey) -> MachineJob<'static> {
        self.background_job(
            "renew the certificates",
            &[NODE_LIB, RENEW_CERTIFICATES],
            &[("Q_KEY", key.to_string())],
            CHANGE_TIMEOUT,
        )
    }

    /// Ends the API server of a control plane that has no member of etcd any more.
    pub(super) fn stop_api_server(&self) -> MachineJob<'static> {
        let work = [NODE_LIB, STOP_API_SERVER];
        self.job("stop the API server", &work, &[], SHORT_TIMEOUT)
    }

    fn job(
        &self,
        title: &'static str,
        parts: &[&'static str],
        arguments: &[(&'static str, String)],
        limit: Duration,
    ) -> MachineJob<'static> {
        let mut job = job(title, parts, limit, true);
        job.arguments.extend_from_slice(&self.basics);
        job.arguments.extend_from_slice(arguments);
        job
    }

    /// A job that starts long work in the background and waits for it.
    fn background_job(
        &self,
        title: &'static str,
        parts: &[&'static str],
        arguments: &[(&'static str, String)],
        patience: Duration,
    ) -> MachineJob<'static> {
        let work = self.job(title, parts, arguments, patience).text();
        // The script contains secrets. The shell has read it by then, so it can be deleted.
        let work = format!("rm -f \"$0\"\n{work}");
        job(title, &[RUN_IN_BACKGROUND], patience + MARGIN, true)
            .with("Q_WORK", work)
            .with("Q_WAIT", patience.as_secs().to_string())
    }

    /// Reads the state from the output of [`Self::probe_state`].
    pub(super) fn parse_state(&self, stdout: &str) -> Result<JoinState, ApiError> {
        JoinState::parse(stdout)
            .ok_or_else(|| self.unexpected_output("the script printed no state of the node"))
    }

    fn unexpected_output(&self, message: &str) -> ApiError {
        ApiError::new(
            ErrorClass::Retryable,
            format!("{}: {message}", self.machine),
        )
    }
}

/// Marks a machine with the fingerprint of the spec that it has now.
pub(super) fn mark_node(kind: Kind, fingerprint: u64) -> MachineJob<'static> {
    assert!(
        matches!(kind, Kind::ControlPlane | Kind::Worker),
        "a {kind} has no such mark"
    );
    let word = kind.on_machine().expect("nodes are on machines");
    job("mark the node", &[MARK_NODE], SHORT_TIMEOUT, true)
        .with("Q_KIND", word.to_owned())
        .with("Q_PRINT", hex(fingerprint))
}

fn job(
    title: &'static str,
    parts: &[&'static str],
    limit: Duration,
    mutates: bool,
) -> MachineJob<'static> {
    MachineJob {
        title,
        parts: parts.to_vec(),
        arguments: Vec::new(),
        input: None,
        limit,
        mutates,
    }
}

fn hex(fingerprint: u64) -> String {
    format!("{fingerprint:016x}")
}
