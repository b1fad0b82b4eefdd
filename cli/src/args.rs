//! The command line: the arguments and help texts of all commands. Nothing is executed here.
//!
//! Each file under `args/` has the arguments of related commands. Released names must keep working:
//! a test compares the command line with `released.txt`. A flag means the same in every command
//! (`consistency.rs`), and its earlier names are hidden aliases.

mod chaos;
#[cfg(feature = "live")]
mod cluster;
#[cfg(feature = "live")]
mod command_text;
#[cfg(all(test, feature = "live", feature = "reports"))]
mod consistency;
#[cfg(feature = "reports")]
mod data;
mod default_manifest;
#[cfg(feature = "live")]
mod dns;
#[cfg(feature = "live")]
mod drill;
#[cfg(feature = "live")]
mod etcd;
mod existing;
mod explain;
mod gate;
mod help;
mod init;
mod input;
mod installed;
#[cfg(feature = "live")]
mod live;
#[cfg(feature = "live")]
mod mesh;
#[cfg(all(feature = "live", feature = "reports"))]
mod migration;
mod paths;
#[cfg(feature = "live")]
mod providers;
#[cfg(feature = "live")]
mod recover;
#[cfg(feature = "reports")]
mod report;
mod search;
mod short_help;
#[cfg(feature = "live")]
mod sim;
#[cfg(feature = "live")]
mod state;
#[cfg(feature = "live")]
mod support;
#[cfg(all(test, feature = "live", feature = "reports"))]
mod surface;
#[cfg(feature = "reports")]
mod terms;
#[cfg(feature = "live")]
mod volume;

pub(crate) use chaos::{ChaosArgs, ReplayArgs, ScenarioWorld};
#[cfg(feature = "live")]
pub(crate) use cluster::{
    AdoptArgs, ApplyArgs, ApprovalArgs, DEFAULT_INTERVAL_S, DEFAULT_REMOVAL_DELAY_S, DestroyArgs,
    ForgetArgs, KubeconfigArgs, RunArgs, StatusArgs,
};
#[cfg(all(feature = "live", feature = "reports"))]
pub(crate) use data::DataRefreshArgs;
#[cfg(feature = "reports")]
pub(crate) use data::{DataCommand, DataShowArgs, DataUpdateArgs};
pub(crate) use default_manifest::{DEFAULT_MANIFEST, with_default_manifest};
#[cfg(feature = "live")]
pub(crate) use dns::{DnsCommand, DnsServeArgs};
#[cfg(feature = "live")]
pub(crate) use drill::{DrillArgs, DrillPermission};
#[cfg(feature = "live")]
pub(crate) use etcd::{
    EtcdCommand, EtcdRestoreArgs, EtcdSnapshotArgs, EtcdSnapshotsArgs, MeasureCommand,
    MeasureRttArgs,
};
pub(crate) use existing::ExistingArgs;
pub(crate) use explain::ExplainArgs;
pub(crate) use gate::GateArgs;
#[cfg(all(test, feature = "live", feature = "reports"))]
pub(crate) use help::COMMANDS;
pub(crate) use help::{documented, is_command};
pub(crate) use init::{InitArgs, StarterDns, StarterProvider, StarterSize};
pub(crate) use input::{
    CheckArgs, ClusterArgs, LiveArgs, PlanArgs, RenderArgs, SchemaArgs, SchemaSubject,
};
#[cfg(feature = "live")]
pub(crate) use input::{ObjectsArgs, ObjectsSubject};
pub(crate) use installed::{CompletionsArgs, ExamplesArgs, ManArgs};
#[cfg(feature = "live")]
pub(crate) use live::{LiveCommand, StandbyArgs};
#[cfg(all(feature = "live", feature = "reports"))]
pub(crate) use live::{TrafficArgs, TrafficCommand};
#[cfg(feature = "live")]
pub(crate) use mesh::{MeshCommand, MeshRotateArgs};
#[cfg(all(feature = "live", feature = "reports"))]
pub(crate) use migration::{
    MigrationArgs, ShiftArgs, SwitchoverArgs, SwitchoverTarget, TrafficStatusArgs,
};
pub(crate) use paths::{PathArgument, PathRole, path_arguments, selected_cluster};
#[cfg(feature = "live")]
pub(crate) use providers::{ProvidersArgs, ProvidersCommand, ProvidersTestArgs};
#[cfg(feature = "live")]
pub(crate) use recover::RecoverArgs;
#[cfg(feature = "reports")]
pub(crate) use report::ReportArgs;
pub(crate) use search::{SHRUNK_DIR, SearchArgs, ShardArgs};
pub(crate) use short_help::help_for;
#[cfg(feature = "live")]
pub(crate) use sim::{FakeCloudVendor, SimCommand, SimServeArgs};
#[cfg(feature = "live")]
pub(crate) use state::{StateCommand, StateDirArgs};
#[cfg(feature = "live")]
pub(crate) use support::{BundleArgs, SshArgs};
#[cfg(feature = "reports")]
pub(crate) use terms::TermsArgs;
#[cfg(feature = "live")]
pub(crate) use volume::{VolumeBackupsArgs, VolumeCommand, VolumeRestoreArgs};

