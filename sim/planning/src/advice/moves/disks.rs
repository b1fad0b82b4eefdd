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

/// Returns a single change for all such pools, because enlarging only one of them seldom meets an objective.
pub(super) fn larger_disks(manifest: &Manifest, data: &PlanningData) -> Option<ManifestChange> {
    manifest.spec.workloads.iter().find(|it| it.is_stateful())?;
    let design = Design::of(&Arc::new(manifest.clone())).ok()?;
    let (mut parts, mut patch) = (Vec::new(), Vec::new());
    let placement = PodPlacement::scheduled(&design, &LostParts::default());
    let is_local = |it: &&PlacedVolume| placement.input.storage_of(it.workload).is_none();
    let (local, replicated): (Vec<_>, Vec<_>) = placement.volumes.iter().partition(is_local);
    for (needed, is_local) in [
        (local_bytes(&design, &placement, &local), true),
        (replicated_bytes(&design, &replicated), false),
    ] {
        for (at, bytes) in needed {
            let size = Bytes((bytes.div_ceil(1 << 30) + SPARE_GIB).saturating_mul(1 << 30));
            if let Some((what, operations)) = larger_disk(manifest, data, at, size, is_local) {
                let name = &manifest.spec.node_pools[at].name;
                let text = format!("nodes of {name} get {what}");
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
    let short = volumes.iter();
    let short = short.filter(|it| it.replicas == Some(VolumeReplicas::NoCapacity));
    let mut needed = BTreeMap::<usize, u64>::new();
    for node in short.filter_map(|it| node_of(it)) {
        let own = volumes.iter().filter(|it| node_of(it) == Some(node));
        let bytes = own.map(|it| it.bytes).fold(0, u64::saturating_add);
        let known = needed.entry(design.nodes()[node].pool).or_default();
        *known = bytes.max(*known);
    }
    needed
}

/// Like `local_bytes`, for replicated storage. Each pool gets capacity for one replica of every volume.
fn replicated_bytes(design: &Design, volumes: &[&PlacedVolume]) -> BTreeMap<usize, u64> {
    let spec = &design.manifest.spec;
    let replicas = spec.storage.as_ref().map_or(1, |it| it.replicas as usize);
    let is_short = |volume: &&PlacedVolume| match &volume.replicas {
        Some(VolumeReplicas::NoCapacity) => true,
        Some(VolumeReplicas::Whole(nodes)) => nodes.len() < replicas,
        Some(VolumeReplicas::Parts | VolumeReplicas::Local(_)) | None => false,
    };
    let mut needed = BTreeMap::new();
    if volumes.iter().any(is_short) {
        let sizes = volumes.iter().map(|it| it.bytes);
        let (largest, all) = (sizes.clone().max(), sizes.fold(0, u64::saturating_add));
        for (at, pool) in spec.node_pools.iter().enumerate() {
            let share = all.div_ceil(design.pool_size(at).max(1).into());
            let bytes = share.max(largest.unwrap_or(0));
            let available = spec.volume_capacity(pool).bytes();
            if spec.stores_volumes(pool) && available.is_some_and(|it| it < bytes) {
                needed.insert(at, bytes);
            }
        }
    }
    needed
}

/// Replicated storage uses the first additional disk, and local volumes are on the system disk.
fn larger_disk(
    manifest: &Manifest,
    data: &PlanningData,
    at: usize,
    size: Bytes,
    is_local: bool,
) -> Option<(String, Vec<PatchOperation>)> {
    let (spec, path) = (&manifest.spec, format!("/spec/nodePools/{at}"));
    let pool = &spec.node_pools[at];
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
    let place = CandidateRegion {
        provider: pool.provider.clone(),
        kind,
        region: pool.region.clone()?,
        image: String::new(),
        is_arm: has_arm(kind, pool.machine_type.as_ref()?),
        add_provider: None,
    };
    let name = cheapest_machine(&place, capacity(manifest, pool), Some(size), data)?;
    let mut patch = vec![add(format!("{path}/machineType"), json!(name))];
    // The fallback types were chosen for the smaller disk.
    patch.extend(
        pool.machine_types
            .first()
            .map(|_| remove(format!("{path}/machineTypes"))),
    );
    Some((
        format!("the machine type {name}, for its larger disk"),
        patch,
    ))
}
