//! Arguments of `quorate chaos` and `quorate replay`.

use super::{ExistingArgs, GateArgs, SearchArgs, ShardArgs};
use clap::{Args, ValueEnum};
use quorate_chaos::swarm::SwarmSeed;
use std::path::PathBuf;

// The world in which a scenario runs: models only, or the real name server with load balancers and clients in a
// simulated network. The help of `--world` describes the values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum ScenarioWorld {
    Model,
    #[cfg(feature = "live")]
    Wire,
}

#[derive(Debug, Args)]
pub(crate) struct ChaosArgs {
    /// Scenarios, manifests to run the standard suite on, or a kubectl dump; `-` reads from stdin
    #[arg(required = true, value_name = "FILE")]
    pub(crate) files: Vec<PathBuf>,
    /// Run only this failure from the standard suite; use the name from the printed `quorate
    /// replay` command
    #[arg(long = "failure", value_name = "NAME")]
    pub(crate) failures: Vec<String>,
    /// For each failure that the cluster does not survive, find the cheapest change that helps
    #[cfg(feature = "reports")]
    #[arg(long, conflicts_with_all = ["write", "swarm", "shard", "merge", "kubernetes", "shards"])]
    pub(crate) advice: bool,
    /// Write a copy of the manifest with all advice applied; comments are preserved
    #[cfg(feature = "reports")]
    #[arg(long, value_name = "FILE", requires = "advice")]
    pub(crate) write_advice: Option<PathBuf>,
    /// Write the standard suite to DIR as editable scenario files, without running it
    #[arg(
        long,
        value_name = "DIR",
        conflicts_with_all = [
            "cluster", "seeds", "seed", "jobs", "json", "junit", "html", "md", "sarif",
        ]
    )]
    pub(crate) write: Option<PathBuf>,
    /// Rehearse the manifest's migration from another cluster, with a failure at each step
    #[arg(
        long,
        conflicts_with_all = [
            "failures", "write", "world", "seeds", "seed", "jobs", "json", "junit", "html", "md",
            "sarif", "GateArgs", "ExistingArgs", "SearchArgs", "ShardArgs",
        ]
    )]
    #[cfg_attr(feature = "reports", arg(conflicts_with_all = ["advice", "write_advice", "base"]))]
    pub(crate) migration: bool,
    /// Name of the cluster, if the file describes several
    #[arg(long, value_name = "NAME")]
    pub(crate) cluster: Option<String>,
    /// Simulate everything (`model`), or run the real name server in a simulated network (`wire`)
    #[arg(long, alias = "rung", value_enum, default_value = "model")]
    pub(crate) world: ScenarioWorld,
    /// Run seeds 1 to N [default: as in the scenario; for a manifest, as needed]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    pub(crate) seeds: Option<u64>,
    /// Run only this seed
    #[arg(long, value_name = "S", conflicts_with = "seeds")]
    pub(crate) seed: Option<u64>,
    /// Number of parallel runs [default: the number of CPUs]
    #[arg(long, value_name = "J", value_parser = clap::value_parser!(u16).range(1..=1024))]
    pub(crate) jobs: Option<u16>,
    /// Use round-trip times from DIR/rtt.csv, written by `quorate measure rtt`
    #[arg(long, value_name = "DIR")]
    pub(crate) data: Option<PathBuf>,
    /// Write a report of every run as JSON; `-` writes to stdout
    #[arg(long = "json-file", alias = "json", value_name = "FILE")]
    pub(crate) json: Option<PathBuf>,
    /// Write a JUnit report; `-` writes to stdout
    #[arg(long, value_name = "FILE")]
    pub(crate) junit: Option<PathBuf>,
    /// Write an HTML page with timelines of the worst runs; `-` writes to stdout
    #[arg(long, value_name = "FILE")]
    pub(crate) html: Option<PathBuf>,
    /// Write a Markdown summary for a pull request; `-` writes to stdout
    #[arg(long, value_name = "FILE")]
    pub(crate) md: Option<PathBuf>,
    /// The manifest before the change; the summary compares failures, quorum and price against it
    #[cfg(feature = "reports")]
    #[arg(
        long,
        value_name = "FILE",
        requires = "md",
        conflicts_with_all = ["write", "merge", "kubernetes", "shards"]
    )]
    pub(crate) base: Option<PathBuf>,
    /// Write failed expectations as SARIF, with the lines that cause them; `-` writes to stdout
    #[arg(long, value_name = "FILE")]
    pub(crate) sarif: Option<PathBuf>,
    /// Show all results, not only the verdict and the problems
    #[arg(long)]
    pub(crate) full: bool,
    /// Do not show progress
    #[arg(long)]
    pub(crate) no_progress: bool,
    #[cfg(feature = "reports")]
    #[command(flatten)]
    pub(crate) terms: super::TermsArgs,
    #[command(flatten)]
    pub(crate) gate: GateArgs,
    #[command(flatten)]
    pub(crate) existing: ExistingArgs,
    #[command(flatten)]
    pub(crate) search: SearchArgs,
    #[command(flatten)]
    pub(crate) shards: ShardArgs,
}

#[derive(Debug, Args)]
pub(crate) struct ReplayArgs {
    /// The scenario or manifest; `-` reads from stdin
    #[arg(value_name = "FILE", required_unless_present = "journal")]
    pub(crate) file: Option<PathBuf>,
    /// The seed of the run
    #[arg(
        long,
        value_name = "S",
        required_unless_present_any = ["journal", "swarm"],
        requires = "file"
    )]
    pub(crate) seed: Option<u64>,
    /// The seed of a search run, as printed by `quorate chaos --swarm`
    #[arg(
        long = "swarm-seed",
        alias = "swarm",
        value_name = "SEED",
        requires = "file",
        conflicts_with_all = ["seed", "failure", "world", "journal"]
    )]
    pub(crate) swarm: Option<SwarmSeed>,
    /// The failure to replay from the manifest's standard suite
    #[arg(long, value_name = "NAME", requires = "file")]
    pub(crate) failure: Option<String>,
    /// Name of the cluster, if the file describes several
    #[arg(long, value_name = "NAME", requires = "file")]
    pub(crate) cluster: Option<String>,
    /// The value of `--world` in the `quorate chaos` run
    #[arg(long, alias = "rung", value_enum, default_value = "model")]
    pub(crate) world: ScenarioWorld,
    /// Replay the decisions of the real runs in this state directory, and report any differences
    #[arg(long = "state", alias = "journal", value_name = "DIR", conflicts_with_all = ["file", "seed"])]
    pub(crate) journal: Option<PathBuf>,
    /// Use round-trip times from DIR/rtt.csv, written by `quorate measure rtt`
    #[arg(long, value_name = "DIR", requires = "file")]
    pub(crate) data: Option<PathBuf>,
    /// Merge similar events until at most N lines remain
    #[arg(long, value_name = "N")]
    pub(crate) lines: Option<usize>,
}
