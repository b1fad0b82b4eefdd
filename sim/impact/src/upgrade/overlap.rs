//! Pods of different nodes that are down together during an upgrade.
//!
//! A drain ends when the old pods have terminated, which can be at once. Only a budget makes the
//! next drain wait for their replacements.

use super::Upgrades;
use crate::domain::LossDomain;
use crate::drains::is_evicted;
use crate::evaluator::{CauseKind, LossOutcome, PodOutcome};
use crate::needs::Need;
use crate::result::Hit;
use quorate_manifest::time::Span;
use std::collections::{BTreeMap, BTreeSet};

impl Upgrades<'_, '_, '_> {
    /// Returns the outages that overlapping drains cause. `evicted` has the outcomes of the pods that were evaluated in
    /// their own drains; the other pods only have to start again.
    pub(super) fn overlaps(
        &self,
        pool: &LossDomain<'_>,
        evicted: &BTreeMap<usize, PodOutcome>,
    ) -> Vec<Hit> {
        let (model, subjects) = (self.assessor.model, &self.assessor.subjects);
        let pods = pool.nodes.iter().flat_map(|it| &model.pods_on[*it]);
        let needs: BTreeSet<&usize> = pods.flat_map(|it| &subjects.needs.of_pod[*it]).collect();
        let hits = needs.into_iter().filter_map(|id| {
            let need = &subjects.needs.all[*id];
            let outcome = self.down_together(need, pool, evicted)?;
            let outcome_of = |pod: usize| outcome.pod_outcomes.get(&model.scheduler_pod(pod));
            let outage = need.outage(&outcome_of, Span::ZERO)?;
            let mut hit = subjects.hit(need, &outage.what, &outage.outcome, &outcome);
            if hit.cause_kind == CauseKind::RecoveryTime {
                hit.cause_kind = CauseKind::OverlappingDrains;
            }
            let has_budget = need.pods.iter().all(|it| self.budget_by_pod.contains_key(it));
            hit.cause += if has_budget { "; to make each drain wait for the pods of the last one, let its PodDisruptionBudget allow fewer evictions" } else { "; to make each drain wait for the pods of the last one, add a PodDisruptionBudget" };
            Some(hit)
        });
        hits.collect()
    }

    /// Returns the outcome if as many pods of `need` are down together as their budgets allow, choosing those that
    /// recover slowest. Returns `None` if all of these pods are on one node, so that no drains overlap.
    fn down_together(
        &self,
        need: &Need,
        pool: &LossDomain<'_>,
        evicted: &BTreeMap<usize, PodOutcome>,
    ) -> Option<LossOutcome> {
        let (model, evaluator) = (self.assessor.model, &self.assessor.evaluator);
        let startup = |id: usize| evaluator.behaviors[model.pods[id].template.0].start;
        let pods = need.pods.iter().copied();
        let pods = pods.filter(|id| pool.has(model.pods[*id].node) && is_evicted(model, *id));
        let pod_outcome = |id: usize| {
            evicted
                .get(&id)
                .cloned()
                .unwrap_or(PodOutcome::Recovers(startup(id)))
        };
        let mut down = Vec::from_iter(pods.map(|id| (pod_outcome(id), id)));
        down.sort_by(|one, other| other.cmp(one));
        let mut counts = BTreeMap::new();
        down.retain(|(_, id)| {
            self.budget_by_pod.get(id).is_none_or(|budget| {
                let count = counts.entry(*budget).or_insert(0);
                *count += 1;
                let budget = &self.budgets[*budget];
                !budget.is_exhausted && *count <= budget.allowed
            })
        });
        let first_node = model.pods[down.first()?.1].node;
        down.iter().find(|it| model.pods[it.1].node != first_node)?;
        let mut outcome = LossOutcome::default();
        outcome.pod_outcomes = down
            .into_iter()
            .map(|(pod_outcome, id)| (model.scheduler_pod(id), pod_outcome))
            .collect();
        // A StatefulSet creates its pods one after the other.
        for (previous, pod) in evaluator.consecutive_pods(outcome.pod_outcomes.keys()) {
            let wait = evaluator.behaviors[previous.template.0].min_ready + startup(pod.id);
            let earliest = outcome.pod_outcomes[&previous]
                .time()
                .map(|it| PodOutcome::Recovers(it + wait));
            let own = outcome.pod_outcomes[&pod].clone();
            outcome
                .pod_outcomes
                .insert(pod, earliest.into_iter().fold(own, PodOutcome::and));
        }
        Some(outcome)
    }
}
