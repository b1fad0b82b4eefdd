//! The draft of a plan: a graph of steps, which is sorted topologically when it is finished.
//!
//! This module does not know why a planner rule adds a step.

use super::adapters::{adapter_of, member_change};
use super::durations::{deadline, expected_duration, reversibility};
use super::reasons::{BlockReason, Deviation};
use super::{BlockedResource, Plan, Reversibility, Step, WaitCondition};
use crate::quorum::{FailureTolerance, MemberChange};
use petgraph::Direction;
use petgraph::graph::{DiGraph, EdgeIndex, NodeIndex};
use petgraph::visit::{Dfs, EdgeRef as _, Reversed, Walker as _};
use quorate_manifest::time::Span;
use quorate_model::call::{AdapterId, Verb};
use quorate_model::resource::{CaRotationStep, Kind, Resource, ResourceId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Above this many steps, `gather` replaces them with a single barrier step.
const GATHER_THRESHOLD: usize = 100;

/// The deadline for a node to switch to new CAs. Before the first node switches, all pods are restarted so that they
/// trust the new CAs.
const CA_SWITCH_DEADLINE: Span = Span::from_secs(30 * 60);

/// How long a step waits for the storage system. If data has moved in this time, the next plan continues to wait. It
/// exceeds the 10 minutes after which Ceph and Longhorn give up on an unreachable replica and rebuild it.
const DATA_WAIT_DEADLINE: Span = Span::from_secs(15 * 60);

/// How one step waits for another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StepEdge {
    /// The earlier step must have succeeded.
    After,
    /// The earlier step must have finished, whether it succeeded or failed.
    Settled,
}

pub(super) type StepRef = NodeIndex;

/// What a step achieves, so that other steps can wait for it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Milestone {
    /// The resource exists as desired.
    Present(ResourceId),
    /// The etcd member of this machine is removed.
    MemberRemoved(ResourceId),
    /// The etcd member of this machine is not the leader.
    LeaderMoved(ResourceId),
    /// Other nodes can attach the volumes of this machine.
    Detached(ResourceId),
    /// The resource is deleted, and its name is free.
    Gone(ResourceId),
}

#[derive(Default)]
pub(super) struct PlanDraft {
    graph: DiGraph<Step, StepEdge>,
    /// The edges, keyed by (later step, earlier step). Thousands of steps may wait for the same step, so searching the
    /// graph would be too slow.
    edges: BTreeMap<(StepRef, StepRef), EdgeIndex>,
    /// The last step that reaches each milestone.
    milestones: BTreeMap<Milestone, StepRef>,
    /// The last membership change, which the next one must wait for.
    last_member_change: Option<StepRef>,
    pub(super) blocked: Vec<BlockedResource>,
    /// The firewalls that were made stricter outside Quorate, each with the difference.
    pub(super) stricter: Vec<BlockedResource>,
    postponed: Vec<BlockedResource>,
}

impl PlanDraft {
    /// Adds a step for a desired resource.
    pub(super) fn step(&mut self, verb: Verb, resource: &Arc<Resource>, why: &str) -> StepRef {
        let kind = resource.spec.kind();
        let adapter = adapter_of(kind, verb, &resource.provider);
        self.push(
            &resource.id,
            kind,
            verb,
            adapter,
            Some(Arc::clone(resource)),
            why,
        )
    }

    /// Adds a step that corrects a deviation of a desired resource.
    pub(super) fn correction(
        &mut self,
        verb: Verb,
        resource: &Arc<Resource>,
        deviation: Deviation,
    ) -> StepRef {
        let step = self.step(verb, resource, "");
        self.graph[step].set_deviation(deviation);
        step
    }

    /// Records that a step cannot be undone, although others of its kind can.
    pub(super) fn mark_irreversible(&mut self, step: StepRef) {
        self.graph[step].reversible = Reversibility::Irreversible;
    }

    /// Adds a step that carries no desired spec, such as a deletion or a drain.
    pub(super) fn step_without_spec(
        &mut self,
        verb: Verb,
        (id, kind, provider): (&ResourceId, Kind, &str),
        why: &str,
    ) -> StepRef {
        self.push(id, kind, verb, adapter_of(kind, verb, provider), None, why)
    }

