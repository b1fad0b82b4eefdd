//! Arguments of the commands that create, maintain and delete a real cluster.

use super::{ClusterArgs, LiveArgs, StateDirArgs};
use clap::{ArgGroup, Args};
use quorate_manifest::units::Duration;
use std::net::SocketAddr;
use std::path::PathBuf;

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("agreed").args(["yes", "plan"]).multiple(true))]
pub(crate) struct ApplyArgs {
    #[command(flatten)]
    pub(crate) wanted: ClusterArgs,
    /// Do not ask for confirmation
    #[arg(long, short)]
    pub(crate) yes: bool,
    /// Apply only this plan, saved with `quorate plan --json`; stop if the cluster has changed
    /// since then
    #[arg(long, value_name = "FILE")]
    pub(crate) plan: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) consent: ApprovalArgs,
    /// Allow etcd membership changes that the quorum guard rejects; etcd's own checks still apply
    #[arg(long)]
    pub(crate) force_quorum: bool,
    /// Show the plan as a table of all steps, with their order and duration
    #[arg(long)]
    pub(crate) full: bool,
    /// Print the result as JSON; requires `--yes` or `--plan`
    #[arg(long, requires = "agreed")]
    pub(crate) json: bool,
    /// Do not show progress
    #[arg(long)]
    pub(crate) no_progress: bool,
}

/// What a person says to pass a safeguard.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct ApprovalArgs {
    /// Approve the plan with this code, which removes resources that `protect` covers
    #[arg(long, value_name = "CODE", value_parser = |code: &str| u64::from_str_radix(code, 16))]
    pub(crate) confirm: Option<u64>,
    /// Confirm that all resources at this provider are gone: accept an empty resource list, a
    /// different account or rejected credentials
    #[arg(long, value_name = "NAME")]
    pub(crate) lost_provider: Vec<String>,
}

pub(crate) const DEFAULT_INTERVAL_S: u64 = 30;
pub(crate) const DEFAULT_REMOVAL_DELAY_S: u64 = 300;

#[derive(Debug, Args)]
pub(crate) struct RunArgs {
    #[command(flatten)]
    pub(crate) wanted: ClusterArgs,
    /// Seconds between checks while the cluster matches the manifest
    #[arg(long, value_name = "SECONDS", default_value_t = DEFAULT_INTERVAL_S,
          value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub(crate) interval: u64,
    /// Replace a provisioned machine that is unreachable for this many seconds; it
    /// is restarted after half that time
    #[arg(long = "repair-timeout", alias = "patience", value_name = "SECONDS",
          default_value_t = quorate_manifest::manifest::DEFAULT_REPAIR_TIMEOUT_S,
          value_parser = clap::value_parser!(u64).range(30..=604_800))]
    pub(crate) patience: u64,
    /// Seconds of notice before applying a manifest change that removes machines or DNS records
    #[arg(long = "removal-delay", alias = "notice", value_name = "SECONDS", default_value_t = DEFAULT_REMOVAL_DELAY_S,
          value_parser = clap::value_parser!(u64).range(0..=604_800))]
    pub(crate) notice: u64,
    /// Address on which to serve /metrics, /healthz and /readyz; port 0 picks a free port
    #[arg(long, value_name = "ADDR:PORT", default_value = "127.0.0.1:9466")]
    pub(crate) listen: SocketAddr,
    /// Print a systemd unit for this command line and exit
    #[arg(long)]
    pub(crate) unit: bool,
}

#[derive(Debug, Args)]
pub(crate) struct KubeconfigArgs {
    #[command(flatten)]
    pub(crate) wanted: ClusterArgs,
    /// Write the kubeconfig to this file, which only you can read
    #[arg(long = "out", alias = "to", value_name = "FILE")]
    pub(crate) to: Option<PathBuf>,
    /// Issue a client certificate for this user instead of printing the admin kubeconfig
    #[arg(long, value_name = "NAME")]
    pub(crate) user: Option<String>,
    /// A group to include in the certificate, for use in RBAC bindings; can be repeated
    #[arg(long, value_name = "GROUP", requires = "user")]
    pub(crate) group: Vec<String>,
    /// How long the certificate is valid, such as `8h` or `7d` [default: 8h]
    #[arg(long = "for", value_name = "TIME", requires = "user")]
    pub(crate) valid_for: Option<Duration>,
}

#[derive(Debug, Args)]
pub(crate) struct DestroyArgs {
    /// The manifest [default: the manifest of the last run, stored in the state]
    #[arg(value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) live: LiveArgs,
    /// Name of the cluster, if the file describes several
    #[arg(long, value_name = "NAME")]
    pub(crate) cluster: Option<String>,
    /// Do not ask for confirmation
    #[arg(long, short)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) consent: ApprovalArgs,
    /// Show the plan as a table of all steps, with their order and duration
    #[arg(long)]
    pub(crate) full: bool,
    /// Print the result as JSON; requires `--yes`
    #[arg(long, requires = "yes")]
    pub(crate) json: bool,
    /// Do not show progress
    #[arg(long)]
    pub(crate) no_progress: bool,
}

#[derive(Debug, Args)]
pub(crate) struct StatusArgs {
    #[command(flatten)]
    pub(crate) wanted: ClusterArgs,
    /// Skip the checks of the mesh and the listeners, which take one extra request per machine
    #[arg(long)]
    pub(crate) no_mesh: bool,
    /// Show one line per node, with problems first
    #[arg(long, conflicts_with_all = ["resources", "json"])]
    pub(crate) nodes: bool,
    /// Show one line per resource, and the mesh checks
    #[arg(long, conflicts_with = "json")]
    pub(crate) resources: bool,
    /// Show all problems, nodes, resources, mesh checks and certificates
    #[arg(long, conflicts_with = "json")]
    pub(crate) full: bool,
    /// Print the status again after each pause of SECONDS (default: 30), until you press Ctrl-C
    #[arg(long, value_name = "SECONDS", num_args = 0..=1, require_equals = true, default_missing_value = "30")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) watch: Option<u32>,
    /// Print the status as JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct AdoptArgs {
    #[command(flatten)]
    pub(crate) wanted: ClusterArgs,
    /// The UID of the cluster (16 hexadecimal digits), if several clusters have had this name
    #[arg(long, value_name = "UID")]
    pub(crate) uid: Option<String>,
    /// Adopt the cluster even if some machines are unreachable; the resulting state is sufficient
    /// for `quorate destroy`
    #[arg(long)]
    pub(crate) force: bool,
}

#[derive(Debug, Args)]
pub(crate) struct ForgetArgs {
    /// The machine, as listed by `quorate status --resources`
    #[arg(value_name = "MACHINE")]
    pub(crate) machine: String,
    #[command(flatten)]
    pub(crate) dir: StateDirArgs,
    /// The reason, which is recorded in the journal
    #[arg(
        long,
        value_name = "TEXT",
        default_value = "",
        hide_default_value = true
    )]
    pub(crate) reason: String,
    /// Remove only the SSH host key of a reinstalled machine; its next key is trusted and stored
    #[arg(long, conflicts_with_all = ["reason", "force"])]
    pub(crate) host_key: bool,
    /// Remove the machine without checking whether it still exists
    #[arg(long)]
    pub(crate) force: bool,
}
