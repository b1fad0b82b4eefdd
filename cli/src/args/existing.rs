//! Arguments of `quorate chaos` and `quorate report` for an existing cluster.

use clap::Args;
use quorate_impact::{LossKind, LostNodes};
use quorate_manifest::units::Duration;
use std::path::PathBuf;

#[derive(Debug, Default, Args)]
pub(crate) struct ExistingArgs {
    /// Read objects from the cluster that kubectl would use, instead of a dump; changes nothing and
    /// reads no Secrets
    #[arg(long, conflicts_with = "files")]
    pub(crate) live: bool,
    /// Read objects from the cluster in this kubeconfig
    #[arg(long, value_name = "FILE", conflicts_with = "files")]
    pub(crate) kubeconfig: Option<PathBuf>,
    /// Read objects from the cluster of this context [default: the current context]
    #[arg(long, value_name = "NAME", conflicts_with = "files")]
    pub(crate) context: Option<String>,
    /// Read only these namespaces from the cluster [default: all]
    #[arg(
        short,
        long = "namespace",
        value_name = "NAMES",
        value_delimiter = ',',
        conflicts_with = "files"
    )]
    pub(crate) namespaces: Vec<String>,
    /// The failures that the cluster must survive (node, zone, region, provider, pool, spot, upgrade)
    /// [default: node, and zone if there are several zones]
    #[arg(long, value_name = "KINDS", value_delimiter = ',', value_parser = loss_kind)]
    pub(crate) survive: Vec<LossKind>,
    /// The time within which workloads must recover [default: 10m]
    #[arg(long, value_name = "TIME")]
    pub(crate) rto: Option<Duration>,
    /// The share of each workload's pods that must be ready within that time [default: one pod]
    #[arg(long, value_name = "PERCENT", value_parser = percent)]
    pub(crate) min_available: Option<u32>,
    /// Require the number of pods that each PodDisruptionBudget specifies
    #[arg(long)]
    pub(crate) strict_budgets: bool,
    /// Whether the Node objects of lost nodes are `deleted` or `kept` [default: deleted in a cloud]
    #[arg(long, value_name = "CASE", value_parser = lost_nodes)]
    pub(crate) lost_nodes: Option<LostNodes>,
    /// A file that says what individual workloads need, such as a majority of their pods
    #[arg(long, value_name = "FILE")]
    pub(crate) requirements: Option<PathBuf>,
    /// Namespaces, or workloads as NAMESPACE/NAME, that are allowed to be unavailable; `*` matches any text
    #[arg(long, value_name = "PATTERNS")]
    pub(crate) ignore: Vec<String>,
    /// Evaluate the cluster as if the objects in this file or directory were applied
    #[arg(long, value_name = "PATH")]
    pub(crate) overlay: Vec<PathBuf>,
    /// The namespace for objects of the overlay that have none [default: default]
    #[arg(long, value_name = "NAME", requires = "overlay")]
    pub(crate) overlay_namespace: Option<String>,
    /// State that the cluster has no admission webhooks, for a dump that cannot show them
    #[arg(long)]
    pub(crate) no_webhooks: bool,
    /// Write a dump without environment variables and unneeded annotations, for a bug report
    #[arg(long, value_name = "FILE")]
    pub(crate) save_dump: Option<PathBuf>,
    /// Write the results as Prometheus metrics; `-` writes to stdout
    #[arg(long, value_name = "FILE")]
    pub(crate) metrics: Option<PathBuf>,
    /// Send the metrics to a Prometheus Pushgateway
    #[arg(long, value_name = "URL")]
    pub(crate) push_metrics: Option<String>,
}

impl ExistingArgs {
    /// Whether the objects come from a cluster's API server.
    pub(crate) fn is_live(&self) -> bool {
        self.live
            || self.kubeconfig.is_some()
            || self.context.is_some()
            || !self.namespaces.is_empty()
    }

    /// Returns the first of the objective flags that is set.
    pub(crate) fn objective_flag(&self) -> Option<&'static str> {
        first_given(&[
            ("--survive", !self.survive.is_empty()),
            ("--rto", self.rto.is_some()),
            ("--min-available", self.min_available.is_some()),
            ("--strict-budgets", self.strict_budgets),
            ("--requirements", self.requirements.is_some()),
        ])
    }

    /// Returns the first flag that is set, apart from objectives, that applies only to an existing cluster.
    pub(crate) fn dump_flag(&self) -> Option<&'static str> {
        first_given(&[
            ("--ignore", !self.ignore.is_empty()),
            ("--lost-nodes", self.lost_nodes.is_some()),
            ("--overlay", !self.overlay.is_empty()),
            ("--no-webhooks", self.no_webhooks),
            ("--save-dump", self.save_dump.is_some()),
            ("--metrics", self.metrics.is_some()),
            ("--push-metrics", self.push_metrics.is_some()),
        ])
    }
}

fn first_given(flags: &[(&'static str, bool)]) -> Option<&'static str> {
    flags.iter().find(|it| it.1).map(|it| it.0)
}

#[derive(Debug, thiserror::Error)]
#[error("use {0}")]
struct InvalidValue(&'static str);

fn loss_kind(text: &str) -> Result<LossKind, InvalidValue> {
    let found = LossKind::ALL
        .into_iter()
        .find(|kind| kind.word() == text.trim());
    found.ok_or(InvalidValue(
        "node, zone, region, provider, pool, spot or upgrade",
    ))
}

fn lost_nodes(text: &str) -> Result<LostNodes, InvalidValue> {
    let found = LostNodes::ALL.into_iter().find(|case| case.word() == text);
    found.ok_or(InvalidValue("deleted or kept"))
}

/// Parses a percentage. The percent sign is required, because in a PodDisruptionBudget a bare number counts pods.
fn percent(text: &str) -> Result<u32, InvalidValue> {
    let number = text
        .strip_suffix('%')
        .and_then(|it| it.trim().parse::<u32>().ok());
    number
        .filter(|it| (1..=100).contains(it))
        .ok_or(InvalidValue("a percentage from 1% to 100%, such as 50%"))
}
