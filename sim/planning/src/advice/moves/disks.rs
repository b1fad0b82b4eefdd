//! Larger disks for the pools on which volumes do not fit.

use super::one_more::{capacity, cheapest_machine};
use super::processors::has_arm;
use super::regions::CandidateRegion;
use super::{ChangedPart, ManifestChange, add, remove};
use crate::advice::PatchOperation;
use crate::data::PlanningData;
use crate::design::{Design, LostParts};
use crate::placement::{PlacedVolume, PodPlacement, VolumeReplicas};
use quorate_manifest::manifest::{Manifest, NodePool};
use quorate_manifest::units::Bytes;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The disk space beyond the volumes, in GiB: for the system, images and the storage engine's own reserve.
const SPARE_GIB: u64 = 20;

/// Returns one change that enlarges the disks of all pools that are too small, because enlarging only one pool seldom
/// meets an objective.
pub(super) fn larger_disks(manifest: &Manifest, data: &PlanningData) -> Option<ManifestChange> {
    manifest.spec.workloads.iter().find(|it| it.is_stateful())?;
    let design = Design::of(&Arc::new(manifest.clone())).ok()?;
    let (mut parts, mut patch) = (Vec::new(), Vec::new());
    let placement = PodPlacement::scheduled(&design, &LostParts::default());
    let is_local = |it: &&PlacedVolume| placement.input.storage_of(it.workload).is_none();
    let (local, replicated): (Vec<_>, Vec<_>) = placement.volumes.iter().partition(is_local);
    for (bytes_by_pool, is_local) in [
        (local_bytes(&design, &placement, &local), true),
        (replicated_bytes(&design, &replicated), false),
    ] {
        for (pool, bytes) in bytes_by_pool {
            let size = Bytes((bytes.div_ceil(1 << 30) + SPARE_GIB).saturating_mul(1 << 30));
            if let Some((change, operations)) = larger_disk(manifest, data, pool, size, is_local) {
                let name = &manifest.spec.node_pools[pool].name;
                let text = format!("nodes of {name} get {change}");
                let disks = if is_local { "system disks" } else { "disks" };
                parts.push(ChangedPart::setting(format!("{disks} of {name}"), text));
                patch.extend(operations);
            }
        }
    }
    (!patch.is_empty()).then_some(ManifestChange { parts, patch })
}

/// Maps the index of each pool whose disks are too small for these local volumes to the bytes that a node needs.
fn local_bytes(
    design: &Design,
    placement: &PodPlacement,
    volumes: &[&PlacedVolume],
) -> BTreeMap<usize, u64> {
    let node_of = |volume: &PlacedVolume| placement.pods[volume.workload][volume.number];
    let unplaced = volumes.iter();
    let unplaced = unplaced.filter(|it| it.replicas == Some(VolumeReplicas::NoCapacity));
    let mut bytes_by_pool = BTreeMap::<usize, u64>::new();
    for node in unplaced.filter_map(|it| node_of(it)) {
        let on_node = volumes.iter().filter(|it| node_of(it) == Some(node));
        let bytes = on_node.map(|it| it.bytes).fold(0, u64::saturating_add);
        let max_bytes = bytes_by_pool.entry(design.nodes()[node].pool).or_default();
        *max_bytes = bytes.max(*max_bytes);
    }
    bytes_by_pool
}

/// Like `local_bytes`, for replicated storage. Each pool gets capacity for one replica of every volume.
fn replicated_bytes(design: &Design, volumes: &[&PlacedVolume]) -> BTreeMap<usize, u64> {
    let spec = &design.manifest.spec;
    let replicas = spec.storage.as_ref().map_or(1, |it| it.replicas as usize);
    let lacks_replicas = |volume: &&PlacedVolume| match &volume.replicas {
        Some(VolumeReplicas::NoCapacity) => true,
        Some(VolumeReplicas::Whole(nodes)) => nodes.len() < replicas,
        Some(VolumeReplicas::Parts | VolumeReplicas::Local(_)) | None => false,
    };
    let mut bytes_by_pool = BTreeMap::new();
    if volumes.iter().any(lacks_replicas) {
        let sizes = volumes.iter().map(|it| it.bytes);
        let (largest, total) = (sizes.clone().max(), sizes.fold(0, u64::saturating_add));
        for (at, pool) in spec.node_pools.iter().enumerate() {
            let share = total.div_ceil(design.pool_size(at).max(1).into());
            let bytes = share.max(largest.unwrap_or(0));
            let available = spec.volume_capacity(pool).bytes();
            if spec.stores_volumes(pool) && available.is_some_and(|it| it < bytes) {
                bytes_by_pool.insert(at, bytes);
            }
        }
    }
    bytes_by_pool
}

/// Describes and patches a disk of `size`: the first additional disk for replicated storage, else the system disk.
fn larger_disk(
    manifest: &Manifest,
    data: &PlanningData,
    pool_index: usize,
    size: Bytes,
    is_local: bool,
) -> Option<(String, Vec<PatchOperation>)> {
    let (spec, path) = (&manifest.spec, format!("/spec/nodePools/{pool_index}"));
    let pool = &spec.node_pools[pool_index];
    let kind = spec
        .providers
        .iter()
        .find(|it| it.name == pool.provider)?
        .kind;
    if !is_local && kind.adds_disks() {
        let operation = if pool.disks.is_empty() {
            add(format!("{path}/disks"), json!([{"size": size}]))
        } else {
            add(format!("{path}/disks/0/size"), json!(size))
        };
        return Some((format!("a disk of {size}"), vec![operation]));
    }
    let larger = NodePool {
        system_disk: Some(size),
        ..pool.clone()
    };
    if spec.system_disk_gib(&larger).is_some() {
        let operation = add(format!("{path}/systemDisk"), json!(size));
        return Some((format!("a system disk of {size}"), vec![operation]));
    }
    let region = CandidateRegion {
        provider: pool.provider.clone(),
        kind,
        region: pool.region.clone()?,
        image: String::new(),
        is_arm: has_arm(kind, pool.machine_type.as_ref()?),
        add_provider: None,
    };
    let machine = cheapest_machine(&region, capacity(manifest, pool), Some(size), data)?;
    let mut patch = vec![add(format!("{path}/machineType"), json!(machine))];
    // The fallback types were chosen for the smaller disk.
    if !pool.machine_types.is_empty() {
        patch.push(remove(format!("{path}/machineTypes")));
    }
    Some((
        format!("the machine type {machine}, for its larger disk"),
        patch,
    ))
}
