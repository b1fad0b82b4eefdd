//! Divides the local volumes of a cluster into the groups that move together.

use super::placement::Placement;
use super::pods::{stops_workload, users};
use super::record::MoveRecord;
use crate::api::has_ended;
use crate::storage::local::may_be_local;
use crate::storage::places::Places;
use crate::storage::requests::ApiRequests;
use crate::storage::scheduler::PlacementAnswers;
use crate::storage::volumes::{claims_of, lasting_claims_of, reserved_for};
use k8s_openapi::api::core::v1::{PersistentVolume, Pod};
use kube::ResourceExt as _;
use quorate_manifest::manifest::Manifest;
use quorate_model::call::{
    ApiError, DataView, VolumeGroupView, VolumePlacement, VolumeReplicaState, VolumeSystem,
    VolumeView,
};
use quorate_model::resource::ResourceId;
use quorate_node::node_name;
use std::collections::{BTreeMap, BTreeSet};

/// What the API server says about moves, besides nodes, pods and volumes.
pub(in crate::storage) struct MoveAnswers {
    pub(super) records: Vec<MoveRecord>,
    placement: PlacementAnswers,
}

impl MoveAnswers {
    pub(in crate::storage) async fn read(
        requests: &ApiRequests,
        volumes: &[PersistentVolume],
    ) -> Result<Self, ApiError> {
        let placement = async {
            if volumes.iter().any(may_be_local) {
                PlacementAnswers::read(requests).await
            } else {
                Ok(PlacementAnswers::default())
            }
        };
        let (records, placement) = tokio::try_join!(MoveRecord::list(requests), placement)?;
        Ok(Self { records, placement })
    }

    /// Adds the groups to a view that has the local volumes and the databases.
    pub(in crate::storage) fn add_groups(
        &self,
        view: &mut DataView,
        manifest: &Manifest,
        places: &Places<'_>,
        (pods, volumes): (&[Pod], &[PersistentVolume]),
    ) {
        let is_moving = |name: &str| self.records.iter().any(|it| it.has_volume(name));
        view.volumes
            .retain(|it| it.system != VolumeSystem::Local || !is_moving(&it.name));
        view.stranded.retain(|name| !is_moving(name));
        let mut groups = partition(view, pods);
        if !groups.is_empty() {
            let mut placement = Placement::new(&self.placement, manifest, places, pods, volumes);
            for group in &mut groups {
                group.placement = placement.of(group, view);
                group.interrupts = stops_workload(&users(pods, &group.claims), pods);
            }
        }
        groups.extend(self.records.iter().map(MoveRecord::view));
        view.volume_groups = groups;
        for record in &self.records {
            view.volumes.extend(protected_copies(record, places));
        }
    }
}

/// The record decides where the data is, because its PersistentVolumes can be missing, and never name both nodes.
fn protected_copies(record: &MoveRecord, places: &Places<'_>) -> Vec<VolumeView> {
    let target = record.state.protects_target().then_some(&record.target);
    let mut copies = Vec::new();
    for end in [&record.source].into_iter().chain(target) {
        let node = node_name(&end.machine);
        copies.extend(record.volumes.iter().map(|volume| VolumeView {
            system: VolumeSystem::Local,
            name: volume.name_any(),
            claims: Vec::from_iter(reserved_for(volume).filter(|it| record.claims.contains(it))),
            bytes: record.capacity / record.volumes.len() as u64,
            wanted: 1,
            needed: 0,
            unused: false,
            copies: places.copies([(node.as_str(), VolumeReplicaState::Good)]),
        }));
    }
    copies
}

/// Volumes are in one group if a pod uses both. So are the unused volumes of a namespace, because a pod that is scaled
/// to zero may need them together. An ephemeral volume is a group of its own.
fn partition(view: &DataView, pods: &[Pod]) -> Vec<VolumeGroupView> {
    let mut links: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for pod in pods.iter().filter(|pod| !has_ended(pod)) {
        let lasting = lasting_claims_of(pod);
        for claim in claims_of(pod) {
            let others = if lasting.contains(&claim) {
                &lasting[..]
            } else {
                &[]
            };
            links
                .entry(claim)
                .or_default()
                .extend(others.iter().cloned());
        }
    }
    let replicas = view.databases.iter().flat_map(|it| &it.replicas);
    let replicas: BTreeSet<_> = replicas.flat_map(|it| &it.volumes).collect();
    let mut groups: Vec<(BTreeSet<String>, VolumeGroupView)> = Vec::new();
    for volume in &view.volumes {
        let [copy] = &volume.copies[..] else { continue };
        if volume.system != VolumeSystem::Local || replicas.contains(&volume.name) {
            continue;
        }
        let mut keys = volume.claims.first().map_or_else(BTreeSet::new, |claim| {
            let namespace = || claim.split('/').take(1).map(str::to_owned).collect();
            links.get(claim).cloned().unwrap_or_else(namespace)
        });
        let mut group = single(volume, &copy.machine);
        let linked = groups.extract_if(.., |(other, it)| {
            it.machine == copy.machine && !other.is_disjoint(&keys)
        });
        for (other_keys, other) in linked.collect::<Vec<_>>() {
            keys.extend(other_keys);
            group.volumes.extend(other.volumes);
            group.claims.extend(other.claims);
            group.capacity = group.capacity.saturating_add(other.capacity);
        }
        group.volumes.sort();
        groups.push((keys, group));
    }
    let mut groups: Vec<_> = groups.into_iter().map(|(_, group)| group).collect();
    groups.sort_by(|a, b| (&a.machine, &a.claims).cmp(&(&b.machine, &b.claims)));
    groups
}

fn single(volume: &VolumeView, machine: &ResourceId) -> VolumeGroupView {
    VolumeGroupView {
        machine: machine.clone(),
        volumes: vec![volume.name.clone()],
        claims: volume.claims.iter().cloned().collect(),
        capacity: volume.bytes,
        usage: None,
        interrupts: false,
        placement: Ok(VolumePlacement::default()),
        moving: None,
    }
}
