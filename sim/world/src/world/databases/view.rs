//! Databases on local volumes, as the cluster shows them to the orchestrator. This module only reads the world.

use crate::database::SimDatabase;
use crate::ids::EndpointId;
use crate::kube::{PodProgress, WorkloadId};
use crate::storage::{VolumeId, volume_name};
use crate::world::env::KubeReadEnv;
use crate::world::view::WorldView;
use quorate_model::call::{DatabaseView, ReplicaState, ReplicaView, RetainedVolumes};
use quorate_model::resource::ResourceId;

impl WorldView<'_> {
    /// The databases with at least two replicas on local volumes.
    pub(in crate::world) fn database_views(&self) -> Vec<DatabaseView> {
        let all = self.databases.workloads();
        let mut views: Vec<_> = all.filter_map(|it| self.database_view(it)).collect();
        views.sort_by(|a, b| a.name.cmp(&b.name));
        views
    }

    pub(in crate::world) fn database_view(&self, workload: WorkloadId) -> Option<DatabaseView> {
        let database = self.databases.get(workload)?;
        let desired = self.kube.counts(workload).desired;
        let slots = self.replica_slots(workload);
        let mut replicas: Vec<_> = slots.filter_map(|it| self.replica_view(it)).collect();
        if desired < 2 || replicas.is_empty() {
            return None;
        }
        let retired = database.retired.iter();
        replicas.extend(retired.filter_map(|(machine, slot)| {
            let id = VolumeId {
                workload: workload.0,
                slot: *slot,
            };
            let retained = if !self.storage.is_retained(id, *machine) {
                None
            } else if database.unreplaced.contains_key(&(*machine, *slot)) {
                Some(RetainedVolumes::Returnable)
            } else {
                Some(RetainedVolumes::Kept)
            };
            if retained.is_none() && !self.is_cordoned(*machine) {
                return None;
            }
            Some(ReplicaView {
                name: database.replica_name(*slot),
                machine: self.shared.machine(*machine)?.id.clone(),
                volumes: Vec::new(),
                state: ReplicaState::Retired,
                no_successor: None,
                retained,
            })
        }));
        replicas.sort_by(|a, b| a.name.cmp(&b.name));
        let primary = database.model.primary();
        Some(DatabaseView {
            name: format!("default/{}", database.name),
            desired,
            // The model's primary accepts writes without a replica.
            needed: 1,
            unsettled: (!database.serves()).then(|| "it has no primary".to_owned()),
            primary: primary.map(|it| database.replica_name(it as u32)),
            replicas,
            lacks_readiness_probe: false,
            pod_problem: None,
        })
    }

    /// The volumes that the pods of a workload use or will use. Volumes left over from scaling down are not replicas.
    pub(in crate::world) fn replica_slots(
        &self,
        workload: WorkloadId,
    ) -> impl Iterator<Item = VolumeId> {
        let pods = self.kube.pod_statuses(workload).count() as u32;
        let needs_pods = pods < self.kube.counts(workload).desired;
        let id = move |slot| VolumeId {
            workload: workload.0,
            slot,
        };
        let slots = (0..).zip(self.kube.claimants(workload));
        let used = slots.filter(move |(_, pod)| needs_pods || pod.is_some());
        used.map(move |(slot, _)| id(slot))
    }

    fn replica_view(&self, id: VolumeId) -> Option<ReplicaView> {
        let machine = self.storage.local_machine(id)?;
        let database = self.databases.get(WorkloadId(id.workload))?;
        Some(ReplicaView {
            name: database.replica_name(id.slot),
            machine: machine.clone(),
            volumes: vec![volume_name(id)],
            state: if database.retiring.contains(&id.slot) {
                ReplicaState::Retiring
            } else {
                self.replica_state(id, &database.model)
            },
            no_successor: self.why_no_successor(id, machine),
            retained: None,
        })
    }

    fn replica_state(&self, id: VolumeId, model: &SimDatabase) -> ReplicaState {
        let (workload, slot) = (WorkloadId(id.workload), id.slot as usize);
        let claimant = self.kube.claimants(workload).nth(slot).flatten();
        let mut pods = self.kube.pod_statuses(workload);
        let Some(pod) = pods.find(|it| Some(it.pod) == claimant) else {
            return ReplicaState::Unknown;
        };
        let env = KubeReadEnv {
            shared: self.shared,
        };
        let runs = self.kube.container(&env, pod.pod).is_some();
        let is_primary = model.primary() == Some(slot);
        match pod.progress {
            PodProgress::Ready if runs && is_primary && model.is_serving() => ReplicaState::Primary,
            PodProgress::Ready if runs && !is_primary && model.is_in_sync(slot) => {
                ReplicaState::Current
            }
            _ if model.is_fetching(slot) => ReplicaState::CatchingUp,
            _ => ReplicaState::Unknown,
        }
    }

    fn why_no_successor(&self, id: VolumeId, machine: &ResourceId) -> Option<String> {
        let (workload, node) = (WorkloadId(id.workload), self.shared.find(machine)?);
        match self.kube.successor_nodes(workload, id.slot, node) {
            Err(why) => Some(why),
            Ok(nodes) => (!nodes.into_iter().any(|it| self.storage.has_space(id, it)))
                .then(|| "no disk has room for its volume".to_owned()),
        }
    }

    fn is_cordoned(&self, machine: EndpointId) -> bool {
        use crate::storage::StorageEnv as _;
        let node = self.storage_env().node(machine);
        node.is_registered && node.is_cordoned
    }
}
