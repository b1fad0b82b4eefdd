//! Arguments of `quorate chaos` that search for failures, or spread runs over several machines.

use clap::Args;
use quorate_chaos::results::CampaignShard;
use std::path::PathBuf;

// Clap ignores `requires` if the required flag conflicts with a given one, so dependent flags repeat its conflicts.

/// Options that a search does not accept.
const NOT_IN_SEARCHES: [&str; 5] = ["failures", "write", "seeds", "seed", "world"];

/// Options that a Kubernetes Job sets itself, or does not support.
const NOT_IN_JOBS: [&str; 11] = [
    "write", "corpus", "shrink", "jobs", "json", "junit", "html", "md", "sarif", "merge", "shard",
];

#[derive(Debug, Args)]
pub(crate) struct SearchArgs {
    /// Search for failures in N runs, each with random faults and a random variation of the manifest
    #[arg(
        long,
        value_name = "N",
        value_parser = clap::value_parser!(u64).range(1..=100_000_000),
        conflicts_with_all = NOT_IN_SEARCHES
    )]
    pub(crate) swarm: Option<u64>,
    /// Store the seeds that reach a new state in DIR, and start from those of earlier searches
    #[arg(long, value_name = "DIR", requires = "swarm", conflicts_with_all = NOT_IN_SEARCHES)]
    pub(crate) corpus: Option<PathBuf>,
    /// Shrink failing runs to small scenarios and write them to DIR; always enabled with `--swarm`
    /// [default: quorate-failures]
    #[arg(
        long,
        value_name = "DIR",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = SHRUNK_DIR,
        conflicts_with = "write"
    )]
    pub(crate) shrink: Option<PathBuf>,
}

/// The default directory for shrunk failures.
pub(crate) const SHRUNK_DIR: &str = "quorate-failures";

#[derive(Debug, Args)]
pub(crate) struct ShardArgs {
    /// Run only one shard of all runs: `3/10` is the third of ten
    #[arg(long, value_name = "I/N", requires = "json", conflicts_with = "write")]
    pub(crate) shard: Option<CampaignShard>,
    /// Merge the JSON reports of all shards, which are given as FILE...
    #[arg(
        long,
        conflicts_with_all = [
            "failures", "write", "seeds", "seed", "jobs", "data", "swarm", "corpus", "shard"
        ]
    )]
    pub(crate) merge: bool,
    /// Print a Kubernetes Job that runs the shards with this container image, and exit
    #[arg(long = "job-image", alias = "kubernetes", value_name = "IMAGE",
          conflicts_with_all = NOT_IN_JOBS)]
    pub(crate) kubernetes: Option<String>,
    /// Number of shards in the Kubernetes Job
    #[arg(
        long,
        value_name = "N",
        default_value_t = 10,
        value_parser = clap::value_parser!(u16).range(1..=1_000),
        requires = "kubernetes",
        conflicts_with_all = NOT_IN_JOBS
    )]
    pub(crate) shards: u16,
}
