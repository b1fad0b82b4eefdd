//! What the scheduler needs to know of a design: nodes with room and labels, and workloads'
//! requests.

use crate::design::Design;
use quorate_engine::manifest::{
    Domain, Resources, Role, Spread, Storage, StorageEngine, WhenUnsatisfiable, Workload,
};
use quorate_sim::kube::NodeSpec;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Nodes and workloads.
#[derive(Debug)]
pub(crate) struct SchedulerInput {
    pub(crate) nodes: Vec<SchedulerNode>,
    pub(crate) requests: Vec<WorkloadRequest>,
    pub(crate) storage: Option<Storage>,
    pub(crate) providers: usize,
    /// By [`Domain`]: groups of nodes that differ only in free room and pods.
    groups: [NodeGroups; 4],
}

/// A node.
#[derive(Debug)]
pub(crate) struct SchedulerNode {
    /// The sum of requests that fit.
    pub(crate) capacity: Resources,
    pub(crate) takes_pods: bool,
    pub(crate) avoided: bool,
    /// Copies of volumes can be on it.
    pub(crate) stores: bool,
    /// Its bytes for them; the largest number if they are not known.
    pub(crate) volume_room: u64,
    pub(crate) provider: usize,
    /// By [`Domain`]: the number of its place, from Kubernetes' labels.
    pub(crate) labels: [usize; 4],
}

impl SchedulerNode {
    pub(crate) fn free(&self) -> (u64, u64) {
        (self.capacity.cpu.0, self.capacity.memory.0)
    }
}

/// The requests of a workload.
#[derive(Debug, Clone)]
pub(crate) struct WorkloadRequest {
    pub(crate) replicas: u32,
    /// The CPU of a pod in thousandths of a core, and its memory in bytes.
    pub(crate) pod: (u64, u64),
    /// The preferred provider; the inner value is none if no node is there.
    pub(crate) prefer: Option<Option<usize>>,
    pub(crate) spread: Option<Spread>,
    /// The strict spread that keeps a pod away from the preferred provider.
    pub(crate) one_elsewhere: Option<Spread>,
    /// The size of each pod's volume, in bytes.
    pub(crate) data: Option<u64>,
}

impl WorkloadRequest {
    /// A spread for which pods wait rather than break it; of two, the workload's own.
    pub(crate) fn strict_spread(&self) -> Option<Spread> {
        self.own_strict_spread().or(self.one_elsewhere)
    }

    /// The spread of the manifest, if pods wait rather than break it.
    pub(crate) fn own_strict_spread(&self) -> Option<Spread> {
        self.spread
            .filter(|spread| match spread.when_unsatisfiable {
                WhenUnsatisfiable::DoNotSchedule => true,
                WhenUnsatisfiable::ScheduleAnyway => false,
            })
    }
}

/// Groups of nodes for which all criteria are equal but those of the single node.
#[derive(Debug)]
pub(crate) struct NodeGroups {
    /// The group of each node.
    pub(crate) of: Vec<usize>,
    pub(crate) groups: Vec<NodeGroup>,
}

/// A group of nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct NodeGroup {
    pub(crate) avoided: bool,
    pub(crate) provider: usize,
    /// Its place for the spread; none if each node is a place.
    pub(crate) place: Option<usize>,
}

/// Kinds of places, by number.
pub(crate) const SCALES: [Domain; 4] =
    [Domain::Node, Domain::Zone, Domain::Region, Domain::Provider];

/// Numbers names in order of first use.
#[derive(Debug, Default)]
struct NameNumbers(BTreeMap<String, usize>);

impl NameNumbers {
    fn of(&mut self, name: &str) -> usize {
        let next = self.0.len();
        *self.0.entry(name.to_owned()).or_insert(next)
    }
}

impl SchedulerInput {
    /// A design with its manifest's workloads.
    pub(crate) fn of(design: &Design) -> Arc<Self> {
        let workloads = design.manifest.spec.workloads.iter();
        let pods: Vec<u64> = workloads.map(|workload| workload.replicas.into()).collect();
        Self::with_pod_counts(design, &pods)
    }

