//! What others may ask a world. Each question goes to the model that knows, or to the view of all of them.

use crate::database::DatabaseHistory;
use crate::fault::FaultCondition;
use crate::ids::EndpointId;
use crate::kube::{PodId, WorkloadId};
use crate::obstacle::Obstacle;
use crate::recording::{ClusterFact, RecordedMachine};
use crate::storage::SimStorage;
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
    /// What a control plane reports about its certificates.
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

    /// What a node reports about its certificate authorities.
    #[must_use]
    pub fn authorities(&self, machine: &ResourceId) -> Option<CaReport> {
        self.shared.authority_report(self.shared.find(machine)?)
    }

    /// The time on the calendar: that of the clock, and all that was skipped.
    #[must_use]
    pub fn date(&self) -> Time {
        self.shared.date()
    }

    /// How much time may be skipped at once: a day, and no date on which something happens by itself. Such
    /// dates are the end of a certificate or its authority, and the opening of the maintenance window.
    #[must_use]
    pub fn skippable(&self) -> Span {
        self.shared.skippable()
    }

    /// What keeps the world from rest: something is broken, or under way. None: all that goes on is
    /// periodic, but for the orchestrator's work and requests of clients.
    #[must_use]
    pub fn unrest(&self) -> Option<&'static str> {
        let is_avoiding = !self.failover.agreed().machines.is_empty();
        let avoidance = is_avoiding.then_some("traffic avoids a degraded machine");
        self.view().unrest(&self.monitor).or(avoidance)
    }

    /// Why the orchestrator was not done, in order of beginning.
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

    /// The volumes with their copies, as the cluster shows them.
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

    /// The number of calls so far that a provider's API refused, failed or did not answer.
    #[must_use]
    pub fn failed_calls(&self) -> BTreeMap<String, u64> {
        self.view().failed_calls()
    }

    /// All parameters that are drawn once for each run.
    #[must_use]
    pub fn parameters(&self) -> Vec<(String, String)> {
        self.view().parameters()
    }

    /// Every machine that there has been.
    #[must_use]
    pub fn recorded_machines(&self) -> BTreeMap<EndpointId, RecordedMachine> {
        self.view().recorded_machines()
    }

    /// The youngest pod.
    #[must_use]
    pub fn last_pod(&self) -> Option<PodId> {
        self.view().last_pod()
    }

    /// All that is so now. Pods after `last_old_pod` are new.
    #[must_use]
    pub fn facts(&self, obstacles: &[&Obstacle], last_old_pod: Option<PodId>) -> Vec<ClusterFact> {
        self.view().facts(&self.monitor, obstacles, last_old_pod)
    }

    /// Whether a write from outside would succeed now. `is_silent` tells whether the name servers of a
    /// provider answer nobody.
    #[must_use]
    pub fn is_writable_from_outside(&self, is_silent: impl Fn(&str) -> bool) -> bool {
        self.view()
            .is_writable_from_outside(&self.monitor, is_silent)
    }

    /// How many machines and other endpoints there have ever been.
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

    /// Whether a workload is a database that takes no requests.
    #[must_use]
    pub fn lacks_primary(&self, workload: WorkloadId) -> bool {
        self.databases.get(workload).is_some_and(|it| !it.serves())
    }

    /// The machines that are off, paused, gone, or cut off by an outage of their provider.
    #[must_use]
    pub fn lost_machines(&self) -> BTreeSet<EndpointId> {
        self.view().lost_machines()
    }

    /// What is in the way of requests: it changes only with machines and with the timeline.
    #[must_use]
    pub fn obstacles_of_requests(&self, lost: &BTreeSet<EndpointId>) -> Vec<Obstacle> {
        self.view().obstacles_of_requests(lost)
    }

    /// Why etcd has no leader, if so.
    #[must_use]
    pub fn leader_obstacle(&self, lost: &BTreeSet<EndpointId>) -> Option<Obstacle> {
        self.view().leader_obstacle(&self.monitor, lost)
    }

    /// The drains that disruption budgets hold up.
    #[must_use]
    pub fn drain_obstacles(&self) -> Vec<Obstacle> {
        self.view().drain_obstacles(self.cluster.drained_nodes())
    }

    /// What the storage lacks for a volume of this workload, if that is why it cannot be attached.
    #[must_use]
    pub fn why_volume_waits(&self, workload: &str) -> Option<String> {
        self.view().why_volume_waits(workload)
    }

    /// When the orchestrator found the world as desired; `None` if it has changed since.
    #[inline]
    #[must_use]
    pub fn converged_at(&self) -> Option<Time> {
        self.driver.converged_at()
    }

    /// How the orchestrator's work ended, if it has.
    #[inline]
    #[must_use]
    pub fn ending(&self) -> Option<&EngineExit> {
        self.driver.ending()
    }

    /// The journal so far.
    #[must_use]
    pub fn journal(&self) -> &[JournalEntry] {
        self.driver.journal()
    }

    /// Whether the orchestrator is carrying out a plan.
    #[must_use]
    pub fn is_changing(&self) -> bool {
        self.driver.engine().is_some_and(Engine::is_changing)
    }

    /// How often the orchestrator died.
    #[must_use]
    pub fn crashes(&self) -> u32 {
        self.driver.crashes()
    }

    /// The providers whose names do not resolve now, because of an outage.
    #[must_use]
    pub fn lost_name_providers(&self) -> Vec<&str> {
        self.name_servers.lost(&self.manifest)
    }

    /// Whether a condition holds now.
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

    /// How often a machine has booted, and whether it asks for a reboot. None if there is none.
    #[must_use]
    pub fn boots(&self, machine: &ResourceId) -> Option<(u32, bool)> {
        let state = self.shared.machine(self.shared.find(machine)?)?;
        // Each end of a boot counts, too.
        Some((state.boot.div_ceil(2), state.maintenance.is_due))
    }

    /// Acknowledged writes that restores have given up.
    #[must_use]
    pub fn writes_lost_by_restores(&self) -> u64 {
        self.cluster.writes_lost_by_restores()
    }

    /// A sentence for each fault of a procedure that had to come, and has not.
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
