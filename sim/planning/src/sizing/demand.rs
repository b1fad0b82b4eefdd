//! The total resource requests of a node group's workloads.

use quorate_impact::ObjectKey;
use quorate_manifest::manifest::{Manifest, Workload};
use quorate_model::scheduling::pod_template;
use quorate_placement::{ResourceList, label};
use std::collections::BTreeMap;

/// The share of a disk that volumes may fill. Longhorn reserves the rest by default.
const DISK_FILL: f64 = 0.7;

/// The size of a disk whose only purpose is to keep Longhorn off the system disk.
const SMALLEST_DISK_GIB: f64 = 10.0;

/// The number of failure domains that keep a replica of each volume or StatefulSet.
pub(super) const STORING_DOMAINS: usize = 3;

/// The requested amount of one resource.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct ResourceRequests {
    pub(super) total: f64,
    /// The largest request of a single pod.
    pub(super) largest: f64,
}

impl ResourceRequests {
    fn add(&mut self, amount: u64, pods: u32) {
        self.total += amount as f64 * f64::from(pods);
        self.largest = self.largest.max(amount as f64);
    }
}

/// What the workloads of a node group need from its nodes.
#[derive(Debug, Default)]
pub(super) struct GroupDemand {
    /// The resources that the pods request after a loss, by name.
    pub(super) resources: BTreeMap<String, ResourceRequests>,
    /// The minimum number of nodes that must remain after a loss.
    pub(super) min_nodes: u32,
    /// The sizes of the volumes in replicated storage, in bytes.
    pub(super) volumes: ResourceRequests,
    /// The most bytes of local volumes that may end up on one node.
    pub(super) local_bytes: f64,
    /// Whether Longhorn needs an additional disk to stay off the system disk, which has local volumes.
    needs_other_disk: bool,
    /// Whether a workload depends on the spread of its pods: see [`has_bound_replicas`].
    pub(super) needs_spread: bool,
}

/// Identifies the object of an imported workload.
#[must_use]
pub fn object_key(workload: &Workload) -> Option<ObjectKey> {
    let object = workload.object.as_ref()?;
    Some([&object.kind, &object.pod.namespace, &object.name].map(String::clone))
}

/// Whether a workload has several pods that are not rescheduled when their nodes are lost.
pub(super) fn has_bound_replicas(workload: &Workload) -> bool {
    workload.replicas > 1 && workload.is_object("StatefulSet")
}

/// Returns the bytes that one node needs if each workload's pods are spread over `domains` failure domains. The
/// scheduler does not know the size of a local volume, so any node can get pods of all workloads.
pub(super) fn local_bytes(workloads: &[&Workload], domains: usize) -> f64 {
    let per_workload = workloads.iter().filter_map(|it| {
        Some(it.data?.size.0 as f64 * f64::from(it.replicas.div_ceil(domains as u32)))
    });
    per_workload.sum()
}

impl GroupDemand {
    /// Computes the demand on nodes that run `workloads` and store the volumes of `stored`.
    pub(super) fn of(manifest: &Manifest, workloads: &[&Workload], stored: &[&Workload]) -> Self {
        let mut demand = Self {
            min_nodes: 1,
            needs_other_disk: manifest.spec.storage.is_some()
                && (workloads.iter()).any(|it| manifest.spec.has_local_volumes(it)),
            ..Self::default()
        };
        for workload in workloads {
            let mut pods = workload.replicas;
            if has_bound_replicas(workload) {
                demand.needs_spread = true;
                demand.min_nodes = demand.min_nodes.max(pods.min(STORING_DOMAINS as u32) - 1);
                if manifest.spec.has_local_volumes(workload) {
                    pods -= pods.div_ceil(STORING_DOMAINS as u32);
                }
            }
            let pod = pod_template(manifest, workload);
            let avoids_itself = pod.pod_anti_affinity.required.iter().any(|term| {
                term.topology_key == label::HOSTNAME
                    && term.selector.iter().any(|it| it.matches(&pod.labels))
            });
            if avoids_itself || !pod.host_ports.is_empty() {
                demand.min_nodes = demand.min_nodes.max(pods);
            }
            let requests = pod.requests.with(ResourceList::PODS, 1).0;
            for (name, amount) in requests.into_iter().filter(|it| it.1 > 0) {
                demand.resources.entry(name).or_default().add(amount, pods);
            }
        }
        for workload in stored
            .iter()
            .filter(|it| !manifest.spec.has_local_volumes(it))
        {
            demand
                .volumes
                .add(workload.data.map_or(0, |it| it.size.0), workload.replicas);
        }
        demand
    }

    pub(super) fn get(&self, resource: &str) -> ResourceRequests {
        self.resources.get(resource).copied().unwrap_or_default()
    }

    /// Whether an empty node with this capacity can run any single pod.
    pub(super) fn fits_on(&self, capacity: &ResourceList) -> bool {
        self.resources
            .iter()
            .all(|(name, it)| it.largest <= capacity.get(name) as f64)
    }

    /// Estimates the node count for `share` of the pods, if each node but one wastes `waste` times the largest request.
    pub(super) fn nodes_for(&self, capacity: &ResourceList, share: f64, waste: f64) -> u32 {
        let per_resource = self.resources.iter().map(|(name, it)| {
            let capacity = capacity.get(name) as f64;
            let usable = (capacity - waste * it.largest).max(capacity / 2.0);
            (1.0 + (it.total * share - capacity) / usable).ceil() as u32
        });
        per_resource.fold(1, u32::max)
    }

    /// Returns the disk size with which `nodes` nodes can store one replica of every volume, in any order of creation.
    pub(super) fn disk_gib(&self, nodes: u32) -> f64 {
        let ResourceRequests { total, largest } = self.volumes;
        let bytes = (total - largest) / f64::from(nodes.max(1)) + largest;
        let min_gib = if self.needs_other_disk {
            SMALLEST_DISK_GIB
        } else {
            0.0
        };
        (bytes / DISK_FILL / f64::from(1u32 << 30))
            .ceil()
            .max(min_gib)
    }
}
