//! The leader of etcd and the readiness of nodes and pods, observed from outside during a drill.
//!
//! A member leads as soon as a quorum, itself included, says so. A member that a fault has silenced does
//! not lead from that instant on, even if others still follow it.

use crate::clients::DrillClock;
use crate::targets::DrillTargets;
use quorate_chaos::scenario::Scenario;
use quorate_manifest::manifest::{Role, Workload};
use quorate_manifest::quorum::quorum;
use quorate_manifest::time::{Span, Time};
use quorate_model::resource::ResourceId;
use std::collections::BTreeMap;
use std::future::Future;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::task::JoinSet;

/// Between two requests to a member.
const MEMBER_INTERVAL: Duration = Duration::from_millis(50);

/// The same while there is no leader: an election is seen up to this much too late.
const ELECTION_INTERVAL: Duration = Duration::from_millis(10);

/// The same if no fault aims at a member. The requests are load that the prediction does not have.
const SPARED_INTERVAL: Duration = Duration::from_millis(500);

/// Between two requests for nodes or pods, whose conditions are seconds late anyway.
const NODE_INTERVAL: Duration = Duration::from_millis(500);

/// Older answers of a member do not count.
const ANSWER_LIFETIME: Span = Span::from_secs(1);

/// The answer of an etcd member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ObservedMember {
    /// Its id.
    pub id: u64,
    /// The id of the member that it follows; zero: none.
    pub leader: u64,
    /// Its term.
    pub term: u64,
}

/// Observes a cluster.
pub trait ClusterObserver: Send + Sync + 'static {
    /// The answer of the member on a machine, if it answers.
    fn member(&self, machine: &ResourceId) -> impl Future<Output = Option<ObservedMember>> + Send;

    /// Which nodes are Ready, if the API answers.
    fn nodes(&self) -> impl Future<Output = Option<BTreeMap<String, bool>>> + Send;

    /// How many pods of a workload are not ready, if the API answers and has the workload.
    fn missing_pods(&self, workload: &Workload) -> impl Future<Output = Option<u32>> + Send;
}

/// What was observed, in order of time.
#[derive(Debug, Clone, Default)]
pub struct DrillObservations {
    /// The label of the leader's machine, if a quorum follows one.
    pub leader: Vec<(Time, Option<String>)>,
    /// Members and healthy members.
    pub quorum: Vec<(Time, u32, u32)>,
    /// When a leader was elected, also if it was the same one again.
    pub elections: Vec<Time>,
    /// Labels of machines whose nodes became Ready or NotReady.
    pub readiness: Vec<(Time, String, bool)>,
    /// Whether a write could succeed: the API answers from here, and a quorum follows a leader.
    pub writable: Vec<(Time, bool)>,
    /// How many pods were not ready, by workload.
    pub pods_missing: BTreeMap<String, Vec<(Time, u32)>>,
    members: BTreeMap<ResourceId, LastAnswer>,
    ready: BTreeMap<String, bool>,
    silenced: Vec<ResourceId>,
    last: Option<(u64, u64)>,
}

#[derive(Debug, Clone, Copy, Default)]
struct LastAnswer {
    /// Kept for good: ids do not change.
    id: Option<u64>,
    answer: Option<(Time, ObservedMember)>,
}

impl DrillObservations {
    /// The machine of the leader.
    #[must_use]
    pub fn leader(&self, targets: &DrillTargets) -> Option<ResourceId> {
        let label = self.leader.last()?.1.as_ref()?;
        let found = targets
            .machines
            .iter()
            .find(|member| member.label == *label);
        found.map(|member| member.id.clone())
    }

    /// Machines whose member answered at least once.
    #[must_use]
    pub fn known_members(&self) -> Vec<ResourceId> {
        let met = self.members.iter().filter(|(_, known)| known.id.is_some());
        met.map(|(machine, _)| machine.clone()).collect()
    }

    /// A member answered, or did not.
    pub fn member_answered(
        &mut self,
        at: Time,
        machine: &ResourceId,
        answer: Option<ObservedMember>,
        targets: &DrillTargets,
    ) {
        let known = self.members.entry(machine.clone()).or_default();
        known.id = answer.map(|status| status.id).or(known.id);
        known.answer = answer.map(|status| (at, status));
        self.update(at, targets);
    }

    /// From now on answers of these machines do not count.
    pub fn silence(&mut self, at: Time, machines: &[ResourceId], targets: &DrillTargets) {
        self.silenced.extend_from_slice(machines);
        self.update(at, targets);
    }

    /// Answers of these machines count again.
    pub fn unsilence(&mut self, at: Time, machines: &[ResourceId], targets: &DrillTargets) {
        for machine in machines {
            let place = self.silenced.iter().position(|known| known == machine);
            self.silenced.remove(place.expect("it was silenced"));
            // Its last answer is from before the fault.
            if let Some(known) = self.members.get_mut(machine) {
                known.answer = None;
            }
        }
        self.update(at, targets);
    }

    /// The API answered with the states of nodes.
    pub fn nodes_answered(
        &mut self,
        at: Time,
        nodes: &BTreeMap<String, bool>,
        targets: &DrillTargets,
    ) {
        for (node, ready) in nodes {
            if self.ready.insert(node.clone(), *ready) != Some(*ready) {
                let label = targets
                    .by_node_name(node)
                    .map_or(node, |member| &member.label);
                self.readiness.push((at, label.clone(), *ready));
            }
        }
    }