    /// Adds a step that reboots a machine, or completes an interrupted reboot.
    pub(super) fn reboot(&mut self, machine: &ResourceId, why: &str) -> StepRef {
        let (system, adapter) = (machine.system(), AdapterId::Cluster);
        self.push(&system, Kind::Host, Verb::Update, adapter, None, why)
    }

    /// Adds one step of a CA rotation on a node.
    pub(super) fn ca_rotation_step(
        &mut self,
        (machine, kind): (&ResourceId, Kind),
        step: CaRotationStep,
        why: &str,
    ) -> StepRef {
        let (id, adapter) = (machine.ca_rotation(step), AdapterId::Cluster);
        let index = self.push(&id, kind, Verb::Update, adapter, None, why);
        if step == CaRotationStep::Use {
            self.graph[index].deadline = CA_SWITCH_DEADLINE;
        }
        index
    }

    /// Adds a short update of a node that disturbs no pod.
    pub(super) fn node_upkeep(
        &mut self,
        id: &ResourceId,
        desired: Option<Arc<Resource>>,
        why: &str,
    ) -> StepRef {
        let index = self.push(
            id,
            Kind::Worker,
            Verb::Update,
            AdapterId::Cluster,
            desired,
            why,
        );
        let step = &mut self.graph[index];
        (step.expected, step.deadline) = (Span::from_secs(5), Span::from_secs(180));
        index
    }

    /// Adds a step that replaces the binaries of a machine's agents.
    pub(super) fn agent_update(
        &mut self,
        machine: &ResourceId,
        failover: Option<Arc<Resource>>,
        why: &str,
    ) -> StepRef {
        let (id, adapter) = (machine.agents(), AdapterId::Machines);
        let index = self.push(
            &id,
            Kind::FailoverAgent,
            Verb::Update,
            adapter,
            failover,
            why,
        );
        self.graph[index].expected = Span::from_secs(10);
        index
    }

    fn push(
        &mut self,
        id: &ResourceId,
        kind: Kind,
        verb: Verb,
        adapter: AdapterId,
        desired: Option<Arc<Resource>>,
        why: &str,
    ) -> StepRef {
        let creates = matches!(
            verb,
            Verb::Create | Verb::Update | Verb::Init | Verb::Promote | Verb::Await
        );
        let index = self.graph.add_node(Step {
            resource: id.clone(),
            kind,
            verb,
            adapter,
            desired,
            reason: why.to_owned(),
            deviation: None,
            after: Vec::new(),
            settled: Vec::new(),
            reversible: reversibility(verb, kind),
            expected: expected_duration(verb, kind),
            deadline: deadline(verb, kind),
            change: member_change(verb, id),
            tolerance: None,
            until: (verb == Verb::Await).then_some(WaitCondition::Running),
            budgets: Vec::new(),
            data: None,
        });
        if creates {
            self.register(Milestone::Present(id.clone()), index);
        }
        index
    }

    /// Sets what a step waits for, and how long that takes.
    pub(super) fn wait_until(&mut self, step: StepRef, until: WaitCondition) {
        self.graph[step].until = Some(until);
        if let WaitCondition::Elapsed(span) = until {
            self.graph[step].expected = span;
            self.graph[step].deadline = span + span;
        }
    }

    /// Sets how long a step usually takes.
    pub(super) fn set_expected(&mut self, step: StepRef, expected: Span) {
        self.graph[step].expected = expected;
    }

    /// Makes a step that reads the cluster wait for a condition of the storage system.
    pub(super) fn wait_for_data(&mut self, step: StepRef, until: WaitCondition, expected: Span) {
        let step = &mut self.graph[step];
        (step.until, step.expected, step.deadline) = (Some(until), expected, DATA_WAIT_DEADLINE);
    }

    /// Adds a step that succeeds only if the provider reports the machine as powered off or deleted.
    pub(super) fn confirm_off(&mut self, machine: &ResourceId, provider: &str) -> StepRef {
        let (target, why) = (
            (machine, Kind::Machine, provider),
            "fencing: the provider confirms that the machine is powered off",
        );
        // Added as a read, so that it is not registered as the step that creates the machine.
        let index = self.step_without_spec(Verb::Read, target, why);
        let step = &mut self.graph[index];
        (step.verb, step.until) = (Verb::Await, Some(WaitCondition::Off));
        index
    }

