//! Converts Longhorn's objects into the engine's view of storage.

use super::resources::{LonghornEngine, LonghornNode, LonghornReplica, LonghornVolume};
use super::{DRIVER, Longhorn};
use crate::api::is_ready;
use crate::storage::node_lookup::NodeLookup;
use crate::storage::volumes::{claim, csi_source};
use k8s_openapi::api::core::v1::{PersistentVolume, Pod};
use kube::ResourceExt as _;
use quorate_manifest::manifest::StorageEngine;
use quorate_model::call::{
    DataView, StorageNodeView, VolumeReplicaState, VolumeSystem, VolumeView,
};
use std::collections::{BTreeMap, BTreeSet};

/// A Longhorn volume with its related objects.
struct VolumeParts<'a> {
    volume: &'a LonghornVolume,
    persistent: Option<&'a PersistentVolume>,
    /// The replicas that have a node and are not being deleted.
    replicas: Vec<&'a LonghornReplica>,
    /// The engine that currently serves the volume.
    engine: Option<&'a LonghornEngine>,
}

impl Longhorn {
    pub(in crate::storage) fn view(
        &self,
        lookup: &NodeLookup,
        persistent: &[PersistentVolume],
        pods: &[Pod],
    ) -> DataView {
        let volumes = self.volume_parts(persistent);
        let mut view = DataView {
            engine: Some(StorageEngine::Longhorn),
            unusable: self.why_unusable(pods),
            ..DataView::default()
        };
        for parts in &volumes {
            let states: Vec<_> = parts
                .replicas
                .iter()
                .map(|it| self.replica_state(parts, it))
                .collect();
            let name = parts.persistent.map(|it| it.name_any());
            view.bytes_to_copy += self.bytes_to_copy(parts, &states, lookup);
            view.volumes.push(VolumeView {
                system: VolumeSystem::Longhorn,
                name: name.unwrap_or_else(|| parts.volume.name().to_owned()),
                claims: Vec::from_iter(parts.persistent.and_then(claim)),
                bytes: parts.volume.status.actual_size,
                desired: parts.volume.spec.number_of_replicas,
                needed: u32::from(!parts.volume.is_detached()),
                unused: false,
                replicas: lookup.replicas(states),
            });
        }
        let shared = volumes
            .iter()
            .filter_map(|it| it.persistent)
            .filter(|it| is_shared(it));
        view.details.shared_claims = shared.filter_map(claim).collect();
        let with_replicas = self.replicas.iter().map(|it| it.spec.node.as_str());
        let names: BTreeSet<_> = with_replicas
            .chain(self.nodes.iter().map(LonghornNode::name))
            .collect();
        let node = |name| {
            let evacuating = self
                .node(name)
                .and_then(LonghornNode::saved_scheduling)
                .is_some();
            Some(StorageNodeView {
                machine: lookup.machine(name)?,
                evacuating,
                in_use: evacuating.then(|| why_in_use(&volumes, name)).flatten(),
            })
        };
        view.nodes = names.into_iter().filter_map(node).collect();
        view
    }

