//! The plan check: an independent validation of every plan before it is executed.
//!
//! The check shares no rule with the planner, and does not know why a step exists. It walks the steps in order, and
//! consults the quorum guard about each membership change and the data guard about each step that takes a machine down.
//! A problem means either a bug in Quorate or a change since the observation. In both cases the plan is not executed.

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

/// A reason not to execute a plan.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// Index of the step.
    pub step: usize,
    /// What is wrong with the step.
    pub text: String,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "step {}: {}", self.step + 1, self.text)
    }
}

/// Returns all problems of a plan. The plan may be executed only if there are none.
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
        by_resource: index_steps(plan),
        listed: observed
            .listed()
            .map(|(_, observed)| &observed.id)
            .collect(),
        blocked: plan
            .blocked
            .iter()
            .map(|blocked| &blocked.resource)
            .collect(),
        ready_nodes: ready_nodes(observed),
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
        check.ca_rotation(at, step);
        check.serving(at, step);
        check.writers(at, step);
        check.addons(at, step);
    }
    check.membership(version, policy);
    check.data_safety();
    check.problems
}

/// The indices of the steps for each resource.
type StepIndex<'a> = BTreeMap<&'a ResourceId, Vec<usize>>;

fn index_steps(plan: &Plan) -> StepIndex<'_> {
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

/// The state of one check. In its methods, `at` is the index of the step that is being checked.
struct PlanCheck<'a> {
    plan: &'a Plan,
    observed: &'a Observation,
    by_resource: StepIndex<'a>,
    /// The resources that any provider lists.
    listed: BTreeSet<&'a ResourceId>,
    /// The resources whose changes the plan blocks.
    blocked: BTreeSet<&'a ResourceId>,
    ready_nodes: BTreeMap<&'a ResourceId, &'a NodeView>,
    problems: Vec<Problem>,
}

