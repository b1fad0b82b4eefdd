//! An independent check of every plan, before anything is done.
//!
//! It shares no rule with the planner, and does not know why a step is there. It follows the steps
//! in order, and asks the quorum guard about each membership change, and the guard for copies about each
//! step that takes a machine away. A problem is a bug of ours or
//! a change since the observation. Either way the plan is not carried out.

mod addons;
mod ca_rotation;
mod data;
mod membership;
mod reboots;
mod renewals;
mod rollouts;
mod serving;
mod taints;
mod upgrades;
mod volume_moves;
mod writers;

use crate::plan::{Plan, Step, WaitCondition};
use crate::quorum::Policy;
use quorate_model::call::{AdapterId, NodeView, Verb};
use quorate_model::etcd_version::EtcdVersion;
use quorate_model::observation::Observation;
use quorate_model::resource::{Kind, ResourceId};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// A reason not to carry out a plan.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// Index of the step.
    pub step: usize,
    /// What is wrong with it.
    pub text: String,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "step {}: {}", self.step + 1, self.text)
    }
}

/// All problems of a plan. Without any, it may be carried out.
#[must_use]
pub fn check(
    plan: &Plan,
    observed: &Observation,
    version: EtcdVersion,
    policy: &Policy,
) -> Vec<Problem> {
    let mut check = PlanCheck {
        plan,
        observed,
        by_resource: index(plan),
        listed: observed
            .listed()
            .map(|(_, observed)| &observed.id)
            .collect(),
        held: plan.held.iter().map(|held| &held.resource).collect(),
        nodes: ready_nodes(observed),
        problems: Vec::new(),
    };
    for (at, step) in plan.steps.iter().enumerate() {
        check.order(at, step);
        check.duplicates(at, step);
        check.prerequisites(at, step);
        check.removal(at, step);
        check.upgrade(at, step);
        check.taints(at, step);
        check.targets(at, step);
        check.renewal(at, step);
        check.reboot(at, step);
        check.rollouts(at, step);
        check.authorities(at, step);
        check.serving(at, step);
        check.writers(at, step);
        check.addons(at, step);
    }
    check.membership(version, policy);
    check.copies();
    check.problems
}

type StepIndex<'a> = BTreeMap<&'a ResourceId, Vec<usize>>;

fn index(plan: &Plan) -> StepIndex<'_> {
    let mut index = StepIndex::new();
    for (at, step) in plan.steps.iter().enumerate() {
        index.entry(&step.resource).or_default().push(at);
    }
    index
}

fn ready_nodes(observed: &Observation) -> BTreeMap<&ResourceId, &NodeView> {
    let nodes = observed.cluster().map_or(&[][..], |cluster| &cluster.nodes);
    let ready = nodes.iter().rev().filter(|node| node.ready);
    ready.map(|node| (&node.machine, node)).collect()
}

struct PlanCheck<'a> {
    plan: &'a Plan,
    observed: &'a Observation,
    by_resource: StepIndex<'a>,
    /// Resources that any provider lists.
    listed: BTreeSet<&'a ResourceId>,
    /// Resources that the plan leaves alone.
    held: BTreeSet<&'a ResourceId>,
    /// Ready nodes, by machine.
    nodes: BTreeMap<&'a ResourceId, &'a NodeView>,
    problems: Vec<Problem>,
}

