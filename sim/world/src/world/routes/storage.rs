//! Connects the storage model to the world: its nodes and claims, the orchestrator's calls, and its effects on pods.

use crate::ids::EndpointId;
use crate::kube::{KubeNodeSpec, WorkloadId};
use crate::sometimes::Sometimes;
use crate::storage::{
    DiskLoss, INTERVAL, LostData, SimStorage, StorageNodeSpec, StorageNote, VolumeUse,
};
use crate::timeline::TimelineTrack;
use crate::world::SimWorld;
use crate::world::env::WorldStorageEnv;
use crate::world::events::WorldEvent;
use quorate_manifest::manifest::Builtin;
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, Reply, Verb};
use quorate_model::resource::ResourceId;

impl SimWorld {
    /// Changes the storage model, and starts its periodic observation as soon as it has something to store.
    pub(in crate::world) fn set_up_storage(&mut self, change: impl FnOnce(&mut SimStorage)) {
        let was_active = self.storage.is_active();
        change(&mut self.storage);
        if !was_active && self.storage.is_active() {
            self.shared.after(INTERVAL, WorldEvent::ObserveStorage);
        }
    }

    /// Adds a worker that has joined or was updated.
    pub(in crate::world) fn add_storage_node(
        &mut self,
        id: &ResourceId,
        machine: EndpointId,
        node: &KubeNodeSpec,
    ) {
        let cluster = &self.manifest.spec;
        let mut pools = cluster.node_pools.iter();
        let pool = pools.find(|pool| pool.name.as_str() == id.pool());
        // A separate capacity for local volumes applies only if a workload requests them. Volumes that are local only
        // because they predate the replicated storage stay on their current disks.
        let mut data = cluster.workloads.iter().filter_map(|it| it.data);
        let with_local = pool.filter(|_| data.any(|it| it.local));
        self.storage.join(StorageNodeSpec {
            id: id.clone(),
            machine,
            location: [&node.provider, &node.region, &node.zone].map(String::clone),
            takes_pods: node.takes_pods(),
            capacity: pool.and_then(|pool| {
                if cluster.stores_volumes(pool) {
                    cluster.volume_capacity(pool).bytes()
                } else {
                    Some(0)
                }
            }),
            local_capacity: with_local.and_then(|pool| cluster.separate_local_capacity(pool)),
        });
    }

    pub(in crate::world) fn observe_storage(&mut self) {
        self.shared.after(INTERVAL, WorldEvent::ObserveStorage);
        self.release_previous_replicas();
        let uses = self.view().volume_uses();
        let env = WorldStorageEnv {
            shared: &self.shared,
            etcd: self.etcd.as_ref(),
            kube: &self.kube,
        };
        if self.storage.has_provisioner() || self.manifest.spec.has_builtin(Builtin::LocalStorage) {
            let mut nodes = self.kube.node_statuses();
            nodes.sort_by_key(|it| !it.control_plane);
            let nodes: Vec<_> = nodes.iter().map(|it| it.machine).collect();
            self.storage.observe_provisioner(&env, &nodes);
        }
        for note in self.storage.observe(&env, &uses) {
            self.on_storage(note);
        }
        for VolumeUse { id, machine, .. } in uses {
            let (workload, is_writable) = (WorkloadId(id.workload), self.storage.is_writable(id));
            self.with_kube(|kube, env| kube.set_writable(env, workload, id.slot, is_writable));
            if machine.is_none() && !self.storage.exists(id) {
                self.with_kube(|kube, env| kube.reschedule_claim(env, workload, id.slot));
            }
        }
    }

