//! Arguments of `quorate report`.

use super::ExistingArgs;
use clap::Args;
use quorate_manifest::units::Duration;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub(crate) struct ReportArgs {
    /// A manifest or a kubectl dump, or several to compare; `-` reads from stdin
    #[arg(required = true, num_args = 1.., value_name = "FILE")]
    pub(crate) files: Vec<PathBuf>,
    /// Give each file its own column, even if the files could be parts of one dump
    #[arg(long, conflicts_with = "change")]
    pub(crate) compare: bool,
    /// Write an exit plan for a move from the first file (a dump or a manifest) to the second (a manifest)
    #[arg(long = "move", conflicts_with = "change")]
    pub(crate) is_move: bool,
    /// The assumed rate at which data is copied to the new cluster
    #[arg(long, value_name = "RATE", default_value = "500Mbit/s", requires = "is_move", value_parser = megabits)]
    pub(crate) copy_rate: f64,
    /// How long both clusters keep running after the data is copied
    #[arg(long, value_name = "TIME", default_value = "7d", requires = "is_move")]
    pub(crate) overlap: Duration,
    /// With two manifests: report the risk, duration and cost of changing the first into the second
    #[arg(long)]
    pub(crate) change: bool,
    /// Number of simulated runs of the change; 0 simulates nothing
    #[arg(long, value_name = "N", default_value_t = 5, requires = "change",
          value_parser = clap::value_parser!(u64).range(0..=10_000))]
    pub(crate) seeds: u64,
    /// Exit with code 1 if the change has an irreversible step, such as deleting a machine
    #[arg(long, requires = "change")]
    pub(crate) fail_on_irreversible: bool,
    /// Exit with code 3 if any Kubernetes object or field is not understood
    #[arg(long)]
    pub(crate) fail_on_unknown: bool,
    /// Find the cheapest change that makes the manifest meet its objectives
    #[arg(long)]
    pub(crate) advice: bool,
    /// Write a copy of the manifest with the first proposal applied; comments are preserved
    #[arg(long, value_name = "FILE", requires = "advice")]
    pub(crate) write_advice: Option<PathBuf>,
    /// Also simulate the loss of every failure domain, and compare it with the report
    #[arg(long)]
    pub(crate) simulate: bool,
    /// Print all sections with their tables instead of the summary
    #[arg(long, conflicts_with = "section")]
    pub(crate) full: bool,
    /// Print this section in full: failures, availability, capacity, distance, price ...
    #[arg(long, value_name = "NAME")]
    pub(crate) section: Option<String>,
    /// Write the report as a single HTML file; `-` writes to stdout
    #[arg(long, value_name = "FILE")]
    pub(crate) html: Option<PathBuf>,
    /// Write the report as Markdown
    #[arg(long, value_name = "FILE")]
    pub(crate) md: Option<PathBuf>,
    /// Write a short Markdown comment on the change, for a pull request
    #[arg(long, value_name = "FILE", requires = "change")]
    pub(crate) comment: Option<PathBuf>,
    /// Write the report as JSON (see `quorate schema report`)
    #[arg(long = "json-file", alias = "json", value_name = "FILE")]
    pub(crate) json: Option<PathBuf>,
    /// Write each table as a CSV file into this directory
    #[arg(long = "csv-dir", alias = "csv", value_name = "DIR")]
    pub(crate) csv: Option<PathBuf>,
    /// The directory with your tables; their rows override the built-in ones
    #[arg(long, value_name = "DIR")]
    pub(crate) data: Option<PathBuf>,
    /// The seed for the random number generator; for a kubectl dump, the first of five
    #[arg(long, value_name = "S", default_value_t = 1)]
    pub(crate) seed: u64,
    /// Name of the cluster, if the file describes several
    #[arg(long, value_name = "NAME")]
    pub(crate) cluster: Option<String>,
    /// Do not show progress
    #[arg(long)]
    pub(crate) no_progress: bool,
    #[command(flatten)]
    pub(crate) existing: ExistingArgs,
    #[command(flatten)]
    pub(crate) terms: super::TermsArgs,
}

#[derive(Debug, thiserror::Error)]
#[error("use a positive rate with a unit, such as 500Mbit/s, 1Gbit/s or 60MB/s")]
struct InvalidRate;

/// Parses a rate, and returns it in Mbit/s.
fn megabits(text: &str) -> Result<f64, InvalidRate> {
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).ok_or(InvalidRate)?);
    let factor = match unit.trim().trim_end_matches("/s") {
        "Mbit" | "MBit" | "mbit" | "Mb" | "Mbps" | "mbps" => 1.0,
        "Gbit" | "GBit" | "gbit" | "Gb" | "Gbps" | "gbps" => 1e3,
        "MB" => 8.0,
        "GB" => 8e3,
        _ => return Err(InvalidRate),
    };
    let rate = number.trim().parse::<f64>().ok().map(|it| it * factor);
    rate.filter(|it| it.is_normal() && *it > 0.0)
        .ok_or(InvalidRate)
}
