//! Arguments of the `quorate traffic` commands that migrate from another cluster.

use super::ClusterArgs;
use clap::{Args, ValueEnum};

#[derive(Debug, Args)]
pub(crate) struct MigrationArgs {
    #[command(flatten)]
    pub(crate) wanted: ClusterArgs,
    /// Do not ask for confirmation
    #[arg(long, short)]
    pub(crate) yes: bool,
    /// Continue an unfinished switchover although its data set has changed in the manifest
    #[arg(long)]
    pub(crate) accept_changed_commands: bool,
}

#[derive(Debug, Args)]
pub(crate) struct ShiftArgs {
    #[command(flatten)]
    pub(crate) migration: MigrationArgs,
    /// The new cluster's share of new connections, from 0 to 100; 0 takes effect at once
    #[arg(value_parser = percentage)]
    pub(crate) percent: u8,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
pub(crate) enum SwitchoverTarget {
    Old,
    New,
}

#[derive(Debug, Args)]
pub(crate) struct SwitchoverArgs {
    #[command(flatten)]
    pub(crate) migration: MigrationArgs,
    /// The cluster that becomes writable
    #[arg(long, value_enum, value_name = "SIDE")]
    pub(crate) to: SwitchoverTarget,
}

#[derive(Debug, Args)]
pub(crate) struct TrafficStatusArgs {
    #[command(flatten)]
    pub(crate) wanted: ClusterArgs,
    /// Print the status and the journal of switchovers as JSON
    #[arg(long)]
    pub(crate) json: bool,
    /// Show all problems, data sets and listeners
    #[arg(long)]
    pub(crate) full: bool,
}

fn percentage(text: &str) -> Result<u8, &'static str> {
    let number = text
        .strip_suffix('%')
        .unwrap_or(text)
        .trim()
        .parse::<u8>()
        .ok();
    number
        .filter(|it| *it <= 100)
        .ok_or("expected a whole number from 0 to 100")
}
