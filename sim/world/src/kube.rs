//! Kubernetes' control loops in virtual time: node leases and node lifecycle, leader election,
//! replicas, scheduler, volumes, drain, endpoints.
//!
//! A [`KubeEnv`] reports which machines are running, and which callers can write to the API now. This module does not
//! depend on etcd, networks or providers; a container is either running or not, and does no work. All queries for a
//! request take constant time; only a change of pods scans the pods.

mod admission;
mod budgets;
mod claims;
mod container;
mod daemons;
mod drain;
mod election;
mod endpoints;
mod env;
mod failover;
mod ids;
mod kubelet;
mod lifecycle;
mod node;
mod node_spec;
mod pod;
mod pod_status;
mod pods_view;
mod registration;
mod replicas;
mod routing;
mod schedule;
mod settings;
mod taints;
mod volume;
mod volume_binding;
mod workload;
mod writers;

#[cfg(test)]
mod tests;

pub use admission::WebhookRefusal;
pub use claims::{ClaimStatus, VolumeClass};
pub use container::RunningContainer;
pub use env::{ApiCaller, DrainOutcome, ElectedComponent, KubeEnv, KubeEvent, KubeNote, ZoneState};
pub use ids::{PodId, WorkloadId};
pub use node::KubeNodeStatus;
pub use node_spec::KubeNodeSpec;
pub use pod_status::{PodProgress, PodStatus};
pub use routing::ServiceSpec;
pub use settings::KubeSettings;
pub use workload::{WorkloadCounts, WorkloadSpec};

use crate::ids::EndpointId;
use drain::RunningDrain;
use election::LeaderLease;
use endpoints::EndpointTable;
use lifecycle::EvictionZone;
use node::KubeNodeState;
use pod::PodState;
use quorate_manifest::time::{Span, Time};
use quorate_model::random::Seed;
use quorate_placement::Cluster;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use workload::WorkloadState;

/// Which control loops have work to do, and whether a `Sync` or `Publish` event is already scheduled for it.
#[derive(Debug, Clone, Copy, Default)]
struct PendingWork {
    replicas: bool,
    schedule: bool,
    endpoints: bool,
    sync_queued: bool,
    publish_queued: bool,
}

/// The control loops of one cluster, with the state that its API server holds.
#[derive(Debug, Clone)]
pub struct SimKube {
    settings: KubeSettings,
    seed: Seed,
    nodes: Vec<Option<KubeNodeState>>,
    scheduler: Cluster,
    /// The machine of each node, by its ID in the scheduler.
    machines: Vec<EndpointId>,
    zones: Vec<EvictionZone>,
    workloads: Vec<WorkloadState>,
    /// The workloads that each PodDisruptionBudget covers, by its name. Generated budgets are not included.
    shared_budgets: BTreeMap<String, Vec<WorkloadId>>,
    /// Whether any workload is a DaemonSet.
    has_daemons: bool,
    pods: BTreeMap<PodId, PodState>,
    next_pod_id: u32,
    /// The pods that have no node yet.
    pending: BTreeSet<PodId>,
    leases: [LeaderLease; 2],
    endpoints: Arc<EndpointTable>,
    /// The time before which kube-proxy applies no change, because it has yet to apply those of the failover agents.
    next_proxy_sync: Time,
    /// The locations of nodes, for topology hints.
    locations: Vec<routing::NodeLocation>,
    /// The expected share of calls from each provider, if the failover agents set topology hints.
    caller_shares: Option<BTreeMap<String, u32>>,
    /// The avoided provider whose load balancers may still have clients.
    draining_provider: Option<String>,
    /// The machines whose pods the failover agents keep out of the endpoints because their configuration says so.
    avoided: BTreeSet<EndpointId>,
    /// Like `avoided`, for machines that the agents have found to be degraded.
    degraded: BTreeSet<EndpointId>,
    /// The machine and the volume of each pod whose container has started, until its kubelet or machine stops it.
    mounts: BTreeMap<PodId, (EndpointId, WorkloadId, u32)>,
    work: PendingWork,
    timers_started: bool,
    drains: BTreeMap<EndpointId, RunningDrain>,
    drains_started: u32,
    /// See [`Self::take_port_change`].
    has_port_change: bool,
}

impl SimKube {
    /// An empty cluster.
    #[must_use]
    pub fn new(settings: KubeSettings, seed: Seed) -> Self {
        Self {
            settings,
            seed,
            nodes: Vec::new(),
            scheduler: Cluster::default(),
            machines: Vec::new(),
            zones: Vec::new(),
            workloads: Vec::new(),
            shared_budgets: BTreeMap::new(),
            has_daemons: false,
            pods: BTreeMap::new(),
            next_pod_id: 1,
            pending: BTreeSet::new(),
            leases: [LeaderLease::default(); 2],
            endpoints: Arc::default(),
            next_proxy_sync: Time::ZERO,
            locations: Vec::new(),
            caller_shares: None,
            draining_provider: None,
            avoided: BTreeSet::new(),
            degraded: BTreeSet::new(),
            mounts: BTreeMap::new(),
            work: PendingWork::default(),
            timers_started: false,
            drains: BTreeMap::new(),
            drains_started: 0,
            has_port_change: false,
        }
    }

