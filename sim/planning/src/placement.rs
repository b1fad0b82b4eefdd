//! Places pods and volume replicas according to the scheduler's rules: initially, and after a loss.
//!
//! `quorate_placement` chooses the nodes, and `quorate_impact` decides what a loss does to pods. As in Kubernetes,
//! running pods are not moved; `packing` determines whether everything would fit if they were. This module knows no
//! probabilities.

mod aftermath;
mod ceph;
mod free_capacity;
mod input;
mod loss_trial;
mod luck;
mod orders;
mod packing;
mod replica_nodes;
mod taint_order;
mod volumes;

#[cfg(test)]
pub(crate) mod tests;

pub(crate) use aftermath::Aftermath;
use ceph::CephAfterLoss;
pub use ceph::RemainingMonitors;
pub(crate) use free_capacity::FreeCapacity;
pub(crate) use input::SchedulerInput;
pub(crate) use loss_trial::LossTrial;
use loss_trial::lose_nodes;
pub(crate) use luck::{Luck, OtherPlacements};
pub use packing::{PackingResult, SEARCH_STEPS, SearchResult};
pub use taint_order::TaintOrder;
pub use volumes::{PlacedVolume, VolumeRebuild, VolumeReplicas, VolumeState};

use crate::design::{Design, LostParts};
use quorate_chaos::evaluator::evaluator;
use quorate_impact::evaluator::Evaluator;
use quorate_model::topology::MeshFull;
use quorate_placement::{Cluster, NodeId, NodeState, Pod, TemplateId};
use schemars::JsonSchema;
use serde::Serialize;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The seed that breaks ties between nodes. No result should depend on this seed, because the `luck` module also
/// evaluates other placements.
const SEED: u64 = 1;

/// Where all pods and volume replicas of a design are.
#[derive(Debug, Clone, Serialize)]
pub struct PodPlacement {
    /// The node of each pod, by workload and ordinal. `None` if the pod is pending, or stays on a lost node. A pod's
    /// volume has the same ordinal.
    pub pods: Vec<Vec<Option<usize>>>,
    /// Volumes of pods with data, in order of their pods.
    pub volumes: Vec<PlacedVolume>,
    /// The lost nodes.
    pub lost: LostParts,
    #[serde(skip)]
    pub(crate) input: Arc<SchedulerInput>,
    /// Pending pods, in order of creation.
    #[serde(skip)]
    queue: Vec<Pod>,
    #[serde(skip)]
    cluster: Cluster,
    /// Decides what a loss does to pods. It is empty in a placement without volumes, which is used only to test whether
    /// pods fit.
    #[serde(skip)]
    evaluator: Arc<Evaluator>,
    /// The state of Ceph, if it is the storage engine.
    #[serde(skip)]
    ceph: Option<CephAfterLoss>,
}

/// The number of a workload's pods in each state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, JsonSchema)]
#[schemars(rename = "Tally")]
pub struct PodCounts {
    /// Pods that the workload should have.
    #[serde(rename = "asked")]
    pub desired: u32,
    /// Pods on a node, with their data.
    pub running: u32,
    /// Pods on a node whose volume cannot be written.
    pub without_data: u32,
    /// Pods without a node: there is no room for them, or they stay on a lost one.
    pub pending: u32,
}

/// The design with autoscaled pools at their maximum size. Node indices of the original design are not valid in the
/// result.
///
/// # Errors
/// If the mesh has fewer addresses than there are nodes.
pub fn at_maximum(design: &Design) -> Result<Design, MeshFull> {
    let pools = design.manifest.spec.node_pools.iter();
    let largest = pools.filter_map(|pool| Some((pool.name.clone(), pool.autoscale?.max)));
    Design::with_pool_sizes(&design.manifest, largest.collect())
}

impl PodPlacement {
    /// Places all pods on the remaining nodes of an empty cluster. Pods in `kept_volumes` stay with their volume.
    ///
    /// # Panics
    /// If the design does not match its manifest.
    #[must_use]
    pub fn scheduled(design: &Design, lost: &LostParts) -> Self {
        let mut placement = Self::empty(SchedulerInput::of(design), lost);
        let pinned = &design.kept_volumes.pods;
        (placement.queue).retain(|pod| !pinned.contains_key(&(pod.template.0, pod.id)));
        for ((workload, id), node) in pinned.iter().filter(|(_, node)| lost.spares(**node)) {
            let (template, id) = (TemplateId(*workload), *id);
            placement.cluster.bind(Pod { template, id }, NodeId(*node));
            placement.pods[*workload][id] = Some(*node);
        }
        placement.deploy();
        placement.provision();
        placement.evaluator = Arc::new(evaluator(
            &design.manifest,
            &placement.cluster,
            design.nodes().len(),
            |template| Some(template.0),
            |workload| placement.running_pods(workload).collect(),
        ));
        placement
    }

    /// Places all pods on the remaining nodes of an empty cluster, and ignores volumes.
    pub(crate) fn scheduled_without_volumes(input: Arc<SchedulerInput>, lost: &LostParts) -> Self {
        let mut placement = Self::empty(input, lost);
        placement.deploy();
        placement
    }

    /// A placement in which all pods are pending.
    pub(crate) fn empty(input: Arc<SchedulerInput>, lost: &LostParts) -> Self {
        let mut cluster = input.empty.clone();
        lose_nodes(&mut cluster, lost.nodes.iter().copied());
        let queue = input.requests.iter().enumerate().flat_map(|(at, request)| {
            let template = TemplateId(at);
            (0..request.replicas as usize).map(move |id| Pod { template, id })
        });
        let requests = input.requests.iter();
        Self {
            queue: queue.collect(),
            pods: requests
                .map(|request| vec![None; request.replicas as usize])
                .collect(),
            volumes: Vec::new(),
            lost: lost.clone(),
            input,
            cluster,
            evaluator: Arc::default(),
            ceph: None,
        }
    }

