//! Predicts the shape (resources and labels) of a pool's new node: the manifest's description, corrected by what was
//! observed on the pool's earlier nodes.

use super::JOIN_TIMEOUT;
use quorate_manifest::manifest::{DiskCapacity, Manifest, NodePool, Role};
use quorate_manifest::time::Time;
use quorate_model::call::{NodePods, PodsView};
use quorate_model::resource::ResourceId;
use quorate_model::scheduling::{NodeSite, StoragePod, ephemeral_storage, pool_node, pool_size};
use quorate_model::topology::Topology;
use quorate_placement::{Labels, Node, ResourceList, label};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Clone, Default)]
pub(super) struct NodeShapes {
    /// The observed node shapes, by pool name.
    pool_shapes: BTreeMap<String, PoolShape>,
    /// The workers that were desired before they had a Node, each with the time at which that was first seen.
    new_since: BTreeMap<ResourceId, Time>,
    /// The new workers that may still be becoming ready, or getting their labels and devices.
    joining: BTreeSet<ResourceId>,
}

#[derive(Debug, Clone, Default)]
struct PoolShape {
    /// The smallest allocatable resources of the pool's nodes, minus the requests of the storage's pods.
    allocatable: ResourceList,
    /// The labels that all the pool's nodes had, such as those of a cloud controller manager.
    labels: Labels,
    /// Labels that seemed common to all nodes, until a node joined without them.
    uncommon_labels: BTreeSet<String>,
}

impl NodeShapes {
    /// Records that these machines are new: they have not been ready nodes so far.
    pub(super) fn note_new<'a>(
        &mut self,
        now: Time,
        machines: impl Iterator<Item = &'a ResourceId>,
    ) {
        self.new_since.extend(machines.map(|id| (id.clone(), now)));
    }

    pub(super) fn learn(&mut self, now: Time, topology: &Topology, pods: &PodsView) {
        let managed = pods.nodes.iter();
        let managed = managed.filter_map(|node| Some((node.machine.as_ref()?, node)));
        let nodes: BTreeMap<_, _> = managed.collect();
        self.note_ages(now, topology, &nodes);
        for (index, pool) in super::scaled_pools(&topology.manifest) {
            let desired = topology.nodes.iter().filter(|node| node.pool == index);
            let ready = desired.filter_map(|it| nodes.get(&it.id).filter(|node| node.ready));
            let ready = ready.map(|node| (*node, self.is_joining(node)));
            let ready: Vec<_> = ready.collect();
            if !ready.is_empty() {
                let shape = self.pool_shapes.entry(pool.name.clone()).or_default();
                shape.learn(pool, &ready, pods);
            }
        }
    }

    fn note_ages(
        &mut self,
        now: Time,
        topology: &Topology,
        nodes: &BTreeMap<&ResourceId, &NodePods>,
    ) {
        self.new_since.retain(|id, since| {
            let has_joined = nodes.contains_key(id) && now.since(*since) >= JOIN_TIMEOUT;
            topology.node(id).is_some() && !has_joined
        });
        for worker in topology.with_role(Role::Worker) {
            if !nodes.contains_key(&worker.id) {
                self.new_since.entry(worker.id.clone()).or_insert(now);
            }
        }
        let joining = self.new_since.iter();
        let joining = joining.filter(|(_, since)| now.since(**since) < JOIN_TIMEOUT);
        self.joining = joining.map(|(id, _)| id.clone()).collect();
    }

    /// Whether a machine is new, and still within its join timeout.
    pub(super) fn is_expected(&self, machine: &ResourceId) -> bool {
        self.joining.contains(machine)
    }

    pub(super) fn is_joining(&self, node: &NodePods) -> bool {
        node.machine.as_ref().is_some_and(|it| self.is_expected(it))
    }

    /// Whether the pool's shape is known from real nodes.
    pub(super) fn is_learned(&self, pool: &NodePool) -> bool {
        self.pool_shapes.contains_key(&pool.name)
    }

    /// The resources for which it is unknown whether a new node of the pool can satisfy these requests.
    pub(super) fn unknown_amounts(
        &self,
        manifest: &Manifest,
        pool: &NodePool,
        requests: &ResourceList,
    ) -> Vec<&'static str> {
        let mut unknown = Vec::new();
        if self.is_learned(pool) {
            return unknown;
        }
        if pool_size(manifest, pool, None).is_none() {
            unknown.extend([ResourceList::CPU, ResourceList::MEMORY]);
        }
        let disk = requests.get(ResourceList::EPHEMERAL_STORAGE);
        let is_known = match manifest.spec.boot_disk(pool) {
            DiskCapacity::Exactly(_) => true,
            DiskCapacity::AtLeast(_) => disk <= ephemeral_storage(manifest, pool),
            DiskCapacity::Unknown => disk == 0,
        };
        unknown.extend((!is_known).then_some(ResourceList::EPHEMERAL_STORAGE));
        unknown
    }

    /// The node that a new machine will become.
    pub(super) fn node(&self, manifest: &Manifest, pool: &NodePool, site: &NodeSite<'_>) -> Node {
        let mut node = pool_node(manifest, pool, site);
        if let Some(shape) = self.pool_shapes.get(&pool.name) {
            node.allocatable = shape.allocatable.clone();
            let mut labels = shape.labels.clone();
            labels.extend(node.labels);
            // The manifest can only guess the architecture from the machine type's name.
            labels.extend(
                (shape.labels.get_key_value(label::ARCH)).map(|it| (it.0.clone(), it.1.clone())),
            );
            node.labels = labels;
        }
        node
    }
}

