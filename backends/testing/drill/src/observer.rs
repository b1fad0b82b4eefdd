//! The etcd leader and the readiness of nodes and pods, observed from outside the cluster during a drill.
//!
//! A member is the leader as soon as a quorum, including itself, reports it as the leader. A member that a fault has
//! made unreachable stops being the leader at that instant, even if others still follow it.

use crate::clients::DrillClock;
use crate::targets::DrillTargets;
use quorate_chaos::run::InjectedFault;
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

/// The interval between requests to an etcd member.
const MEMBER_INTERVAL: Duration = Duration::from_millis(50);

/// The polling interval while there is no leader. An election is observed at most this much too late.
const ELECTION_INTERVAL: Duration = Duration::from_millis(10);

/// The polling interval if no fault targets an etcd member. It is longer, because the requests add load that a
/// simulation does not have.
const UNTARGETED_INTERVAL: Duration = Duration::from_millis(500);

/// The interval between requests for nodes or pods, whose conditions lag by seconds anyway.
const NODE_INTERVAL: Duration = Duration::from_millis(500);

/// A member's responses are ignored once they are older than this.
const RESPONSE_LIFETIME: Span = Span::from_secs(1);

/// How long after the end of a fault the loss of the leader can still become visible.
const FAULT_MARGIN: Span = Span::from_secs(5);

/// The status that an etcd member reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ObservedMember {
    /// The member's ID.
    pub id: u64,
    /// The ID of the leader that the member follows, or zero if there is none.
    pub leader: u64,
    /// The member's Raft term.
    pub term: u64,
}

/// Observes a cluster.
pub trait ClusterObserver: Send + Sync + 'static {
    /// Returns the status of the etcd member on a machine, if it responds.
    fn member(&self, machine: &ResourceId) -> impl Future<Output = Option<ObservedMember>> + Send;

    /// Returns whether each node is Ready, if the API responds.
    fn nodes(&self) -> impl Future<Output = Option<BTreeMap<String, bool>>> + Send;

    /// Returns how many pods of a workload are not ready, if the API responds and has the workload.
    fn missing_pods(&self, workload: &Workload) -> impl Future<Output = Option<u32>> + Send;
}

/// The observations of a drill, as changes in chronological order.
#[derive(Debug, Clone, Default)]
pub struct DrillObservations {
    /// The label of the leader's machine, if a quorum follows one.
    pub leader: Vec<(Time, Option<String>)>,
    /// The number of members, and the number of healthy members.
    pub quorum: Vec<(Time, u32, u32)>,
    /// The times at which a leader was elected, including re-elections of the same member.
    pub elections: Vec<Time>,
    /// Each change of a node's readiness: the time, the machine's label, and whether the node became Ready.
    pub readiness: Vec<(Time, String, bool)>,
    /// Whether a write could succeed: the API responds to this host, and a quorum follows a leader.
    pub writable: Vec<(Time, bool)>,
    /// How many pods were not ready, by workload.
    pub pods_missing: BTreeMap<String, Vec<(Time, u32)>>,
    members: BTreeMap<ResourceId, MemberRecord>,
    node_ready: BTreeMap<String, bool>,
    unreachable: Vec<ResourceId>,
    /// The member ID and the Raft term of the last leader.
    last_leader_term: Option<(u64, u64)>,
    /// The index in `leader` of the current period without a leader, while missing responses are its only cause.
    unresponsive_since: Option<usize>,
    /// The indexes of all such periods after which the same leader continued in the same term.
    unresponsive_periods: Vec<usize>,
}

#[derive(Debug, Clone, Copy, Default)]
struct MemberRecord {
    /// The member's ID. It is never cleared, because it does not change.
    id: Option<u64>,
    response: Option<(Time, ObservedMember)>,
}