    /// The placement if the pods of lost nodes are scheduled again, whether or not Kubernetes would replace them.
    pub(crate) fn rescheduled(&self, lost: &LostParts) -> Self {
        let mut next = self.clone();
        next.lost.nodes.extend(&lost.nodes);
        let pods = lose_nodes(&mut next.cluster, lost.nodes.iter().copied());
        for pod in &pods {
            next.pods[pod.template.0][pod.id] = None;
        }
        next.schedule(pods, SEED);
        next
    }

    /// Schedules the pods for the first time. Autoscaled pools are only just large enough, so the scheduler's own
    /// choices may leave pods pending. In that case, this also tries what the autoscaler does: it fills the original
    /// nodes, and then packs the largest pods first onto the added nodes.
    fn deploy(&mut self) {
        let input = Arc::clone(&self.input);
        let initial = (!input.added_nodes.is_empty()).then(|| self.clone());
        self.schedule(Vec::new(), SEED);
        let Some(mut packed) = initial.filter(|_| self.pending() > 0) else {
            return;
        };
        let added_nodes = input.added_nodes.iter().copied().map(NodeId);
        for node in added_nodes.clone() {
            packed.cluster.set_state(node, NodeState::Deleted);
        }
        let daemon_set_pods: Vec<Pod> = packed
            .queue
            .extract_if(.., |pod| !input.needs_node(*pod))
            .collect();
        packed.schedule(Vec::new(), SEED);
        packed.queue.extend(daemon_set_pods);
        packed
            .queue
            .sort_by_key(|pod| Reverse(input.requests[pod.template.0].pod));
        for node in added_nodes.clone() {
            packed.cluster.set_state(node, self.cluster.state(node));
        }
        packed.first_fit(added_nodes);
        if packed.pending() < self.pending() {
            *self = packed;
        }
    }

    /// Binds each pending pod to the first of `nodes` on which it fits.
    fn first_fit(&mut self, nodes: impl Iterator<Item = NodeId> + Clone) {
        self.queue.retain(|pod| {
            let cluster = &self.cluster;
            let mut with_capacity = nodes
                .clone()
                .filter(|it| cluster.capacity_for(pod.template, *it) > 0);
            let Some(node) = with_capacity.find(|it| cluster.fits(pod.template, *it).is_ok())
            else {
                return true;
            };
            self.cluster.bind(*pod, node);
            self.pods[pod.template.0][pod.id] = Some(node.0);
            false
        });
        self.schedule(Vec::new(), SEED);
    }

    /// Schedules the pending pods, and then `pods`.
    fn schedule(&mut self, pods: Vec<Pod>, seed: u64) {
        let waiting = std::mem::take(&mut self.queue);
        let scheduled = self.cluster.schedule(waiting.into_iter().chain(pods), seed);
        for (pod, _) in &scheduled.preempted {
            self.pods[pod.template.0][pod.id] = None;
        }
        for (pod, node) in scheduled.bound {
            self.pods[pod.template.0][pod.id] = Some(node.0);
        }
        self.queue = scheduled.pending;
        self.queue.retain(|pod| self.input.needs_node(*pod));
    }

    pub(crate) fn free_capacity(&self) -> FreeCapacity<'_> {
        FreeCapacity {
            input: &self.input,
            cluster: &self.cluster,
        }
    }

    /// Counts the pods of a workload.
    #[must_use]
    pub fn pod_counts(&self, workload: usize) -> PodCounts {
        let mut counts = PodCounts::default();
        for ordinal in 0..self.pods[workload].len() {
            counts.desired += 1;
            let placed = self.pods[workload][ordinal].is_some();
            match (placed, self.is_running(workload, ordinal)) {
                (false, _) => counts.pending += 1,
                (true, true) => counts.running += 1,
                (true, false) => counts.without_data += 1,
            }
        }
        counts
    }

    /// Whether a pod is on a node and can write its data.
    #[must_use]
    pub fn is_running(&self, workload: usize, ordinal: usize) -> bool {
        let volume = || self.volume(workload, ordinal);
        self.pods[workload][ordinal].is_some() && volume().is_none_or(|v| self.state(v).writable)
    }

    /// The pods of a workload that are on a node and can write their data.
    pub(crate) fn running_pods(&self, workload: usize) -> impl Iterator<Item = Pod> {
        let template = TemplateId(workload);
        let pods = (0..self.pods[workload].len()).map(move |id| Pod { template, id });
        pods.filter(move |pod| self.is_running(workload, pod.id))
    }

    /// The number of pods on the lost nodes, by workload.
    pub(crate) fn pods_on(&self, lost: &LostParts) -> Vec<usize> {
        let mut pods = vec![0; self.pods.len()];
        for bound in lost
            .nodes
            .iter()
            .flat_map(|it| self.cluster.pods_on(NodeId(*it)))
        {
            pods[bound.pod.template.0] += 1;
        }
        pods
    }

    /// The number of pending pods.
    #[must_use]
    pub fn pending(&self) -> usize {
        self.queue.len()
    }

    /// The number of a workload's pods on each node.
    #[must_use]
    pub fn nodes_of(&self, workload: usize) -> BTreeMap<usize, u32> {
        let mut nodes = BTreeMap::new();
        for node in self.pods[workload].iter().flatten() {
            *nodes.entry(*node).or_default() += 1;
        }
        nodes
    }
}
