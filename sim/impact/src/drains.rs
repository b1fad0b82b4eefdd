//! Finds PodDisruptionBudgets that refuse every eviction, so that the nodes of their pods cannot be drained.

use crate::model::Model;
use crate::needs::budget_demand;
use crate::result::BlockedDrain;
use quorate_kubernetes::{OwnerKind, PodDisruptionBudget, software};
use quorate_rules::{BudgetStatus, DrainedPod, EvictionRefusal, PodHealth, eviction_refusal};
use std::collections::BTreeSet;

pub(crate) fn blocked_drains(model: &Model<'_>) -> Vec<BlockedDrain> {
    let mut budgets_by_pod = vec![Vec::new(); model.pods.len()];
    let mut budgets = Vec::new();
    for (name, budget) in &model.objects.budgets {
        let (mut pods, _) = budget_demand(model, name, budget);
        let expected = budget.expected.map_or(pods.len(), |it| it as usize);
        let status = BudgetStatus {
            always_evicts_unhealthy: budget.always_evicts_unhealthy,
            ..BudgetStatus::of(budget.rule, expected, model.serving_pods(&pods).len())
        };
        pods.retain(|pod| is_evicted(model, *pod));
        if matches!(pods[..], [only] if is_released_by_operator(model, budget, only)) {
            continue;
        }
        for pod in &pods {
            budgets_by_pod[*pod].push(status);
        }
        budgets.push((name, budget, status, pods));
    }
    let blocked = budgets
        .into_iter()
        .filter_map(|(name, budget, status, pods)| {
            let unevictable_pods = pods.into_iter().filter(|id| {
                let health = if model.pods[*id].serves {
                    PodHealth::Ready
                } else {
                    PodHealth::NotReady
                };
                eviction_refusal(health, &budgets_by_pod[*id]).is_some()
            });
            let nodes =
                unevictable_pods.map(|id| model.nodes[model.pods[id].node].placement.name.clone());
            let nodes: BTreeSet<String> = nodes.collect();
            let why = match eviction_refusal(PodHealth::Ready, &[status]) {
            Some(EvictionRefusal::Never | EvictionRefusal::Unhealthy) => format!(
                "`{}` requires {} of its pods to be ready, and it has {}",
                budget.rule, status.needed, status.healthy
            ),
            _ => "its pods also match another PodDisruptionBudget, and Kubernetes does not evict \
                  such pods"
                .to_owned(),
        };
            (!nodes.is_empty()).then(|| BlockedDrain {
                budget: name.to_string(),
                line: budget.line,
                nodes: nodes.into_iter().collect(),
                why,
            })
        });
    blocked.collect()
}

/// Whether a drain evicts a pod.
pub(crate) fn is_evicted(model: &Model<'_>, pod: usize) -> bool {
    let kind = &model.workloads[model.pods[pod].workload].kind;
    let pod = DrainedPod {
        is_daemon: *kind == Some(OwnerKind::DaemonSet),
        is_static: *kind == Some(OwnerKind::Node),
        is_finished: false,
    };
    pod.is_evicted()
}

/// Whether an operator removes a budget's only pod from that budget when the pod's node is cordoned.
fn is_released_by_operator(model: &Model<'_>, budget: &PodDisruptionBudget, id: usize) -> bool {
    let (pod, spec) = (&model.pods[id], model.spec(id));
    let workload = &model.workloads[pod.workload];
    let mut programs =
        software::recognize(workload.kind.as_ref(), spec).filter(|it| it.releases_budget);
    programs.any(|program| {
        let mut keys = budget.selector.iter().flat_map(|it| it.match_labels.keys());
        let selects_role = keys.any(|it| it == "role" || software::is_role_label(it));
        let mut siblings = workload.pods.iter().map(|it| &model.pods[*it]);
        let has_standby = siblings.any(|it| it.serves && it.node != pod.node);
        program.ephemeral || selects_role && program.is_leader(spec) && has_standby
    })
}
