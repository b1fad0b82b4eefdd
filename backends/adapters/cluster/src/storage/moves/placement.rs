//! Decides whether a group of local volumes can move at all, and which nodes could run its pods.

use super::pods::{pods_using, reason_not_to_evict};
use crate::storage::binding::is_fenced;
use crate::storage::local::can_access;
use crate::storage::node_lookup::NodeLookup;
use crate::storage::scheduler::{PlacementResponses, Scheduler};
use crate::storage::volumes::{claim, directory, is_retained, persistent_claims_of};
use k8s_openapi::api::core::v1::{PersistentVolume, Pod};
use kube::ResourceExt as _;
use quorate_manifest::manifest::{Manifest, Role};
use quorate_model::call::{DataView, VolumeGroupView, VolumePlacement, VolumeSystem};
use quorate_model::scheduling::{NodeSite, pool_node};
use quorate_model::topology::{Topology, TopologyInputs};
use quorate_node::node_name;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

/// Labels and annotations of tools that would restore the old node affinity of a PersistentVolume, or fail trying.
const MANAGERS: [(&str, &str); 4] = [
    ("meta.helm.sh/release-name", "Helm"),
    ("argocd.argoproj.io/tracking-id", "Argo CD"),
    ("argocd.argoproj.io/instance", "Argo CD"),
    ("kustomize.toolkit.fluxcd.io/name", "Flux"),
];

pub(super) struct Placement<'a> {
    scheduler: Result<Scheduler<'a>, String>,
    lookup: &'a NodeLookup<'a>,
    pods: &'a [Pod],
    volumes: BTreeMap<String, &'a PersistentVolume>,
    /// One hypothetical node for each worker pool and zone of the manifest, and the pool name of each.
    planned: (Vec<quorate_placement::Node>, Vec<String>),
}

impl<'a> Placement<'a> {
    pub(super) fn new(
        responses: &'a PlacementResponses,
        manifest: &Manifest,
        lookup: &'a NodeLookup<'a>,
        pods: &'a [Pod],
        volumes: &'a [PersistentVolume],
    ) -> Self {
        Self {
            scheduler: Scheduler::new(responses, lookup.nodes, pods, volumes)
                .map_err(|it| it.to_string()),
            lookup,
            pods,
            volumes: volumes.iter().map(|it| (it.name_any(), it)).collect(),
            planned: planned_nodes(manifest),
        }
    }

    /// # Errors
    /// Why the group cannot move to any node.
    pub(super) fn for_group(
        &mut self,
        group: &VolumeGroupView,
        view: &DataView,
    ) -> Result<VolumePlacement, String> {
        let neighbors = view.volumes.iter().filter(|it| {
            it.system == VolumeSystem::Local
                && it.replicas.iter().any(|it| it.machine == group.machine)
        });
        let neighbors: Vec<_> = neighbors.map(|it| self.volumes[&it.name]).collect();
        for name in &group.volumes {
            if let Some(why) = self.reason_not_to_copy(self.volumes[name], &neighbors) {
                return Err(format!("the PersistentVolume {name} {why}"));
            }
        }
        let pods = pods_using(self.pods, &group.claims);
        if let Some(why) = pods
            .iter()
            .find_map(|pod| reason_not_to_evict(pod, &group.claims))
        {
            return Err(why);
        }
        let used: BTreeSet<_> = pods
            .iter()
            .flat_map(|it| persistent_claims_of(it))
            .collect();
        let others = &used - &group.claims;
        let is_other = |it: &&&PersistentVolume| {
            !others.is_empty() && claim(it).is_some_and(|it| others.contains(&it))
        };
        if let Some(other) = neighbors.iter().find(is_other) {
            return Err(format!(
                "its pod also uses {}, the volume of a database replica",
                other.name_any()
            ));
        }
        let others: Vec<_> = self.volumes.values().filter(is_other).collect();
        let scheduler = self.scheduler.as_mut().map_err(|why| why.clone())?;
        let fitting = scheduler.nodes_for_group(
            (&pods, self.pods),
            &node_name(&group.machine),
            &self.planned.0,
        )?;
        let nodes = fitting.existing.into_iter();
        let nodes = nodes.filter(|node| others.iter().all(|volume| can_access(node, volume)));
        let mut pools = Vec::from_iter(
            fitting
                .planned
                .iter()
                .map(|index| self.planned.1[*index].clone()),
        );
        pools.dedup();
        Ok(VolumePlacement {
            nodes: nodes
                .filter_map(|it| self.lookup.machine(&it.name_any()))
                .collect(),
            pools: Some(pools),
        })
    }

    fn reason_not_to_copy(
        &self,
        volume: &PersistentVolume,
        neighbors: &[&PersistentVolume],
    ) -> Option<String> {
        let is_block = volume.spec.as_ref()?.volume_mode.as_deref() == Some("Block");
        let path = directory(volume).filter(|it| !is_block && !it.contains(char::is_control));
        let Some(path) = path
            .map(Path::new)
            .filter(|it| it.is_absolute() && it.parent().is_some())
        else {
            return Some("is not a `local` or `hostPath` directory".to_owned());
        };
        let has_key =
            |key: &str| volume.annotations().contains_key(key) || volume.labels().contains_key(key);
        let overlaps = |other: &&&PersistentVolume| {
            let is_nested = |it: &Path| it.starts_with(path) || path.starts_with(it);
            other.metadata.name != volume.metadata.name
                && directory(other).map(Path::new).is_some_and(is_nested)
        };
        Some(if is_fenced(volume) {
            "is being restored".to_owned()
        } else if volume.metadata.deletion_timestamp.is_some()
            || (claim(volume).is_none() && !is_retained(volume))
        {
            "is being deleted".to_owned()
        } else if self
            .lookup
            .nodes
            .iter()
            .filter(|it| can_access(it, volume))
            .count()
            != 1
        {
            "has no node affinity for exactly one node".to_owned()
        } else if let Some((_, manager)) = MANAGERS.iter().find(|(key, _)| has_key(key)) {
            format!("is managed by {manager}, which would conflict with a new node affinity")
        } else {
            format!(
                "shares its directory with {}",
                neighbors.iter().find(overlaps)?.name_any()
            )
        })
    }
}

fn planned_nodes(manifest: &Manifest) -> (Vec<quorate_placement::Node>, Vec<String>) {
    let pools = &manifest.spec.node_pools;
    let inputs = TopologyInputs {
        // An autoscaled pool can have a minimum of zero.
        sizes: pools.iter().map(|it| (it.name.clone(), 1)).collect(),
        ..TopologyInputs::default()
    };
    let topology = Topology::resolve(&Arc::new(manifest.clone()), &inputs);
    let workers = topology.iter().flat_map(|it| it.with_role(Role::Worker));
    let by_pool_and_zone: BTreeMap<_, _> = workers.map(|it| ((it.pool, &it.zone), it)).collect();
    let planned = by_pool_and_zone.into_values().map(|node| {
        let site = NodeSite {
            machine: "new",
            ..NodeSite::of(node)
        };
        (
            pool_node(manifest, &pools[node.pool], &site),
            node.id.pool().to_owned(),
        )
    });
    planned.unzip()
}