    /// Adds a step that waits for `span`. Steps that depend on the resource still wait for its creation, not for this
    /// pause.
    pub(super) fn pause(
        &mut self,
        target: (&ResourceId, Kind, &str),
        why: &str,
        span: Span,
    ) -> StepRef {
        let creation = self.creating_step(target.0);
        let pause = self.step_without_spec(Verb::Await, target, why);
        self.wait_until(pause, WaitCondition::Elapsed(span));
        let present = Milestone::Present(target.0.clone());
        self.milestones.remove(&present);
        if let Some(creation) = creation {
            self.register(present, creation);
        }
        pause
    }

    /// Replaces a long list of `steps` with one barrier step that waits for all of them; a short list is unchanged.
    /// Otherwise thousands of steps that each wait for thousands of others would need millions of edges.
    pub(super) fn gather(&mut self, steps: &mut Vec<StepRef>, edge_kind: StepEdge, why: &str) {
        let is_long = steps.len() > GATHER_THRESHOLD;
        let Some(last) = steps.last().copied().filter(|_| is_long) else {
            return;
        };
        let last = self.get(last);
        let (id, kind) = (last.resource.clone(), last.kind);
        let barrier = self.pause((&id, kind, ""), why, Span::from_ms(1));
        for step in steps.drain(..) {
            self.edge(barrier, step, edge_kind);
        }
        steps.push(barrier);
    }

    /// Makes the quorum guard treat a step as this membership change.
    pub(super) fn guard_as(&mut self, step: StepRef, change: MemberChange) {
        self.graph[step].change = Some(change);
    }

    /// Makes `later` wait until `earlier` has succeeded.
    pub(super) fn after(&mut self, later: StepRef, earlier: StepRef) {
        let edge = self.edge(later, earlier, StepEdge::After);
        if let Some(edge) = edge {
            self.graph[edge] = StepEdge::After;
        }
    }

    /// Makes `later` wait until `earlier` has finished, whether it succeeded or failed.
    pub(super) fn after_end(&mut self, later: StepRef, earlier: StepRef) {
        self.edge(later, earlier, StepEdge::Settled);
    }

    /// Whether `step` waits for any of `others`, directly or transitively.
    pub(super) fn waits_for_any(&self, step: StepRef, others: &[StepRef]) -> bool {
        let graph = Reversed(&self.graph);
        Dfs::new(graph, step)
            .iter(graph)
            .skip(1)
            .any(|it| others.contains(&it))
    }

    /// Gives `new` all dependencies of `step`, and makes `step` wait for `new`.
    pub(super) fn insert_before(&mut self, step: StepRef, new: StepRef) {
        let edges = self.graph.edges_directed(step, Direction::Incoming);
        let edges: Vec<_> = edges.map(|it| (it.source(), *it.weight())).collect();
        for (earlier, weight) in edges {
            self.edge(new, earlier, weight);
        }
        self.after(step, new);
    }

    /// All steps, in the order in which they were added.
    pub(super) fn steps(&self) -> impl Iterator<Item = (StepRef, &Step)> {
        self.graph.node_indices().map(|at| (at, &self.graph[at]))
    }

    /// Returns the edge between two steps, and adds it with `weight` if it does not exist. Returns `None` if both are
    /// the same step.
    fn edge(&mut self, later: StepRef, earlier: StepRef, weight: StepEdge) -> Option<EdgeIndex> {
        if later == earlier {
            return None;
        }
        let graph = &mut self.graph;
        let edge = self.edges.entry((later, earlier));
        Some(*edge.or_insert_with(|| graph.add_edge(earlier, later, weight)))
    }

    /// Makes a membership change wait until the previous one has finished, because etcd accepts one at a time.
    pub(super) fn serialise(&mut self, step: StepRef) {
        if let Some(last) = self.last_member_change.replace(step) {
            self.after_end(step, last);
        }
    }

    /// The step that creates or updates a resource, if this plan has one.
    pub(super) fn creating_step(&self, id: &ResourceId) -> Option<StepRef> {
        self.step_reaching(&Milestone::Present(id.clone()))
    }

    pub(super) fn step_reaching(&self, milestone: &Milestone) -> Option<StepRef> {
        self.milestones.get(milestone).copied()
    }

