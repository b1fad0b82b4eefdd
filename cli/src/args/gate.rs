//! Arguments that decide which findings make `quorate chaos` fail, for dumps and manifests.

use clap::Args;
use std::path::PathBuf;

/// Flags that conflict with a baseline, which needs the results of all runs and reproducible findings.
const BASELINE_CONFLICTS: [&str; 6] = ["shard", "shards", "kubernetes", "write", "swarm", "corpus"];

#[derive(Debug, Clone, Default, Args)]
pub(crate) struct GateArgs {
    /// Fail only on findings that are new or worse than those accepted in this file
    #[arg(long, value_name = "FILE", conflicts_with_all = BASELINE_CONFLICTS)]
    pub(crate) baseline: Option<PathBuf>,
    /// Write the current findings to the baseline; existing entries keep their reasons
    #[arg(long, requires = "baseline", conflicts_with_all = BASELINE_CONFLICTS)]
    pub(crate) update_baseline: bool,
    /// The reason to write for entries of the baseline that have none
    #[arg(long, value_name = "TEXT", requires = "update_baseline", conflicts_with_all = BASELINE_CONFLICTS)]
    pub(crate) reason: Option<String>,
    /// Exit with code 3 if any Kubernetes object or field is not understood
    #[arg(long, conflicts_with_all = ["kubernetes", "write"])]
    pub(crate) fail_on_unknown: bool,
}
