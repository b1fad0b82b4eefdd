//! The movable local volumes, in groups that move together. A simulated pod has one volume, so each group has one
//! volume too. Read-only.

use super::view::WorldView;
use crate::ids::EndpointId;
use crate::kube::{PodProgress, WorkloadId};
use crate::storage::{VolumeId, volume_name};
use quorate_model::call::{DataView, MoveProgress, VolumeGroupView, VolumePlacement};

impl WorldView<'_> {
    /// Adds the groups, and both copies of a volume that is moving.
    pub(super) fn add_volume_groups(&self, view: &mut DataView) {
        for (id, bytes) in self.storage.local_volumes() {
            let (name, moving) = (volume_name(id), self.storage.moves.get(&id));
            let mut replicas = view.databases.iter().flat_map(|it| &it.replicas);
            if moving.is_none() && replicas.any(|it| it.volumes.contains(&name)) {
                continue;
            }
            view.volume_groups.push(self.volume_group(id, bytes));
            let at = view.volumes.iter().position(|it| it.name == name);
            if let Some((moving, at)) = moving.zip(at) {
                let mut copy = view.volumes[at].clone();
                view.volumes[at].replicas[0].machine = moving.source.id.clone();
                if moving.state.protects_target() {
                    copy.replicas[0].machine = moving.target.id.clone();
                    view.volumes.insert(at + 1, copy);
                }
            }
        }
    }

    pub(super) fn volume_group(&self, id: VolumeId, capacity: u64) -> VolumeGroupView {
        let (workload, moving) = (WorkloadId(id.workload), self.storage.moves.get(&id));
        let machine = moving
            .map(|it| &it.source.id)
            .or(self.storage.local_machine(id));
        let targets = self.volume_targets(id).into_iter();
        VolumeGroupView {
            machine: machine.expect("the volume is local").clone(),
            volumes: vec![volume_name(id)],
            claims: [self.storage.claim_name(id)].into(),
            capacity,
            usage: None,
            interrupts: self.kube.counts(workload).desired == 1
                && self.kube.claimant(workload, id.slot).is_some(),
            placement: Ok(VolumePlacement {
                nodes: targets
                    .filter_map(|it| Some(self.shared.machine(it)?.id.clone()))
                    .collect(),
                pools: None,
            }),
            moving: moving.map(|it| MoveProgress {
                target: it.target.id.clone(),
                phase: it.state.phase,
            }),
        }
    }

    /// The nodes that could take a volume and its pod. Nodes without another pod of the workload come first, and among
    /// them those at the same provider.
    pub(super) fn volume_targets(&self, id: VolumeId) -> Vec<EndpointId> {
        let workload = WorkloadId(id.workload);
        let Some(source) = self
            .storage
            .local_machine(id)
            .and_then(|it| self.shared.find(it))
        else {
            return Vec::new();
        };
        let mut nodes = self
            .kube
            .successor_nodes(workload, id.slot, source)
            .unwrap_or_default();
        nodes.retain(|it| *it != source && self.storage.has_space(id, *it));
        let provider = |node| self.shared.machine(node).map(|it| &it.place.provider);
        let siblings = || {
            self.kube
                .pod_statuses(workload)
                .filter_map(|it| it.machine)
                .filter(|it| *it != source)
        };
        nodes.sort_by_cached_key(|node| {
            let at_provider = siblings()
                .filter(|it| provider(*it) == provider(*node))
                .count();
            (
                siblings().filter(|it| it == node).count(),
                provider(*node) != provider(source),
                at_provider,
            )
        });
        nodes
    }

    /// Whether the pod of a volume is Ready, or its workload no longer has such a pod.
    pub(super) fn is_claimant_ready(&self, id: VolumeId) -> bool {
        let workload = WorkloadId(id.workload);
        match self.kube.claimant(workload, id.slot) {
            Some(pod) => pod.progress == PodProgress::Ready,
            None => {
                self.kube.pod_statuses(workload).count() as u32
                    >= self.kube.counts(workload).desired
            }
        }
    }
}
