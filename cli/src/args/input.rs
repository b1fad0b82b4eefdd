//! Arguments of `quorate check`, `render`, `schema`, `plan` and `objects`: commands that read a file.

use clap::{Args, ValueEnum};
use std::path::PathBuf;

#[derive(Debug, Args)]
pub(crate) struct CheckArgs {
    /// Manifests, scenarios, DNS files, Claudie InputManifests, or directories that contain them; `-` reads from stdin
    #[arg(required = true, value_name = "FILE")]
    pub(crate) files: Vec<PathBuf>,
    /// Name of the cluster, if the file describes several
    #[arg(long, value_name = "NAME")]
    pub(crate) cluster: Option<String>,
    /// Use round-trip times from DIR/rtt.csv, written by `quorate measure rtt`
    #[arg(long, value_name = "DIR")]
    pub(crate) data: Option<PathBuf>,
    /// Show each finding with its source line, reason and fix, and list skipped files
    #[arg(long)]
    pub(crate) full: bool,
    /// Exit with code 3 if any Kubernetes object or field is not understood
    #[arg(long)]
    pub(crate) fail_on_unknown: bool,
    /// Print the findings as JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct RenderArgs {
    /// The manifest; `-` reads from stdin
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,
    /// Name of the cluster, if the file describes several
    #[arg(long, value_name = "NAME")]
    pub(crate) cluster: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct SchemaArgs {
    /// The file format
    #[arg(value_enum)]
    pub(crate) of: SchemaSubject,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum SchemaSubject {
    /// The manifest of a cluster
    Manifest,
    /// A chaos scenario
    Scenario,
    /// The configuration file for `quorate dns serve`
    #[cfg(feature = "live")]
    Dns,
    /// The output of `quorate report --json-file`
    #[cfg(feature = "reports")]
    Report,
}

#[derive(Debug, Args)]
pub(crate) struct PlanArgs {
    /// The manifest; `-` reads from stdin
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,
    /// Plan against the saved output of `quorate status --json` instead of the running cluster
    #[arg(long, value_name = "FILE")]
    pub(crate) observed: Option<PathBuf>,
    /// Plan as if nothing exists yet, without any network request
    #[arg(long, conflicts_with_all = ["observed", "state"])]
    pub(crate) offline: bool,
    #[command(flatten)]
    pub(crate) live: LiveArgs,
    /// Name of the cluster, if the file describes several
    #[arg(long, value_name = "NAME")]
    pub(crate) cluster: Option<String>,
    /// Print the plan as JSON
    #[arg(long, conflicts_with = "dot")]
    pub(crate) json: bool,
    /// Print the plan as a graph for Graphviz
    #[arg(long)]
    pub(crate) dot: bool,
    /// Show the plan as a table of all steps, with their order and duration
    #[arg(long)]
    pub(crate) full: bool,
}

/// Arguments of every command that works with real machines.
#[derive(Debug, Clone, Args)]
pub(crate) struct LiveArgs {
    /// The state directory, or `s3://BUCKET/PREFIX` [default: ./.quorate/CLUSTER]
    #[arg(long, value_name = "DIR")]
    pub(crate) state: Option<PathBuf>,
    /// The agent binary for machines, or a directory with one for each CPU architecture
    /// [default: $QUORATE_AGENT, or the embedded agents]
    #[arg(long, value_name = "FILE")]
    pub(crate) agent: Option<PathBuf>,
    /// Use round-trip times from DIR/rtt.csv, written by `quorate measure rtt`
    #[arg(long, value_name = "DIR")]
    pub(crate) data: Option<PathBuf>,
}

/// Selects a real cluster by its manifest.
#[derive(Debug, Clone, Args)]
pub(crate) struct ClusterArgs {
    /// The manifest; `-` reads from stdin
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,
    #[command(flatten)]
    pub(crate) live: LiveArgs,
    /// Name of the cluster, if the file describes several
    #[arg(long, value_name = "NAME")]
    pub(crate) cluster: Option<String>,
}

#[cfg(feature = "live")]
#[derive(Debug, Args)]
pub(crate) struct ObjectsArgs {
    /// The manifest; `-` reads from stdin
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,
    /// Name of the cluster, if the file describes several
    #[arg(long, value_name = "NAME")]
    pub(crate) cluster: Option<String>,
    /// Print only objects of this kind
    #[arg(long, value_enum)]
    pub(crate) only: Option<ObjectsSubject>,
    /// Print the objects as one List in JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[cfg(feature = "live")]
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum ObjectsSubject {
    /// The placement of Deployments and StatefulSets, and PodDisruptionBudgets
    Workloads,
    /// Storage classes and, with Rook, the Ceph cluster and its pools
    Storage,
    /// Services that route requests away from failed nodes; printed only if you select them
    Services,
}
