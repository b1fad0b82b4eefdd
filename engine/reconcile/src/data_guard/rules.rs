//! The rule for copies, and when an evacuation has ended.

use super::refusal::{DataRefusal, describe_volume};
use super::{DataGuard, Disruption, Service};
use quorate_manifest::manifest::VolumeConsent;
use quorate_manifest::text::list_names;
use quorate_model::call::{
    VolumeReplicaState, VolumeSystem, VolumeView, names_machine, names_volume,
};
use quorate_model::resource::ResourceId;
use std::collections::BTreeSet;

/// What a step costs, because the manifest allows it. Each entry is a claim, or a volume without one.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Accepted {
    /// Their last copy is destroyed.
    pub lost: BTreeSet<String>,
    /// They take no writes for a while.
    pub interrupted: BTreeSet<String>,
}

/// What a step would do to one volume, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Harm {
    LastReplica,
    /// The same for a volume on one node that is not known as a replica.
    OnlyReplica,
    /// It is that of a database's replica, which has not been given up.
    Unmoved,
    /// It is a local volume that can move, and whose move has not ended.
    AwaitsMove,
    Unwritable {
        left: u32,
        needed: u32,
    },
    Rebuilding,
}

impl DataGuard<'_> {
    /// Whether the manifest lets a machine go with all that is on it. Then nothing has to be known
    /// about its data.
    #[must_use]
    pub fn is_given_up(machine: &ResourceId, consent: &VolumeConsent) -> bool {
        names_machine(&consent.may_lose, machine)
    }

    /// Whether a step may do this to a machine now.
    ///
    /// - No step destroys the last good copy of a volume. Without a good copy elsewhere, any copy may
    ///   be the last one.
    /// - No step takes a volume below the copies that it needs to stay writable.
    /// - No step takes a second copy away while the first is rebuilt.
    /// - No step takes a replica of a database away unless all others are current.
    ///
    /// # Errors
    /// The worst harm to a volume that `consent` does not allow, with all volumes that it concerns.
    pub fn allow(
        &self,
        machine: &ResourceId,
        disruption: Disruption,
        consent: &VolumeConsent,
    ) -> Result<Accepted, DataRefusal> {
        let mut accepted = Accepted::default();
        let of_volumes = self.allow_for_volumes(machine, disruption, consent, &mut accepted);
        let of_databases = self.allow_for_databases(machine, disruption, consent, &mut accepted);
        let refusals = of_volumes.err().into_iter().chain(of_databases.err());
        let worst = refusals.min_by_key(DataRefusal::passes);
        worst.map_or(Ok(accepted), Err)
    }

    fn allow_for_volumes(
        &self,
        machine: &ResourceId,
        disruption: Disruption,
        consent: &VolumeConsent,
        accepted: &mut Accepted,
    ) -> Result<(), DataRefusal> {
        let may_lose = Self::is_given_up(machine, consent);
        let may_interrupt = may_lose || names_machine(&consent.may_interrupt, machine);
        if let Some(cause) = self.data.unread.as_ref()
            && self.may_hide_replicas(machine)
            && !matches!(disruption, Disruption::SwitchOver | Disruption::Retire)
        {
            let interrupts = disruption == Disruption::Interrupt;
            let is_out = self.impaired.contains_key(machine);
            if !may_lose && !(interrupts && (may_interrupt || is_out)) {
                return Err(DataRefusal::Unread(cause.clone()));
            }
            if !interrupts {
                // This text enters the fingerprint of the plan, and so its confirmation code.
                let unknown = "whatever the storage has only there".to_owned();
                accepted.lost.insert(unknown);
            }
        }
        let mut refused: Vec<(Harm, &VolumeView)> = Vec::new();
        for (index, volume) in self.indexed_on(machine) {
            let Some(harm) = self.harm(index, machine, disruption) else {
                continue;
            };
            let lose = may_lose || names_volume(&consent.may_lose, volume);
            let interrupt = lose || may_interrupt || names_volume(&consent.may_interrupt, volume);
            match harm {
                Harm::LastReplica | Harm::OnlyReplica | Harm::Unmoved | Harm::AwaitsMove
                    if lose =>
                {
                    accepted.lost.extend(describe_volume(volume));
                }
                Harm::Unwritable { .. } if interrupt => {
                    accepted.interrupted.extend(describe_volume(volume));
                }
                Harm::Rebuilding if lose => {}
                _ => refused.push((harm, volume)),
            }
        }
        let Some(worst) = refused.iter().map(|(harm, _)| *harm).min() else {
            return Ok(());
        };
        let harmed = refused.iter().filter(|(harm, _)| *harm == worst);
        let volumes = harmed.flat_map(|(_, volume)| describe_volume(volume));
        let volumes = volumes.collect();
        Err(match worst {
            Harm::LastReplica => DataRefusal::LastReplica(volumes),
            Harm::OnlyReplica => DataRefusal::OnlyReplica(volumes),
            Harm::Unmoved => DataRefusal::Unmoved(volumes),
            Harm::AwaitsMove => DataRefusal::AwaitsMove(volumes),
            Harm::Unwritable { left, needed } => DataRefusal::Unwritable {
                volumes,
                left,
                needed,
            },
            Harm::Rebuilding => DataRefusal::Rebuilding(volumes),
        })
    }

    fn harm(&self, index: usize, machine: &ResourceId, disruption: Disruption) -> Option<Harm> {
        let volume = &self.data.volumes[index];
        let good = self.count(index, Some(machine), VolumeReplicaState::Good);
        let coming = self.count(index, Some(machine), VolumeReplicaState::Rebuilding);
        let serves = self.serves(volume, machine);
        let survives = self.survives(index, machine);
        let is_quorum = volume.system == VolumeSystem::CephMonitors;
        let disruption = match (disruption, volume.system) {
            // The storage makes new copies before it drops this one, if it has one to copy from.
            (Disruption::Evacuate, VolumeSystem::Longhorn | VolumeSystem::Ceph) => {
                return (!self.has_source(index, machine)).then_some(Harm::LastReplica);
            }
            // A provider can be wrong about a machine, and what the storage has forgotten is lost. That doubt
            // does not keep a cluster without its machine for a volume that nobody is known to have used.
            (Disruption::Forget, _) => {
                let is_last = !survives && volume.system != VolumeSystem::Local;
                return (is_last && !volume.unused).then_some(Harm::LastReplica);
            }
            (Disruption::Evacuate | Disruption::Destroy, VolumeSystem::Local) => {
                return match self.replica_with(volume, machine) {
                    Some(replica) => (!self.is_retired(replica)).then_some(Harm::Unmoved),
                    None => self.harm_to_local(volume, machine),
                };
            }
            // A monitor stops before its successor starts.
            (Disruption::Evacuate, VolumeSystem::CephMonitors) => Disruption::Destroy,
            (Disruption::SwitchOver | Disruption::Retire, _) => return None,
            (Disruption::Interrupt | Disruption::Destroy, _) => disruption,
        };
        let destroys = disruption == Disruption::Destroy;
        // Monitors without a quorum cannot add another: each of them may be the one that it lacks.
        if destroys && (!survives || (is_quorum && !serves && good < volume.needed)) {
            return Some(Harm::LastReplica);
        }
        if !destroys && (!serves || volume.needed == 0) {
            return None;
        }
        if serves && good + coming < volume.needed {
            let (left, needed) = (good, volume.needed);
            return Some(Harm::Unwritable { left, needed });
        }
        let is_short = (serves && good < volume.needed) || good + 1 < volume.wanted;
        (is_short && coming > 0).then_some(Harm::Rebuilding)
    }

    fn harm_to_local(&self, volume: &VolumeView, machine: &ResourceId) -> Option<Harm> {
        match self.group_with(volume, machine) {
            Some(group) if group.machine == *machine && self.moved_groups.contains(&group.id()) => {
                None
            }
            Some(_) if self.can_send(machine) => Some(Harm::AwaitsMove),
            Some(_) | None => Some(Harm::OnlyReplica),
        }
    }

    /// Why an evacuated machine cannot go yet. None: each volume with a copy on it has all its copies
    /// elsewhere, and the storage lets it go.
    #[must_use]
    pub fn evacuation_left(&self, machine: &ResourceId) -> Option<String> {
        if let Some(cause) = self.data.unread.as_ref() {
            return Some(DataRefusal::Unread(cause.clone()).to_string());
        }
        let volumes = self.indexed_on(machine);
        let (movable, stranded): (Vec<_>, Vec<_>) = volumes
            .filter(|(_, volume)| volume.system != VolumeSystem::Local)
            .partition(|(index, _)| self.has_source(*index, machine));
        let left = movable.into_iter().filter(|(index, volume)| {
            self.count(*index, Some(machine), VolumeReplicaState::Good) < volume.wanted
        });
        let left: BTreeSet<_> = left
            .flat_map(|(_, volume)| describe_volume(volume))
            .collect();
        let data_guard =
            (!left.is_empty()).then(|| format!("replicas of {} have to move", list_names(&left)));
        let in_use = self.data.node(machine).and_then(|node| node.in_use.clone());
        // The storage never lets go of what it cannot move, such as an empty pool on a dead machine. The guard
        // decides about that.
        let may_let_go = stranded.is_empty() && self.service(machine) != Service::Down;
        match (data_guard, in_use.filter(|_| may_let_go)) {
            (Some(data_guard), Some(in_use)) => Some(format!("{data_guard}; {in_use}")),
            (data_guard, in_use) => data_guard.or(in_use),
        }
    }
}
