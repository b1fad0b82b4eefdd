//! The rule for local volumes that are not database replicas: their machine stays until they have moved.

use super::{DataGuard, Service};
use quorate_manifest::manifest::VolumeConsent;
use quorate_model::call::{VolumeGroupView, VolumeView, names_volume};
use quorate_model::resource::ResourceId;

impl<'a> DataGuard<'a> {
    /// The groups that have to move before a machine is removed, because the manifest does not discard their data.
    #[must_use]
    pub fn groups_to_move(
        &self,
        machine: &ResourceId,
        consent: &VolumeConsent,
    ) -> Vec<&'a VolumeGroupView> {
        if Self::is_given_up(machine, consent) || !self.can_send(machine) {
            return Vec::new();
        }
        let is_needed = |group: &&VolumeGroupView| {
            let mut volumes = self.volumes_on(machine);
            volumes
                .any(|it| group.volumes.contains(&it.name) && !names_volume(&consent.may_lose, it))
        };
        let groups = self.data.volume_groups.iter();
        groups
            .filter(|it| it.machine == *machine)
            .filter(is_needed)
            .collect()
    }

    /// Notes that the step with this resource has moved its group.
    pub fn note_move(&mut self, group: ResourceId) {
        self.moved_groups.insert(group);
    }

    /// The group of a volume that is on this machine, or is moving there.
    pub(super) fn group_with(
        &self,
        volume: &VolumeView,
        machine: &ResourceId,
    ) -> Option<&'a VolumeGroupView> {
        self.data.volume_groups.iter().find(|group| {
            (group.machine == *machine || group.moving.is_some())
                && group.volumes.contains(&volume.name)
        })
    }

    /// Whether the volumes of a machine can be read.
    pub(super) fn can_send(&self, machine: &ResourceId) -> bool {
        matches!(self.service(machine), Service::Up | Service::Drained)
    }
}
