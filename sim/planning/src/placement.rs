//! Places pods and copies of volumes, after the scheduler's rules: at the begin, and after a loss.
//!
//! `quorate_placement` chooses the nodes. As in Kubernetes,
//! running pods are not moved; `packing` answers whether everything would fit if they were. Knows
//! no probabilities.

mod ceph;
mod copy_nodes;
mod input;
mod loss_trial;
mod luck;
mod orders;
mod packing;
mod room;
mod volumes;

#[cfg(test)]
pub(crate) mod tests;

use ceph::CephState;
pub use ceph::RemainingMonitors;
pub(crate) use input::SchedulerInput;
pub(crate) use loss_trial::LossTrial;
use loss_trial::lose_nodes;
pub(crate) use luck::{Luck, OtherPlaces};
pub use packing::{PackingResult, SEARCH_STEPS, SearchResult, can_pack};
pub(crate) use room::FreeRoom;
pub use volumes::{PlacedVolume, VolumeCopies, VolumeRebuild, VolumeState};

use crate::design::{Design, LostParts};
use quorate_engine::manifest::Role;
use quorate_engine::placement::{Cluster, NodeId, Pod, TemplateId};
use quorate_engine::topology::MeshFull;
use quorate_sim::kube::KubeSettings;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Breaks ties between nodes. No result is to depend on it: see `luck`.
const SEED: u64 = 1;

/// The nodes of all pods and volumes.
#[derive(Debug, Clone, Serialize)]
pub struct PodPlacement {
    /// The node of each pod, by workload and by number; none: it is pending, or stays on a
    /// lost node. A pod's volume has the same number.
    pub pods: Vec<Vec<Option<usize>>>,
    /// Volumes of pods with data, in order of their pods.
    pub volumes: Vec<PlacedVolume>,
    /// Lost nodes whose pods Kubernetes evicts only after somebody acts: see [`held_back`]. Here
    /// these pods are placed as if somebody had.
    pub held_back: BTreeSet<usize>,
    /// The lost nodes and DNS services.
    pub lost: LostParts,
    #[serde(skip)]
    pub(crate) input: Arc<SchedulerInput>,
    /// Pending pods, in order of creation.
    #[serde(skip)]
    queue: Vec<Pod>,
    #[serde(skip)]
    cluster: Cluster,
    /// Volumes were made for it. Otherwise it only asks for room, and all its pods move.
    #[serde(skip)]
    is_provisioned: bool,
    /// What is left of Ceph, if that is the storage.
    #[serde(skip)]
    ceph: Option<CephState>,
}

/// The number of a workload's pods in each state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, JsonSchema)]
#[schemars(rename = "Tally")]
pub struct PodCounts {
    /// Pods that the workload should have.
    pub asked: u32,
    /// Pods on a node, with their data.
    pub running: u32,
    /// Pods on a node whose volume cannot be written.
    pub without_data: u32,
    /// Pods without a node: there is no room for them, or they stay on a lost one.
    pub pending: u32,
}

/// The design with growing pools at their largest size. Its nodes have other indices.
///
/// # Errors
/// If the mesh has fewer addresses than there are nodes.
pub fn at_maximum(design: &Design) -> Result<Design, MeshFull> {
    let pools = design.manifest.spec.node_pools.iter();
    let largest = pools.filter_map(|pool| Some((pool.name.clone(), pool.autoscale?.max)));
    Design::with_pool_sizes(&design.manifest, largest.collect())
}

/// Lost nodes whose pods Kubernetes evicts only after somebody acts. A small zone that lost most of
/// its nodes, but not all, evicts nothing; nor does a cluster without any remaining node. Zones are
/// identified by their labels, whatever their provider.
#[must_use]
pub fn held_back(design: &Design, lost: &LostParts) -> BTreeSet<usize> {
    let settings = KubeSettings::of(&design.manifest);
    let mut zones = BTreeMap::<(&str, &str), (Vec<usize>, usize)>::new();
    for (at, node) in design.nodes().iter().enumerate() {
        if node.has_role(Role::ControlPlane) || node.has_role(Role::Worker) {
            let zone = zones.entry((&node.region, &node.zone)).or_default();
            if lost.leaves(at) {
                zone.1 += 1;
            } else {
                zone.0.push(at);
            }
        }
    }
    let nothing_left = zones.values().all(|(_, left)| *left == 0);
    let slow = |(gone, left): &&(Vec<usize>, usize)| {
        let all = gone.len() + left;
        let partly = *left > 0
            && gone.len() >= settings.unhealthy_min
            && gone.len() * 100 >= settings.unhealthy_percent * all;
        nothing_left || (partly && all <= settings.large_zone)
    };
    let held = zones.values().filter(slow);
    held.flat_map(|(gone, _)| gone).copied().collect()
}

impl PodPlacement {
    /// Places all pods on the remaining nodes, from nothing but the volumes that the design keeps.
    ///
    /// # Panics
    /// If the design has another shape than its manifest.
    #[must_use]
    pub fn scheduled(design: &Design, lost: &LostParts) -> Self {
        let mut placement = Self::empty(SchedulerInput::of(design), lost);
        let kept = &design.kept.pods;
        (placement.queue).retain(|pod| !kept.contains_key(&(pod.template.0, pod.id)));
        for ((workload, id), node) in kept.iter().filter(|(_, node)| lost.leaves(**node)) {
            let (template, id) = (TemplateId(*workload), *id);
            placement.cluster.bind(Pod { template, id }, NodeId(*node));
            placement.pods[*workload][id] = Some(*node);
        }
        placement.schedule(Vec::new());
        placement.provision();
        placement
    }

