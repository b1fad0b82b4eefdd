//! Divides the local volumes of a cluster into the groups that move together.

use super::placement::Placement;
use super::pods::{pods_using, stops_workload};
use super::record::MoveRecord;
use crate::api::is_finished;
use crate::storage::local::may_be_local;
use crate::storage::node_lookup::NodeLookup;
use crate::storage::requests::ApiRequests;
use crate::storage::scheduler::PlacementResponses;
use crate::storage::volumes::{claims_of, persistent_claims_of, reserved_for};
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

/// The API server's responses that moves need in addition to nodes, pods and volumes.
pub(in crate::storage) struct MoveResponses {
    pub(super) records: Vec<MoveRecord>,
    placement: PlacementResponses,
}

impl MoveResponses {
    pub(in crate::storage) async fn read(
        requests: &ApiRequests,
        volumes: &[PersistentVolume],
    ) -> Result<Self, ApiError> {
        let placement = async {
            if volumes.iter().any(may_be_local) {
                PlacementResponses::read(requests).await
            } else {
                Ok(PlacementResponses::default())
            }
        };
        let (records, placement) = tokio::try_join!(MoveRecord::list(requests), placement)?;
        Ok(Self { records, placement })
    }

    /// Adds the volume groups to a view that already has the local volumes and the databases.
    pub(in crate::storage) fn add_groups(
        &self,
        view: &mut DataView,
        manifest: &Manifest,
        lookup: &NodeLookup<'_>,
        (pods, volumes): (&[Pod], &[PersistentVolume]),
    ) {
        let is_moving = |name: &str| self.records.iter().any(|it| it.has_volume(name));
        view.volumes
            .retain(|it| it.system != VolumeSystem::Local || !is_moving(&it.name));
        view.stranded.retain(|name| !is_moving(name));
        let mut groups = partition(view, pods);
        if !groups.is_empty() {
            let mut placement = Placement::new(&self.placement, manifest, lookup, pods, volumes);
            for group in &mut groups {
                group.placement = placement.for_group(group, view);
                group.interrupts = stops_workload(&pods_using(pods, &group.claims), pods);
            }
        }
        groups.extend(self.records.iter().map(MoveRecord::view));
        view.volume_groups = groups;
        for record in &self.records {
            view.volumes.extend(protected_volumes(record, lookup));
        }
    }
}

/// The volumes of a move, for the data guard. Uses the record, because a PersistentVolume may be missing during the
/// move, and names only one of the two nodes.
fn protected_volumes(record: &MoveRecord, lookup: &NodeLookup<'_>) -> Vec<VolumeView> {
    let target = record.state.protects_target().then_some(&record.target);
    let mut views = Vec::new();
    for end in [&record.source].into_iter().chain(target) {
        let node = node_name(&end.machine);
        views.extend(record.volumes.iter().map(|volume| VolumeView {
            system: VolumeSystem::Local,
            name: volume.name_any(),
            claims: Vec::from_iter(reserved_for(volume).filter(|it| record.claims.contains(it))),
            bytes: record.capacity / record.volumes.len() as u64,
            desired: 1,
            needed: 0,
            unused: false,
            replicas: lookup.replicas([(node.as_str(), VolumeReplicaState::Good)]),
        }));
    }
    views
}

/// Groups volumes that the same pod uses. The unused volumes of a namespace also form one group, because a workload
/// that is scaled to zero may need them together. An ephemeral volume is a group of its own.
fn partition(view: &DataView, pods: &[Pod]) -> Vec<VolumeGroupView> {
    let mut used_with: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for pod in pods.iter().filter(|pod| !is_finished(pod)) {
        let persistent = persistent_claims_of(pod);
        for claim in claims_of(pod) {
            let others = if persistent.contains(&claim) {
                &persistent[..]
            } else {
                &[]
            };
            used_with
                .entry(claim)
                .or_default()
                .extend(others.iter().cloned());
        }
    }
    let replicas = view.databases.iter().flat_map(|it| &it.replicas);
    let replicas: BTreeSet<_> = replicas.flat_map(|it| &it.volumes).collect();
    let mut groups: Vec<(BTreeSet<String>, VolumeGroupView)> = Vec::new();
    for volume in &view.volumes {
        let [location] = &volume.replicas[..] else {
            continue;
        };
        if volume.system != VolumeSystem::Local || replicas.contains(&volume.name) {
            continue;
        }
        let mut keys = volume.claims.first().map_or_else(BTreeSet::new, |claim| {
            let namespace = || claim.split('/').take(1).map(str::to_owned).collect();
            used_with.get(claim).cloned().unwrap_or_else(namespace)
        });
        let mut group = single_volume_group(volume, &location.machine);
        let linked = groups.extract_if(.., |(other, it)| {
            it.machine == location.machine && !other.is_disjoint(&keys)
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

fn single_volume_group(volume: &VolumeView, machine: &ResourceId) -> VolumeGroupView {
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
