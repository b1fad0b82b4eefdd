//! Arguments of `quorate providers`.

use super::ClusterArgs;
use crate::exit::PROVIDERS_CODES;
use clap::{Args, Subcommand};
use std::path::PathBuf;

#[derive(Debug, Args)]
pub(crate) struct ProvidersArgs {
    #[command(subcommand)]
    pub(crate) command: Option<ProvidersCommand>,
    /// Print the result as JSON
    #[arg(long, global = true)]
    pub(crate) json: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum ProvidersCommand {
    /// Check the credentials, permissions, regions, machine types and images of a manifest's
    /// providers before you create anything
    #[command(after_help = PROVIDERS_CODES)]
    Test(ProvidersTestArgs),
}

#[derive(Debug, Args)]
pub(crate) struct ProvidersTestArgs {
    #[command(flatten)]
    pub(crate) wanted: ClusterArgs,
    /// Also create, check and delete one machine at each provider; shows the cost and asks for
    /// confirmation first
    #[arg(long)]
    pub(crate) create: bool,
    /// Do not ask for confirmation
    #[arg(long, short, requires = "create")]
    pub(crate) yes: bool,
    /// Write the result of `--create` to this file, for a bug report
    #[arg(
        long,
        value_name = "FILE",
        requires = "create",
        default_value = "providers-test.json"
    )]
    pub(crate) report: PathBuf,
}
