//! After an outage, failover agents evict pods one at a time, so that their workloads spread over the providers again.

use super::env::WorldKubeEnv;
use super::shared::SharedState;
use crate::ids::EndpointId;
use crate::kube::{SimKube, WorkloadId};
use crate::timeline::TimelineTrack;
use quorate_failover::{RESPREAD_CALM_SECONDS, RespreadBudget, concentration, crowded_providers};
use quorate_manifest::time::{Span, Time};
use std::collections::{BTreeMap, BTreeSet};

/// The agents evict at most one pod in the whole cluster per interval.
const INTERVAL: Span = Span::from_secs(10);

#[derive(Debug, Clone, Default)]
struct DisplacedWorkload {
    /// The providers at which the workload has lost pods.
    providers: BTreeSet<String>,
    /// Limits how many evictions the agents try for this workload.
    budget: RespreadBudget,
    /// How unevenly the pods were spread ([`concentration`]) before an eviction whose result is not known yet.
    previous_concentration: Option<usize>,
    paused_until: Time,
}

enum NextStep {
    Wait,
    /// Evict a pod on one of these nodes. The number is the current concentration.
    Evict(Vec<EndpointId>, usize),
    Finish,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Respread {
    workloads: BTreeMap<WorkloadId, DisplacedWorkload>,
    /// The time of the next step. Set only while a workload is displaced, and no machine is lost or avoided.
    pub(super) next_step_at: Option<Time>,
}

impl Respread {
    /// Records that a pod was evicted from a lost node at this provider.
    pub(super) fn record(&mut self, workload: WorkloadId, provider: &str) {
        let displaced = self.workloads.entry(workload).or_default();
        displaced.providers.insert(provider.to_owned());
        displaced.budget.displaced += 1;
    }

    /// Returns whether a step is due, and schedules the next one. `is_calm` means that no machine is lost or avoided.
    pub(super) fn advance_timer(&mut self, now: Time, is_calm: bool) -> bool {
        let due = self
            .next_step_at
            .unwrap_or(now + Span::from_secs(RESPREAD_CALM_SECONDS));
        let may_work = is_calm && !self.workloads.is_empty();
        self.next_step_at = may_work.then_some(if now < due { due } else { now + INTERVAL });
        may_work && now >= due
    }

    /// Evicts at most one pod.
    pub(super) fn step(&mut self, kube: &mut SimKube, env: &mut WorldKubeEnv<'_>) {
        let mut has_evicted = false;
        self.workloads.retain(|workload, displaced| {
            match displaced.next_step(env.shared, kube, *workload) {
                NextStep::Finish => return false,
                NextStep::Evict(nodes, before)
                    if !has_evicted && kube.evict_one(env, *workload, &nodes) =>
                {
                    (has_evicted, displaced.previous_concentration) = (true, Some(before));
                    let name = kube.workload_name(*workload);
                    let text =
                        format!("failover agents evict a pod of {name} to restore its spread");
                    env.shared.note(TimelineTrack::Kube, text);
                }
                NextStep::Evict(..) | NextStep::Wait => {}
            }
            true
        });
    }
}

impl DisplacedWorkload {
    fn next_step(
        &mut self,
        shared: &SharedState,
        kube: &SimKube,
        workload: WorkloadId,
    ) -> NextStep {
        let counts = kube.counts(workload);
        if counts.ready < counts.desired {
            return NextStep::Wait;
        }
        let (mut nodes, mut pod_counts) = (kube.ready_nodes(workload), BTreeMap::new());
        for node in &nodes {
            *pod_counts.entry(shared.provider_of(*node)).or_insert(0) += 1;
        }
        if let Some(before) = self.previous_concentration.take() {
            match self.budget.record(concentration(&pod_counts) < before) {
                Some(pause) => self.paused_until = shared.now() + Span::from_secs(pause),
                None => return NextStep::Finish,
            }
        }
        let usable = shared
            .endpoints()
            .filter(|it| kube.readiness(*it) == Some(true) && !kube.is_cordoned(*it));
        let providers = usable.map(|it| shared.provider_of(it));
        let recovered: Vec<_> = providers
            .filter(|it| self.providers.contains(*it))
            .collect();
        if recovered.is_empty() || shared.now() < self.paused_until {
            return NextStep::Wait;
        }
        let Some(&crowded) = crowded_providers(&pod_counts, &recovered).first() else {
            return NextStep::Finish;
        };
        nodes.retain(|it| shared.provider_of(*it) == crowded);
        NextStep::Evict(nodes, concentration(&pod_counts))
    }
}