use crate::exit::{CHAOS_CODES, CHECK_CODES, PLAN_CODES, TABLE};
use clap::{ArgAction, Parser, Subcommand};
use std::path::PathBuf;

/// Build a multi-cloud Kubernetes cluster and test which failures it survives.
#[derive(Debug, Parser)]
#[command(name = "quorate", version, after_help = TABLE, max_term_width = 100)]
pub(crate) struct CommandLine {
    #[command(subcommand)]
    pub(crate) command: Command,
    #[command(flatten)]
    pub(crate) log: LogArgs,
    /// Allow `extends` to refer to files outside the manifest's Git repository
    #[arg(long, global = true, hide = true)]
    pub(crate) extends_anywhere: bool,
}

/// Options for the log of requests to clouds, machines and clusters.
#[derive(Debug, clap::Args)]
pub(crate) struct LogArgs {
    /// Log requests to clouds, machines and etcd, and the responses; `-vv` adds their contents
    #[arg(short, long, global = true, action = ArgAction::Count)]
    pub(crate) verbose: u8,
    /// Write the log to this file instead of stderr
    #[arg(long, global = true, value_name = "FILE")]
    pub(crate) log: Option<PathBuf>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create a starter manifest
    ///
    /// The command writes a small manifest that you can apply as it is, and tells you which
    /// failures the cluster survives. It also writes `quorate.schema.json` for your editor. In a
    /// terminal, it prompts for the values that you omit.
    ///
    /// With three providers, the cluster survives the loss of any one of them, as long as a
    /// different provider hosts the DNS zone. If one of the three is `bare-metal`, your first host
    /// is both a control plane node and a worker node.
    ///
    /// Without `--host-price`, the manifest assumes 50 EUR per month for an existing host and 10
    /// EUR for a libvirt machine. These are placeholders, so enter your own cost in `monthlyPrice`.
    Init(InitArgs),
    /// Validate manifests, scenarios and DNS files
    ///
    /// You cannot suppress a finding, but only errors make the command fail. The warning
    /// `cannot-be-applied` marks what you can simulate but not apply. Anything that depends on your
    /// accounts or on local files, such as quotas and keys, is checked only by `apply` and
    /// `providers test`.
    ///
    /// In a directory and its subdirectories, the command checks each `.yaml`, `.yml` and `.json`
    /// file that has a Quorate or Claudie `apiVersion`, or that defines DNS zones. Files that a
    /// manifest extends or reads workloads from are checked as part of that manifest. Everything
    /// else is skipped, including hidden entries and links to directories. It is an error if
    /// nothing is left to check.
    ///
    /// In a pre-commit hook, pass the directory instead of the changed files, because a partial
    /// base file is not valid on its own.
    #[command(visible_alias = "validate", after_help = CHECK_CODES)]
    Check(CheckArgs),
    /// Describe a field of a manifest, scenario or DNS file, or a finding code
    Explain(ExplainArgs),
    /// Print a manifest with `extends` and variables resolved, or convert Claudie's format
    Render(RenderArgs),
    /// Print the JSON Schema of a file format, for editors
    Schema(SchemaArgs),
    /// Show the steps that would make the cluster match the manifest
    ///
    /// The plan gives the reason for each step, and etcd's failure tolerance. To plan later, or on
    /// a machine that cannot reach the clouds, save the output of `quorate status --json` and pass
    /// it to `--observed`.
    ///
    /// If the plan has no steps but a provider is unreachable or rejects the credentials, the exit
    /// code is 1.
    #[command(after_help = PLAN_CODES)]
    Plan(PlanArgs),
    #[cfg(feature = "live")]
    #[command(flatten)]
    Live(Box<LiveCommand>),
    /// Simulate a cluster's failures or run scenarios, and report what the cluster survives
    ///
    /// The failures are derived from a manifest, defined in a scenario, or chosen at random. With a
    /// kubectl dump or `--live`, the command analyzes an existing cluster.
    ///
    /// A run is inconclusive if a fault had no target or did not have the expected effect, or if
    /// the clients sent too few requests. A missing or invalid manifest also gives exit code 3. If
    /// an existing cluster does not survive a required failure, the exit code is 1, even if other
    /// verdicts are unknown.
    #[command(after_help = CHAOS_CODES)]
    Chaos(Box<ChaosArgs>),
    /// Replay one simulated run, or the decisions of real runs, and print each event
    ///
    /// With `--state`, a run that another release of Quorate decided differently is listed and
    /// skipped. The state keeps the observations of the last 50 runs, up to 32 MB.
    #[command(after_help = CHAOS_CODES)]
    Replay(ReplayArgs),
    /// Report a design's capacity, availability and cost, and which failures it survives
    ///
    /// With a kubectl dump or `--live`, the command reports how each failure would affect an
    /// existing cluster. If you also pass `--survive` or `--rto`, it uses exit codes 1 and 3 as
    /// `quorate chaos` does.
    ///
    /// For a manifest, the exit code is 1 if the input has errors, an objective is not met, or a
    /// change is refused or does not finish.
    #[cfg(feature = "reports")]
    Report(Box<ReportArgs>),
    /// Show, check and update the data that reports use: prices, outages and estimates
    #[cfg(feature = "reports")]
    #[command(subcommand)]
    Data(DataCommand),
    /// List the example scenarios and manifests, or write them into a directory
    Examples(ExamplesArgs),
    /// Print a shell completion script
    Completions(CompletionsArgs),
    /// Write a man page for each command into a directory
    Man(ManArgs),
    /// Print the version of Quorate
    Version,
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory as _;

    #[test]
    fn command_line_is_consistent() {
        CommandLine::command().debug_assert();
    }

    #[test]
    fn options_without_an_effect_are_refused() {
        for line in [
            "chaos a --corpus seeds --seeds 2",
            "chaos a --merge --corpus seeds",
            "chaos a --shards 3 --json-file all.json",
            "chaos a --job-image image --md summary.md",
            "chaos a --merge --md summary.md --base before.yaml",
            "chaos a --write scenarios --base before.yaml",
            "chaos a --update-baseline",
            "chaos a --baseline b --reason c",
            "chaos a --update-baseline --swarm 3",
            "replay --state state --swarm-seed 1.2",
        ] {
            let words = ["quorate"].into_iter().chain(line.split(' '));
            assert!(CommandLine::try_parse_from(words).is_err(), "{line}");
        }
    }
}
