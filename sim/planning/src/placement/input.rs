//! The scheduler's view of a design: nodes with their capacity and labels, and the requests of workloads.

use crate::design::Design;
use quorate_chaos::evaluator::pods_stay;
use quorate_manifest::manifest::{
    DiskCapacity, Domain, Role, Spread, Storage, WhenUnsatisfiable, Workload,
};
use quorate_model::scheduling::{pod_template, spreads, topology_node};
use quorate_placement::{self as placement, Cluster, NodeState, ResourceList, TemplateId};
use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::sync::Arc;

/// Above this many nodes, the scheduler scores only `SCORED_IF_LARGE` nodes for each pod, because a report places each
/// pod hundreds of times.
const LARGE_CLUSTER: usize = 100;
const SCORED_IF_LARGE: NonZeroUsize = NonZeroUsize::new(16).unwrap();

/// The scheduler is told to expect many pods if a workload may run on this many nodes. Counting its pods would
/// otherwise take longer than the rest of placing a pod.
const MANY_PODS: usize = 32;

#[derive(Debug)]
pub(crate) struct SchedulerInput {
    pub(crate) nodes: Vec<SchedulerNode>,
    pub(crate) requests: Vec<WorkloadRequest>,
    pub(crate) storage: Option<Storage>,
    /// See [`Design::added_nodes`].
    pub(crate) added_nodes: Vec<usize>,
    /// A cluster with the nodes but no pods, and a template for each workload. Both use the design's indices.
    pub(crate) empty: Cluster,
}

#[derive(Debug)]
pub(crate) struct SchedulerNode {
    /// The node's allocatable CPU in thousandths of a core, and memory in bytes.
    pub(crate) allocatable: (u64, u64),
    /// Whether the node accepts pods that tolerate no taint, such as the storage engine's pods.
    pub(crate) accepts_pods: bool,
    /// Whether the node accepts pods without tolerations, or the pods of some workload.
    pub(crate) is_usable: bool,
    /// Whether the node can store volume replicas.
    pub(crate) stores_volumes: bool,
    /// The capacity for volumes in bytes, or `u64::MAX` if it is unknown.
    pub(crate) volume_capacity: u64,
    /// The capacity for local volumes, if replicated storage uses other disks.
    pub(crate) local_capacity: Option<u64>,
    /// For each [`Domain`], the index of the node's failure domain, derived from its Kubernetes labels.
    pub(crate) labels: [usize; 4],
}

/// The requests of a workload.
#[derive(Debug, Clone)]
pub(crate) struct WorkloadRequest {
    pub(crate) replicas: u32,
    /// The CPU of a pod in thousandths of a core, and its memory in bytes.
    pub(crate) pod: (u64, u64),
    /// A `DoNotSchedule` topology spread. If there are two, this is the one that the workload declares itself.
    pub(crate) strict_spread: Option<Spread>,
    /// The size of each pod's volume, in bytes.
    pub(crate) volume_bytes: Option<u64>,
    /// Whether the volumes are on the nodes of their pods, and have no other replicas.
    pub(crate) is_local: bool,
    pods_stay_on_lost_node: bool,
    is_daemon_set: bool,
}

/// Assigns indices to names in order of first use.
#[derive(Debug, Default)]
struct NameIndices(BTreeMap<String, usize>);

impl NameIndices {
    fn index_of(&mut self, name: &str) -> usize {
        let next = self.0.len();
        *self.0.entry(name.to_owned()).or_insert(next)
    }
}

impl SchedulerInput {
    /// Creates the input for a design with its manifest's workloads.
    pub(crate) fn of(design: &Design) -> Arc<Self> {
        Self::with_workloads(design, &design.manifest.spec.workloads, true)
    }

    /// Creates the input with the given pod count for each workload, to test whether the pods fit. In a large cluster,
    /// this ignores topology spreads that are only preferred.
    pub(crate) fn with_pod_counts(design: &Design, counts: &[u64]) -> Arc<Self> {
        let workloads = design.manifest.spec.workloads.iter().zip(counts);
        let workloads = workloads.map(|(workload, count)| Workload {
            replicas: u32::try_from(*count).unwrap_or(u32::MAX),
            ..workload.clone()
        });
        let workloads: Vec<Workload> = workloads.collect();
        Self::with_workloads(design, &workloads, design.nodes().len() <= LARGE_CLUSTER)
    }