impl DrillObservations {
    /// Returns the machine of the current leader.
    #[must_use]
    pub fn leader(&self, targets: &DrillTargets) -> Option<ResourceId> {
        let label = self.leader.last()?.1.as_ref()?;
        let found = targets.machines.iter().find(|it| it.label == *label);
        found.map(|member| member.id.clone())
    }

    /// Returns the machines whose member has responded at least once.
    #[must_use]
    pub fn known_members(&self) -> Vec<ResourceId> {
        let responded = self.members.iter().filter(|(_, it)| it.id.is_some());
        responded.map(|(machine, _)| machine.clone()).collect()
    }

    /// Records a member's response, or that it did not respond.
    pub fn record_member(
        &mut self,
        at: Time,
        machine: &ResourceId,
        response: Option<ObservedMember>,
        targets: &DrillTargets,
    ) {
        let record = self.members.entry(machine.clone()).or_default();
        record.id = response.map(|status| status.id).or(record.id);
        record.response = response.map(|status| (at, status));
        self.update(at, targets);
    }

    /// Ignores the responses of these machines from now on.
    pub fn mark_unreachable(&mut self, at: Time, machines: &[ResourceId], targets: &DrillTargets) {
        self.unreachable.extend_from_slice(machines);
        self.update(at, targets);
    }

    /// Stops ignoring the responses of these machines.
    pub fn mark_reachable(&mut self, at: Time, machines: &[ResourceId], targets: &DrillTargets) {
        for machine in machines {
            let index = self.unreachable.iter().position(|it| it == machine);
            self.unreachable.remove(index.expect("it was silenced"));
            // The machine's last response is from before the fault.
            if let Some(it) = self.members.get_mut(machine) {
                it.response = None;
            }
        }
        self.update(at, targets);
    }

    /// Records the readiness of nodes, as the API reported it.
    pub fn record_nodes(
        &mut self,
        at: Time,
        nodes: &BTreeMap<String, bool>,
        targets: &DrillTargets,
    ) {
        for (node, ready) in nodes {
            if self.node_ready.insert(node.clone(), *ready) != Some(*ready) {
                let label = targets
                    .by_node_name(node)
                    .map_or(node, |member| &member.label);
                self.readiness.push((at, label.clone(), *ready));
            }
        }
    }

    /// Records the number of a workload's pods that are not ready.
    pub fn record_pods(&mut self, at: Time, workload: &str, missing: u32) {
        let history = self.pods_missing.entry(workload.to_owned()).or_default();
        if history.last().map(|(_, count)| *count) != Some(missing) {
            history.push((at, missing));
        }
    }

    /// Records whether the API responded to a request through its entry points.
    pub fn record_api(&mut self, at: Time, responded: bool) {
        let leader = self.leader.last();
        let writable = responded && leader.is_some_and(|(_, leader)| leader.is_some());
        if self.writable.last().map(|(_, last)| *last) != Some(writable) {
            self.writable.push((at, writable));
        }
    }

    /// Removes the periods without a leader in which members only failed to respond to this host, and returns them.
    ///
    /// A leader that steps down can be elected again only in a later term, so an unchanged term proves that it did not.
    /// A period near one of `etcd_faults` stays: a frozen leader keeps its term too, but commits nothing.
    pub(crate) fn remove_unresponsive_periods(
        &mut self,
        etcd_faults: &[&InjectedFault],
    ) -> Vec<(Time, Time)> {
        let mut removed = Vec::new();
        self.unresponsive_since = None;
        while let Some(index) = self.unresponsive_periods.pop() {
            let (from, to) = (self.leader[index].0, self.leader[index + 1].0);
            let is_near_fault = etcd_faults
                .iter()
                .any(|fault| fault.from <= to && from <= fault.to + FAULT_MARGIN);
            if !is_near_fault {
                self.leader.drain(index..=index + 1);
                removed.push((from, to));
            }
        }
        removed
    }