    pub(super) fn register(&mut self, milestone: Milestone, step: StepRef) {
        self.milestones.insert(milestone, step);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.graph.node_count() == 0
    }

    /// Whether a step concerns a machine or anything on it.
    pub(super) fn concerns(&self, machine: &ResourceId) -> bool {
        let mut steps = self.graph.node_weights();
        steps.any(|step| step.resource.machine() == *machine)
    }

    /// Whether a step creates, updates or removes a resource of this kind.
    pub(super) fn changes_kind(&self, kind: Kind) -> bool {
        let mut steps = self.graph.node_weights();
        steps.any(|step| step.kind == kind && step.verb.mutates())
    }

    /// Returns all steps that join a node to the cluster.
    pub(super) fn joins(&self) -> Vec<StepRef> {
        let is_join = |index: &StepRef| {
            let step = &self.graph[*index];
            step.verb == Verb::Create && matches!(step.kind, Kind::Worker | Kind::ControlPlane)
        };
        self.graph.node_indices().filter(is_join).collect()
    }

    pub(super) fn get(&self, step: StepRef) -> &Step {
        &self.graph[step]
    }

    pub(super) fn block(&mut self, resource: &ResourceId, reason: impl Into<BlockReason>) {
        let BlockReason { cause, message } = reason.into();
        self.blocked.push(BlockedResource {
            resource: resource.clone(),
            reason: message,
            cause,
        });
    }

    /// Records that a firewall was made stricter outside Quorate, and how.
    pub(super) fn record_stricter_firewall(&mut self, firewall: &ResourceId, difference: String) {
        self.stricter
            .push(BlockedResource::new(firewall.clone(), difference));
    }

    /// Records that a change is left to a later plan, and why. This does not prevent convergence.
    pub(super) fn postpone(&mut self, resource: ResourceId, reason: impl Into<String>) {
        self.postponed
            .push(BlockedResource::new(resource, reason.into()));
    }

    /// Puts the steps in topological order. Among steps that are ready, the one added first goes
    /// first.
    ///
    /// # Panics
    /// If the dependencies of the steps form a cycle.
    pub(super) fn finish(self, tolerance: Option<FailureTolerance>) -> Plan {
        let graph = self.graph;
        let mut in_degree: Vec<usize> = graph
            .node_indices()
            .map(|n| graph.edges_directed(n, Direction::Incoming).count())
            .collect();
        let mut ready: BTreeSet<StepRef> = graph
            .node_indices()
            .filter(|n| in_degree[n.index()] == 0)
            .collect();
        let mut order = Vec::with_capacity(graph.node_count());
        let mut positions = vec![0u32; graph.node_count()];
        while let Some(next) = ready.pop_first() {
            positions[next.index()] = order.len() as u32;
            order.push(next);
            for edge in graph.edges(next) {
                let left = &mut in_degree[edge.target().index()];
                *left -= 1;
                if *left == 0 {
                    ready.insert(edge.target());
                }
            }
        }
        assert_eq!(
            order.len(),
            graph.node_count(),
            "no steps wait for each other in a circle"
        );
        Plan {
            steps: ordered_steps(graph, &order, &positions),
            blocked: self.blocked,
            closed: self.stricter,
            postponed: self.postponed,
            tolerance,
            ..Plan::default()
        }
    }
}

/// Returns the steps in their final order. `positions` maps a step's index in the graph to its index in the plan.
fn ordered_steps(
    graph: DiGraph<Step, StepEdge>,
    order: &[StepRef],
    positions: &[u32],
) -> Vec<Step> {
    let (nodes, edges) = graph.into_nodes_edges();
    let mut steps: Vec<Option<Step>> = nodes.into_iter().map(|node| Some(node.weight)).collect();
    for edge in &edges {
        let position = positions[edge.source().index()];
        let step = steps[edge.target().index()].as_mut();
        let step = step.expect("no step is taken yet");
        match edge.weight {
            StepEdge::After => step.after.push(position),
            StepEdge::Settled => step.settled.push(position),
        }
    }
    let placed = order.iter().map(|index| {
        let step = steps[index.index()].take();
        let mut step = step.expect("each step has one place");
        step.after.sort_unstable();
        step.settled.sort_unstable();
        step
    });
    placed.collect()
}
