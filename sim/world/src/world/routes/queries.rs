//! The public queries of a world. Each query is delegated to one model, or to the view of all models.

use crate::database::DatabaseHistory;
use crate::fault::FaultCondition;
use crate::ids::EndpointId;
use crate::kube::{PodId, WorkloadId};
use crate::obstacle::Obstacle;
use crate::recording::{ClusterFact, RecordedMachine};
use crate::world::SimWorld;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::DataView;
use quorate_model::call::{CaReport, CertificateReport};
use quorate_model::resource::ResourceId;
use quorate_reconcile::engine::Engine;
use quorate_reconcile::journal::JournalEntry;
use quorate_reconcile::seam::EngineExit;
use std::collections::{BTreeMap, BTreeSet};

impl SimWorld {
    /// A control plane node's report about its certificates.
    #[must_use]
    pub fn certificates(&self, machine: &ResourceId) -> Option<CertificateReport> {
        self.shared.certificates(self.shared.find(machine)?)
    }

    /// Whether clients that verify the kubelet of a machine accept its certificate.
    #[must_use]
    pub fn has_valid_serving_certificate(&self, machine: &ResourceId) -> bool {
        let node = self.shared.find(machine).and_then(|at| self.nodes.get(at));
        node.is_some_and(|it| it.has_valid_serving_certificate(self.shared.date()))
    }

    /// A node's report about its certificate authorities.
    #[must_use]
    pub fn ca_report(&self, machine: &ResourceId) -> Option<CaReport> {
        self.shared.ca_report(self.shared.find(machine)?)
    }

    /// The calendar time: the clock's time plus all skipped time.
    #[must_use]
    pub fn date(&self) -> Time {
        self.shared.date()
    }

    /// The longest time that may be skipped at once: at most a day, and never past the expiry of a certificate or its
    /// CA, or the opening of the maintenance window.
    #[must_use]
    pub fn skippable(&self) -> Span {
        self.shared.skippable()
    }

