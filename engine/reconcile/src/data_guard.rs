//! The data guard: decides whether a machine may be drained, rebooted or destroyed now.
//!
//! The guard is one pure function, [`DataGuard::allow`]. The planner and the check apply it to each intermediate state
//! of a plan, and the executor applies it to a new observation before each such step. The guard sees storage systems
//! only as volumes with replicas ([`DataView`]), and does not depend on why a step exists.

pub(crate) mod databases;
mod refusal;
mod rules;
mod tolerance;
mod volume_groups;

#[cfg(test)]
pub(crate) mod tests;

pub use refusal::{DataRefusal, describe_volume};
pub use rules::AcceptedImpact;
pub use tolerance::DataTolerance;

use quorate_model::call::{ClusterView, DataView, VolumeReplicaState, VolumeSystem, VolumeView};
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// What a step does to the volume replicas on its machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Disruption {
    /// The replicas are temporarily out of service, because of a drain or a reboot.
    Interrupt,
    /// The replicas move to other machines, so that this machine can be removed.
    Evacuate,
    /// The replicas are lost permanently: the machine is deleted or reset, or the step prepares for that.
    Destroy,
    /// The replicated storage drops the replicas, because their machine no longer exists.
    Forget,
    /// Database primaries on the machine are demoted to replicas.
    SwitchOver,
    /// Database replicas on the machine are removed, and recreated on other machines.
    Retire,
}

/// Whether the volume replicas on a machine can serve.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Availability {
    /// The machine is running.
    Up,
    /// The machine is running, but its pods are being evicted or were evicted, so a replica may stop at any moment.
    Drained,
    /// The machine is not running, but still has its disks.
    Down,
    /// The machine no longer has any replicas.
    Emptied,
}

/// The state of a cluster's volume replicas at one moment: as observed, or as the steps of a plan will leave it.
#[derive(Debug, Clone)]
pub struct DataGuard<'a> {
    data: &'a DataView,
    /// For each machine, the indices of the volumes that have a replica on it.
    volumes_on: BTreeMap<&'a ResourceId, Vec<usize>>,
    /// Machines that are not [`Availability::Up`].
    impaired: BTreeMap<ResourceId, Availability>,
    /// For each volume, the healthy replicas that evacuations will have created on machines that the storage chooses.
    new_replicas: Vec<u32>,
    /// Machines whose database replicas will have been replaced by replicas that have caught up.
    replaced: BTreeSet<ResourceId>,
    /// The groups of local volumes that will have moved to other machines.
    moved_groups: BTreeSet<ResourceId>,
}

impl<'a> DataGuard<'a> {
    /// Creates a guard for the replicas as the cluster reports them.
    #[must_use]
    pub fn of(cluster: &'a ClusterView) -> Self {
        let data = &cluster.data;
        let mut volumes_on: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (index, volume) in data.volumes.iter().enumerate() {
            for replica in &volume.replicas {
                volumes_on.entry(&replica.machine).or_default().push(index);
            }
        }
        for node in &data.nodes {
            volumes_on.entry(&node.machine).or_default();
        }
        let impaired = cluster.nodes.iter().filter_map(|node| {
            let availability = match (node.ready, node.drained) {
                (true, false) => return None,
                (true, true) => Availability::Drained,
                (false, _) => Availability::Down,
            };
            Some((node.machine.clone(), availability))
        });
        Self {
            data,
            volumes_on,
            impaired: impaired.collect(),
            new_replicas: vec![0; data.volumes.len()],
            replaced: BTreeSet::new(),
            moved_groups: BTreeSet::new(),
        }
    }

    /// Like [`Self::of`], but also uses the providers' lists, which show a machine as stopped or gone long before
    /// Kubernetes notices. Returns `None` if the cluster did not respond.
    #[must_use]
    pub fn observed(observed: &'a Observation) -> Option<Self> {
        let mut data_guard = Self::of(observed.cluster()?);
        let machines = data_guard.volumes_on.keys().copied();
        let off: Vec<_> = machines
            .filter(|machine| observed.is_off(machine))
            .collect();
        data_guard.assume_down(off);
        Some(data_guard)
    }