impl PlanCheck<'_> {
    fn report(&mut self, step: usize, text: impl Into<String>) {
        self.problems.push(Problem {
            step,
            text: text.into(),
        });
    }

    /// A step waits only for earlier ones.
    fn order(&mut self, at: usize, step: &Step) {
        let late = step
            .after
            .iter()
            .chain(&step.settled)
            .find(|dep| **dep as usize >= at);
        if let Some(dep) = late {
            self.report(at, format!("waits for step {}, which comes later", dep + 1));
        }
    }

    /// No change is made twice. An update may follow another one that has succeeded, with another spec.
    fn duplicates(&mut self, at: usize, step: &Step) {
        let same = |other: &usize| {
            let earlier = &self.plan.steps[*other];
            let follows = step.verb == Verb::Update
                && earlier.desired != step.desired
                && step.after.contains(&(*other as u32));
            *other < at && earlier.verb == step.verb && !follows
        };
        let twice = step.verb.mutates() && self.by_resource[&step.resource].iter().any(same);
        if twice {
            self.report(at, format!("{} is in the plan twice", step.title()));
        }
    }

    /// Whatever is installed on a machine has what it needs there, before or by this plan.
    fn prerequisites(&mut self, at: usize, step: &Step) {
        let machine = step.resource.machine();
        let need = match (step.verb, step.kind) {
            (Verb::Create, Kind::Host) => (machine.clone(), Kind::Machine),
            (Verb::Create, Kind::Peer) => (machine.child("host"), Kind::Host),
            (Verb::Create, Kind::Links) => (machine.child("peer"), Kind::Peer),
            (
                Verb::Create,
                Kind::Worker | Kind::LoadBalancer | Kind::FailoverAgent | Kind::Standby,
            )
            | (Verb::AddLearner | Verb::Init, _) => (machine.child("links"), Kind::Links),
            // The packages of another version come before anything that uses them.
            (
                Verb::Update | Verb::MoveLeader | Verb::Drain,
                Kind::ControlPlane | Kind::Worker | Kind::EtcdMember,
            ) => (machine.child("host"), Kind::Host),
            _ => return,
        };
        let makes = |index: &usize| {
            matches!(
                self.plan.steps[*index].verb,
                Verb::Create | Verb::Await | Verb::Update
            ) && self.plan.steps[*index].until != Some(WaitCondition::Off)
        };
        let planned: Vec<usize> = self
            .by_resource
            .get(&need.0)
            .map(|steps| steps.iter().copied().filter(makes).collect())
            .unwrap_or_default();
        if planned.is_empty() {
            let exists = match need.1 {
                // If the machine is missing, its adapter reports that, and nothing is lost.
                Kind::Machine => true,
                // etcd and the API carry these out, also while the machine itself does not answer.
                _ if matches!(step.verb, Verb::MoveLeader | Verb::Drain) => true,
                kind => self.observed.installed(&machine, kind).is_some(),
            };
            if !exists {
                self.report(
                    at,
                    format!("{} needs {}, which no step creates", step.title(), need.0),
                );
            }
        } else if !planned.iter().all(|dep| self.requires(at, *dep)) {
            self.report(at, format!("{} does not wait for {}", step.title(), need.0));
        }
    }

    /// Whether `step` can begin only after `earlier` has succeeded.
    fn requires(&self, step: usize, earlier: usize) -> bool {
        let mut open = vec![step];
        let mut known = BTreeSet::new();
        while let Some(next) = open.pop() {
            for dep in &self.plan.steps[next].after {
                let dep = *dep as usize;
                if dep == earlier {
                    return true;
                }
                if dep > earlier && known.insert(dep) {
                    open.push(dep);
                }
            }
        }
        false
    }

    /// All steps that have succeeded when this one begins.
    fn required_by(&self, step: usize) -> BTreeSet<usize> {
        let (mut open, mut known) = (vec![step], BTreeSet::new());
        while let Some(next) = open.pop() {
            let before = self.plan.steps[next].after.iter().map(|it| *it as usize);
            open.extend(before.filter(|before| known.insert(*before)));
        }
        known
    }

    /// A machine is deleted or reset only after its etcd member is removed, and after a drain if its
    /// node is ready and its provider has not seen it stop.
    fn removal(&mut self, at: usize, step: &Step) {
        if !step.removes_machine() {
            return;
        }
        let machine = &step.resource.machine();
        if step.kind == Kind::Machine && !self.listed.contains(machine) {
            self.report(
                at,
                format!("{machine} is deleted, but no provider lists it"),
            );
        }
        let Some(cluster) = self.observed.cluster() else {
            return;
        };
        if cluster
            .members
            .iter()
            .any(|member| member.machine == *machine)
        {
            self.must_follow(at, Verb::RemoveMember, &machine.child("etcd"));
        }
        let node = self.nodes.get(machine).copied().map(node_id);
        if let Some(node) = node.filter(|_| !self.observed.is_off(machine)) {
            self.must_follow(at, Verb::Drain, &node);
        }
    }

    fn must_follow(&mut self, at: usize, verb: Verb, id: &ResourceId) {
        let steps = self.by_resource.get(id).cloned().unwrap_or_default();
        // A drain with a spec leaves the pods that tolerate its taints.
        let is_whole = |step: &Step| step.verb != Verb::Drain || step.desired.is_none();
        let found = steps.into_iter().find(|index| {
            let step = &self.plan.steps[*index];
            step.verb == verb && is_whole(step)
        });
        if !found.is_some_and(|index| self.requires(at, index)) {
            let title = self.plan.steps[at].title();
            self.report(at, format!("{title} does not wait for {verb} {id}"));
        }
    }

    /// No step uses a provider that did not answer, or changes a machine that is left alone. Its links and its
    /// API proxy may change: while it stays, it has to reach new machines.
    fn targets(&mut self, at: usize, step: &Step) {
        if let AdapterId::Provider(name) = &step.adapter
            && let Some(Err(error)) = self.observed.providers.get(&**name)
        {
            let title = step.title();
            self.report(
                at,
                format!("{title} needs {name}, which did not respond ({error})"),
            );
        }
        let host = step.resource.machine();
        let changes = step.adapter == AdapterId::Machines
            && !matches!(step.kind, Kind::Links | Kind::ApiProxy);
        if changes && self.held.contains(&host) {
            self.report(
                at,
                format!("{} changes {host}, which is blocked", step.title()),
            );
        }
    }
}

/// The resource that stands for a node of Kubernetes.
fn node_id(node: &NodeView) -> ResourceId {
    let role = if node.control_plane {
        "control-plane"
    } else {
        "worker"
    };
    node.machine.child(role)
}

#[cfg(test)]
mod tests;