    fn on_storage(&mut self, note: StorageNote) {
        let claim = |id| self.storage.claim_name(id);
        let text = match note {
            StorageNote::Writable(id, true) => format!("{} is writable again", claim(id)),
            StorageNote::Writable(id, false) => {
                self.monitor.note_reached(Sometimes::VolumeUnwritable);
                format!("{} is not writable", claim(id))
            }
            StorageNote::Rebuilt(id, machine) => {
                format!("{} is rebuilt on {}", claim(id), self.shared.label(machine))
            }
            StorageNote::Emptied(id) => {
                self.databases
                    .empty_replica(WorkloadId(id.workload), id.slot);
                format!("{} begins empty, and is filled by its database", claim(id))
            }
            StorageNote::Recovered => "Ceph has recovered".to_owned(),
            StorageNote::MonitorMoved(machine) => {
                format!("a Ceph monitor moves to {}", self.shared.label(machine))
            }
            StorageNote::MonitorQuorum(true) => "Ceph's monitors have a quorum again".to_owned(),
            StorageNote::MonitorQuorum(false) => "Ceph's monitors have no quorum".to_owned(),
        };
        self.shared.note(TimelineTrack::Kube, text);
    }

    /// Handles a call about a machine of the replicated storage.
    pub(in crate::world) fn storage_call(&mut self, call: &Call) -> CallResult {
        if let Some(volume) = call.target.moved_volume() {
            return self.volume_move_call(call, volume);
        }
        let (machine, now) = (call.target.machine(), self.shared.now());
        let result = match call.verb {
            _ if call.target.is_of_databases() => return self.replica_call(call),
            Verb::Evict | Verb::Detach => {
                for node in self.shared.endpoints_of(&machine) {
                    self.with_kube(|kube, env| match call.verb {
                        Verb::Evict => kube.evict_writers(env, node),
                        _ => kube.detach_writers(env, node),
                    });
                }
                Ok(())
            }
            Verb::Evacuate => self.storage.evacuate(&machine, Some(now)),
            Verb::Update if call.target.is_monitor() => self.storage.move_monitor(now, &machine),
            Verb::Update if call.target.is_rook_operator() => self.storage.restart_rook(),
            Verb::Update => self.storage.evacuate(&machine, None),
            Verb::Delete => {
                let lost = self.storage.forget(now, &machine);
                lost.map(|lost| self.on_data_lost(&machine, &lost, DiskLoss::Ordered))
            }
            other => panic!("the storage cannot {other} {}", call.target),
        };
        result
            .map(|()| Reply::Done)
            .map_err(|why| ApiError::new(ErrorClass::Busy, why))
    }

    /// Discards everything on the disks of a machine that is gone or was reset.
    pub(in crate::world) fn lose_disk(&mut self, machine: &ResourceId, cause: DiskLoss) {
        if let Some(endpoint) = self.shared.find(machine) {
            self.kube.unmount_all(endpoint);
            if cause == DiskLoss::Ordered {
                self.destroy_all_retained(machine, endpoint);
                self.observer().check_previous_replicas(machine, endpoint);
            }
            let lost = self.storage.lose_disk(self.shared.now(), endpoint, cause);
            self.on_data_lost(machine, &lost, cause);
        }
    }

    fn on_data_lost(&mut self, machine: &ResourceId, lost: &[LostData], cause: DiskLoss) {
        for data in lost {
            if cause == DiskLoss::Ordered {
                self.observer().check_last_copy(machine, data);
            }
            for id in &data.volumes {
                let claim = self.storage.claim_name(*id);
                let text = format!("{claim} has lost its last replica");
                self.shared.note(TimelineTrack::Kube, text);
                if !self.storage.is_replicated_elsewhere(*id) {
                    self.monitor.note_lost_volume(self.shared.now(), claim);
                }
            }
        }
    }

    /// Restores the lost volumes from backups, as an operator would.
    pub fn restore_volumes(&mut self) {
        for id in self.storage.restore() {
            let text = format!("{} is restored from a backup", self.storage.claim_name(id));
            self.shared.note(TimelineTrack::Fault, text);
            self.with_kube(|kube, env| kube.restore_volume(env, WorkloadId(id.workload), id.slot));
        }
        self.deliver_outbox();
    }
}
