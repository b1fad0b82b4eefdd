//! The rule for local volumes that are not database replicas: their machine stays until they have moved.

use super::{Availability, DataGuard};
use quorate_manifest::manifest::VolumeConsent;
use quorate_model::call::{VolumeGroupView, VolumeView, names_volume};
use quorate_model::resource::ResourceId;

impl<'a> DataGuard<'a> {
    /// The groups of local volumes that must move before a machine is removed: those that `mayLose` does not cover.
    #[must_use]
    pub fn groups_to_move(
        &self,
        machine: &ResourceId,
        approval: &VolumeConsent,
    ) -> Vec<&'a VolumeGroupView> {
        if Self::may_lose_all(machine, approval) || !self.can_read_volumes(machine) {
            return Vec::new();
        }
        let is_needed = |group: &&VolumeGroupView| {
            let mut volumes = self.volumes_on(machine);
            volumes
                .any(|it| group.volumes.contains(&it.name) && !names_volume(&approval.may_lose, it))
        };
        let groups = self.data.volume_groups.iter();
        groups
            .filter(|it| it.machine == *machine)
            .filter(is_needed)
            .collect()
    }

    /// Records that a group of local volumes has moved. `group` is the resource ID of the step that moved it.
    pub fn record_move(&mut self, group: ResourceId) {
        self.moved_groups.insert(group);
    }

    /// Finds the group of a volume that is on this machine, or is moving to it.
    pub(super) fn group_of(
        &self,
        volume: &VolumeView,
        machine: &ResourceId,
    ) -> Option<&'a VolumeGroupView> {
        self.data.volume_groups.iter().find(|group| {
            (group.machine == *machine || group.moving.is_some())
                && group.volumes.contains(&volume.name)
        })
    }

    pub(super) fn can_read_volumes(&self, machine: &ResourceId) -> bool {
        matches!(
            self.availability(machine),
            Availability::Up | Availability::Drained
        )
    }
}