    fn with_workloads(design: &Design, workloads: &[Workload], has_preferences: bool) -> Arc<Self> {
        let manifest = &*design.manifest;
        let mut empty = Cluster::default();
        if design.nodes().len() > LARGE_CLUSTER {
            empty.score_at_most(SCORED_IF_LARGE);
        }
        let pod_requests = workloads.iter().map(|workload| {
            let mut template = pod_template(manifest, workload);
            if !has_preferences {
                let strict = placement::WhenUnsatisfiable::DoNotSchedule;
                template.spread.retain(|it| it.when_unsatisfiable == strict);
                template.owner_selector = None;
            }
            empty.add_template(template);
            let mut spreads = spreads(manifest, workload).into_iter();
            WorkloadRequest {
                replicas: workload.replicas,
                pod: (workload.requests.cpu.0, workload.requests.memory.0),
                strict_spread: spreads
                    .find(|it| it.when_unsatisfiable == WhenUnsatisfiable::DoNotSchedule),
                volume_bytes: workload.data.map(|data| data.size.0),
                is_local: manifest.spec.has_local_volumes(workload),
                is_daemon_set: workload.is_daemon_set(),
                pods_stay_on_lost_node: pods_stay(&manifest.spec, workload),
            }
        });
        let requests = pod_requests.collect();
        let nodes = add_nodes(design, &mut empty);
        for (at, workload) in workloads.iter().enumerate() {
            if nodes.len().min(workload.replicas as usize) >= MANY_PODS {
                empty.expect_many_pods(TemplateId(at));
            }
        }
        Arc::new(Self {
            nodes,
            requests,
            storage: manifest.spec.storage.clone(),
            added_nodes: design.added_nodes.clone(),
            empty,
        })
    }

    /// Whether a pod without a node counts as pending. A DaemonSet has only as many pods as it has nodes.
    pub(crate) fn needs_node(&self, pod: placement::Pod) -> bool {
        !self.requests[pod.template.0].is_daemon_set
    }

    /// The replicated storage for a workload's volumes, unless they are local.
    pub(crate) fn storage_of(&self, workload: usize) -> Option<&Storage> {
        let storage = self.storage.as_ref();
        storage.filter(|_| !self.requests[workload].is_local)
    }

    /// Whether the pods of a workload stay on a lost node.
    pub(crate) fn pods_stay(&self, workload: usize) -> bool {
        self.requests[workload].pods_stay_on_lost_node
    }
}

/// Adds the machines of a design to a cluster that already has its templates. Load balancers are not Kubernetes nodes,
/// and are added only to preserve the indices.
fn add_nodes(design: &Design, cluster: &mut Cluster) -> Vec<SchedulerNode> {
    let spec = &design.manifest.spec;
    let (mut providers, mut labels) = (NameIndices::default(), NameIndices::default());
    let bytes = |capacity: DiskCapacity| capacity.bytes().unwrap_or(u64::MAX);
    let disks = |pool| {
        let (capacity, local) = (
            spec.volume_capacity(pool),
            spec.separate_local_capacity(pool),
        );
        (spec.stores_volumes(pool), bytes(capacity), local.map(bytes))
    };
    let disks: Vec<_> = spec.node_pools.iter().map(disks).collect();
    let nodes = design.nodes().iter().map(|node| {
        let id = cluster.add_node(topology_node(&design.manifest, node));
        if !node.has_role(Role::ControlPlane) && !node.has_role(Role::Worker) {
            cluster.set_state(id, NodeState::Deleted);
        }
        let allocatable = |resource| cluster.free(id, resource);
        let accepts_pods = spec.node_pools[node.pool].takes_pods();
        let mut templates = (0..spec.workloads.len()).map(TemplateId);
        let (zone, region) = (labels.index_of(&node.zone), labels.index_of(&node.region));
        let mut domains = [0; 4];
        domains[Domain::Node as usize] = id.0;
        domains[Domain::Zone as usize] = zone;
        domains[Domain::Region as usize] = region;
        domains[Domain::Provider as usize] = providers.index_of(&node.provider);
        SchedulerNode {
            allocatable: (
                allocatable(ResourceList::CPU),
                allocatable(ResourceList::MEMORY),
            ),
            accepts_pods,
            is_usable: accepts_pods || templates.any(|it| cluster.is_eligible(it, id)),
            stores_volumes: disks[node.pool].0,
            volume_capacity: disks[node.pool].1,
            local_capacity: disks[node.pool].2,
            labels: domains,
        }
    });
    nodes.collect()
}
