//! The data guard's rule for volume replicas, and the condition for a finished evacuation.

use super::refusal::{DataRefusal, describe_volume};
use super::{Availability, DataGuard, Disruption};
use quorate_manifest::manifest::VolumeConsent;
use quorate_manifest::text::list_names;
use quorate_model::call::{
    VolumeReplicaState, VolumeSystem, VolumeView, names_machine, names_volume,
};
use quorate_model::resource::ResourceId;
use std::collections::BTreeSet;

/// The impact of a step that the manifest accepts. Each entry is a claim, or a volume that has no claim.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct AcceptedImpact {
    /// Volumes whose last replica is destroyed.
    pub lost: BTreeSet<String>,
    /// Volumes that temporarily accept no writes.
    pub interrupted: BTreeSet<String>,
}

/// The impact that a step would have on one volume, ordered from worst to mildest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Impact {
    /// The step may destroy the volume's last healthy replica.
    LastReplica,
    /// Like `LastReplica`, but for a local volume that is not known to belong to a database replica.
    OnlyReplica,
    /// The volume belongs to a database replica that has not been retired.
    DatabaseReplica,
    /// The volume is local and movable, but its move has not finished.
    AwaitsMove,
    /// The volume would have `left` healthy replicas, but needs `needed` to accept writes.
    Unwritable { left: u32, needed: u32 },
    /// Another replica of the volume is being rebuilt.
    Rebuilding,
}

