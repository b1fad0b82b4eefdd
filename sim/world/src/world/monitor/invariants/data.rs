//! Data invariants: the orchestrator never destroys a last replica, leaves a worker unable to store replicas, or gives
//! a volume two writers.

use crate::ids::EndpointId;
use crate::kube::WorkloadId;
use crate::storage::{LostData, SimMove, VolumeId, volume_name};
use crate::world::monitor::{Invariant, Observer};
use crate::world::shared::label;
use quorate_manifest::time::Span;
use quorate_model::resource::ResourceId;
use quorate_node::VolumeBinding;
use quorate_reconcile::engine::Mode;

/// After a fault destroys a replica, the storage system and Kubernetes may report it as healthy for this long.
const DETECTION_DELAY: Span = Span::from_secs(60);

impl Observer<'_> {
    /// Checks a volume that was mounted on a second machine. The first machine counts as a writer while it has power,
    /// even if it is paused or cut off. Returns the line for the timeline.
    pub(in crate::world) fn check_writers(
        &mut self,
        volume: VolumeId,
        machines: [EndpointId; 2],
    ) -> Option<String> {
        if !self.world.shared.is_alive(machines[0]) {
            return None;
        }
        let [first, second] = machines.map(|it| self.world.shared.label(it));
        let text = format!(
            "{} has two writers: {first} and {second}",
            self.world.storage.claim_name(volume)
        );
        if self.world.manifest.spec.moves_volumes_with_fencing() {
            self.violate(Invariant::OneWriter, text.clone());
        }
        Some(text)
    }

    /// Checks the removal of the database replica with this volume. No acknowledged write may be lost or left on too
    /// few replicas, so this replica must not be the primary, and all others must have every write.
    pub(in crate::world) fn check_retirement(&mut self, volume: VolumeId) {
        let workload = WorkloadId(volume.workload);
        let Some(model) = self.world.databases.get(workload).map(|it| &it.model) else {
            return;
        };
        let others = self
            .world
            .replica_slots(workload)
            .filter(|it| *it != volume);
        let up_to_date = others
            .filter(|it| model.is_in_sync(it.slot as usize))
            .count() as u32;
        let why = if model.primary() == Some(volume.slot as usize) {
            "it is the primary"
        } else if up_to_date + 1 < self.world.kube.counts(workload).desired {
            "another replica lacks writes"
        } else {
            return;
        };
        let claim = self.world.storage.claim_name(volume);
        self.violate(
            Invariant::DataGuard,
            format!("{claim} is given up while {why}"),
        );
    }

    /// In a converged world, the storage system no longer lists any machine that a current worker has replaced.
    pub(in crate::world) fn check_storage_nodes(&mut self) {
        if let Some(blocked) = self.world.storage.blocked_successor().map(label) {
            let text = format!("{blocked} stores nothing: Longhorn still knows its predecessor");
            self.violate(Invariant::Owned, text);
        }
    }

    /// Checks a moving local volume that was just bound to its source or target node, where a pod can now start. The
    /// copy on that node must have every write, unless the manifest permits the loss of the newer copy.
    pub(in crate::world) fn check_rebinding(&mut self, id: VolumeId, moving: &SimMove) {
        if moving.binding == VolumeBinding::Source {
            return self.check_loss(&moving.target.id, &lost_volume(id), "the latest writes");
        }
        let pod = self.world.kube.claimant(WorkloadId(id.workload), id.slot);
        if !moving.is_copy_complete() || pod.is_some_and(|it| it.machine.is_some()) {
            let claim = self.world.storage.claim_name(id);
            self.violate(
                Invariant::DataGuard,
                format!("a pod can start with an incomplete copy of {claim}"),
            );
        }
    }

    /// Checks the deletion of a machine. Each volume that was moved off it must have had a Ready pod since.
    pub(in crate::world) fn check_previous_replicas(
        &mut self,
        machine: &ResourceId,
        endpoint: EndpointId,
    ) {
        for (id, _) in self
            .world
            .storage
            .previous_replicas
            .iter()
            .filter(|it| it.1 == endpoint)
        {
            self.check_loss(
                machine,
                &lost_volume(*id),
                "the previous copy, still needed,",
            );
        }
    }

    /// Checks a machine deletion that destroyed the last replica of some data. This is allowed only if the cluster is
    /// being destroyed, or if the manifest's `volumes.mayLose` names the machine or the data.
    pub(in crate::world) fn check_last_copy(&mut self, machine: &ResourceId, lost: &LostData) {
        self.check_loss(machine, lost, "the last replica");
    }

    fn check_loss(&mut self, machine: &ResourceId, lost: &LostData, what: &str) {
        let now = self.world.shared.now();
        let was_undetected = lost
            .last_fault_at
            .is_some_and(|at| now.since(at) < DETECTION_DELAY);
        let may_lose = &self.world.manifest.spec.volumes.may_lose;
        let names = [machine.as_str(), &label(machine), &lost.name];
        let is_named = may_lose.iter().any(|name| names.contains(&name.as_str()));
        if was_undetected || is_named || self.driver.mode() == Mode::Destroy {
            return;
        }
        let is_loss_allowed = |claim: &String| {
            may_lose.iter().any(|name| match name.strip_suffix('*') {
                Some(prefix) => prefix.contains('/') && claim.starts_with(prefix),
                None => name == claim,
            })
        };
        let claims = lost
            .volumes
            .iter()
            .map(|id| self.world.storage.claim_name(*id));
        let claims: Vec<String> = claims.filter(|claim| !is_loss_allowed(claim)).collect();
        if !claims.is_empty() {
            let text = format!("{} had {what} of {}", label(machine), claims.join(", "));
            self.violate(Invariant::DataGuard, text);
        }
    }
}

