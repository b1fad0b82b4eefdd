//! Budgets that refuse every eviction, so that their nodes cannot be drained.

use crate::model::Model;
use crate::needs::demand;
use crate::result::BlockedDrain;
use quorate_kubernetes::OwnerKind;
use std::collections::BTreeSet;

pub(crate) fn blocked_drains(model: &Model<'_>) -> Vec<BlockedDrain> {
    let budgets = model.objects.budgets.iter();
    let budgets: Vec<_> = budgets
        .map(|(name, it)| (name, it, demand(model, name, it)))
        .collect();
    let mut budgets_of = vec![0_usize; model.pods.len()];
    for pod in budgets.iter().flat_map(|(_, _, (pods, _))| pods) {
        budgets_of[*pod] += 1;
    }
    // A drain leaves these pods where they are.
    let is_evicted = |id: &usize| {
        let kind = &model.workloads[model.pods[*id].workload].kind;
        !matches!(kind, Some(OwnerKind::DaemonSet | OwnerKind::Node))
    };
    let blocked = budgets
        .into_iter()
        .filter_map(|(name, budget, (mut pods, needed))| {
            let ready = model.serving(&pods).len();
            let why = if needed > 0 && ready <= needed {
                format!(
                    "`{}` requires {needed} of its pods to be ready, and it has {ready}",
                    budget.rule
                )
            } else {
                pods.retain(|id| budgets_of[*id] > 1);
                "its pods also match another PodDisruptionBudget, and Kubernetes does not evict \
                 such pods"
                    .to_owned()
            };
            let nodes = pods.into_iter().filter(is_evicted);
            let nodes = nodes.map(|id| model.nodes[model.pods[id].node].placement.name.clone());
            let nodes: BTreeSet<String> = nodes.collect();
            (!nodes.is_empty()).then(|| BlockedDrain {
                budget: name.to_string(),
                line: budget.line,
                nodes: nodes.into_iter().collect(),
                why,
            })
        });
    blocked.collect()
}
