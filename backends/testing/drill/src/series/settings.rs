//! The settings that the caller passes to a series of drills.

use super::SeriesError;
use std::path::Path;

/// Which machines a drill may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AllowedMachines {
    /// Only the machines that libvirt runs on this host.
    Lab,
    /// Also the machines that the user has named.
    Named,
}

/// The settings of a series of drills.
pub struct SeriesSettings<'a> {
    /// Which machines the drills may use.
    pub allowed: AllowedMachines,
    /// Reads the list of machines that the user has named, one on each line.
    pub named_machines: &'a dyn Fn() -> Result<String, SeriesError>,
    /// The admin kubeconfig.
    pub kubeconfig: Option<&'a Path>,
    /// The process IDs of name servers on this host.
    pub dns_pids: &'a [u32],
    /// The number of drills.
    pub repeat: u64,
    /// The seed of the first drill.
    pub seed: u64,
    /// Seconds for which clients send requests before the first phase.
    pub warm_up_s: u64,
}