    /// The same with other numbers of pods.
    pub(crate) fn with_pod_counts(design: &Design, pods: &[u64]) -> Arc<Self> {
        let mut providers = NameNumbers::default();
        let mut labels = NameNumbers::default();
        let pools = &design.manifest.spec.node_pools;
        let cluster = &design.manifest.spec;
        let disks = |pool| (cluster.stores_volumes(pool), cluster.volume_room(pool));
        let disks: Vec<_> = pools.iter().map(disks).collect();
        let mut nodes = Vec::new();
        for (at, node) in design.nodes().iter().enumerate() {
            let spec = NodeSpec {
                name: node.id.as_str().to_owned(),
                provider: node.provider.clone(),
                region: node.region.clone(),
                zone: node.zone.clone(),
                control_plane: node.has_role(Role::ControlPlane),
                worker: node.has_role(Role::Worker),
                capacity: NodeSpec::allocatable(node.capacity),
                taints: pools[node.pool].taints.clone(),
            };
            let provider = providers.of(&node.provider);
            nodes.push(SchedulerNode {
                capacity: spec.capacity,
                takes_pods: spec.takes_pods(),
                avoided: spec.avoided(),
                stores: disks[node.pool].0,
                volume_room: disks[node.pool].1.bytes().unwrap_or(u64::MAX),
                provider,
                labels: [at, labels.of(&node.zone), labels.of(&node.region), provider],
            });
        }
        let known = |name: &String| providers.0.get(name).copied();
        let workloads = design.manifest.spec.workloads.iter().zip(pods);
        let workloads = workloads.map(|(workload, pods)| Workload {
            replicas: u32::try_from(*pods).unwrap_or(u32::MAX),
            ..workload.clone()
        });
        let asks = workloads.map(|workload| WorkloadRequest {
            replicas: workload.replicas,
            pod: (workload.requests.cpu.0, workload.requests.memory.0),
            prefer: workload.prefer.as_ref().map(|p| known(&p.provider)),
            spread: workload.spread,
            one_elsewhere: workload.one_elsewhere(),
            data: workload.data.map(|data| data.size.0),
        });
        let asks = asks.collect();
        Arc::new(Self {
            groups: SCALES.map(|scale| node_groups(&nodes, scale)),
            requests: asks,
            storage: design.manifest.spec.storage.clone(),
            providers: providers.0.len(),
            nodes,
        })
    }

    /// Whether the pods of a workload stay on a lost node. Kubernetes replaces no pod of a StatefulSet
    /// that may still run; only Longhorn deletes such pods itself.
    pub(crate) fn pods_stay(&self, workload: usize) -> bool {
        let engine = self.storage.as_ref().map(|storage| storage.engine);
        self.requests[workload].data.is_some() && engine != Some(StorageEngine::Longhorn)
    }

    /// The groups for a spread over this kind of places.
    pub(crate) fn groups(&self, scale: Domain) -> &NodeGroups {
        &self.groups[scale as usize]
    }

    /// The number of places of this kind.
    pub(crate) fn labels(&self, scale: Domain) -> usize {
        let labels = self.nodes.iter().map(|node| node.labels[scale as usize]);
        labels.max().map_or(0, |most| most + 1)
    }
}

fn node_groups(nodes: &[SchedulerNode], scale: Domain) -> NodeGroups {
    let place = |node: &SchedulerNode| match scale {
        Domain::Node => None,
        Domain::Zone | Domain::Region | Domain::Provider => Some(node.labels[scale as usize]),
    };
    let group = |node: &SchedulerNode| NodeGroup {
        avoided: node.avoided,
        provider: node.provider,
        place: place(node),
    };
    let distinct: BTreeSet<NodeGroup> = nodes.iter().map(group).collect();
    let groups: Vec<NodeGroup> = distinct.into_iter().collect();
    let at = |node| {
        groups
            .binary_search(&group(node))
            .expect("made of all nodes")
    };
    NodeGroups {
        of: nodes.iter().map(at).collect(),
        groups,
    }
}
