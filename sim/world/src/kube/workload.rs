//! Workloads: their desired and actual numbers of pods.

use super::ids::{PodId, WorkloadId};
use super::routing::ServiceSpec;
use super::volume::ClaimedVolume;
use super::{KubeEnv, SimKube, VolumeClass};
use crate::ids::EndpointId;
use quorate_manifest::manifest::{
    Manifest, Workload, WorkloadBudget, WorkloadWebhook, disruption_budget,
};
use quorate_manifest::time::{Span, Time};
use quorate_model::scheduling::pod_template;
use quorate_placement::{PodTemplate, Requirement, TemplateId};
use std::collections::{BTreeMap, BTreeSet};

/// A workload: a Deployment, StatefulSet or DaemonSet, with its PodDisruptionBudgets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WorkloadSpec {
    /// The workload's name.
    pub name: String,
    /// The number of pods.
    pub replicas: u32,
    /// The pod template, as the scheduler sees it.
    pub template: PodTemplate,
    /// Whether each pod has a ReadWriteOnce volume.
    pub has_volume: bool,
    /// Whether a pod without a volume is replaced only once it is gone, as in a StatefulSet.
    pub is_stateful: bool,
    /// The class of the pods' volumes.
    pub volumes: VolumeClass,
    /// The minimum number of pods that a drain leaves available; `None` means all but one.
    pub min_available: Option<u32>,
    /// The PodDisruptionBudgets of the workload's object. If there are any, they replace `min_available`.
    pub budgets: Vec<WorkloadBudget>,
    /// The webhooks that must be up for a pod to be created.
    pub webhooks: Vec<WorkloadWebhook>,
    /// Whether the pods serve only while a majority of the replicas is running.
    pub needs_majority: bool,
    /// The time that probes add to each start of a pod.
    pub ready_delay: Span,
    /// How long the pods tolerate a NoExecute taint; `None` for the cluster's default.
    pub toleration: Option<Span>,
    /// Whether failover agents may evict the pods.
    pub is_evicted_early: bool,
    /// The workload's Service.
    pub service: ServiceSpec,
}

impl WorkloadSpec {
    fn current_budgets(&self) -> Vec<WorkloadBudget> {
        if !self.budgets.is_empty() {
            return self.budgets.clone();
        }
        let budget = disruption_budget(self.replicas, self.min_available);
        Vec::from_iter(WorkloadBudget::generated(&self.name, budget))
    }

    /// The spec for a workload of a manifest.
    #[must_use]
    pub fn of(manifest: &Manifest, workload: &Workload) -> Self {
        Self {
            name: workload.name.clone(),
            replicas: workload.replicas,
            template: PodTemplate {
                is_daemon: workload.is_daemon_set(),
                ..pod_template(manifest, workload)
            },
            has_volume: workload.data.is_some(),
            is_stateful: workload.is_stateful_set_without_data(),
            volumes: VolumeClass::default(),
            min_available: workload.own_budget(),
            budgets: workload
                .object
                .iter()
                .flat_map(|it| it.budgets.clone())
                .collect(),
            webhooks: workload.webhooks().to_vec(),
            needs_majority: workload.quorum().is_some(),
            ready_delay: workload.ready_delay(),
            toleration: workload.own_toleration(),
            is_evicted_early: workload.is_evicted_early(),
            service: ServiceSpec::of(&manifest.spec, workload),
        }
    }
}

/// The pod counts of a workload as the API shows them, without terminating pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct WorkloadCounts {
    /// The desired replicas.
    pub desired: u32,
    /// Pods that are ready in the API, which notices a dead node late.
    pub ready: u32,
    /// Pods without a node.
    pub pending: u32,
    /// Pods that have a node but are not ready: they are starting, wait for a volume, or their node is NotReady.
    pub unready: u32,
}

/// A controller's last attempt to create pods, which a webhook refused.
#[derive(Debug, Clone, Copy)]
pub(super) struct RefusedAttempt {
    /// The index of the webhook among those of the workload.
    pub(super) webhook: usize,
    pub(super) earlier_failures: u32,
    pub(super) retry_at: Time,
    /// The workload's pod counts and total number of pods at the attempt. If they change, the controller retries early.
    pub(super) pods: (WorkloadCounts, usize),
}

#[derive(Debug, Clone)]
pub(super) struct WorkloadState {
    pub(super) spec: WorkloadSpec,
    pub(super) template: TemplateId,
    /// Templates for pods with a node-local volume, keyed by their node name requirements.
    pub(super) local_templates: BTreeMap<Vec<Requirement>, TemplateId>,
    /// Whether none of the workload's pods has had a node yet.
    pub(super) is_new: bool,
    pub(super) counts: WorkloadCounts,
    /// The newest entry of `series`, which is the history of `counts`.
    pub(super) last_counts: WorkloadCounts,
    pub(super) series: Vec<(Time, WorkloadCounts)>,
    pub(super) pods: BTreeSet<PodId>,
    pub(super) volumes: Vec<ClaimedVolume>,
    /// The budgets of the workload's object, or else the generated budget, which follows the replica count.
    pub(super) budgets: Vec<WorkloadBudget>,
    /// Set while a webhook refuses the workload's new pods.
    pub(super) refused: Option<RefusedAttempt>,
}

