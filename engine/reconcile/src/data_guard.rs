//! The guard for copies of data: may this machine be drained, rebooted or destroyed now?
//!
//! One pure rule, [`DataGuard::allow`]. The planner and the check apply it to the states along a plan,
//! and the executor to a new observation before each such step. It knows neither Longhorn nor Ceph,
//! only volumes with copies ([`DataView`]), and does not know why a step exists.

pub(crate) mod databases;
mod refusal;
mod rules;
mod tolerance;
mod volume_groups;

#[cfg(test)]
pub(crate) mod tests;

pub use refusal::{DataRefusal, describe_volume};
pub use rules::Accepted;
pub use tolerance::DataTolerance;

use quorate_model::call::{ClusterView, DataView, VolumeReplicaState, VolumeSystem, VolumeView};
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// What a step does to the copies on its machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Disruption {
    /// They are out of service for a while: a drain or a reboot.
    Interrupt,
    /// They move to other machines, so that this one can go.
    Evacuate,
    /// They are gone for good: the machine is deleted or reset, or a step prepares that.
    Destroy,
    /// The replicated storage gives them up, because their machine no longer exists.
    Forget,
    /// The primaries of databases among them become replicas.
    SwitchOver,
    /// The replicas of databases among them are given up, and made anew on other machines.
    Retire,
}

/// How far the copies on a machine serve.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Service {
    /// It works.
    Up,
    /// It works, but its pods are being evicted or were: a copy may stop at any moment.
    Drained,
    /// It does not work, and still has its disks.
    Down,
    /// It has no copies any more.
    Emptied,
}

/// The copies of a cluster's data at one moment: as observed, or as steps of a plan will leave them.
#[derive(Debug, Clone)]
pub struct DataGuard<'a> {
    data: &'a DataView,
    /// The volumes with a copy on each machine, as indices.
    volumes_on: BTreeMap<&'a ResourceId, Vec<usize>>,
    /// Machines that are not [`Service::Up`].
    impaired: BTreeMap<ResourceId, Service>,
    /// For each volume: good copies that evacuations will have made, on machines that the storage chooses.
    moved: Vec<u32>,
    /// Machines whose replicas of databases will have successors that have caught up.
    replaced: BTreeSet<ResourceId>,
    /// The groups of local volumes that will have moved to other machines.
    moved_groups: BTreeSet<ResourceId>,
}

impl<'a> DataGuard<'a> {
    /// The copies as the cluster shows them.
    #[must_use]
    pub fn of(cluster: &'a ClusterView) -> Self {
        let data = &cluster.data;
        let mut volumes_on: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (index, volume) in data.volumes.iter().enumerate() {
            for replica in &volume.copies {
                volumes_on.entry(&replica.machine).or_default().push(index);
            }
        }
        for node in &data.nodes {
            volumes_on.entry(&node.machine).or_default();
        }
        let impaired = cluster.nodes.iter().filter_map(|node| {
            let service = match (node.ready, node.drained) {
                (true, false) => return None,
                (true, true) => Service::Drained,
                (false, _) => Service::Down,
            };
            Some((node.machine.clone(), service))
        });
        Self {
            data,
            volumes_on,
            impaired: impaired.collect(),
            moved: vec![0; data.volumes.len()],
            replaced: BTreeSet::new(),
            moved_groups: BTreeSet::new(),
        }
    }

    /// The same with what providers add: they show a machine as stopped or gone long before Kubernetes
    /// misses it. None if the cluster did not answer.
    #[must_use]
    pub fn observed(observed: &'a Observation) -> Option<Self> {
        let mut data_guard = Self::of(observed.cluster()?);
        let machines = data_guard.volumes_on.keys().copied();
        let off: Vec<_> = machines
            .filter(|machine| observed.is_off(machine))
            .collect();
        data_guard.distrust(off);
        Some(data_guard)
    }