fn lost_volume(id: VolumeId) -> LostData {
    LostData {
        name: volume_name(id),
        volumes: vec![id],
        last_fault_at: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::DiskLoss::{self, Fault, Ordered};
    use crate::world::SimWorld;
    use crate::world::shared::mesh::tests::built;
    use std::sync::Arc;

    /// Loses the machines with the replicas of `default/data-orders-0`, `apart` seconds after each other.
    fn is_violated(world: &SimWorld, causes: [DiskLoss; 3], apart: u64, may_lose: &str) -> bool {
        let mut world = world.clone();
        Arc::make_mut(&mut world.manifest).spec.volumes.may_lose = vec![may_lose.to_owned()];
        let replicas = world.data_view().volumes.swap_remove(0).replicas;
        for (copy, cause) in replicas.iter().zip(causes) {
            world.run(world.now() + Span::from_secs(apart));
            world.lose_disk(&copy.machine, cause);
        }
        let lost = world.monitor().lost_volumes();
        assert!(
            lost.iter().any(|(_, it)| it.ends_with("orders-0")),
            "{lost:?}"
        );
        let mut found = world.monitor().violations().iter();
        found.any(|it| it.invariant == Invariant::DataGuard && it.text.ends_with("orders-0"))
    }

    #[test]
    fn last_replica_is_lost_only_by_a_fault_or_with_permission() {
        let mut world = built();
        world.stop_orchestrator();
        world.run(world.now() + Span::from_secs(60));
        world.deploy();
        world.run(world.now() + Span::from_secs(60));
        let last = label(&world.data_view().volumes[0].replicas[2].machine);
        for (causes, apart, may_lose, violated) in [
            ([Ordered; 3], 0, "default/data-orders-1", true),
            ([Ordered; 3], 0, "*", true),
            ([Ordered; 3], 0, "default/data-orders-0", false),
            ([Ordered; 3], 0, "default/data-*", false),
            ([Ordered; 3], 0, &last, false),
            ([Ordered, Ordered, Fault], 0, "", false),
            ([Fault, Fault, Ordered], 5, "", false),
            ([Fault, Fault, Ordered], 70, "", true),
        ] {
            let found = is_violated(&world, causes, apart, may_lose);
            assert_eq!(found, violated, "{causes:?}, {apart} s, {may_lose}");
        }
    }
}