    /// Handles a timer.
    pub fn handle<G: KubeEnv>(&mut self, env: &mut G, event: KubeEvent) {
        match event {
            KubeEvent::Lease { machine, epoch } => self.on_lease(env, machine, epoch),
            KubeEvent::Monitor => self.on_monitor(env),
            KubeEvent::Election => self.on_election(env),
            KubeEvent::Sync => self.on_sync(env),
            KubeEvent::Recreate => self.work.replicas = true,
            KubeEvent::Publish => self.on_publish(env),
            KubeEvent::EndpointsRemoved => self.update_proxies(env),
            KubeEvent::Taint { zone } => self.on_taint(env, zone),
            KubeEvent::Evict { pod, epoch } => self.on_evict(env, pod, epoch),
            KubeEvent::Untolerated { pod } => self.on_untolerated(env, pod),
            KubeEvent::Started { pod, start } => self.on_started(env, pod, start),
            KubeEvent::Stopped { pod } => self.on_stopped(env, pod),
            KubeEvent::ForceDetach {
                workload,
                slot,
                epoch,
            } => self.on_force_detach(env, workload, slot, epoch),
            KubeEvent::Drain { machine, epoch } => self.on_drain(env, machine, epoch),
            KubeEvent::Collect { machine, epoch } => self.on_collect(env, machine, epoch),
        }
        self.queue_follow_ups(env);
    }

    /// Schedules follow-up work and records changed pod counts. Call this after each change.
    fn queue_follow_ups<G: KubeEnv>(&mut self, env: &mut G) {
        if (self.work.replicas || self.work.schedule) && !self.work.sync_queued {
            self.work.sync_queued = true;
            env.after(self.settings.sync_lag, KubeEvent::Sync);
        }
        if self.work.endpoints && !self.work.publish_queued {
            self.work.publish_queued = true;
            env.after(self.settings.proxy_lag, KubeEvent::Publish);
        }
        self.record_pod_counts(env.now());
    }

    /// The controller manager reconciles replicas, and the scheduler places pending pods. If a component has no leader,
    /// its work waits until the next election.
    fn on_sync<G: KubeEnv>(&mut self, env: &mut G) {
        // A node change wakes the scheduler, and also affects DaemonSets.
        self.work.replicas |= self.work.schedule && self.has_daemons;
        if self.work.replicas && self.component_works(env, ElectedComponent::ControllerManager) {
            self.work.replicas = false;
            self.reconcile(env);
        }
        if self.work.schedule && self.component_works(env, ElectedComponent::Scheduler) {
            self.work.schedule = false;
            self.schedule_pending(env);
        }
        // Without a leader the work remains pending and `sync_queued` stays set, so that only the election schedules
        // the next pass.
        self.work.sync_queued = self.work.replicas || self.work.schedule;
    }

    fn start_timers<G: KubeEnv>(&mut self, env: &mut G) {
        if self.timers_started {
            return;
        }
        self.timers_started = true;
        let mut rng = self.seed.stream("kube", "phase");
        let monitor = rng.between(Span::ZERO, self.settings.timers.monitor);
        let election = rng.between(Span::ZERO, self.settings.timers.leader_retry);
        env.after(election, KubeEvent::Election);
        env.after(monitor, KubeEvent::Monitor);
    }

    fn node(&self, machine: EndpointId) -> Option<&KubeNodeState> {
        self.nodes.get(usize::from(machine))?.as_ref()
    }

    /// Sets `has_port_change`, because the caller may change the node's ports or containers.
    fn node_mut(&mut self, machine: EndpointId) -> Option<&mut KubeNodeState> {
        self.has_port_change = true;
        self.node_status_mut(machine)
    }

    /// Like `node_mut`, but only for the frequent changes of a node's lease and conditions.
    fn node_status_mut(&mut self, machine: EndpointId) -> Option<&mut KubeNodeState> {
        self.nodes.get_mut(usize::from(machine))?.as_mut()
    }

    /// Machines that have a Node object.
    fn node_machines(&self) -> Vec<EndpointId> {
        let present = |(machine, node): (usize, &Option<KubeNodeState>)| {
            node.as_ref()
                .filter(|node| !node.removed)
                .map(|_| EndpointId::at(machine))
        };
        let mut machines = Vec::with_capacity(self.nodes.len());
        machines.extend(self.nodes.iter().enumerate().filter_map(present));
        machines
    }

    /// Whether a kubelet is running and reaches the API, in which case it applies changes at once.
    fn kubelet_sees_api<G: KubeEnv>(&self, env: &mut G, machine: EndpointId) -> bool {
        self.node(machine).is_some_and(|node| !node.removed)
            && env.machine_runs(machine)
            && env.api_writable(ApiCaller::Node(machine))
    }
}