    /// What the cluster showed.
    #[must_use]
    pub fn data(&self) -> &'a DataView {
        self.data
    }

    /// The volumes with a copy on a machine.
    pub fn volumes_on(&self, machine: &ResourceId) -> impl Iterator<Item = &'a VolumeView> {
        self.indexed_on(machine).map(|(_, volume)| volume)
    }

    /// Whether such a step on this machine has to take turns with those on other machines. Volumes on
    /// one node do not depend on each other, so an interruption concerns them only as replicas of a
    /// database. And a machine that no longer exists takes nothing from the others.
    #[must_use]
    pub fn is_concerned(&self, machine: &ResourceId, disruption: Disruption) -> bool {
        if disruption == Disruption::Forget {
            return false;
        }
        let concerns = |volume: &VolumeView| {
            disruption != Disruption::Interrupt || volume.system != VolumeSystem::Local
        };
        self.may_hide_replicas(machine)
            || self.volumes_on(machine).any(concerns)
            || self.databases_on(machine).next().is_some()
    }

    /// Whether a machine works, and Quorate has cordoned its node.
    #[must_use]
    pub fn is_drained(&self, machine: &ResourceId) -> bool {
        self.service(machine) == Service::Drained
    }

    /// Notes that a step has done this to a machine.
    pub fn disrupt(&mut self, machine: &ResourceId, disruption: Disruption) {
        let service = match (disruption, self.service(machine)) {
            (_, Service::Emptied)
            | (Disruption::Interrupt, Service::Down)
            | (Disruption::SwitchOver, _) => return,
            (Disruption::Retire, _) => {
                self.replaced.insert(machine.clone());
                return;
            }
            (Disruption::Interrupt, Service::Up | Service::Drained) => Service::Drained,
            (Disruption::Destroy | Disruption::Forget, _) => Service::Emptied,
            (Disruption::Evacuate, _) => {
                let movable = self.indexed_on(machine);
                let movable = movable.filter(|(_, volume)| volume.system != VolumeSystem::Local);
                let made: Vec<_> = movable
                    .map(|(index, volume)| {
                        let good = self.count(index, Some(machine), VolumeReplicaState::Good);
                        let source = self.has_source(index, machine);
                        (
                            index,
                            volume.wanted.saturating_sub(good) * u32::from(source),
                        )
                    })
                    .collect();
                for (index, replicas) in made {
                    self.moved[index] += replicas;
                }
                return;
            }
        };
        self.impaired.insert(machine.clone(), service);
    }

    /// Notes that a drained machine is back at work.
    pub fn resume(&mut self, machine: &ResourceId) {
        if self.service(machine) == Service::Drained {
            self.impaired.remove(machine);
        }
    }

    /// Notes that nothing may rely on the copies of these machines, whatever the cluster showed.
    pub fn distrust<'m>(&mut self, machines: impl IntoIterator<Item = &'m ResourceId>) {
        for machine in machines {
            self.impaired.insert(machine.clone(), Service::Down);
        }
    }

    fn service(&self, machine: &ResourceId) -> Service {
        self.impaired.get(machine).copied().unwrap_or(Service::Up)
    }

    /// Whether the storage could not be read, and may have anything on this machine.
    fn may_hide_replicas(&self, machine: &ResourceId) -> bool {
        self.data.unread.is_some() && self.data.node(machine).is_some()
    }

    fn indexed_on(&self, machine: &ResourceId) -> impl Iterator<Item = (usize, &'a VolumeView)> {
        let has_volume_replicas = self.service(machine) != Service::Emptied;
        let indices = self.volumes_on.get(machine).filter(|_| has_volume_replicas);
        let volumes = &self.data.volumes;
        let indices = indices.into_iter().flatten();
        indices.map(move |index| (*index, &volumes[*index]))
    }

    /// Whether the copy of a volume on this machine serves it now, or may.
    fn serves(&self, volume: &VolumeView, machine: &ResourceId) -> bool {
        let mut own = volume
            .copies
            .iter()
            .filter(|replica| replica.machine == *machine);
        own.any(|replica| match (self.service(machine), replica.state) {
            (Service::Up, VolumeReplicaState::Good | VolumeReplicaState::Unknown)
            | (Service::Drained, VolumeReplicaState::Good) => true,
            (_, VolumeReplicaState::Rebuilding)
            | (Service::Drained, VolumeReplicaState::Unknown)
            | (Service::Down | Service::Emptied, _) => false,
        })
    }

    /// Whether the storage has a copy of a volume from which it can make others, for an evacuation of
    /// this machine.
    fn has_source(&self, index: usize, machine: &ResourceId) -> bool {
        self.serves(&self.data.volumes[index], machine) || self.survives(index, machine)
    }

    /// Whether a volume has a good copy on another machine that works. A drain leaves its disk as it is.
    fn survives(&self, index: usize, machine: &ResourceId) -> bool {
        let mut replicas = self.data.volumes[index].copies.iter();
        self.moved[index] > 0
            || replicas.any(|replica| {
                let works = matches!(
                    self.service(&replica.machine),
                    Service::Up | Service::Drained
                );
                works && replica.state == VolumeReplicaState::Good && replica.machine != *machine
            })
    }

    /// The copies of a volume in this state on machines that work, without the one on `besides`.
    ///
    /// Drained machines count only for a step on another drained one. Otherwise two of them could
    /// wait for each other for ever.
    fn count(&self, index: usize, besides: Option<&ResourceId>, state: VolumeReplicaState) -> u32 {
        let drained_count = besides.is_some_and(|own| self.service(own) == Service::Drained);
        let replicas = self.data.volumes[index].copies.iter();
        let counted = replicas.filter(|replica| {
            let works = match self.service(&replica.machine) {
                Service::Up => true,
                Service::Drained => drained_count,
                Service::Down | Service::Emptied => false,
            };
            works && replica.state == state && Some(&replica.machine) != besides
        });
        let moved = self.moved[index] * u32::from(state == VolumeReplicaState::Good);
        counted.count() as u32 + moved
    }
}
