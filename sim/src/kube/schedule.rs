//! The scheduler: filters nodes, scores the rest, binds pending pods in order of creation.
//!
//! The score is a list of criteria instead of Kubernetes' weighted sum: no PreferNoSchedule taint,
//! the least violation of the workload's spread constraint, the preferred provider, few pods of the
//! workload at the provider (only without a preference), few in the place that the constraint
//! counts, few on the node, much free capacity. So a preferred provider is filled first, as far as
//! the constraints allow. Of equal nodes the first by name wins; Kubernetes picks one at random.
//! Running pods are never moved: after an outage they stay on their new nodes.

use super::node::NodeState;
use super::pod::PodId;
use super::workload::WorkloadId;
use super::{KubeEnv, KubeNote, SimKube};
use quorate_engine::manifest::Resources;
use std::cmp::Reverse;

impl SimKube {
    pub(super) fn schedule_pending<G: KubeEnv>(&mut self, g: &mut G) {
        let pending: Vec<PodId> = self.pending.iter().copied().collect();
        // Nodes only get fuller here: where one pod of a workload fits nowhere, none does.
        let mut fits = vec![true; self.workloads.len()];
        for id in pending {
            let workload = self.pods[&id].workload;
            let fits = &mut fits[usize::from(workload.0)];
            let required = self.required_node(id);
            let is_bound = required.is_some();
            if *fits && let Some(machine) = self.best_node(workload, required) {
                self.bind(id, machine);
                g.note(KubeNote::Bound { workload, machine });
                if self.kubelet_sees_api(g, machine) {
                    self.begin_start(g, id);
                } else {
                    self.node_mut(machine).expect("just bound").has_pending_work = true;
                }
                continue;
            }
            *fits &= is_bound;
            let pod = self.pods.get_mut(&id).expect("it is pending");
            if !std::mem::replace(&mut pod.noted_unschedulable, true) {
                g.note(KubeNote::Unschedulable { workload });
            }
        }
    }

    /// The best node for one more pod of the workload, if any can run it. `required`: the name of the
    /// only one that may.
    pub(super) fn best_node(&self, workload: WorkloadId, required: Option<&str>) -> Option<u16> {
        let at = usize::from(workload.0);
        let spec = &self.workloads[at].spec;
        let mut on_provider = vec![0u32; self.providers.len()];
        for node in self.nodes.iter().flatten() {
            on_provider[usize::from(node.provider)] += node.placed[at];
        }
        let [spreading, providers] = [spec.spread, spec.one_elsewhere]
            .map(|rule| rule.map(|rule| self.spreading(workload, rule)));
        let waits = spec.waits_for_spread();
        let score = |machine: u16, node: &NodeState| {
            let fits =
                node.free_cpu >= spec.requests.cpu.0 && node.free_memory >= spec.requests.memory.0;
            if !fits || !node.is_schedulable() || required.is_some_and(|name| name != node.name) {
                return None;
            }
            if providers
                .as_ref()
                .is_some_and(|providers| providers.at(machine, node).1 > 0)
            {
                return None;
            }
            let (in_place, excess) = match &spreading {
                Some(spreading) => spreading.at(machine, node),
                None => (0, 0),
            };
            let provider = usize::from(node.provider);
            let preferred = spec.prefer.as_ref();
            let wanted = preferred.map(|name| self.providers[provider] == *name);
            let score = NodeScore {
                avoided: node.avoided,
                excess,
                elsewhere: wanted == Some(false),
                on_provider: match wanted {
                    Some(_) => 0,
                    None => on_provider[provider],
                },
                in_place,
                on_node: node.placed[at],
                free: Reverse(NodeScore::free_permille(
                    (node.free_cpu, node.free_memory),
                    node.capacity,
                )),
            };
            (!waits || excess == 0).then_some(score)
        };
        let nodes = self.nodes.iter().enumerate();
        let candidates = nodes.filter_map(|(machine, node)| {
            let (machine, node) = (machine as u16, node.as_ref()?);
            Some((score(machine, node)?, node.name.as_str(), machine))
        });
        candidates.min().map(|(_, _, machine)| machine)
    }

    /// Makes a new cluster look as if it had run for a long time: nodes are Ready, leaders elected,
    /// all pods that fit are bound and ready, and all nodes know the endpoints.
    pub fn settle<G: KubeEnv>(&mut self, g: &mut G) {
        let now = g.now();
        for machine in self.node_numbers() {
            self.settle_node(g, machine);
        }
        self.settle_leaders(g);
        self.reconcile(g);
        let pending: Vec<PodId> = self.pending.iter().copied().collect();
        for id in pending {
            let workload = self.pods[&id].workload;
            let Some(machine) = self.best_node(workload, None) else {
                continue;
            };
            self.bind(id, machine);
            assert!(
                self.attach_volume(id).is_some(),
                "new volumes are attached nowhere"
            );
            self.settle_pod(id, now);
        }
        self.publish();
        for node in self.nodes.iter_mut().flatten() {
            node.view = std::sync::Arc::clone(&self.endpoints);
            node.proxy_runs = true;
        }
        self.work.endpoints = false;
        self.queue_follow_ups(g);
    }
}

impl NodeState {
    /// Whether it accepts pods now, if it has room.
    pub(super) fn is_schedulable(&self) -> bool {
        self.ready && !self.removed && !self.cordoned && self.takes_pods && self.untainted()
    }
}

/// The score of a node for one more pod: the least is the best, and the first difference decides.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodeScore {
    /// It has a PreferNoSchedule taint.
    pub avoided: bool,
    /// By how much the workload's spread constraint would be violated.
    pub excess: u32,
    /// It is not at the preferred provider.
    pub elsewhere: bool,
    /// Pods of the workload at the provider; only without a preference.
    pub on_provider: u32,
    /// Pods of the workload in the place that its spread constraint counts.
    pub in_place: u32,
    /// Pods of the workload on the node.
    pub on_node: u32,
    /// The free capacity of the node.
    pub free: Reverse<u64>,
}

impl NodeScore {
    /// The free share of the scarcer resource in thousandths. CPU is in thousandths of a core,
    /// memory in bytes.
    #[must_use]
    pub fn free_permille(free: (u64, u64), capacity: Resources) -> u64 {
        let share = |free: u64, all: u64| match all {
            0 => 0,
            _ => match free.checked_mul(1_000) {
                Some(free) => free / all,
                None => (u128::from(free) * 1_000 / u128::from(all)) as u64,
            },
        };
        let cpu = share(free.0, capacity.cpu.0);
        cpu.min(share(free.1, capacity.memory.0))
    }
}
