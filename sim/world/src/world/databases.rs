//! The databases of workloads: the pod in each replica slot, and whether that pod can hold the primary's lock.
//!
//! Only observes the world: the model in `database` decides which replica is the primary.

mod handover;
mod operator;
mod view;

use super::api_servers::pod_reaches_api;
use super::env::KubeReadEnv;
use super::events::WorldEvent;
use super::shared::SharedState;
use crate::database::{DatabaseHistory, DatabaseSettings, SimDatabase};
use crate::etcd::SimEtcd;
use crate::ids::EndpointId;
use crate::kube::{PodId, PodProgress, RunningContainer, SimKube, WorkloadId};
use crate::net::FlowLimits;
use crate::timeline::TimelineTrack;
use operator::DatabaseOperator;
use quorate_manifest::manifest::Workload;
use quorate_manifest::time::{Span, Time};
use std::collections::{BTreeMap, BTreeSet};

/// How often the holder of each database's primary lock is checked.
const INTERVAL: Span = Span::from_secs(1);

/// A workload that is a database.
#[derive(Debug, Clone)]
pub(super) struct WorldDatabase {
    name: String,
    /// The operator that promotes replicas, if they do not promote themselves.
    operator: Option<DatabaseOperator>,
    pub(super) model: SimDatabase,
    /// The slots of the replicas that the orchestrator is about to retire (remove).
    pub(super) retiring: BTreeSet<u32>,
    /// The machine and slot of each retired replica.
    pub(super) retired: BTreeSet<(EndpointId, u32)>,
    /// The retired replicas that were up to date, and whose replacements have not caught up yet, with their removal
    /// times.
    pub(super) unreplaced: BTreeMap<(EndpointId, u32), Time>,
    /// The pod in which the primary last ran, with its machine.
    primary_pod: Option<(EndpointId, PodId)>,
    /// The date on which failover agents last moved the primary.
    handed_over_at: Option<Time>,
}

impl WorldDatabase {
    /// The pod of the primary, with its machine. The pod may be lost.
    pub(super) fn primary_pod(&self) -> Option<(EndpointId, PodId)> {
        self.primary_pod
    }

    /// Whether the primary accepts requests.
    pub(super) fn serves(&self) -> bool {
        self.model.is_serving()
    }

    pub(super) fn replica_name(&self, slot: u32) -> String {
        format!("{}-{slot}", self.name)
    }

    fn observe(
        &mut self,
        shared: &mut SharedState,
        replicas: &BTreeMap<u32, RunningContainer>,
        desired: usize,
    ) {
        let count = replicas
            .last_key_value()
            .map_or(0, |(last, _)| *last as usize + 1);
        let connected: Vec<bool> = (0..count)
            .map(|at| replicas.contains_key(&(at as u32)))
            .collect();
        let machine = |at: usize| replicas[&(at as u32)].machine;
        let net = &shared.net;
        let transfer = |from: usize, to: usize, bytes: u64| {
            let round_trip = net.base_rtt(machine(from), machine(to));
            FlowLimits::DEFAULT.transfer_time(bytes, round_trip)
        };

        let now = shared.now();
        let failover = self.model.observe(now, &connected, desired, transfer);
        self.unreplaced.retain(|(_, slot), _| {
            let in_sync = (0..count).filter(|at| self.model.is_in_sync(*at));
            let is_replaced = self.model.is_in_sync(*slot as usize) || in_sync.count() >= desired;
            self.retiring.contains(slot) || !is_replaced
        });
        let primary = self.model.primary();
        let primary = primary.and_then(|primary| replicas.get(&(primary as u32)));
        if let Some(pod) = primary {
            self.primary_pod = Some((pod.machine, pod.pod));
            if pod.stopping {
                self.model.shut_down_primary(now);
            }
        }
        if let (Some(failover), Some(pod)) = (failover, primary) {
            let lost = match failover.lost {
                Some(lost) => format!("{lost} writes"),
                None => "the last writes".to_owned(),
            };
            let label = shared.label(pod.machine);
            let text = format!(
                "{} on {label} takes over as primary, and loses {lost}",
                self.name
            );
            shared.note(TimelineTrack::Kube, text);
        }
    }
}

/// All databases, by workload.
#[derive(Debug, Clone, Default)]
pub(super) struct WorldDatabases(BTreeMap<WorkloadId, WorldDatabase>);

impl WorldDatabases {
    pub(super) fn primary_pods(&self) -> Vec<PodId> {
        self.0
            .values()
            .filter_map(|it| Some(it.primary_pod?.1))
            .collect()
    }

    pub(super) fn get(&self, workload: WorkloadId) -> Option<&WorldDatabase> {
        self.0.get(&workload)
    }

    /// Lets the failover agents mark a primary as not ready if its machine is gone and its database has `fastFailover`.
    pub(super) fn mark_primaries(&mut self, is_gone: impl Fn(EndpointId) -> bool) {
        for database in self.0.values_mut() {
            if let Some((operator, (machine, _))) =
                database.operator.as_mut().zip(database.primary_pod)
            {
                operator.is_primary_marked_unready = operator.fast_failover && is_gone(machine);
            }
        }
    }