    /// The data that the cluster reported.
    #[must_use]
    pub fn data(&self) -> &'a DataView {
        self.data
    }

    /// The volumes with a replica on a machine.
    pub fn volumes_on(&self, machine: &ResourceId) -> impl Iterator<Item = &'a VolumeView> {
        self.indexed_volumes_on(machine).map(|(_, volume)| volume)
    }

    /// Whether this disruption of the machine must not overlap with disruptions of other machines. Local volumes are
    /// independent of each other, so an interruption matters to them only if they are database replicas. A machine that
    /// no longer exists has no effect on the others.
    #[must_use]
    pub fn must_serialize(&self, machine: &ResourceId, disruption: Disruption) -> bool {
        if disruption == Disruption::Forget {
            return false;
        }
        let is_affected = |volume: &VolumeView| {
            disruption != Disruption::Interrupt || volume.system != VolumeSystem::Local
        };
        self.may_hide_replicas(machine)
            || self.volumes_on(machine).any(is_affected)
            || self.databases_on(machine).next().is_some()
    }

    /// Whether a machine is running and Quorate has cordoned its node.
    #[must_use]
    pub fn is_drained(&self, machine: &ResourceId) -> bool {
        self.availability(machine) == Availability::Drained
    }

    /// Records that a step has caused this disruption on a machine.
    pub fn disrupt(&mut self, machine: &ResourceId, disruption: Disruption) {
        let availability = match (disruption, self.availability(machine)) {
            (_, Availability::Emptied)
            | (Disruption::Interrupt, Availability::Down)
            | (Disruption::SwitchOver, _) => return,
            (Disruption::Retire, _) => {
                self.replaced.insert(machine.clone());
                return;
            }
            (Disruption::Interrupt, Availability::Up | Availability::Drained) => {
                Availability::Drained
            }
            (Disruption::Destroy | Disruption::Forget, _) => Availability::Emptied,
            (Disruption::Evacuate, _) => {
                let movable = self.indexed_volumes_on(machine);
                let movable = movable.filter(|(_, volume)| volume.system != VolumeSystem::Local);
                let rebuilt_replicas: Vec<_> = movable
                    .map(|(index, volume)| {
                        let healthy_count =
                            self.count_replicas(index, Some(machine), VolumeReplicaState::Good);
                        let has_source = self.has_source(index, machine);
                        (
                            index,
                            volume.desired.saturating_sub(healthy_count) * u32::from(has_source),
                        )
                    })
                    .collect();
                for (index, replicas) in rebuilt_replicas {
                    self.new_replicas[index] += replicas;
                }
                return;
            }
        };
        self.impaired.insert(machine.clone(), availability);
    }

    /// Records that a drained machine is back in service.
    pub fn resume(&mut self, machine: &ResourceId) {
        if self.availability(machine) == Availability::Drained {
            self.impaired.remove(machine);
        }
    }

    /// Treats these machines as down, so that nothing relies on their replicas, whatever the cluster reported.
    pub fn assume_down<'m>(&mut self, machines: impl IntoIterator<Item = &'m ResourceId>) {
        for machine in machines {
            self.impaired.insert(machine.clone(), Availability::Down);
        }
    }

    fn availability(&self, machine: &ResourceId) -> Availability {
        self.impaired
            .get(machine)
            .copied()
            .unwrap_or(Availability::Up)
    }

    /// Whether this machine belongs to a replicated storage that could not be read, so that it may have a replica of
    /// any volume.
    fn may_hide_replicas(&self, machine: &ResourceId) -> bool {
        self.data.unread.is_some() && self.data.node(machine).is_some()
    }

    fn indexed_volumes_on(
        &self,
        machine: &ResourceId,
    ) -> impl Iterator<Item = (usize, &'a VolumeView)> {
        let has_volume_replicas = self.availability(machine) != Availability::Emptied;
        let indices = self.volumes_on.get(machine).filter(|_| has_volume_replicas);
        let volumes = &self.data.volumes;
        let indices = indices.into_iter().flatten();
        indices.map(move |index| (*index, &volumes[*index]))
    }

    /// Whether the volume's replica on this machine is serving now, or may be.
    fn serves(&self, volume: &VolumeView, machine: &ResourceId) -> bool {
        let mut replicas = volume
            .replicas
            .iter()
            .filter(|replica| replica.machine == *machine);
        replicas.any(
            |replica| match (self.availability(machine), replica.state) {
                (Availability::Up, VolumeReplicaState::Good | VolumeReplicaState::Unknown)
                | (Availability::Drained, VolumeReplicaState::Good) => true,
                (_, VolumeReplicaState::Rebuilding)
                | (Availability::Drained, VolumeReplicaState::Unknown)
                | (Availability::Down | Availability::Emptied, _) => false,
            },
        )
    }

    /// Whether the storage has a replica of volume `index` to copy from when this machine is evacuated.
    fn has_source(&self, index: usize, machine: &ResourceId) -> bool {
        self.serves(&self.data.volumes[index], machine) || self.survives(index, machine)
    }

    /// Whether volume `index` has a healthy replica on another running machine. A drained machine's disks still count.
    fn survives(&self, index: usize, machine: &ResourceId) -> bool {
        let mut replicas = self.data.volumes[index].replicas.iter();
        self.new_replicas[index] > 0
            || replicas.any(|replica| {
                let works = matches!(
                    self.availability(&replica.machine),
                    Availability::Up | Availability::Drained
                );
                works && replica.state == VolumeReplicaState::Good && replica.machine != *machine
            })
    }

    /// Counts the replicas of volume `index` in this state on running machines, excluding the replica on `except`.
    ///
    /// Drained machines count only for a step on another drained machine. Otherwise two drained machines could wait for
    /// each other forever.
    fn count_replicas(
        &self,
        index: usize,
        except: Option<&ResourceId>,
        state: VolumeReplicaState,
    ) -> u32 {
        let counts_drained =
            except.is_some_and(|machine| self.availability(machine) == Availability::Drained);
        let replicas = self.data.volumes[index].replicas.iter();
        let counted = replicas.filter(|replica| {
            let works = match self.availability(&replica.machine) {
                Availability::Up => true,
                Availability::Drained => counts_drained,
                Availability::Down | Availability::Emptied => false,
            };
            works && replica.state == state && Some(&replica.machine) != except
        });
        let new_count = self.new_replicas[index] * u32::from(state == VolumeReplicaState::Good);
        counted.count() as u32 + new_count
    }
}