impl WorkloadState {
    pub(super) fn set_replicas(&mut self, replicas: u32) {
        self.spec.replicas = replicas;
        self.counts.desired = replicas;
        self.budgets = self.spec.current_budgets();
    }

    /// Claims the first free volume, or creates one.
    pub(super) fn claim_volume(&mut self, pod: PodId) -> u32 {
        let free = self.volumes.iter().position(|v| v.claimant.is_none());
        let slot = free.unwrap_or_else(|| {
            self.volumes.push(ClaimedVolume::default());
            self.volumes.len() - 1
        });
        self.volumes[slot].claimant = Some(pod);
        slot as u32
    }
}

impl SimKube {
    /// Creates a workload. Controllers and scheduler then create and bind its pods.
    pub fn deploy<G: KubeEnv>(&mut self, env: &mut G, spec: WorkloadSpec) -> WorkloadId {
        let id = WorkloadId(self.workloads.len() as u16);
        self.has_daemons |= spec.template.is_daemon;
        for budget in &spec.budgets {
            let sharing = self.shared_budgets.entry(budget.name.clone());
            sharing.or_default().push(id);
        }
        self.workloads.push(WorkloadState {
            counts: WorkloadCounts {
                desired: spec.replicas,
                ..WorkloadCounts::default()
            },
            template: self.scheduler.add_template(spec.template.clone()),
            local_templates: BTreeMap::new(),
            is_new: true,
            budgets: spec.current_budgets(),
            refused: None,
            spec,
            last_counts: WorkloadCounts::default(),
            series: Vec::new(),
            pods: BTreeSet::new(),
            volumes: Vec::new(),
        });
        for node in self.nodes.iter_mut().flatten() {
            node.running.push(0);
        }
        self.work.replicas = true;
        self.queue_follow_ups(env);
        id
    }

    /// Changes a workload's number of pods.
    pub fn scale<G: KubeEnv>(&mut self, env: &mut G, workload: WorkloadId, replicas: u32) {
        self.workload_mut(workload).set_replicas(replicas);
        self.work.replicas = true;
        self.queue_follow_ups(env);
    }

    /// The workload with this name.
    #[must_use]
    pub fn workload(&self, name: &str) -> Option<WorkloadId> {
        let index = self.workloads.iter().position(|w| w.spec.name == name)?;
        Some(WorkloadId(index as u16))
    }

    /// The name of a workload.
    #[must_use]
    pub fn workload_name(&self, workload: WorkloadId) -> &str {
        &self.workloads[usize::from(workload.0)].spec.name
    }

    /// The current pod counts of a workload.
    #[must_use]
    pub fn counts(&self, workload: WorkloadId) -> WorkloadCounts {
        self.workloads[usize::from(workload.0)].counts
    }

    /// The pod counts of a workload over time: one entry for each change.
    #[must_use]
    pub fn series(&self, workload: WorkloadId) -> &[(Time, WorkloadCounts)] {
        &self.workloads[usize::from(workload.0)].series
    }

    /// Whether a container of the workload is actually running on `machine`; the API may say otherwise.
    #[inline(always)]
    pub fn serves<G: KubeEnv>(&self, env: &G, workload: WorkloadId, machine: EndpointId) -> bool {
        let up = |node: &super::node::KubeNodeState| node.running[usize::from(workload.0)] > 0;
        self.node(machine).is_some_and(up) && env.machine_runs(machine)
    }

    /// How many containers of the workload are actually running.
    pub fn running<G: KubeEnv>(&self, env: &G, workload: WorkloadId) -> u32 {
        let running_on = |(machine, node): (usize, &Option<super::node::KubeNodeState>)| {
            let node = node
                .as_ref()
                .filter(|_| env.machine_runs(EndpointId::at(machine)))?;
            Some(node.running[usize::from(workload.0)])
        };
        self.nodes.iter().enumerate().filter_map(running_on).sum()
    }

    pub(super) fn workload_mut(&mut self, id: WorkloadId) -> &mut WorkloadState {
        &mut self.workloads[usize::from(id.0)]
    }

    /// Records pod counts that have changed.
    pub(super) fn record_pod_counts(&mut self, now: Time) {
        for state in &mut self.workloads {
            if state.last_counts != state.counts {
                state.last_counts = state.counts;
                state.series.pop_if(|(at, _)| *at == now);
                state.series.push((now, state.counts));
            }
        }
    }
}