    /// The operator pods whose leader Lease has expired, and has not been taken over yet.
    pub(super) fn expired_leaders(&self, now: Time) -> Vec<PodId> {
        let operators = self.0.values().filter_map(|it| it.operator.as_ref());
        operators.filter_map(|it| it.expired_leader(now)).collect()
    }

    /// Whether an operator's Lease has expired since the last observation.
    pub(super) fn has_lease_just_expired(&self, now: Time) -> bool {
        let before = Time(now.0.saturating_sub(INTERVAL.0));
        self.expired_leaders(now).len() > self.expired_leaders(before).len()
    }

    pub(super) fn get_mut(&mut self, workload: WorkloadId) -> &mut WorldDatabase {
        self.0.get_mut(&workload).expect("it is a database")
    }

    pub(super) fn workloads(&self) -> impl Iterator<Item = WorkloadId> {
        self.0.keys().copied()
    }

    /// Whether the replica in `slot` is a standby whose primary accepts requests.
    pub(super) fn has_primary(&self, workload: WorkloadId, slot: u32) -> bool {
        let model = self.get(workload).map(|database| &database.model);
        model.is_some_and(|model| model.is_serving() && model.primary() != Some(slot as usize))
    }

    /// Empties the replica in `slot`, which then has to fetch all data again.
    pub(super) fn empty_replica(&mut self, workload: WorkloadId, slot: u32) {
        if let Some(database) = self.0.get_mut(&workload) {
            database.model.empty_replica(slot as usize);
        }
    }

    /// Whether every replica of every database has all data.
    pub(super) fn are_all_in_sync(&self) -> bool {
        let mut latest = self
            .0
            .values()
            .map(|database| database.model.history().in_sync.last());
        latest.all(|in_sync| in_sync.is_none_or(|(_, in_sync)| *in_sync))
    }

    /// Adds the database of a workload, if it is one.
    pub(super) fn add(&mut self, shared: &mut SharedState, id: WorkloadId, workload: &Workload) {
        let Some(settings) = DatabaseSettings::of(workload) else {
            return;
        };
        if self.0.is_empty() {
            shared.after(INTERVAL, WorldEvent::ObserveDatabases);
        }
        let replication = workload.data.and_then(|data| data.replication);
        let operator = workload.operator.as_deref().zip(replication);
        let database = WorldDatabase {
            name: workload.name.clone(),
            operator: operator.map(|(name, it)| DatabaseOperator::new(name, &it)),
            model: SimDatabase::new(settings),
            retiring: BTreeSet::new(),
            retired: BTreeSet::new(),
            unreplaced: BTreeMap::new(),
            primary_pod: None,
            handed_over_at: None,
        };
        self.0.insert(id, database);
    }

    /// The history of a workload's database.
    pub(super) fn history(&self, workload: WorkloadId) -> Option<&DatabaseHistory> {
        Some(self.get(workload)?.model.history())
    }

    /// Updates each database and its operator with the pods that run and reach the API. Schedules the next check.
    pub(super) fn observe(
        &mut self,
        shared: &mut SharedState,
        kube: &SimKube,
        etcd: Option<&SimEtcd>,
    ) {
        shared.after(INTERVAL, WorldEvent::ObserveDatabases);
        for (workload, database) in &mut self.0 {
            if let Some(operator) = &mut database.operator
                && let Some(pods) = kube.workload(&operator.workload)
            {
                let env = KubeReadEnv { shared };
                let running = kube.containers(&env, pods);
                let candidates = running.filter(|it| pod_reaches_api(etcd, shared, it.machine));
                let candidates: Vec<_> = candidates.map(|it| it.pod).collect();
                let primary = database.primary_pod.map(|(_, pod)| pod);
                let looks_ready = (kube.pod_statuses(*workload))
                    .any(|it| Some(it.pod) == primary && it.progress == PodProgress::Ready);
                if !operator.renew_lease(shared.now(), &candidates)
                    || (looks_ready && !operator.is_primary_marked_unready)
                {
                    database.model.note_unattended(shared.now());
                }
            }
            let mut replicas = connected_replicas(shared, kube, etcd, *workload);
            // A retired replica's pod keeps running on a node that cannot reach the API, but must not become primary.
            replicas.retain(|slot, _| !database.retiring.contains(slot));
            database.observe(shared, &replicas, kube.counts(*workload).desired as usize);
        }
    }
}

/// The running replicas that can hold the primary lock, by slot. While no replica reaches the API, the lock cannot
/// move, so all replicas count.
fn connected_replicas(
    shared: &SharedState,
    kube: &SimKube,
    etcd: Option<&SimEtcd>,
    workload: WorkloadId,
) -> BTreeMap<u32, RunningContainer> {
    let env = KubeReadEnv { shared };
    let running: Vec<RunningContainer> = kube.containers(&env, workload).collect();

    let reaches_api = |replica: &&RunningContainer| pod_reaches_api(etcd, shared, replica.machine);
    let has_api = running.iter().any(|replica| reaches_api(&replica));
    let replicas = running
        .iter()
        .filter(|replica| !has_api || reaches_api(replica));
    replicas
        .filter_map(|replica| Some((replica.volume?, *replica)))
        .collect()
}