    /// The API answered with the number of a workload's pods that are not ready.
    pub fn pods_answered(&mut self, at: Time, workload: &str, missing: u32) {
        let known = self.pods_missing.entry(workload.to_owned()).or_default();
        if known.last().map(|(_, count)| *count) != Some(missing) {
            known.push((at, missing));
        }
    }

    /// The API answered a request through its entry points, or did not.
    pub fn api_answered(&mut self, at: Time, answered: bool) {
        let leader = self.leader.last();
        let writable = answered && leader.is_some_and(|(_, leader)| leader.is_some());
        if self.writable.last().map(|(_, known)| *known) != Some(writable) {
            self.writable.push((at, writable));
        }
    }

    fn update(&mut self, at: Time, targets: &DrillTargets) {
        let answers: BTreeMap<&ResourceId, ObservedMember> = self
            .members
            .iter()
            .filter(|(machine, _)| !self.silenced.contains(machine))
            .filter_map(|(machine, known)| {
                let (when, status) = known.answer?;
                (at.since(when) <= ANSWER_LIFETIME).then_some((machine, status))
            })
            .collect();
        let voters = self
            .members
            .values()
            .filter(|known| known.id.is_some())
            .count() as u32;
        let leads = answers.iter().find(|(_, own)| {
            let follows =
                |other: &&ObservedMember| other.leader == own.id && other.term == own.term;
            let behind = answers.values().filter(follows).count() as u32;
            own.leader == own.id && behind >= quorum(voters.max(1))
        });
        let found = leads.map(|(machine, status)| ((*machine).clone(), *status));
        let label = found.as_ref().and_then(|(machine, _)| targets.get(machine));
        let label = label.map(|member| member.label.clone());
        if let Some((_, status)) = found {
            let now = (status.id, status.term);
            if self.last.is_some_and(|last| last != now) {
                self.elections.push(at);
                // An election can begin and end between two answers. It had a time without a leader, too.
                if self.leader.last().is_some_and(|(_, known)| known.is_some()) {
                    self.leader.push((at, None));
                }
            }
            self.last = Some(now);
        }
        if self.leader.last().map(|(_, known)| known) != Some(&label) {
            self.leader.push((at, label));
        }
        let healthy = answers.len() as u32;
        let known = self
            .quorum
            .last()
            .map(|(_, voters, healthy)| (*voters, *healthy));
        if known != Some((voters, healthy)) {
            self.quorum.push((at, voters, healthy));
        }
    }
}

/// Observations that several tasks share.
#[derive(Debug, Clone, Default)]
pub struct SharedObservations(Arc<Mutex<DrillObservations>>);

impl SharedObservations {
    /// What was observed so far.
    pub fn lock(&self) -> MutexGuard<'_, DrillObservations> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Observes the pods of workloads until it is dropped.
pub async fn observe_pods(
    observer: &impl ClusterObserver,
    workloads: &[Workload],
    clock: DrillClock,
    observations: &SharedObservations,
) {
    loop {
        for workload in workloads {
            if let Some(missing) = observer.missing_pods(workload).await {
                let mut observations = observations.lock();
                observations.pods_answered(clock.now(), &workload.name, missing);
            }
        }
        tokio::time::sleep(NODE_INTERVAL).await;
    }
}

/// Observes etcd and nodes until it is dropped.
pub async fn observe<E: ClusterObserver>(
    observer: &Arc<E>,
    targets: &Arc<DrillTargets>,
    scenario: &Scenario,
    clock: DrillClock,
    observations: &SharedObservations,
) {
    let spares_members = |target| {
        let hit = targets.matching(target);
        !hit.is_empty() && hit.iter().all(|it| !it.roles.contains(&Role::ControlPlane))
    };
    let are_spared = scenario
        .phases
        .iter()
        .flat_map(|it| &it.faults)
        .all(|it| it.target.as_ref().is_some_and(spares_members));
    let mut tasks = JoinSet::new();
    for member in targets.with_role(Role::ControlPlane) {
        let (observer, targets, observations) = (
            Arc::clone(observer),
            Arc::clone(targets),
            observations.clone(),
        );
        let machine = member.id.clone();
        tasks.spawn(async move {
            loop {
                let answer = observer.member(&machine).await;
                let electing = {
                    let mut observations = observations.lock();
                    observations.member_answered(clock.now(), &machine, answer, &targets);
                    answer.is_some() && observations.leader(&targets).is_none()
                };
                let pause = if electing {
                    ELECTION_INTERVAL
                } else if are_spared {
                    SPARED_INTERVAL
                } else {
                    MEMBER_INTERVAL
                };
                tokio::time::sleep(pause).await;
            }
        });
    }
    let (observer, targets, observations) = (
        Arc::clone(observer),
        Arc::clone(targets),
        observations.clone(),
    );
    tasks.spawn(async move {
        loop {
            let nodes = observer.nodes().await;
            {
                let mut observations = observations.lock();
                observations.api_answered(clock.now(), nodes.is_some());
                if let Some(nodes) = nodes {
                    observations.nodes_answered(clock.now(), &nodes, &targets);
                }
            }
            tokio::time::sleep(NODE_INTERVAL).await;
        }
    });
    while tasks.join_next().await.is_some() {}
}

#[cfg(test)]
mod tests;
