//! Arguments of `quorate drill`.

use super::LiveArgs;
use clap::{Args, ValueEnum};
use std::path::PathBuf;

/// Which machines a drill may touch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum DrillPermission {
    /// Only libvirt machines on this host that were created with this state
    Lab,
    /// The `lab` machines, plus those listed in the `--allow-machines` file
    Real,
}

#[derive(Debug, Args)]
pub(crate) struct DrillArgs {
    /// The scenario
    #[arg(value_name = "FILE", required_unless_present = "undo")]
    pub(crate) file: Option<PathBuf>,
    /// The machines that faults may target; the drill does not start if the cluster has any other
    /// machines
    #[arg(long, value_enum, default_value = "lab")]
    pub(crate) on: DrillPermission,
    /// File with the IDs of additional machines that faults may target, one per line
    #[arg(long = "allow-machines", alias = "yes-i-mean", value_name = "FILE")]
    pub(crate) yes_i_mean: Option<PathBuf>,
    /// The admin kubeconfig, with a client certificate
    #[arg(long, value_name = "FILE")]
    pub(crate) kubeconfig: Option<PathBuf>,
    /// The manifest of the cluster [default: the one that the scenario names]
    #[arg(long, value_name = "FILE")]
    pub(crate) manifest: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) live: LiveArgs,
    /// Number of drills to run in sequence
    #[arg(long, value_name = "N", default_value_t = 1,
          value_parser = clap::value_parser!(u64).range(1..=1_000))]
    pub(crate) repeat: u64,
    /// The seed of the first drill, which determines the targets and request times; each later
    /// drill uses the next seed
    #[arg(long, value_name = "S", default_value_t = 1)]
    pub(crate) seed: u64,
    /// Number of simulated runs that predict the results; 0 makes no prediction
    #[arg(long, value_name = "N", default_value_t = 200,
          value_parser = clap::value_parser!(u64).range(0..=1_000_000))]
    pub(crate) predict: u64,
    /// Seconds to measure clients before the first fault
    #[arg(long, alias = "baseline", value_name = "SECONDS", default_value_t = 10,
          value_parser = clap::value_parser!(u64).range(1..=3_600))]
    pub(crate) settle: u64,
    /// Process ID of a Quorate name server on this host, for the `dns.outage` fault; can be
    /// repeated
    #[arg(long, value_name = "PID")]
    pub(crate) dns_pid: Vec<u32>,
    /// Undo the faults that a killed drill left behind, and exit
    #[arg(long)]
    pub(crate) undo: bool,
    /// Write a report as JSON, with predicted and measured times
    #[arg(long = "json-file", alias = "json", value_name = "FILE")]
    pub(crate) json: Option<PathBuf>,
    /// Write a JUnit report
    #[arg(long, value_name = "FILE")]
    pub(crate) junit: Option<PathBuf>,
    /// Write an HTML page with timelines
    #[arg(long, value_name = "FILE")]
    pub(crate) html: Option<PathBuf>,
}
