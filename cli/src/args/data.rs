//! Arguments of `quorate data`.

use clap::{Args, Subcommand};
use quorate_planning::data::DataTable;
use std::path::PathBuf;

#[derive(Debug, Subcommand)]
pub(crate) enum DataCommand {
    /// Check your own tables for errors and outdated rows
    Check {
        /// The directory with your tables [default: check only the built-in data]
        #[arg(value_name = "DIR")]
        dir: Option<PathBuf>,
        /// Print the result as JSON
        #[arg(long)]
        json: bool,
    },
    /// Show a table with the source and date of each row, or a list of all tables
    Show(DataShowArgs),
    /// Copy rows from a file into your tables, after showing the changes and asking for
    /// confirmation
    UpdateFrom(DataUpdateArgs),
    /// Fetch current prices for a manifest's machines and disks from the providers, and save them
    /// in your tables
    #[cfg(feature = "live")]
    Refresh(DataRefreshArgs),
}

#[cfg(feature = "live")]
#[derive(Debug, Args)]
pub(crate) struct DataRefreshArgs {
    /// The manifest
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,
    /// Name of the cluster, if the file describes several
    #[arg(long, value_name = "NAME")]
    pub(crate) cluster: Option<String>,
    /// The directory with your tables; it is created if it is missing
    #[arg(long, value_name = "DIR", default_value = "quorate-data")]
    pub(crate) data: PathBuf,
    /// Do not ask for confirmation
    #[arg(long, short)]
    pub(crate) yes: bool,
}

#[derive(Debug, Args)]
pub(crate) struct DataShowArgs {
    /// The table: assumptions, egress, incidents, machines, prices or rates
    #[arg(value_name = "TABLE", value_parser = table)]
    pub(crate) table: Option<DataTable>,
    /// Show only rows of this provider
    #[arg(long, value_name = "TYPE", requires = "table")]
    pub(crate) provider: Option<String>,
    /// The directory with your tables; their rows override the built-in ones
    #[arg(long, value_name = "DIR")]
    pub(crate) data: Option<PathBuf>,
    /// Print the result as JSON
    #[arg(long, conflicts_with = "csv", requires = "table")]
    pub(crate) json: bool,
    /// Print the table as CSV, which `quorate data update-from` can read
    #[arg(long, requires = "table")]
    pub(crate) csv: bool,
}

#[derive(Debug, Args)]
pub(crate) struct DataUpdateArgs {
    /// CSV file in the format of `quorate data show --csv`; with --provider, a price list generated
    /// by the Karpenter provider for AWS, Azure or GCP; `-` reads from stdin
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,
    /// The table to update [default: the table with the name of the file]
    #[arg(long, value_name = "TABLE", value_parser = table, conflicts_with = "provider")]
    pub(crate) table: Option<DataTable>,
    /// The provider of the price list
    #[arg(long, value_name = "TYPE", requires_all = ["date", "source"])]
    pub(crate) provider: Option<String>,
    /// The date of the price list, such as 2026-07-20
    #[arg(long, value_name = "DATE", requires = "provider")]
    pub(crate) date: Option<String>,
    /// The source of the price list
    #[arg(long, value_name = "TEXT", requires = "provider")]
    pub(crate) source: Option<String>,
    /// The directory with your tables; it is created if it is missing
    #[arg(long, value_name = "DIR")]
    pub(crate) data: PathBuf,
    /// Do not ask for confirmation
    #[arg(long, short)]
    pub(crate) yes: bool,
}

#[derive(Debug, thiserror::Error)]
#[error("write one of {}", DataTable::ALL.map(DataTable::name).join(", "))]
struct UnknownTable;

fn table(text: &str) -> Result<DataTable, UnknownTable> {
    DataTable::named(text).ok_or(UnknownTable)
}
