//! Arguments of the commands that build, keep and delete a real cluster.

use super::{ClusterArgs, LiveArgs, StateDirArgs};
use clap::{ArgGroup, Args};
use quorate_engine::units::Duration;
use std::net::SocketAddr;
use std::path::PathBuf;

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("agreed").args(["yes", "plan"]).multiple(true))]
pub(crate) struct ApplyArgs {
    #[command(flatten)]
    pub(crate) wanted: ClusterArgs,
    /// Do not ask for confirmation
    #[arg(long)]
    pub(crate) yes: bool,
    /// Execute only this plan, saved with `quorate plan --json`; stop if the cluster has changed
    /// since
    #[arg(long, value_name = "FILE")]
    pub(crate) plan: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) consent: ConsentArgs,
    /// Allow etcd membership changes that break quorate's own rules; etcd's rules still apply
    #[arg(long)]
    pub(crate) force_quorum: bool,
    /// Print the result as JSON; needs `--yes` or `--plan`
    #[arg(long, requires = "agreed")]
    pub(crate) json: bool,
    /// Do not show progress
    #[arg(long)]
    pub(crate) no_progress: bool,
}

/// What a person says to pass a safeguard.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct ConsentArgs {
    /// Confirm the one plan with this code, which removes what `protect` covers
    #[arg(long, value_name = "CODE", value_parser = |code: &str| u64::from_str_radix(code, 16))]
    pub(crate) confirm: Option<u64>,
    /// Everything at this provider is really gone: accept an empty list, another account or a refused login there
    #[arg(long, value_name = "NAME")]
    pub(crate) lost_provider: Vec<String>,
}

pub(crate) const DEFAULT_INTERVAL_S: u64 = 30;
pub(crate) const DEFAULT_NOTICE_S: u64 = 300;

#[derive(Debug, Args)]
pub(crate) struct RunArgs {
    #[command(flatten)]
    pub(crate) wanted: ClusterArgs,
    /// Seconds between checks while the cluster matches the manifest
    #[arg(long, value_name = "SECONDS", default_value_t = DEFAULT_INTERVAL_S,
          value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub(crate) interval: u64,
    /// Replace a machine that was set up if it does not answer for this many seconds; it is restarted after half of them
    #[arg(long, value_name = "SECONDS", default_value_t = quorate_engine::manifest::DEFAULT_PATIENCE_S,
          value_parser = clap::value_parser!(u64).range(30..=604_800))]
    pub(crate) patience: u64,
    /// Announce for this many seconds that a changed manifest removes machines or names, before its plan begins
    #[arg(long, value_name = "SECONDS", default_value_t = DEFAULT_NOTICE_S,
          value_parser = clap::value_parser!(u64).range(0..=604_800))]
    pub(crate) notice: u64,
    /// Address on which to serve /metrics, /healthz and /readyz; port 0 picks a free port
    #[arg(long, value_name = "ADDR", default_value = "127.0.0.1:9466")]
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
    #[arg(long, value_name = "FILE")]
    pub(crate) to: Option<PathBuf>,
    /// Issue a certificate with this person's name instead of printing the administrator's
    #[arg(long, value_name = "NAME")]
    pub(crate) user: Option<String>,
    /// A group in that certificate; repeat it for several. Roles are bound to names and groups
    #[arg(long, value_name = "GROUP", requires = "user")]
    pub(crate) group: Vec<String>,
    /// How long that certificate is valid, such as `8h` or `7d` [default: 8h]
    #[arg(long = "for", value_name = "TIME", requires = "user")]
    pub(crate) valid_for: Option<Duration>,
}

#[derive(Debug, Args)]
pub(crate) struct DestroyArgs {
    /// The manifest [default: the manifest of the last run, which the state contains]
    #[arg(value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) live: LiveArgs,
    /// Name of the cluster, if the file describes several
    #[arg(long, value_name = "NAME")]
    pub(crate) cluster: Option<String>,
    /// Do not ask for confirmation
    #[arg(long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) consent: ConsentArgs,
    /// Print the result as JSON; needs `--yes`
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
    /// Do not check the mesh, which needs one more request to each machine
    #[arg(long)]
    pub(crate) no_mesh: bool,
    /// Show a line for each node, with what is wrong first [default in a terminal]
    #[arg(long, conflicts_with_all = ["resources", "json"])]
    pub(crate) nodes: bool,
    /// Show a line for each resource, and the tests of the mesh [default in a pipe or a file]
    #[arg(long, conflicts_with = "json")]
    pub(crate) resources: bool,
    /// Print the status as JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct AdoptArgs {
    #[command(flatten)]
    pub(crate) wanted: ClusterArgs,
    /// The uid of the cluster (16 hexadecimal digits), if several clusters have had this name
    #[arg(long, value_name = "UID")]
    pub(crate) uid: Option<String>,
    /// Adopt even if some machines do not answer; this is enough for `quorate destroy`
    #[arg(long)]
    pub(crate) force: bool,
}

#[derive(Debug, Args)]
pub(crate) struct ForgetArgs {
    /// The machine, as `quorate status` names it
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
    /// Remove only the ssh host key of a reinstalled machine; its next key is trusted and stored
    #[arg(long, conflicts_with_all = ["reason", "force"])]
    pub(crate) host_key: bool,
    /// Remove the machine without checking whether it still exists
    #[arg(long)]
    pub(crate) force: bool,
}
