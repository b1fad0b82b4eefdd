//! Predicts the effect of losing machines with the static [`Evaluator`], from the pod placement in a started world.
//!
//! The forecast only chooses which losses are worth simulating, and decides no verdict. Machines are named
//! `pool/number`.

use super::evaluate::bound;
use crate::evaluator::evaluator;
use crate::scenario::{Scenario, ScenarioMeasure};
use quorate_impact::evaluator::{Evaluator, Loss, PodOutcome};
use quorate_manifest::manifest::{Manifest, Workload};
use quorate_placement::{Cluster, NodeId, Pod};
use quorate_world::kube::PodProgress;
use quorate_world::world::SimWorld;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of pods in a hypothetical move. It is unlikely that more pods of one workload land in one failure
/// domain by chance.
const MAX_MOVES: usize = 4;

/// The pod placement of a started world, and the evaluator that predicts how its cluster reacts.
pub(super) struct LossForecast<'a> {
    workloads: &'a [Workload],
    cluster: Cluster,
    evaluator: Evaluator,
    /// The node of each machine, by machine name.
    nodes: BTreeMap<String, NodeId>,
    /// For each workload, its ready pods with their nodes.
    ready_pods: Vec<BTreeMap<Pod, NodeId>>,
    /// For each workload, the number of pods that it needs.
    needed_pods: Vec<usize>,
}

/// The impact of a loss on one workload. Worse impacts compare greater.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct WorkloadImpact {
    /// When the workload has the pods that it needs again, or `None` if it never loses them.
    pub(super) outage: Option<PodOutcome>,
    /// The number of its pods that stop.
    pub(super) pods: usize,
}

impl WorkloadImpact {
    /// Whether the outage may last longer than the scenario allows.
    pub(super) fn misses(&self, scenario: &Scenario) -> bool {
        let expected = scenario.expect.iter();
        let limits = expected.filter(|it| it.measure == ScenarioMeasure::WorkloadDown);
        let mut limits = limits.filter_map(|it| bound(it.measure, it.at_most.as_ref()?));
        let outage = self.outage.as_ref().map(PodOutcome::time);
        outage.is_some_and(|time| limits.any(|limit| time.is_none_or(|it| it.as_ms() > limit)))
    }
}

/// Converts `cluster/pool/number` to `pool/number`.
pub(super) fn machine_name(id: &str) -> &str {
    id.split_once('/').map_or(id, |(_, name)| name)
}

impl<'a> LossForecast<'a> {
    pub(super) fn of(world: &SimWorld, manifest: &'a Manifest) -> Self {
        let (kube, workloads) = (world.kube(), manifest.spec.workloads.as_slice());
        let cluster = kube.scheduler();
        let (mut nodes, mut bound) = (BTreeMap::new(), BTreeMap::new());
        for node in cluster.nodes() {
            nodes.insert(machine_name(&cluster.node(node).name).to_owned(), node);
            let ready_pods = cluster.pods_on(node).iter();
            bound.extend(ready_pods.map(|it| (it.pod.id, (it.pod, node))));
        }
        let (mut owners, mut ready_pods) =
            (BTreeMap::new(), vec![BTreeMap::new(); workloads.len()]);
        for (at, workload) in workloads.iter().enumerate() {
            let id = kube.workload(&workload.name);
            for status in id.into_iter().flat_map(|id| kube.pod_statuses(id)) {
                if let Some(&(pod, node)) = bound.get(&(status.pod.0 as usize)) {
                    owners.insert(pod.template, at);
                    ready_pods[at]
                        .extend((status.progress == PodProgress::Ready).then_some((pod, node)));
                }
            }
        }
        let node_count = cluster.nodes().last().map_or(0, |it| it.0 + 1);
        let workload_of = |template| owners.get(&template).copied();
        let running_pods = |at: usize| ready_pods[at].keys().copied().collect();
        let needed = workloads.iter().map(|it| it.needed_pods(workloads));
        Self {
            workloads,
            evaluator: evaluator(manifest, &cluster, node_count, workload_of, running_pods),
            cluster,
            nodes,
            ready_pods,
            needed_pods: needed.map(|it| it as usize).collect(),
        }
    }

