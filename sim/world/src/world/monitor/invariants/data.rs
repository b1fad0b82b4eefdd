//! Invariants of data: the orchestrator destroys no last copy, leaves no worker unable to store one, and gives no
//! volume two writers.

use crate::ids::EndpointId;
use crate::kube::WorkloadId;
use crate::storage::{LostData, SimMove, VolumeId, volume_name};
use crate::world::monitor::{Invariant, Observer};
use crate::world::shared::label;
use quorate_manifest::time::Span;
use quorate_model::resource::ResourceId;
use quorate_node::VolumeBinding;
use quorate_reconcile::engine::Mode;

/// So long after a fault has taken a copy, the storage and Kubernetes may still show it as good.
const UNSEEN: Span = Span::from_secs(60);

impl Observer<'_> {
    /// A volume is mounted on a second machine. The first one counts while it has power, also if it is paused or cut off.
    /// Returns the line for the timeline.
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
            self.world.storage.claim(volume)
        );
        if self.world.manifest.spec.moves_volumes_with_proof() {
            self.violate(Invariant::OneWriter, text.clone());
        }
        Some(text)
    }

    /// The orchestrator gives up the replica of a database with this volume. No acknowledged write may go with it, and
    /// none may depend on fewer copies than it has to: it is not the primary, and all others have every write.
    pub(in crate::world) fn check_retirement(&mut self, volume: VolumeId) {
        let workload = WorkloadId(volume.workload);
        let Some(model) = self.world.databases.get(workload).map(|it| &it.model) else {
            return;
        };
        let others = self
            .world
            .replica_slots(workload)
            .filter(|it| *it != volume);
        let whole = others.filter(|it| model.is_whole(it.slot as usize)).count() as u32;
        let why = if model.primary() == Some(volume.slot as usize) {
            "it is the primary"
        } else if whole + 1 < self.world.kube.counts(workload).desired {
            "another replica lacks writes"
        } else {
            return;
        };
        let claim = self.world.storage.claim(volume);
        self.violate(
            Invariant::DataGuard,
            format!("{claim} is given up while {why}"),
        );
    }

    /// With nothing left to do, the storage has forgotten the predecessor of each worker.
    pub(in crate::world) fn check_storage_nodes(&mut self) {
        if let Some(blocked) = self.world.storage.blocked_successor().map(label) {
            let text = format!("{blocked} stores nothing: Longhorn still knows its predecessor");
            self.violate(Invariant::Owned, text);
        }
    }

    /// A local volume was bound to the other node of its move, where a pod can now start. That copy has every write,
    /// unless the manifest gives the newer one up.
    pub(in crate::world) fn check_rebinding(&mut self, id: VolumeId, moving: &SimMove) {
        if moving.binding == VolumeBinding::Source {
            return self.check_loss(&moving.target.id, &single(id), "the latest writes");
        }
        let pod = self.world.kube.claimant(WorkloadId(id.workload), id.slot);
        if !moving.is_copy_complete() || pod.is_some_and(|it| it.machine.is_some()) {
            let claim = self.world.storage.claim(id);
            self.violate(
                Invariant::DataGuard,
                format!("a pod can start with an incomplete copy of {claim}"),
            );
        }
    }

    /// The orchestrator destroys a machine. Each volume that has left it has had a Ready pod since.
    pub(in crate::world) fn check_previous_copies(
        &mut self,
        machine: &ResourceId,
        endpoint: EndpointId,
    ) {
        for (id, _) in self
            .world
            .storage
            .previous_copies
            .iter()
            .filter(|it| it.1 == endpoint)
        {
            self.check_loss(machine, &single(*id), "the previous copy, still needed,");
        }
    }

    /// The orchestrator has destroyed the last copy of these data with a machine. It may if the cluster is
    /// destroyed, or if the manifest names the machine or the data.
    pub(in crate::world) fn check_last_copy(&mut self, machine: &ResourceId, lost: &LostData) {
        self.check_loss(machine, lost, "the last replica");
    }

    fn check_loss(&mut self, machine: &ResourceId, lost: &LostData, what: &str) {
        let now = self.world.shared.now();
        let was_unseen = lost.struck_at.is_some_and(|at| now.since(at) < UNSEEN);
        let may_lose = &self.world.manifest.spec.volumes.may_lose;
        let names = [machine.as_str(), &label(machine), &lost.name];
        let is_named = may_lose.iter().any(|name| names.contains(&name.as_str()));
        if was_unseen || is_named || self.driver.mode() == Mode::Destroy {
            return;
        }
        let is_given_up = |claim: &String| {
            may_lose.iter().any(|name| match name.strip_suffix('*') {
                Some(begin) => begin.contains('/') && claim.starts_with(begin),
                None => name == claim,
            })
        };
        let claims = lost.volumes.iter().map(|id| self.world.storage.claim(*id));
        let claims: Vec<String> = claims.filter(|claim| !is_given_up(claim)).collect();
        if !claims.is_empty() {
            let text = format!("{} had {what} of {}", label(machine), claims.join(", "));
            self.violate(Invariant::DataGuard, text);
        }
    }
}

fn single(id: VolumeId) -> LostData {
    LostData {
        name: volume_name(id),
        volumes: vec![id],
        struck_at: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::DiskLoss::{self, Fault, Ordered};
    use crate::world::SimWorld;
    use crate::world::shared::mesh::tests::built;
    use std::sync::Arc;

    /// The machines with the copies of `default/data-orders-0` go, so many seconds apart.
    fn is_violated(world: &SimWorld, causes: [DiskLoss; 3], apart: u64, may_lose: &str) -> bool {
        let mut world = world.clone();
        Arc::make_mut(&mut world.manifest).spec.volumes.may_lose = vec![may_lose.to_owned()];
        let copies = world.data_view().volumes.swap_remove(0).copies;
        for (copy, cause) in copies.iter().zip(causes) {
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
    fn last_copy_may_go_only_by_a_fault_or_with_consent() {
        let mut world = built();
        world.stop_orchestrator();
        world.run(world.now() + Span::from_secs(60));
        world.deploy();
        world.run(world.now() + Span::from_secs(60));
        let last = label(&world.data_view().volumes[0].copies[2].machine);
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