impl PlanCheck<'_> {
    fn report(&mut self, step: usize, text: impl Into<String>) {
        self.problems.push(Problem {
            step,
            text: text.into(),
        });
    }

    /// A step may depend only on earlier steps.
    fn order(&mut self, at: usize, step: &Step) {
        let later_dependency = step
            .after
            .iter()
            .chain(&step.settled)
            .find(|dep| **dep as usize >= at);
        if let Some(dep) = later_dependency {
            self.report(at, format!("waits for step {}, which comes later", dep + 1));
        }
    }

    /// No change is planned twice. An update may follow an earlier update if it depends on it and has a different spec.
    fn duplicates(&mut self, at: usize, step: &Step) {
        let is_duplicate = |other: &usize| {
            let earlier = &self.plan.steps[*other];
            let is_follow_up = step.verb == Verb::Update
                && earlier.desired != step.desired
                && step.after.contains(&(*other as u32));
            *other < at && earlier.verb == step.verb && !is_follow_up
        };
        let is_repeated =
            step.verb.mutates() && self.by_resource[&step.resource].iter().any(is_duplicate);
        if is_repeated {
            self.report(at, format!("{} is in the plan twice", step.title()));
        }
    }

    /// Each component on a machine has its prerequisite, which either exists already or is created by an earlier step.
    fn prerequisites(&mut self, at: usize, step: &Step) {
        let machine = step.resource.machine();
        let required = match (step.verb, step.kind) {
            (Verb::Create, Kind::Host) => (machine.clone(), Kind::Machine),
            (Verb::Create, Kind::Peer) => (machine.child("host"), Kind::Host),
            (Verb::Create, Kind::Links) => (machine.child("peer"), Kind::Peer),
            (
                Verb::Create,
                Kind::Worker | Kind::LoadBalancer | Kind::FailoverAgent | Kind::Standby,
            )
            | (Verb::AddLearner | Verb::Init, _) => (machine.child("links"), Kind::Links),
            // A new version's packages must be installed before any step uses them.
            (
                Verb::Update | Verb::MoveLeader | Verb::Drain,
                Kind::ControlPlane | Kind::Worker | Kind::EtcdMember,
            ) => (machine.child("host"), Kind::Host),
            _ => return,
        };
        let provides = |index: &usize| {
            matches!(
                self.plan.steps[*index].verb,
                Verb::Create | Verb::Await | Verb::Update
            ) && self.plan.steps[*index].until != Some(WaitCondition::Off)
        };
        let creators: Vec<usize> = self
            .by_resource
            .get(&required.0)
            .map(|steps| steps.iter().copied().filter(provides).collect())
            .unwrap_or_default();
        if creators.is_empty() {
            let exists = match required.1 {
                // If the machine is missing, its adapter reports that, and nothing is lost.
                Kind::Machine => true,
                // These steps go through etcd and the Kubernetes API, so they work on an unreachable machine.
                _ if matches!(step.verb, Verb::MoveLeader | Verb::Drain) => true,
                kind => self.observed.installed(&machine, kind).is_some(),
            };
            if !exists {
                self.report(
                    at,
                    format!(
                        "{} needs {}, which no step creates",
                        step.title(),
                        required.0
                    ),
                );
            }
        } else if !creators.iter().all(|dep| self.depends_on(at, *dep)) {
            self.report(
                at,
                format!("{} does not wait for {}", step.title(), required.0),
            );
        }
    }

    /// Whether `step` depends on the success of `earlier`, directly or transitively.
    fn depends_on(&self, step: usize, earlier: usize) -> bool {
        let mut pending = vec![step];
        let mut visited = BTreeSet::new();
        while let Some(next) = pending.pop() {
            for dep in &self.plan.steps[next].after {
                let dep = *dep as usize;
                if dep == earlier {
                    return true;
                }
                if dep > earlier && visited.insert(dep) {
                    pending.push(dep);
                }
            }
        }
        false
    }

    /// Returns all steps that must have succeeded before `step` starts.
    fn dependencies(&self, step: usize) -> BTreeSet<usize> {
        let (mut pending, mut visited) = (vec![step], BTreeSet::new());
        while let Some(next) = pending.pop() {
            let deps = self.plan.steps[next].after.iter().map(|it| *it as usize);
            pending.extend(deps.filter(|deps| visited.insert(*deps)));
        }
        visited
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
        let node = self.ready_nodes.get(machine).copied().map(node_id);
        if let Some(node) = node.filter(|_| !self.observed.is_off(machine)) {
            self.must_follow(at, Verb::Drain, &node);
        }
    }

    /// Reports a problem unless the step at `at` depends on a step with this verb for the resource `id`.
    fn must_follow(&mut self, at: usize, verb: Verb, id: &ResourceId) {
        let steps = self.by_resource.get(id).cloned().unwrap_or_default();
        // A drain with a spec is partial: it does not evict the pods that tolerate the spec's taints.
        let is_full = |step: &Step| step.verb != Verb::Drain || step.desired.is_none();
        let found = steps.into_iter().find(|index| {
            let step = &self.plan.steps[*index];
            step.verb == verb && is_full(step)
        });
        if !found.is_some_and(|index| self.depends_on(at, index)) {
            let title = self.plan.steps[at].title();
            self.report(at, format!("{title} does not wait for {verb} {id}"));
        }
    }

    /// No step uses a provider that did not respond, or changes a blocked machine. The exceptions are the machine's
    /// links and API proxy, because a blocked machine has to reach new machines for as long as it stays in the cluster.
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
        let machine = step.resource.machine();
        let changes_machine = step.adapter == AdapterId::Machines
            && !matches!(step.kind, Kind::Links | Kind::ApiProxy);
        if changes_machine && self.blocked.contains(&machine) {
            self.report(
                at,
                format!("{} changes {machine}, which is blocked", step.title()),
            );
        }
    }
}

/// Returns the ID of the resource that represents a Kubernetes node.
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
