//! What the evaluator predicts for the loss of machines, with the pods where a started world has them.
//!
//! Chooses what is worth simulating, and decides no verdict. Machines are named `pool/number`.

use super::evaluate::bound;
use crate::evaluator::evaluator;
use crate::scenario::{Scenario, ScenarioMeasure};
use quorate_impact::evaluator::{Evaluator, Fate, Loss};
use quorate_manifest::manifest::{Manifest, Workload};
use quorate_placement::{Cluster, NodeId, Pod};
use quorate_world::kube::PodProgress;
use quorate_world::world::SimWorld;
use std::collections::{BTreeMap, BTreeSet};

/// More pods of one workload hardly land in one failure domain by chance.
const MOST_MOVES: usize = 4;

/// The pods of a started world, and how its cluster reacts.
pub(super) struct LossForecast<'a> {
    workloads: &'a [Workload],
    cluster: Cluster,
    evaluator: Evaluator,
    nodes: BTreeMap<String, NodeId>,
    /// By workload: its ready pods with their nodes.
    pods: Vec<BTreeMap<Pod, NodeId>>,
    /// By workload.
    needed: Vec<usize>,
}

/// What a loss does to one workload. The worst is the greatest.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct WorkloadHarm {
    /// When it has the pods that it needs again; none if it keeps them.
    pub(super) outage: Option<Fate>,
    /// The number of its pods that stop.
    pub(super) pods: usize,
}

impl WorkloadHarm {
    /// Whether the outage may last longer than the scenario allows.
    pub(super) fn misses(&self, scenario: &Scenario) -> bool {
        let expected = scenario.expect.iter();
        let limits = expected.filter(|it| it.measure == ScenarioMeasure::WorkloadDown);
        let mut limits = limits.filter_map(|it| bound(it.measure, it.at_most.as_ref()?));
        let outage = self.outage.as_ref().map(Fate::time);
        outage.is_some_and(|time| limits.any(|limit| time.is_none_or(|it| it.as_ms() > limit)))
    }
}

/// `pool/number` of `cluster/pool/number`.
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
            let pods = cluster.pods_on(node).iter();
            bound.extend(pods.map(|it| (it.pod.id, (it.pod, node))));
        }
        let (mut owners, mut pods) = (BTreeMap::new(), vec![BTreeMap::new(); workloads.len()]);
        for (at, workload) in workloads.iter().enumerate() {
            let id = kube.workload(&workload.name);
            for status in id.into_iter().flat_map(|id| kube.pod_statuses(id)) {
                if let Some(&(pod, node)) = bound.get(&(status.pod.0 as usize)) {
                    owners.insert(pod.template, at);
                    pods[at].extend((status.progress == PodProgress::Ready).then_some((pod, node)));
                }
            }
        }
        let count = cluster.nodes().last().map_or(0, |it| it.0 + 1);
        let workload_of = |template| owners.get(&template).copied();
        let running_pods = |at: usize| pods[at].keys().copied().collect();
        let needed = workloads.iter().map(|it| it.needed_pods(workloads));
        Self {
            workloads,
            evaluator: evaluator(manifest, &cluster, count, workload_of, running_pods),
            cluster,
            nodes,
            pods,
            needed: needed.map(|it| it as usize).collect(),
        }
    }

    /// The workloads that lose pods with a machine, by index.
    pub(super) fn harms(&mut self, machine: &str) -> BTreeMap<usize, WorkloadHarm> {
        let lost = Vec::from_iter(self.nodes.get(machine).map(|it| it.0));
        self.harms_after(&lost, &[])
    }

    /// The workloads that would miss the scenario's bound without these machines, if the scheduler had chosen other
    /// nodes that are as good by its rules. Another seed may do that.
    pub(super) fn at_risk(
        &mut self,
        machines: &BTreeSet<String>,
        scenario: &Scenario,
    ) -> BTreeSet<String> {
        let lost = machines.iter().filter_map(|it| self.nodes.get(it));
        let lost: Vec<usize> = lost.map(|it| it.0).collect();
        let mut names = BTreeSet::new();
        for (at, workload) in self.workloads.iter().enumerate() {
            let harm = self.unlucky_moves(at, &lost);
            let harm = harm.and_then(|moves| self.harms_after(&lost, &moves).remove(&at));
            if harm.is_some_and(|it| it.misses(scenario)) {
                names.insert(workload.name.clone());
            }
        }
        names
    }

    /// Moves to lost nodes that leave a workload too few pods; none if there are none, or if it has too few already.
    fn unlucky_moves(&mut self, workload: usize, lost: &[usize]) -> Option<Vec<PodMove>> {
        let pods = self.pods[workload].iter();
        let left: Vec<_> = pods.filter(|(_, node)| !lost.contains(&node.0)).collect();
        let spare = left.len().checked_sub(self.needed[workload])?;
        if self.needed[workload] == 0 || spare >= MOST_MOVES {
            return None;
        }
        self.cluster.trial(|cluster| {
            let moves = left.into_iter().filter_map(|(&pod, &from)| {
                let mut nodes = cluster.equally_good_nodes(pod, from).into_iter();
                let to = nodes.find(|it| lost.contains(&it.0))?;
                let moved = PodMove { pod, from, to };
                moved.make(cluster);
                Some(moved)
            });
            let moves: Vec<PodMove> = moves.take(spare + 1).collect();
            (moves.len() > spare).then_some(moves)
        })
    }

    fn harms_after(&mut self, lost: &[usize], moves: &[PodMove]) -> BTreeMap<usize, WorkloadHarm> {
        let loss = Loss {
            nodes: lost,
            is_ordered: true,
            noticed: self.evaluator.timers.noticed(),
            ..Loss::default()
        };
        let outcome = self.cluster.trial(|cluster| {
            for moved in moves {
                moved.make(cluster);
            }
            self.evaluator.evaluate(cluster, &loss)
        });
        let mut harms = BTreeMap::new();
        for (at, (pods, needed)) in self.pods.iter().zip(&self.needed).enumerate() {
            let stopped = outcome.fates.keys().filter(|it| pods.contains_key(it));
            if let count @ 1.. = stopped.count() {
                let fates = pods.keys().map(|pod| outcome.fates.get(pod));
                let harm = WorkloadHarm {
                    outage: Fate::of_group(fates, *needed).filter(|_| *needed > 0),
                    pods: count,
                };
                harms.insert(at, harm);
            }
        }
        harms
    }
}

/// A pod on another node than the one that it has.
struct PodMove {
    pod: Pod,
    from: NodeId,
    to: NodeId,
}

impl PodMove {
    fn make(&self, cluster: &mut Cluster) {
        cluster.unbind(self.pod, self.from);
        cluster.bind(self.pod, self.to);
    }
}