impl PoolShape {
    /// `nodes` are the pool's ready nodes, each with a flag for whether it is still within its join timeout.
    fn learn(&mut self, pool: &NodePool, nodes: &[(&NodePods, bool)], pods: &PodsView) {
        let capacities = nodes.iter().map(|(node, is_joining)| {
            let mut list = without_storage_pods(node, pods);
            // A device plugin reports its devices some time after the node is ready.
            let declared = pool.extended_resources.iter().filter(|_| *is_joining);
            list.0
                .extend(declared.map(|(name, it)| (name.clone(), *it)));
            list
        });
        let smallest = capacities.reduce(|mut smallest, list| {
            for (name, amount) in &mut smallest.0 {
                *amount = list.get(name).min(*amount);
            }
            smallest
        });
        self.allocatable = smallest.unwrap_or_default();
        let established = nodes.iter().filter(|(_, is_joining)| !is_joining);
        let mut established = established.map(|(observed, _)| &observed.node);
        let Some(first) = established.next() else {
            return;
        };
        let mut common_labels = first.labels.clone();
        let hostname = first.labels.get(label::HOSTNAME);
        common_labels.retain(|_, value| *value != first.name && Some(&*value) != hostname);
        for node in established {
            common_labels.retain(|key, value| node.labels.get(key) == Some(value));
        }
        let missing_labels = self
            .labels
            .keys()
            .filter(|key| !common_labels.contains_key(*key));
        self.uncommon_labels.extend(missing_labels.cloned());
        common_labels.retain(|key, _| !self.uncommon_labels.contains(key));
        self.labels = common_labels;
    }
}

/// A node's allocatable resources, minus the storage pods that a new node also gets, which no DaemonSet declares.
fn without_storage_pods(node: &NodePods, pods: &PodsView) -> ResourceList {
    let mut list = node.node.allocatable.clone();
    for group in &node.pods {
        let template = pods.templates.get(group.template);
        if let Some(pod) = template.filter(|it| StoragePod::of(it) == Some(StoragePod::OnEachNode))
        {
            for (name, amount) in &mut list.0 {
                *amount = amount
                    .saturating_sub(pod.requests.get(name).saturating_mul(group.count.into()));
            }
        }
    }
    list
}
