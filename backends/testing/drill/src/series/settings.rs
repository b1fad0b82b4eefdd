//! What a series of drills gets from its caller.

use super::SeriesError;
use crate::machines::MachineInjector;
use crate::targets::DrillTargets;
use quorate_hosts::MachineAdapter;
use quorate_manifest::manifest::Manifest;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// What a drill works on.
pub struct PreparedDrill {
    /// The manifest of the cluster.
    pub manifest: Arc<Manifest>,
    /// The directory for the list of faults to undo.
    pub dir: PathBuf,
    /// The machines of the cluster.
    pub targets: Arc<DrillTargets>,
    /// Injects and undoes faults.
    pub injector: Arc<MachineInjector>,
    /// Reaches machines over SSH.
    pub hosts: Arc<MachineAdapter>,
    /// The UID of the cluster, with which the lab marks its machines.
    pub uid: u64,
    /// Receives notes and warnings, as complete lines.
    pub log: fn(&str),
}

/// Which machines a drill may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AllowedMachines {
    /// Only those of a lab on this host.
    Lab,
    /// Also those that the user has named.
    Named,
}

/// The settings of a series of drills.
pub struct SeriesSettings<'a> {
    /// Which machines it may use.
    pub on: AllowedMachines,
    /// Reads the machines that the user has named, one on each line.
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
    pub settle: u64,
}