    /// The impact on each workload that loses pods with a machine, by workload index.
    pub(super) fn impacts(&mut self, machine: &str) -> BTreeMap<usize, WorkloadImpact> {
        let lost = Vec::from_iter(self.nodes.get(machine).map(|it| it.0));
        self.impacts_after(&lost, &[])
    }

    /// The workloads that would miss the scenario's bound without these machines, if the scheduler had chosen other
    /// nodes that are equally good by its rules. The scheduler may choose those nodes with another seed.
    pub(super) fn at_risk(
        &mut self,
        machines: &BTreeSet<String>,
        scenario: &Scenario,
    ) -> BTreeSet<String> {
        let lost = machines.iter().filter_map(|it| self.nodes.get(it));
        let lost: Vec<usize> = lost.map(|it| it.0).collect();
        let mut names = BTreeSet::new();
        for (at, workload) in self.workloads.iter().enumerate() {
            let impact = self.unlucky_moves(at, &lost);
            let impact = impact.and_then(|moves| self.impacts_after(&lost, &moves).remove(&at));
            if impact.is_some_and(|it| it.misses(scenario)) {
                names.insert(workload.name.clone());
            }
        }
        names
    }

    /// Pod moves onto the `lost` nodes that leave a workload too few pods. `None` if no such moves exist, or if the
    /// workload has too few pods even without moves.
    fn unlucky_moves(&mut self, workload: usize, lost: &[usize]) -> Option<Vec<PodMove>> {
        let pods = self.ready_pods[workload].iter();
        let surviving: Vec<_> = pods.filter(|(_, node)| !lost.contains(&node.0)).collect();
        let spare_pods = surviving.len().checked_sub(self.needed_pods[workload])?;
        if self.needed_pods[workload] == 0 || spare_pods >= MAX_MOVES {
            return None;
        }
        self.cluster.trial(|cluster| {
            let moves = surviving.into_iter().filter_map(|(&pod, &from)| {
                let mut nodes = cluster.equally_good_nodes(pod, from).into_iter();
                let to = nodes.find(|it| lost.contains(&it.0))?;
                let moved = PodMove { pod, from, to };
                moved.apply(cluster);
                Some(moved)
            });
            let moves: Vec<PodMove> = moves.take(spare_pods + 1).collect();
            (moves.len() > spare_pods).then_some(moves)
        })
    }

    fn impacts_after(
        &mut self,
        lost: &[usize],
        moves: &[PodMove],
    ) -> BTreeMap<usize, WorkloadImpact> {
        let loss = Loss {
            nodes: lost,
            is_ordered: true,
            not_ready_after: self.evaluator.timers.detection_time(),
            ..Loss::default()
        };
        let outcome = self.cluster.trial(|cluster| {
            for moved in moves {
                moved.apply(cluster);
            }
            self.evaluator.evaluate(cluster, &loss)
        });
        let mut impacts = BTreeMap::new();
        for (at, (pods, needed)) in self.ready_pods.iter().zip(&self.needed_pods).enumerate() {
            let stopped = outcome
                .pod_outcomes
                .keys()
                .filter(|it| pods.contains_key(it));
            if let count @ 1.. = stopped.count() {
                let outcomes = pods.keys().map(|pod| outcome.pod_outcomes.get(pod));
                let impact = WorkloadImpact {
                    outage: PodOutcome::of_group(outcomes, *needed).filter(|_| *needed > 0),
                    pods: count,
                };
                impacts.insert(at, impact);
            }
        }
        impacts
    }
}

/// A hypothetical move of a pod to another node.
struct PodMove {
    pod: Pod,
    from: NodeId,
    to: NodeId,
}

impl PodMove {
    fn apply(&self, cluster: &mut Cluster) {
        cluster.unbind(self.pod, self.from);
        cluster.bind(self.pod, self.to);
    }
}
