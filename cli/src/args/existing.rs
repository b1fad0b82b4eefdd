//! Arguments of `quorate chaos` and `quorate report` for the dump of a cluster that exists.

use clap::Args;
use quorate_engine::units::Duration;
use quorate_losses::DomainKind;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub(crate) struct ExistingArgs {
    /// Read objects from the cluster in this kubeconfig instead of a kubectl dump; changes nothing
    /// and reads no Secrets
    #[arg(long, value_name = "FILE", conflicts_with = "files")]
    pub(crate) kubeconfig: Option<PathBuf>,
    /// The kubeconfig context to use [default: the current context]
    #[arg(
        long,
        value_name = "NAME",
        requires = "kubeconfig",
        conflicts_with = "files"
    )]
    pub(crate) context: Option<String>,
    /// For a kubectl dump: the failure domains whose loss the cluster must survive (node, zone,
    /// region, pool) [default: node, and zone if there are several zones]
    #[arg(long, value_name = "KINDS", value_delimiter = ',', value_parser = domain_kind)]
    pub(crate) survive: Vec<DomainKind>,
    /// For a kubectl dump: the time within which workloads must recover [default: 10m]
    #[arg(long, value_name = "TIME")]
    pub(crate) rto: Option<Duration>,
    /// For a kubectl dump: a namespace, or a workload as NAMESPACE/NAME, that is allowed to be
    /// unavailable
    #[arg(long, value_name = "NAME")]
    pub(crate) ignore: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
#[error("use node, zone, region or pool")]
struct UnknownDomainKind;

fn domain_kind(text: &str) -> Result<DomainKind, UnknownDomainKind> {
    let found = DomainKind::ALL.into_iter().find(|kind| kind.word() == text);
    found.ok_or(UnknownDomainKind)
}