    fn update(&mut self, at: Time, targets: &DrillTargets) {
        let responses: BTreeMap<&ResourceId, ObservedMember> = self
            .members
            .iter()
            .filter(|(machine, _)| !self.unreachable.contains(machine))
            .filter_map(|(machine, it)| {
                let (when, status) = it.response?;
                (at.since(when) <= RESPONSE_LIFETIME).then_some((machine, status))
            })
            .collect();
        let voters = self.members.values().filter(|it| it.id.is_some()).count() as u32;
        let elected = responses.iter().find(|(_, candidate)| {
            let follows = |other: &&ObservedMember| {
                other.leader == candidate.id && other.term == candidate.term
            };
            let followers = responses.values().filter(follows).count() as u32;
            candidate.leader == candidate.id && followers >= quorum(voters.max(1))
        });
        let leader = elected.map(|(machine, status)| ((*machine).clone(), *status));
        let label = leader
            .as_ref()
            .and_then(|(machine, _)| targets.get(machine));
        let label = label.map(|member| member.label.clone());
        let all_follow_last_leader = responses
            .values()
            .all(|status| Some((status.leader, status.term)) == self.last_leader_term);
        let had_leader = self.leader.last().is_some_and(|(_, it)| it.is_some());
        if !all_follow_last_leader {
            self.unresponsive_since = None;
        } else if label.is_some() {
            let ended = self.unresponsive_since.take();
            self.unresponsive_periods.extend(ended);
        } else if had_leader {
            self.unresponsive_since = Some(self.leader.len());
        }
        if let Some((_, status)) = leader {
            let current = (status.id, status.term);
            if self.last_leader_term.is_some_and(|last| last != current) {
                self.elections.push(at);
                // An election can start and finish between two responses. Such an election still had a period without a
                // leader.
                if had_leader {
                    self.leader.push((at, None));
                }
            }
            self.last_leader_term = Some(current);
        }
        if self.leader.last().map(|(_, it)| it) != Some(&label) {
            self.leader.push((at, label));
        }
        let healthy = responses.len() as u32;
        let last = self.quorum.last();
        if last.map(|(_, voters, healthy)| (*voters, *healthy)) != Some((voters, healthy)) {
            self.quorum.push((at, voters, healthy));
        }
    }
}

/// Observations that several tasks share.
#[derive(Debug, Clone, Default)]
pub struct SharedObservations(Arc<Mutex<DrillObservations>>);

impl SharedObservations {
    /// Locks and returns the observations so far.
    pub fn lock(&self) -> MutexGuard<'_, DrillObservations> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Observes the pods of workloads until the future is dropped.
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
                observations.record_pods(clock.now(), &workload.name, missing);
            }
        }
        tokio::time::sleep(NODE_INTERVAL).await;
    }
}

/// Observes etcd and the nodes until the future is dropped.
pub async fn observe<E: ClusterObserver>(
    observer: &Arc<E>,
    targets: &Arc<DrillTargets>,
    scenario: &Scenario,
    clock: DrillClock,
    observations: &SharedObservations,
) {
    let mut faults = scenario.phases.iter().flat_map(|phase| &phase.faults);
    let no_member_targeted = !faults.any(|fault| targets.may_affect_etcd(fault));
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
                let response = observer.member(&machine).await;
                let electing = {
                    let mut observations = observations.lock();
                    observations.record_member(clock.now(), &machine, response, &targets);
                    response.is_some() && observations.leader(&targets).is_none()
                };
                let pause = if electing {
                    ELECTION_INTERVAL
                } else if no_member_targeted {
                    UNTARGETED_INTERVAL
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
                observations.record_api(clock.now(), nodes.is_some());
                if let Some(nodes) = nodes {
                    observations.record_nodes(clock.now(), &nodes, &targets);
                }
            }
            tokio::time::sleep(NODE_INTERVAL).await;
        }
    });
    while tasks.join_next().await.is_some() {}
}

#[cfg(test)]
mod tests;
