//! The rolling upgrade of a pool: for each node in turn, an identical node is added, and the old node is drained and
//! deleted.

mod overlap;
#[cfg(test)]
mod tests;

use crate::assessor::LossAssessor;
use crate::behavior::obstacle;
use crate::cloud::shape_like;
use crate::domain::LossDomain;
use crate::drains::is_evicted;
use crate::evaluator::{CauseKind, Loss, LossOutcome, PodOutcome, Replacement};
use crate::needs::budget_demand;
use crate::result::{BlockedDrain, Hit, LossResult};
use crate::volumes::mark_stranded_claims;
use quorate_kubernetes::{Name, OwnerKind};
use quorate_manifest::time::Span;
use quorate_placement::{Cluster, Pod};
use std::collections::{BTreeMap, BTreeSet};

/// A PodDisruptionBudget, reduced to how it limits a drain.
struct DrainBudget<'a> {
    name: &'a Name,
    line: usize,
    /// The ready pods that the budget selects.
    pods: Vec<usize>,
    /// How many pods may be down at once, at least 1. A budget that allows none is already reported as a blocked drain.
    allowed: usize,
    /// Whether the budget allows no eviction. Its pods can then be evicted only after an operator has taken them out of
    /// the budget, as it does after a switchover.
    is_exhausted: bool,
}

pub(crate) struct Upgrades<'j, 'm, 'a> {
    assessor: &'j LossAssessor<'m, 'a>,
    blocked_drains: &'j [BlockedDrain],
    budgets: Vec<DrainBudget<'a>>,
    /// Maps each pod to the index of its budget.
    budget_by_pod: BTreeMap<usize, usize>,
}

impl<'j, 'm, 'a> Upgrades<'j, 'm, 'a> {
    pub(crate) fn new(
        assessor: &'j LossAssessor<'m, 'a>,
        blocked_drains: &'j [BlockedDrain],
    ) -> Self {
        let model = assessor.model;
        let budgets = model.objects.budgets.iter().map(|(name, budget)| {
            let (pods, needed) = budget_demand(model, name, budget);
            let pods = model.serving_pods(&pods);
            let allowed = pods.len().saturating_sub(needed).max(1);
            DrainBudget {
                name,
                line: budget.line,
                is_exhausted: pods.len() <= needed,
                pods,
                allowed,
            }
        });
        let budgets: Vec<_> = budgets.collect();
        let pods = budgets
            .iter()
            .enumerate()
            .flat_map(|(at, it)| it.pods.iter().map(move |pod| (*pod, at)));
        Self {
            assessor,
            blocked_drains,
            budget_by_pod: pods.collect(),
            budgets,
        }
    }

    pub(crate) fn evaluate(&self, cluster: &mut Cluster, pool: &LossDomain<'_>) -> LossResult {
        let (model, subjects) = (self.assessor.model, &self.assessor.subjects);
        let mut result = LossResult::without_hits(pool, *self.assessor.options.seeds.start());
        let (mut hits, mut unrecovered, mut stranded) =
            (Vec::new(), LossOutcome::default(), BTreeSet::new());
        let mut evicted = BTreeMap::new();
        for node in &pool.nodes {
            for pods in self.batches(*node) {
                let mut outcome = cluster.trial_with_new_nodes(|cluster| {
                    let mut outcome = self.drain(cluster, pool, *node, &pods);
                    stranded.extend(mark_stranded_claims(model, cluster, &mut outcome));
                    outcome
                });
                hits.extend(subjects.hits(&outcome, Span::ZERO));
                let outcome_of =
                    |id: &usize| outcome.pod_outcomes.get(&model.scheduler_pod(*id)).cloned();
                evicted.extend(pods.iter().filter_map(|id| Some((*id, outcome_of(id)?))));
                outcome
                    .pod_outcomes
                    .retain(|_, pod_outcome| !matches!(pod_outcome, PodOutcome::Recovers(_)));
                unrecovered.pod_outcomes.extend(outcome.pod_outcomes);
                unrecovered.waiting.extend(outcome.waiting);
            }
        }
        // Pods that may not recover accumulate from one drain to the next.
        hits.extend(subjects.hits(&unrecovered, Span::ZERO));
        hits.extend(self.overlaps(pool, &evicted));
        hits.extend(self.blocking_budgets(pool, &unrecovered));
        result.add_hits(hits);
        result.waiting = subjects.waiting(&unrecovered);
        result.stranded_claims = stranded.into_iter().collect();
        result
    }

