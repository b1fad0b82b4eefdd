//! Volumes and their use, as the cluster reports them. Read-only.

use super::env::{KubeReadEnv, WorldStorageEnv};
use super::view::WorldView;
use crate::kube::{VolumeClass, WorkloadId};
use crate::storage::{VolumeId, VolumeUse};
use quorate_model::call::DataView;

impl WorldView<'_> {
    /// The volumes with their replicas, as the cluster reports them.
    pub(super) fn data_view(&self) -> DataView {
        let mut view = self.storage.view(&self.storage_env());
        view.databases = self.database_views();
        self.add_volume_groups(&mut view);
        if self.manifest.spec.moves_volumes_with_fencing() {
            for node in self.kube.node_statuses() {
                let Some(machine) = self.shared.machine(node.machine) else {
                    continue;
                };
                for (_, (WorkloadId(workload), slot)) in self.kube.writers(node.machine) {
                    let claims = view.writers.entry(machine.id.clone()).or_default();
                    claims.insert(self.storage.claim_name(VolumeId { workload, slot }));
                }
            }
        }
        view
    }

    pub(super) fn storage_env(&self) -> WorldStorageEnv<'_> {
        WorldStorageEnv {
            shared: self.shared,
            etcd: self.etcd,
            kube: self.kube,
        }
    }

    /// The class of the volumes that are claimed from now on.
    pub(super) fn volume_class(&self) -> VolumeClass {
        match self.storage.pool() {
            Some(_) if self.manifest.spec.moves_volumes_by_force() => VolumeClass::Released,
            Some(_) => VolumeClass::Held,
            None => VolumeClass::Local,
        }
    }

    pub(super) fn volume_uses(&self) -> Vec<VolumeUse> {
        let env = KubeReadEnv {
            shared: self.shared,
        };
        let mut uses = Vec::new();
        for workload in self.storage.workloads() {
            let claims = self.kube.claims(&env, WorkloadId(workload));
            uses.extend(claims.map(|claim| VolumeUse {
                id: VolumeId {
                    workload,
                    slot: claim.slot,
                },
                machine: claim.machine,
                is_in_use: claim.is_in_use,
                has_primary: self.databases.has_primary(WorkloadId(workload), claim.slot),
            }));
        }
        uses
    }
}
