//! The rolling upgrade of a pool: for each node in turn, an equal one is added, and the old one is
//! drained and deleted.

mod overlap;
#[cfg(test)]
mod tests;

use crate::behavior::obstacle;
use crate::cloud::twin;
use crate::domain::LossDomain;
use crate::drains::is_evicted;
use crate::evaluator::{CauseKind, Fate, Loss, LossOutcome, Replacement};
use crate::judge::Judge;
use crate::needs::demand;
use crate::result::{BlockedDrain, Hit, LossResult};
use crate::volumes::strand;
use quorate_kubernetes::{Name, OwnerKind};
use quorate_manifest::time::Span;
use quorate_placement::{Cluster, Pod};
use std::collections::{BTreeMap, BTreeSet};

/// A PodDisruptionBudget as it paces a drain.
struct Pace<'a> {
    name: &'a Name,
    line: usize,
    /// Its ready pods.
    pods: Vec<usize>,
    /// How many of them may be down at once. A budget that allows none is a blocked drain already.
    allowed: usize,
    /// It allows none, so at most an operator releases its pods, when others are ready to take over.
    is_exhausted: bool,
}

pub(crate) struct Upgrades<'j, 'm, 'a> {
    judge: &'j Judge<'m, 'a>,
    blocked: &'j [BlockedDrain],
    budgets: Vec<Pace<'a>>,
    /// By pod, the index of its budget.
    budget_of: BTreeMap<usize, usize>,
}