    /// Collects the related objects of each Longhorn volume that is not being deleted.
    fn volume_parts<'a>(&'a self, persistent: &'a [PersistentVolume]) -> Vec<VolumeParts<'a>> {
        let volumes = self.volumes.iter().filter(|it| !it.is_being_deleted());
        let empty_parts = |volume: &'a LonghornVolume| {
            let parts = VolumeParts {
                volume,
                persistent: None,
                replicas: Vec::new(),
                engine: None,
            };
            (volume.name(), parts)
        };
        let mut by_name: BTreeMap<_, _> = volumes.map(empty_parts).collect();
        for volume in persistent {
            let handle = csi_source(volume, DRIVER).map(|it| it.volume_handle.as_str());
            if let Some(parts) = handle.and_then(|handle| by_name.get_mut(handle)) {
                parts.persistent = Some(volume);
            }
        }
        for replica in &self.replicas {
            if let Some(parts) = by_name.get_mut(replica.spec.volume_name.as_str())
                && !replica.spec.node.is_empty()
                && !replica.is_being_deleted()
            {
                parts.replicas.push(replica);
            }
        }
        for engine in &self.engines {
            if let Some(parts) = by_name.get_mut(engine.spec.volume_name.as_str())
                && engine.spec.active
                && engine.status.current_state == "running"
            {
                parts.engine = Some(engine);
            }
        }
        by_name.into_values().collect()
    }

    /// Returns the node and the state of a replica. If a Longhorn engine is running, its report is the most recent.
    fn replica_state<'a>(
        &self,
        parts: &VolumeParts,
        replica: &'a LonghornReplica,
    ) -> (&'a str, VolumeReplicaState) {
        let spec = &replica.spec;
        let node = self.node(&spec.node);
        let has_disk = node.is_some_and(|node| node.has_ready_disk(&spec.disk));
        let modes = parts.engine.map(|it| it.status.replica_mode_map.as_ref());
        let mode = modes.map(|modes| modes?.get(replica.name()).map(String::as_str));
        let was_written = |replica: &&LonghornReplica| {
            !replica.spec.healthy_at.is_empty() || !replica.spec.last_healthy_at.is_empty()
        };
        let state = match mode {
            _ if !has_disk || !spec.active || !spec.failed_at.is_empty() => {
                VolumeReplicaState::Unknown
            }
            Some(Some("RW")) => VolumeReplicaState::Good,
            Some(Some("WO")) => VolumeReplicaState::Rebuilding,
            Some(Some(_)) => VolumeReplicaState::Unknown,
            // A volume that was never attached has no writes that a replica could have missed.
            None if !parts.replicas.iter().any(was_written) => VolumeReplicaState::Good,
            _ if spec.healthy_at.is_empty() => VolumeReplicaState::Rebuilding,
            Some(None) => VolumeReplicaState::Unknown,
            None => VolumeReplicaState::Good,
        };
        (&spec.node, state)
    }

    /// Returns the bytes still to be copied until a volume has all its replicas on nodes that are not being evacuated.
    fn bytes_to_copy(
        &self,
        parts: &VolumeParts,
        states: &[(&str, VolumeReplicaState)],
        lookup: &NodeLookup,
    ) -> u64 {
        let good = states
            .iter()
            .filter(|(_, state)| *state == VolumeReplicaState::Good);
        let good: Vec<_> = good.filter(|(node, _)| lookup.is_ready(node)).collect();
        if good.is_empty() {
            return 0;
        }
        let is_evicted = |name| self.node(name).is_some_and(|it| it.spec.eviction_requested);
        let staying = good.iter().filter(|(node, _)| !is_evicted(node)).count() as u64;
        let missing = u64::from(parts.volume.spec.number_of_replicas).saturating_sub(staying);
        let rebuilds = parts
            .engine
            .and_then(|it| it.status.rebuild_status.as_ref());
        let rebuilds = rebuilds.into_iter().flat_map(BTreeMap::values);
        let rebuilt_percent: u64 = rebuilds
            .filter(|rebuild| rebuild.is_rebuilding)
            .map(|rebuild| rebuild.progress)
            .sum();
        let percent = (missing * 100).saturating_sub(rebuilt_percent);
        parts.volume.status.actual_size.saturating_mul(percent) / 100
    }

    /// Returns why Longhorn cannot provide a new volume. One node is enough: Longhorn adds the other replicas later.
    fn why_unusable(&self, pods: &[Pod]) -> Option<String> {
        let is_running = |app: &str| {
            let is_app = |pod: &&Pod| pod.labels().get("app").is_some_and(|it| it == app);
            pods.iter().filter(is_app).any(is_ready)
        };
        let why = match () {
            () if !is_running("longhorn-manager") => "no pod of longhorn-manager is ready",
            () if !self.nodes.iter().any(LonghornNode::is_schedulable) => {
                "Longhorn has no schedulable node with a schedulable disk"
            }
            () if !is_running("csi-provisioner") => "no pod of Longhorn's csi-provisioner is ready",
            () => return None,
        };
        Some(why.to_owned())
    }
}

/// Returns why a replica cannot be moved off this node.
fn why_in_use(volumes: &[VolumeParts], node: &str) -> Option<String> {
    let is_here =
        |replica: &&LonghornReplica| replica.spec.node == node && replica.spec.failed_at.is_empty();
    let mut on_node = volumes.iter().filter(|it| it.replicas.iter().any(is_here));
    on_node.find_map(|parts| {
        let (why, name) = (parts.volume.scheduling_failure()?, parts.volume.name());
        Some(format!(
            "Longhorn cannot schedule a replica of {name}: {why}"
        ))
    })
}

/// Whether Longhorn serves a volume over NFS from a dedicated pod.
fn is_shared(volume: &PersistentVolume) -> bool {
    let mut modes = volume
        .spec
        .iter()
        .flat_map(|it| it.access_modes.iter().flatten());
    modes.any(|mode| mode == "ReadWriteMany")
}
