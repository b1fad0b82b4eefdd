//! The impact of a loss on the volumes of each workload, and on Ceph's monitors.

use super::VolumeImpact;
use super::impact::ImpactLevel;
use crate::placement::{RemainingMonitors, VolumeState};
use quorate_manifest::manifest::Workload;

impl RemainingMonitors {
    /// Whether Ceph works, in the worst case.
    #[must_use]
    pub fn level(self) -> ImpactLevel {
        match self.left {
            left if left < self.needed => ImpactLevel::Down,
            left if left < self.monitors => ImpactLevel::Degraded,
            _ => ImpactLevel::Unaffected,
        }
    }

    /// Whether the quorum depends on which nodes the monitors run on.
    #[must_use]
    pub fn is_uncertain(self) -> bool {
        self.left < self.needed && self.needed <= self.left_at_best
    }
}

/// Returns the impact on each workload with data, given the states of all volumes.
pub(super) fn volume_impacts(workloads: &[Workload], states: &[VolumeState]) -> Vec<VolumeImpact> {
    let impact_of = |(at, workload): (usize, &Workload)| {
        workload.data?;
        let own_states: Vec<&VolumeState> =
            states.iter().filter(|state| state.workload == at).collect();
        let fewest = own_states.iter().map(|state| state.left).min()?;
        let replicas = own_states.iter().map(|state| state.replicas).max()?;
        let count =
            |test: fn(&VolumeState) -> bool| own_states.iter().filter(|s| test(s)).count() as u32;
        let volumes = own_states.len() as u32;
        let unwritable = count(|state| !state.writable);
        let without_capacity = count(|state| !state.fits);
        let gone = count(|state| state.fits && state.left == 0);
        // Each volume of a database has all of the database's data, so all but one may be lost.
        let spare_volumes = if workload.is_database() {
            volumes - 1
        } else {
            0
        };
        let level = match (unwritable, fewest < replicas) {
            (0, false) => ImpactLevel::Unaffected,
            _ if unwritable <= spare_volumes => ImpactLevel::Degraded,
            _ => ImpactLevel::Down,
        };
        Some(VolumeImpact {
            workload: workload.name.clone(),
            volumes,
            replicas,
            fewest,
            unwritable,
            until_rebuilt: own_states.iter().any(|state| state.awaits_rebuild),
            without_capacity,
            gone,
            data_lost: gone > 0 && gone + without_capacity > spare_volumes,
            level,
        })
    };
    workloads.iter().enumerate().filter_map(impact_of).collect()
}