impl<'j, 'm, 'a> Upgrades<'j, 'm, 'a> {
    pub(crate) fn new(judge: &'j Judge<'m, 'a>, blocked: &'j [BlockedDrain]) -> Self {
        let model = judge.model;
        let budgets = model.objects.budgets.iter().map(|(name, budget)| {
            let (pods, needed) = demand(model, name, budget);
            let pods = model.serving(&pods);
            let allowed = pods.len().saturating_sub(needed).max(1);
            Pace {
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
            judge,
            blocked,
            budget_of: pods.collect(),
            budgets,
        }
    }

    pub(crate) fn of(&self, cluster: &mut Cluster, pool: &LossDomain<'_>) -> LossResult {
        let (model, subjects) = (self.judge.model, &self.judge.subjects);
        let mut result = LossResult::harmless(pool, *self.judge.options.seeds.start());
        let (mut hits, mut lasting, mut stranded) =
            (Vec::new(), LossOutcome::default(), BTreeSet::new());
        let mut evicted = BTreeMap::new();
        for node in &pool.nodes {
            for pods in self.batches(*node) {
                let mut outcome = cluster.trial_with_new_nodes(|cluster| {
                    let mut outcome = self.drain(cluster, pool, *node, &pods);
                    stranded.extend(strand(model, cluster, &mut outcome));
                    outcome
                });
                hits.extend(subjects.hits(&outcome, Span::ZERO));
                let fate_of = |id: &usize| outcome.fates.get(&model.scheduled(*id)).cloned();
                evicted.extend(pods.iter().filter_map(|id| Some((*id, fate_of(id)?))));
                outcome
                    .fates
                    .retain(|_, fate| !matches!(fate, Fate::Back(_)));
                lasting.fates.extend(outcome.fates);
                lasting.waiting.extend(outcome.waiting);
            }
        }
        // The pods that may not come back add up from node to node.
        hits.extend(subjects.hits(&lasting, Span::ZERO));
        hits.extend(self.overlaps(pool, &evicted));
        hits.extend(self.blocking_budgets(pool, &lasting));
        result.add_hits(hits);
        result.waiting = subjects.waiting(&lasting);
        result.stranded_claims = stranded.into_iter().collect();
        result
    }

    /// The pods of a node that its budgets let go together. Pods that surely move to the new node,
    /// and that nothing misses meanwhile, are left out.
    fn batches(&self, node: usize) -> Vec<Vec<usize>> {
        let (judge, model) = (self.judge, self.judge.model);
        let (mut batches, mut evicted) = (BTreeMap::<usize, Vec<usize>>::new(), BTreeMap::new());
        for id in &model.pods_on[node] {
            if is_evicted(model, *id) {
                let turn = self.budget_of.get(id).map_or(0, |budget| {
                    let count = evicted.entry(budget).or_insert(0);
                    *count += 1;
                    (*count - 1) / self.budgets[*budget].allowed
                });
                batches.entry(turn).or_default().push(*id);
            }
        }
        let mut gates = judge.evaluator.gates.iter();
        let is_gate_down = gates.any(|it| it.pods.as_ref().is_none_or(Vec::is_empty));
        for pods in batches.values_mut() {
            if !is_gate_down && judge.lost_gate_pods(pods).next().is_none() {
                let at_risk = judge.subjects.at_risk(pods, Span::ZERO);
                pods.retain(|id| {
                    !self.surely_moves(*id) || at_risk.iter().any(|it| it.pods.contains(id))
                });
            }
        }
        batches.into_values().filter(|it| !it.is_empty()).collect()
    }

    fn surely_moves(&self, id: usize) -> bool {
        let model = self.judge.model;
        let (behavior, pod) = (
            &self.judge.evaluator.behaviors[model.pods[id].template.0],
            &model.spec(id).template,
        );
        behavior.replacement == Replacement::OnEviction
            && model.pods[id].owner_kind() != Some(&OwnerKind::Job)
            && behavior.unknown_rule.is_none()
            && behavior.doubt.is_none()
            && pod.volume_affinity.is_empty()
            && pod.node_selector.is_empty()
            && pod.node_affinity.is_none()
    }

    fn drain(
        &self,
        cluster: &mut Cluster,
        pool: &LossDomain<'_>,
        node: usize,
        pods: &[usize],
    ) -> LossOutcome {
        let model = self.judge.model;
        let new = twin(model, node).add_to(cluster, 0);
        let others = model.pods_on[node].iter().filter(|it| !pods.contains(it));
        let spared: Vec<Pod> = others.map(|it| model.scheduled(*it)).collect();
        // The other pods of the node end up on the new one, where affinity finds them.
        for pod in &spared {
            if cluster.pods_on(new).iter().all(|it| it.pod != *pod) {
                cluster.bind(*pod, new);
            }
        }
        let obstacles = pods
            .iter()
            .filter_map(|id| Some((model.scheduled(*id), obstacle(model, pool, *id)?)));
        // A pod that the new node does not take may be tied to old nodes, which all go.
        let tied = pods.iter().map(|id| model.scheduled(*id)).filter(|pod| {
            let mut staying = cluster.nodes().filter(|it| !pool.has(it.0));
            !cluster.is_eligible(pod.template, new)
                && !staying.any(|it| cluster.is_eligible(pod.template, it))
        });
        let why = "it can run only on nodes that the upgrade replaces";
        let tied = tied.map(|pod| (pod, Fate::Never(CauseKind::Unschedulable, why.to_owned())));
        let loss = Loss {
            nodes: &[node],
            is_drain: true,
            spared: &spared,
            doomed: obstacles.chain(tied).collect(),
            seed: *self.judge.options.seeds.start(),
            ..Loss::default()
        };
        self.judge.evaluator.evaluate(cluster, &loss)
    }

    /// The budgets that allow no eviction, now or after some of their pods have stayed down.
    fn blocking_budgets(&self, pool: &LossDomain<'_>, lasting: &LossOutcome) -> Vec<Hit> {
        let model = self.judge.model;
        let blocked: BTreeMap<&str, &BlockedDrain> =
            self.blocked.iter().map(|it| (&*it.budget, it)).collect();
        let names: BTreeSet<&String> = pool
            .nodes
            .iter()
            .map(|it| &model.nodes[*it].placement.name)
            .collect();
        let hits = self.budgets.iter().filter_map(|budget| {
            let is_down = |id: &&usize| {
                matches!(
                    lasting.fates.get(&model.scheduled(**id)),
                    Some(Fate::Never(..))
                )
            };
            let drained = budget
                .pods
                .iter()
                .filter(|it| pool.has(model.pods[**it].node));
            let why = match blocked.get(&*budget.name.to_string()) {
                Some(it) if it.nodes.iter().any(|node| names.contains(node)) => &it.why,
                _ if drained.clone().count() > budget.allowed
                    && drained.filter(is_down).count() >= budget.allowed =>
                {
                    "its evicted pods do not become ready again"
                }
                _ => return None,
            };
            let subject = format!("PodDisruptionBudget {}", budget.name);
            let cause = format!("{subject} blocks the upgrade: {why}");
            Some(Hit::lasting(
                subject,
                budget.line,
                CauseKind::DrainBlocked,
                cause,
            ))
        });
        hits.collect()
    }
}
