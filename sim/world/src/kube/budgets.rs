//! The disruption controller and the eviction API: counts the pods of PodDisruptionBudgets.

use super::SimKube;
use super::ids::{PodId, WorkloadId};
use super::pod::PodPhase;
use crate::ids::EndpointId;
use quorate_manifest::manifest::WorkloadBudget;
use quorate_model::call::{BlockingBudget, BudgetCause};
use quorate_rules::{BudgetStatus, EvictionRefusal, PodHealth, eviction_refusal};
use std::collections::BTreeSet;

impl SimKube {
    /// The disruption budgets that would block a drain of this node now, in order.
    #[must_use]
    pub fn blocking_budgets(&self, machine: EndpointId) -> Vec<BlockingBudget> {
        let mut seen = BTreeSet::new();
        let budgets = self.blocked_workloads(machine).into_iter().map(|it| it.1);
        budgets.filter(|it| seen.insert(it.clone())).collect()
    }

    /// The workloads whose pods cannot be evicted from this node now, with each budget that blocks them.
    #[must_use]
    pub fn blocked_workloads(&self, machine: EndpointId) -> BTreeSet<(WorkloadId, BlockingBudget)> {
        let pods = self.node(machine).into_iter().flat_map(|node| &node.pods);
        let mut blocked = BTreeSet::new();
        for id in pods.filter(|id| self.is_evicted_by_drain(**id)) {
            let cause = match self.eviction_refusal(*id, true) {
                None => continue,
                Some(EvictionRefusal::Never) => BudgetCause::Never,
                Some(EvictionRefusal::Unhealthy) => BudgetCause::Unhealthy,
                Some(EvictionRefusal::Overlap) => BudgetCause::Overlap,
            };
            let workload = self.pods[id].workload;
            for budget in &self.workloads[usize::from(workload.0)].budgets {
                let name = budget.name.clone();
                blocked.insert((workload, BlockingBudget { name, cause }));
            }
        }
        blocked
    }

    /// Why evicting the pod would be refused. Without a working disruption controller, no budget allows a disruption.
    pub(super) fn eviction_refusal(
        &self,
        id: PodId,
        controller_works: bool,
    ) -> Option<EvictionRefusal> {
        let pod = &self.pods[&id];
        let health = if pod.terminating || pod.phase != PodPhase::Running {
            PodHealth::NotRunning
        } else if pod.ready {
            PodHealth::Ready
        } else {
            PodHealth::NotReady
        };
        let state = &self.workloads[usize::from(pod.workload.0)];
        let status = |budget: &WorkloadBudget| {
            let covered = self.shared_budgets.get(&budget.name);
            let covered = covered.filter(|_| !state.spec.budgets.is_empty());
            let (mut expected, mut healthy) = (0, 0);
            for workload in covered.map_or(std::slice::from_ref(&pod.workload), Vec::as_slice) {
                let counts = self.counts(*workload);
                expected += counts.desired as usize;
                healthy += if controller_works {
                    counts.ready as usize
                } else {
                    0
                };
            }
            BudgetStatus {
                always_evicts_unhealthy: budget.always_evicts_unhealthy,
                ..BudgetStatus::of(budget.rule, expected, healthy)
            }
        };
        eviction_refusal(health, &Vec::from_iter(state.budgets.iter().map(status)))
    }
}