    /// Places all pods on the remaining nodes, from nothing, without volumes.
    pub(crate) fn scheduled_without_volumes(site: Arc<SchedulerInput>, lost: &LostParts) -> Self {
        let mut made = Self::empty(site, lost);
        made.schedule(Vec::new());
        made
    }

    /// All pods pending.
    pub(crate) fn empty(site: Arc<SchedulerInput>, lost: &LostParts) -> Self {
        let mut cluster = site.empty.clone();
        lose_nodes(&mut cluster, lost.nodes.iter().copied());
        let queue = site.requests.iter().enumerate().flat_map(|(at, ask)| {
            let template = TemplateId(at);
            (0..ask.replicas as usize).map(move |id| Pod { template, id })
        });
        let asks = site.requests.iter();
        Self {
            queue: queue.collect(),
            pods: asks.map(|ask| vec![None; ask.replicas as usize]).collect(),
            volumes: Vec::new(),
            held_back: BTreeSet::new(),
            lost: lost.clone(),
            input: site,
            cluster,
            is_provisioned: false,
            ceph: None,
        }
    }

    /// The placement after a loss: first pending pods are placed, then those of the lost nodes, one
    /// node after the other. Running pods are not moved. This needs a writable API; the caller
    /// knows whether there is one.
    ///
    /// # Panics
    /// If the placement belongs to another design.
    #[must_use]
    pub fn after_loss(&self, design: &Design, lost: &LostParts) -> Self {
        assert_eq!(design.nodes().len(), self.input.nodes.len(), "one design");
        self.rescheduled(lost).with_volumes(self, design)
    }

    /// The scheduler's part of [`Self::after_loss`].
    pub(crate) fn rescheduled(&self, lost: &LostParts) -> Self {
        let order: Vec<usize> = lost.nodes.iter().copied().collect();
        self.rescheduled_in_order(lost, &order)
    }

    /// Adds what happens after scheduling: new volumes, and nodes whose pods are held back.
    fn with_volumes(mut self, before: &Self, design: &Design) -> Self {
        self.provision();
        self.held_back = held_back(design, &self.lost);
        let used: BTreeSet<usize> = before.pods.iter().flatten().flatten().copied().collect();
        self.held_back.retain(|node| used.contains(node));
        self
    }

    /// The same, for lost nodes that are noticed in this order.
    fn rescheduled_in_order(&self, lost: &LostParts, order: &[usize]) -> Self {
        let mut next = self.clone();
        next.lost.nodes.extend(&lost.nodes);
        next.lost.dns.extend(lost.dns.iter().cloned());
        let rest = lost.nodes.iter().filter(|node| !order.contains(node));
        let mut pods = lose_nodes(&mut next.cluster, order.iter().chain(rest).copied());
        for pod in &pods {
            next.pods[pod.template.0][pod.id] = None;
        }
        pods.retain(|pod| !self.pods_stay(pod.template.0));
        next.schedule(pods);
        next
    }

    /// Whether the pods of a workload stay on a lost node.
    pub(crate) fn pods_stay(&self, workload: usize) -> bool {
        self.is_provisioned && self.input.pods_stay(workload)
    }

    /// Schedules the pending pods, and then these. A preempted pod with a local volume can go nowhere else.
    fn schedule(&mut self, pods: Vec<Pod>) {
        let waiting = std::mem::take(&mut self.queue);
        let scheduled = self.cluster.schedule(waiting.into_iter().chain(pods), SEED);
        for (pod, _) in &scheduled.preempted {
            self.pods[pod.template.0][pod.id] = None;
        }
        for (pod, node) in scheduled.bound {
            let has_volume =
                self.is_provisioned && self.input.requests[pod.template.0].data.is_some();
            let is_local = has_volume && self.input.storage.is_none();
            if is_local && scheduled.preempted.iter().any(|it| it.0 == pod) {
                self.cluster.unbind(pod, node);
            } else {
                self.pods[pod.template.0][pod.id] = Some(node.0);
            }
        }
        self.queue = scheduled.pending;
    }

    pub(crate) fn room(&self) -> FreeRoom<'_> {
        FreeRoom {
            input: &self.input,
            cluster: &self.cluster,
        }
    }

    /// Counts the pods of a workload.
    #[must_use]
    pub fn pod_counts(&self, workload: usize) -> PodCounts {
        let mut counts = PodCounts::default();
        for number in 0..self.pods[workload].len() {
            counts.asked += 1;
            let placed = self.pods[workload][number].is_some();
            match (placed, self.is_running(workload, number)) {
                (false, _) => counts.pending += 1,
                (true, true) => counts.running += 1,
                (true, false) => counts.without_data += 1,
            }
        }
        counts
    }

    /// Whether a pod is on a node and can write its data.
    #[must_use]
    pub fn is_running(&self, workload: usize, number: usize) -> bool {
        let volume = || self.volume(workload, number);
        self.pods[workload][number].is_some() && volume().is_none_or(|v| self.state(v).writable)
    }

    /// The pods of a workload that run on their nodes throughout a loss. `after` is the placement
    /// after it.
    pub(crate) fn pods_left(&self, after: &Self, lost: &LostParts, workload: usize) -> u32 {
        let pods = self.pods[workload].iter().enumerate();
        let stay = pods.filter(|(number, node)| {
            node.is_some_and(|node| lost.leaves(node))
                && after.pods[workload][*number] == **node
                && after.is_running(workload, *number)
        });
        stay.count() as u32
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