    /// Groups a node's pods into batches that their budgets allow to be evicted together. Omits pods that are certain
    /// to move to the new node and that nothing depends on in the meantime.
    fn batches(&self, node: usize) -> Vec<Vec<usize>> {
        let (assessor, model) = (self.assessor, self.assessor.model);
        let (mut batches, mut evicted) = (BTreeMap::<usize, Vec<usize>>::new(), BTreeMap::new());
        for id in &model.pods_on[node] {
            if is_evicted(model, *id) {
                let batch = self.budget_by_pod.get(id).map_or(0, |budget| {
                    let count = evicted.entry(budget).or_insert(0);
                    *count += 1;
                    (*count - 1) / self.budgets[*budget].allowed
                });
                batches.entry(batch).or_default().push(*id);
            }
        }
        let mut webhooks = assessor.evaluator.webhooks.iter();
        let is_webhook_down = webhooks.any(|it| it.pods.as_ref().is_none_or(Vec::is_empty));
        for pods in batches.values_mut() {
            if !is_webhook_down && assessor.lost_awaited_pods(pods).next().is_none() {
                let at_risk = assessor.subjects.at_risk(pods, Span::ZERO);
                pods.retain(|id| {
                    !self.surely_moves(*id) || at_risk.iter().any(|it| it.pods.contains(id))
                });
            }
        }
        batches.into_values().filter(|it| !it.is_empty()).collect()
    }

    /// Whether the pod is certain to be replaced on the new node, because nothing restricts where it can run.
    fn surely_moves(&self, id: usize) -> bool {
        let model = self.assessor.model;
        let (behavior, pod) = (
            &self.assessor.evaluator.behaviors[model.pods[id].template.0],
            &model.spec(id).template,
        );
        behavior.replacement == Replacement::OnEviction
            && model.pods[id].owner_kind() != Some(&OwnerKind::Job)
            && behavior.unknown_rule.is_none()
            && behavior.uncertainty.is_none()
            && pod.volume_affinity.is_empty()
            && pod.node_selector.is_empty()
            && pod.node_affinity.is_none()
    }

    /// Evaluates the eviction of `pods` from `node`, after a node like it has been added.
    fn drain(
        &self,
        cluster: &mut Cluster,
        pool: &LossDomain<'_>,
        node: usize,
        pods: &[usize],
    ) -> LossOutcome {
        let model = self.assessor.model;
        let new_node = shape_like(model, node).add_to(cluster, 0);
        let others = model.pods_on[node].iter().filter(|it| !pods.contains(it));
        let spared: Vec<Pod> = others.map(|it| model.scheduler_pod(*it)).collect();
        // The node's other pods end up on the new node, where pod affinity can match them.
        for pod in &spared {
            if cluster.pods_on(new_node).iter().all(|it| it.pod != *pod) {
                cluster.bind(*pod, new_node);
            }
        }
        let obstacles = pods
            .iter()
            .filter_map(|id| Some((model.scheduler_pod(*id), obstacle(model, pool, *id)?)));
        // A pod that is not eligible for the new node may be tied to the old nodes, all of which are replaced.
        let tied_pods = pods
            .iter()
            .map(|id| model.scheduler_pod(*id))
            .filter(|pod| {
                let mut remaining_nodes = cluster.nodes().filter(|it| !pool.has(it.0));
                !cluster.is_eligible(pod.template, new_node)
                    && !remaining_nodes.any(|it| cluster.is_eligible(pod.template, it))
            });
        let why = "it can run only on nodes that the upgrade replaces";
        let tied_pods = tied_pods.map(|pod| {
            (
                pod,
                PodOutcome::Never(CauseKind::Unschedulable, why.to_owned()),
            )
        });
        let loss = Loss {
            nodes: &[node],
            is_drain: true,
            spared: &spared,
            doomed: obstacles.chain(tied_pods).collect(),
            seed: *self.assessor.options.seeds.start(),
            ..Loss::default()
        };
        self.assessor.evaluator.evaluate(cluster, &loss)
    }

    /// The budgets that allow no eviction, now or after some of their pods have stayed down.
    fn blocking_budgets(&self, pool: &LossDomain<'_>, unrecovered: &LossOutcome) -> Vec<Hit> {
        let model = self.assessor.model;
        let blocked: BTreeMap<&str, &BlockedDrain> = self
            .blocked_drains
            .iter()
            .map(|it| (&*it.budget, it))
            .collect();
        let node_names: BTreeSet<&String> = pool
            .nodes
            .iter()
            .map(|it| &model.nodes[*it].placement.name)
            .collect();
        let hits = self.budgets.iter().filter_map(|budget| {
            let is_down = |id: &&usize| {
                matches!(
                    unrecovered.pod_outcomes.get(&model.scheduler_pod(**id)),
                    Some(PodOutcome::Never(..))
                )
            };
            let drained = budget
                .pods
                .iter()
                .filter(|it| pool.has(model.pods[**it].node));
            let why = match blocked.get(&*budget.name.to_string()) {
                Some(it) if it.nodes.iter().any(|node| node_names.contains(node)) => &it.why,
                _ if drained.clone().count() > budget.allowed
                    && drained.filter(is_down).count() >= budget.allowed =>
                {
                    "its evicted pods do not become ready again"
                }
                _ => return None,
            };
            let subject = format!("PodDisruptionBudget {}", budget.name);
            let cause = format!("{subject} blocks the upgrade: {why}");
            Some(Hit::persistent(
                subject,
                budget.line,
                CauseKind::DrainBlocked,
                cause,
            ))
        });
        hits.collect()
    }
}