    /// Why the world is not idle: something is broken or in progress. `None` if all activity is periodic, apart from
    /// the orchestrator's work and the clients' requests.
    #[must_use]
    pub fn why_not_idle(&self) -> Option<&'static str> {
        let is_avoiding = !self.failover.agreed().machines.is_empty();
        let avoidance = is_avoiding.then_some("traffic avoids a degraded machine");
        self.view().why_not_idle(&self.monitor).or(avoidance)
    }

    /// The reasons why the orchestrator had not converged, in order of start time.
    #[must_use]
    pub fn orchestrator_waits(&self) -> &[crate::world::OrchestratorWait] {
        self.driver.waits.all()
    }

    /// What happened to the database of a workload.
    #[must_use]
    pub fn database_history(&self, workload: WorkloadId) -> Option<&DatabaseHistory> {
        self.databases.history(workload)
    }

    /// Whether every node of the cluster is Ready and accepts pods, as `kubectl wait` checks it.
    #[inline]
    #[must_use]
    pub fn nodes_ready(&self) -> bool {
        self.kube.all_ready()
    }

    /// The volumes with their replicas, as the cluster reports them.
    #[must_use]
    pub fn data_view(&self) -> DataView {
        self.view().data_view()
    }

    /// The number of machines by pool.
    #[must_use]
    pub fn machines_by_pool(&self) -> BTreeMap<String, u64> {
        self.view().machines_by_pool()
    }

    /// The number of etcd's voters by provider.
    #[must_use]
    pub fn voters_by_provider(&self) -> BTreeMap<String, u64> {
        self.view().voters_by_provider()
    }

    /// For each provider, the number of calls so far that were refused, failed or got no response.
    #[must_use]
    pub fn failed_calls(&self) -> BTreeMap<String, u64> {
        self.view().failed_calls()
    }

    /// The names and values of the run's parameters: random draws, etcd's settings and measured round trips.
    #[must_use]
    pub fn parameters(&self) -> Vec<(String, String)> {
        self.view().parameters()
    }

    /// Every machine that has ever existed.
    #[must_use]
    pub fn recorded_machines(&self) -> BTreeMap<EndpointId, RecordedMachine> {
        self.view().recorded_machines()
    }

    /// The most recently created pod.
    #[must_use]
    pub fn last_pod(&self) -> Option<PodId> {
        self.view().last_pod()
    }

    /// The facts about the cluster for a recording, as they are now. Pods created after `last_old_pod` count as new.
    #[must_use]
    pub fn facts(&self, obstacles: &[&Obstacle], last_old_pod: Option<PodId>) -> Vec<ClusterFact> {
        self.view().facts(&self.monitor, obstacles, last_old_pod)
    }

    /// Whether a write from outside would succeed now. `is_dns_down` tells whether a provider's name servers are
    /// unresponsive.
    #[must_use]
    pub fn is_writable_from_outside(&self, is_dns_down: impl Fn(&str) -> bool) -> bool {
        self.view()
            .is_writable_from_outside(&self.monitor, is_dns_down)
    }

    /// The number of machines and other endpoints that have ever existed.
    #[inline]
    #[must_use]
    pub fn endpoint_count(&self) -> usize {
        self.shared.machines.len()
    }

    /// The name of a machine in the timeline: `pool/number`.
    #[must_use]
    pub fn machine_label(&self, endpoint: EndpointId) -> &str {
        self.shared.label(endpoint)
    }

    /// Whether a workload is a database without a primary that accepts requests.
    #[must_use]
    pub fn lacks_primary(&self, workload: WorkloadId) -> bool {
        self.databases.get(workload).is_some_and(|it| !it.serves())
    }

    /// The machines that are off, paused, gone, or cut off by an outage of their provider.
    #[must_use]
    pub fn lost_machines(&self) -> BTreeSet<EndpointId> {
        self.view().lost_machines()
    }

    /// The obstacles on the path of clients' requests. They change only when machines or the timeline change.
    #[must_use]
    pub fn obstacles_of_requests(&self, lost: &BTreeSet<EndpointId>) -> Vec<Obstacle> {
        self.view().obstacles_of_requests(lost)
    }

    /// Why etcd has no leader, or `None` if it has one.
    #[must_use]
    pub fn leader_obstacle(&self, lost: &BTreeSet<EndpointId>) -> Option<Obstacle> {
        self.view().leader_obstacle(&self.monitor, lost)
    }

    /// The drains that PodDisruptionBudgets block.
    #[must_use]
    pub fn drain_obstacles(&self) -> Vec<Obstacle> {
        self.view().drain_obstacles(self.cluster.drained_nodes())
    }

    /// Why a volume of this workload cannot be attached, if the storage system is the cause.
    #[must_use]
    pub fn why_volume_waits(&self, workload: &str) -> Option<String> {
        self.view().why_volume_waits(workload)
    }

    /// When the orchestrator found the world converged, or `None` if the world has changed since.
    #[inline]
    #[must_use]
    pub fn converged_at(&self) -> Option<Time> {
        self.driver.converged_at()
    }

    /// How the orchestrator exited, if it has.
    #[inline]
    #[must_use]
    pub fn engine_exit(&self) -> Option<&EngineExit> {
        self.driver.exit()
    }

    /// The journal so far.
    #[must_use]
    pub fn journal(&self) -> &[JournalEntry] {
        self.driver.journal()
    }

    /// Whether the orchestrator is executing a plan.
    #[must_use]
    pub fn is_changing(&self) -> bool {
        self.driver.engine().is_some_and(Engine::is_changing)
    }

    /// The number of orchestrator crashes.
    #[must_use]
    pub fn crashes(&self) -> u32 {
        self.driver.crashes()
    }

    /// The providers whose DNS records do not resolve now, because of an outage.
    #[must_use]
    pub fn lost_dns_providers(&self) -> Vec<&str> {
        self.name_servers.lost_providers(&self.manifest)
    }

    /// Whether a condition that a fault can wait for is true now.
    #[must_use]
    pub fn condition_holds(&self, condition: FaultCondition) -> bool {
        let etcd = self.etcd.as_ref();
        match condition {
            FaultCondition::Converged => self.driver.converged_at().is_some(),
            FaultCondition::Changing => self.is_changing(),
            FaultCondition::Leaderless => self
                .monitor
                .leader()
                .last()
                .is_some_and(|(_, leader)| leader.is_none()),
            FaultCondition::LearnerInFlight => {
                etcd.is_some_and(|etcd| !etcd.config().learners.is_empty())
            }
        }
    }

    /// How often a machine has booted, and whether it requires a reboot. `None` if there is no such machine.
    #[must_use]
    pub fn boots(&self, machine: &ResourceId) -> Option<(u32, bool)> {
        let state = self.shared.machine(self.shared.find(machine)?)?;
        // `boot` is incremented at each boot and at each shutdown, so halve it.
        Some((state.boot.div_ceil(2), state.maintenance.is_due))
    }

    /// The number of acknowledged writes that etcd restores have discarded.
    #[must_use]
    pub fn writes_lost_by_restores(&self) -> u64 {
        self.cluster.writes_lost_by_restores()
    }

    /// A sentence for each required fault of a node procedure that never fired.
    #[must_use]
    pub fn missed_interruptions(&self) -> Vec<String> {
        self.nodes.interruptions.missed()
    }

    /// Why etcd was not restored, for each restore that did not succeed.
    #[must_use]
    pub fn failed_restores(&self) -> Vec<String> {
        self.cluster.failed_restores()
    }
}