impl DataGuard<'_> {
    /// Whether `mayLose` lists the machine, so that all its data may be lost, even data that could not be observed.
    #[must_use]
    pub fn may_lose_all(machine: &ResourceId, approval: &VolumeConsent) -> bool {
        names_machine(&approval.may_lose, machine)
    }

    /// Decides whether a step may cause this disruption on a machine now.
    ///
    /// - No step destroys the last healthy replica of a volume. Without a healthy replica elsewhere, any replica may be
    ///   the last one.
    /// - No step leaves a volume with fewer replicas than it needs to stay writable.
    /// - No step takes down a second replica while the first is being rebuilt.
    /// - No step takes down a database replica unless all others are up to date.
    ///
    /// # Errors
    /// The worst impact on a volume that `approval` does not allow, with all affected volumes.
    pub fn allow(
        &self,
        machine: &ResourceId,
        disruption: Disruption,
        approval: &VolumeConsent,
    ) -> Result<AcceptedImpact, DataRefusal> {
        let mut accepted = AcceptedImpact::default();
        let for_volumes = self.allow_for_volumes(machine, disruption, approval, &mut accepted);
        let for_databases = self.allow_for_databases(machine, disruption, approval, &mut accepted);
        let refusals = for_volumes.err().into_iter().chain(for_databases.err());
        let worst = refusals.min_by_key(DataRefusal::is_transient);
        worst.map_or(Ok(accepted), Err)
    }

    fn allow_for_volumes(
        &self,
        machine: &ResourceId,
        disruption: Disruption,
        approval: &VolumeConsent,
        accepted: &mut AcceptedImpact,
    ) -> Result<(), DataRefusal> {
        let may_lose = Self::may_lose_all(machine, approval);
        let may_interrupt = may_lose || names_machine(&approval.may_interrupt, machine);
        if let Some(cause) = self.data.unread.as_ref()
            && self.may_hide_replicas(machine)
            && !matches!(disruption, Disruption::SwitchOver | Disruption::Retire)
        {
            let interrupts = disruption == Disruption::Interrupt;
            let is_impaired = self.impaired.contains_key(machine);
            if !may_lose && !(interrupts && (may_interrupt || is_impaired)) {
                return Err(DataRefusal::Unreadable(cause.clone()));
            }
            if !interrupts {
                // This text is part of the plan's fingerprint, and therefore of its confirmation code.
                let unknown = "whatever the storage has only there".to_owned();
                accepted.lost.insert(unknown);
            }
        }
        let mut refused: Vec<(Impact, &VolumeView)> = Vec::new();
        for (index, volume) in self.indexed_volumes_on(machine) {
            let Some(impact) = self.impact(index, machine, disruption) else {
                continue;
            };
            let allows_loss = may_lose || names_volume(&approval.may_lose, volume);
            let allows_outage =
                allows_loss || may_interrupt || names_volume(&approval.may_interrupt, volume);
            match impact {
                Impact::LastReplica
                | Impact::OnlyReplica
                | Impact::DatabaseReplica
                | Impact::AwaitsMove
                    if allows_loss =>
                {
                    accepted.lost.extend(describe_volume(volume));
                }
                Impact::Unwritable { .. } if allows_outage => {
                    accepted.interrupted.extend(describe_volume(volume));
                }
                Impact::Rebuilding if allows_loss => {}
                _ => refused.push((impact, volume)),
            }
        }
        let Some(worst) = refused.iter().map(|(impact, _)| *impact).min() else {
            return Ok(());
        };
        let affected = refused.iter().filter(|(impact, _)| *impact == worst);
        let volumes = affected.flat_map(|(_, volume)| describe_volume(volume));
        let volumes = volumes.collect();
        Err(match worst {
            Impact::LastReplica => DataRefusal::LastReplica(volumes),
            Impact::OnlyReplica => DataRefusal::OnlyReplica(volumes),
            Impact::DatabaseReplica => DataRefusal::DatabaseReplica(volumes),
            Impact::AwaitsMove => DataRefusal::AwaitsMove(volumes),
            Impact::Unwritable { left, needed } => DataRefusal::Unwritable {
                volumes,
                left,
                needed,
            },
            Impact::Rebuilding => DataRefusal::Rebuilding(volumes),
        })
    }

    fn impact(&self, index: usize, machine: &ResourceId, disruption: Disruption) -> Option<Impact> {
        let volume = &self.data.volumes[index];
        let good = self.count_replicas(index, Some(machine), VolumeReplicaState::Good);
        let rebuilding = self.count_replicas(index, Some(machine), VolumeReplicaState::Rebuilding);
        let serves = self.serves(volume, machine);
        let survives = self.survives(index, machine);
        let is_monitors = volume.system == VolumeSystem::CephMonitors;
        let disruption = match (disruption, volume.system) {
            // The storage creates new replicas before it drops this one, provided that it has one to copy from.
            (Disruption::Evacuate, VolumeSystem::Longhorn | VolumeSystem::Ceph) => {
                return (!self.has_source(index, machine)).then_some(Impact::LastReplica);
            }
            // A provider can wrongly report a machine as gone, and a replica that the storage forgets is lost. So the
            // last replica is not forgotten, unless its volume is unused and not worth blocking the machine's repair.
            (Disruption::Forget, _) => {
                let is_last = !survives && volume.system != VolumeSystem::Local;
                return (is_last && !volume.unused).then_some(Impact::LastReplica);
            }
            (Disruption::Evacuate | Disruption::Destroy, VolumeSystem::Local) => {
                return match self.replica_using(volume, machine) {
                    Some(replica) => (!self.is_retired(replica)).then_some(Impact::DatabaseReplica),
                    None => self.local_impact(volume, machine),
                };
            }
            // A Ceph monitor stops before its replacement starts.
            (Disruption::Evacuate, VolumeSystem::CephMonitors) => Disruption::Destroy,
            (Disruption::SwitchOver | Disruption::Retire, _) => return None,
            (Disruption::Interrupt | Disruption::Destroy, _) => disruption,
        };
        let destroys = disruption == Disruption::Destroy;
        // Monitors without a quorum cannot add a monitor, and any of them may be the one that would restore the quorum.
        if destroys && (!survives || (is_monitors && !serves && good < volume.needed)) {
            return Some(Impact::LastReplica);
        }
        if !destroys && (!serves || volume.needed == 0) {
            return None;
        }
        if serves && good + rebuilding < volume.needed {
            let (left, needed) = (good, volume.needed);
            return Some(Impact::Unwritable { left, needed });
        }
        let is_degraded = (serves && good < volume.needed) || good + 1 < volume.desired;
        (is_degraded && rebuilding > 0).then_some(Impact::Rebuilding)
    }

    fn local_impact(&self, volume: &VolumeView, machine: &ResourceId) -> Option<Impact> {
        match self.group_of(volume, machine) {
            Some(group) if group.machine == *machine && self.moved_groups.contains(&group.id()) => {
                None
            }
            Some(_) if self.can_read_volumes(machine) => Some(Impact::AwaitsMove),
            Some(_) | None => Some(Impact::OnlyReplica),
        }
    }

    /// Explains why an evacuated machine cannot be removed yet. Returns `None` once each volume with a replica on it
    /// has all its replicas elsewhere, and the storage has released the machine.
    #[must_use]
    pub fn pending_evacuation(&self, machine: &ResourceId) -> Option<String> {
        if let Some(cause) = self.data.unread.as_ref() {
            return Some(DataRefusal::Unreadable(cause.clone()).to_string());
        }
        let volumes = self.indexed_volumes_on(machine);
        let (movable, stranded): (Vec<_>, Vec<_>) = volumes
            .filter(|(_, volume)| volume.system != VolumeSystem::Local)
            .partition(|(index, _)| self.has_source(*index, machine));
        let pending = movable.into_iter().filter(|(index, volume)| {
            self.count_replicas(*index, Some(machine), VolumeReplicaState::Good) < volume.desired
        });
        let pending: BTreeSet<_> = pending
            .flat_map(|(_, volume)| describe_volume(volume))
            .collect();
        let to_move = (!pending.is_empty())
            .then(|| format!("replicas of {} have to move", list_names(&pending)));
        let in_use = self.data.node(machine).and_then(|node| node.in_use.clone());
        // The storage never releases what it cannot move, such as an empty pool on a dead machine. In that case only
        // [`Self::allow`] decides.
        let can_release = stranded.is_empty() && self.availability(machine) != Availability::Down;
        match (to_move, in_use.filter(|_| can_release)) {
            (Some(to_move), Some(in_use)) => Some(format!("{to_move}; {in_use}")),
            (to_move, in_use) => to_move.or(in_use),
        }
    }
}
