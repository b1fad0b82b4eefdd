//! Runs the evaluator for one loss of a dump's nodes: with each seed that can matter, and with the lost Nodes both
//! deleted and kept. A [`Hit`] is the resulting outage of one *subject*, such as a workload or a Service.

use crate::behavior::{behaviors, obstacle, ordinals, protections};
use crate::cloud::{controller_pods, growing_pools, is_in_cloud};
use crate::control_plane::ControlPlane;
use crate::domain::LossDomain;
use crate::evaluator::{
    Attacher, CauseKind, Evaluator, GrowingPool, Loss, LossOutcome, RateLimits, Replacement,
};
use crate::hits::{Subjects, record_other_case};
use crate::model::Model;
use crate::options::LossOptions;
use crate::pending::add_blocked;
use crate::result::{Hit, LossResult, LossVerdict, LostNodes};
use crate::volumes::{attachers, mark_stranded_claims, without_file_store};
use crate::webhooks::{Hook, hooks, lost_lease};
use quorate_manifest::time::Span;
use quorate_placement::{Cluster, NodeId, NodeState, Pod, TemplateId};
use quorate_rules::{Timers, ZoneHealth};
use std::collections::{BTreeMap, BTreeSet};

/// A loss of more pods than this is evaluated once, with the pods that decide the verdict last in the scheduler's
/// queue. With so many pods, a few random orders would cost more and rarely find that worst case.
const MANY_PODS: usize = 2_000;

/// How much of a loss's result is needed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Detail {
    Full,
    /// Only the hits, without their results for the other [`LostNodes`] case.
    Hits,
}

pub(crate) struct LossAssessor<'m, 'a> {
    pub(crate) model: &'m Model<'a>,
    pub(crate) options: &'m LossOptions,
    pub(crate) subjects: Subjects<'m, 'a>,
    pub(crate) evaluator: Evaluator,
    pub(crate) control_plane: ControlPlane,
    detail: Detail,
    webhooks: Vec<Hook<'a>>,
    /// The pods of the cloud controller manager, if it runs in the cluster.
    cloud_controller: Option<Vec<Pod>>,
}

impl<'m, 'a> LossAssessor<'m, 'a> {
    pub(crate) fn new(
        model: &'m Model<'a>,
        cluster: &mut Cluster,
        options: &'m LossOptions,
        timers: Timers,
        rate_limits: RateLimits,
        detail: Detail,
    ) -> Self {
        let (mut indices, mut zones) = (BTreeMap::new(), Vec::new());
        let zone_of = model.nodes.iter().map(|node| {
            let zone = *indices
                .entry((node.region(), node.zone()))
                .or_insert(zones.len());
            zones.resize(indices.len(), ZoneHealth::default());
            zones[zone].nodes += 1;
            zones[zone].not_ready += usize::from(!node.is_ready);
            Some(zone)
        });
        let webhooks = hooks(model);
        let (drivers, attachers): (Vec<_>, Vec<_>) = attachers(model).into_iter().unzip();
        let subjects = Subjects::new(model, options);
        let graph = &subjects.needs.graph;
        let attachers = attachers.into_iter().map(|pods| Attacher {
            supports: graph.supports_of(model, &pods, true),
            pods,
        });
        let pools = growing_pools(model).into_iter().map(|pool| GrowingPool {
            supports: graph.supports_of(
                model,
                pool.autoscaler.as_deref().unwrap_or_default(),
                true,
            ),
            ..pool
        });
        let mut evaluator = Evaluator {
            timers,
            rate_limits: Some(rate_limits),
            zone_of: zone_of.collect(),
            zones,
            behaviors: behaviors(model, &timers, &drivers),
            attachers: attachers.collect(),
            registries: graph.registries(model),
            webhooks: webhooks
                .iter()
                .filter_map(|it| it.blocking_webhook(model, graph))
                .collect(),
            pools: pools.collect(),
            ordinals: ordinals(model),
            protections: protections(model),
            blocked: Vec::new(),
        };
        add_blocked(model, cluster, &mut evaluator);
        Self {
            model,
            options,
            subjects,
            evaluator,
            control_plane: ControlPlane::of(model),
            detail,
            webhooks,
            cloud_controller: controller_pods(model, "cloud-controller-manager"),
        }
    }

    /// Returns the worst result of a loss. Nodes in Azure fault domains may be in any zone, so the loss of a zone is
    /// evaluated again with these nodes. The outages of that evaluation get the verdict "unknown".
    pub(crate) fn assess(&self, cluster: &mut Cluster, domain: &LossDomain<'_>) -> LossResult {
        let mut result = self.assess_exactly(cluster, domain);
        if !domain.is_zone() {
            return result;
        }
        let nodes = self.model.nodes.iter().enumerate();
        let nodes = nodes
            .filter(|(id, node)| domain.has(*id) || node.is_ready && node.is_in_fault_domain());
        let wider = LossDomain {
            nodes: nodes.map(|it| it.0).collect(),
            ..domain.clone()
        };
        if wider.nodes != domain.nodes {
            let hits = self.assess_exactly(cluster, &wider).hits.into_iter();
            result.add_hits(
                hits.filter(|it| it.verdict != LossVerdict::Survives)
                    .map(|hit| Hit {
                        verdict: LossVerdict::Unknown,
                        cause_kind: CauseKind::Unknown,
                        cause: format!(
                            "{}, if Azure has put the nodes without a zone into this zone",
                            hit.cause
                        ),
                        otherwise: None,
                        ..hit
                    }),
            );
        }
        result
    }

    /// Returns the worst result of losing the nodes of `domain`, and no others.
    fn assess_exactly(&self, cluster: &mut Cluster, domain: &LossDomain<'_>) -> LossResult {
        let (model, timers, name) = (self.model, &self.evaluator.timers, domain.name());
        let mut pods: Vec<usize> = domain
            .nodes
            .iter()
            .flat_map(|it| &model.pods_on[*it])
            .copied()
            .collect();
        pods.sort_unstable();
        let control_hits = [
            self.control_plane.hit(model, domain),
            lost_lease(model, &self.webhooks, domain),
        ];
        let is_frozen = control_hits
            .iter()
            .flatten()
            .any(|it| it.verdict == LossVerdict::DoesNotSurvive);
        let loses_server = self.control_plane.servers.iter().any(|id| domain.has(*id));
        let obstacles = pods
            .iter()
            .filter_map(|id| Some((model.scheduler_pod(*id), obstacle(model, domain, *id)?)));
        let mut loss = Loss {
            nodes: &domain.nodes,
            not_ready_after: timers.detection_time()
                + timers.leader_failover_time().times(loses_server.into())
                + self.evaluator.marking_time(domain.nodes.len(), pods.len()),
            is_frozen,
            domain: &name,
            doomed: obstacles.chain(without_file_store(model, domain)).collect(),
            seed: *self.options.seeds.start(),
            ..Loss::default()
        };
        let decisive = self.decisive_pods(&pods, &loss);
        if pods.len() > MANY_PODS {
            loss.scheduled_last = decisive
                .iter()
                .flatten()
                .map(|id| model.scheduler_pod(*id))
                .collect();
        }
        let hits_nothing = decisive.is_none() && !self.subjects.may_lose_data(domain.nodes.len());
        let mut result = if hits_nothing && self.detail == Detail::Hits {
            LossResult::without_hits(domain, loss.seed)
        } else {
            let has_one_result =
                decisive.is_none_or(|it| self.always_fit(cluster, domain, &it, &pods));
            self.worst_run(cluster, domain, &mut loss, has_one_result)
        };
        result.add_hits(control_hits.into_iter().flatten());
        result
    }

    /// Returns the lost pods whose placement can decide a verdict, or `None` if the loss cannot cause an outage.
    fn decisive_pods(&self, lost: &[usize], loss: &Loss<'_>) -> Option<Vec<usize>> {
        let at_risk = self.subjects.at_risk(lost, loss.not_ready_after);
        let is_lost = |pod: &usize| lost.binary_search(pod).is_ok();
        let mut pods = lost.to_vec();
        pods.retain(|id| {
            self.is_replaced(*id)
                && self.model.spec(*id).template.priority > self.subjects.lowest_priority
        });
        if pods.is_empty() && at_risk.is_empty() && loss.doomed.is_empty() {
            return None;
        }
        pods.extend(
            at_risk
                .iter()
                .flat_map(|it| &it.pods)
                .copied()
                .filter(is_lost),
        );
        pods.extend(self.lost_awaited_pods(lost));
        Some(pods)
    }

    /// Returns the `lost` pods that replacements have to wait for. `lost` must be in ascending order.
    pub(crate) fn lost_awaited_pods(&self, lost: &[usize]) -> impl Iterator<Item = usize> {
        let pods = self
            .evaluator
            .awaited_pods(|pod| lost.binary_search(&pod.id).is_ok());
        pods.into_iter().map(|pod| pod.id)
    }

    fn is_replaced(&self, pod: usize) -> bool {
        let behavior = &self.evaluator.behaviors[self.model.pods[pod].template.0];
        !matches!(behavior.replacement, Replacement::Never(_))
    }

    /// Whether the replacements of the `decisive` pods get a node in whatever order the `lost` pods are scheduled.
    fn always_fit(
        &self,
        cluster: &mut Cluster,
        domain: &LossDomain<'_>,
        decisive: &[usize],
        lost: &[usize],
    ) -> bool {
        let replaced_pods = |pods: &[usize]| -> Vec<Pod> {
            pods.iter()
                .filter(|it| self.is_replaced(**it))
                .map(|it| self.model.scheduler_pod(*it))
                .collect()
        };
        let templates: BTreeSet<TemplateId> = replaced_pods(decisive)
            .iter()
            .map(|it| it.template)
            .collect();
        cluster.trial(|cluster| {
            for node in &domain.nodes {
                cluster.set_state(NodeId(*node), NodeState::Unreachable);
            }
            let mut pods = replaced_pods(lost);
            pods.extend(self.evaluator.blocked.iter().map(|it| it.pod));
            cluster.fit_in_any_order(&Vec::from_iter(templates), &pods)
        })
    }

    /// Returns the worst result of all seeds. `has_one_result` means that the seed cannot change the result.
    fn worst_run(
        &self,
        cluster: &mut Cluster,
        domain: &LossDomain<'_>,
        loss: &mut Loss<'_>,
        has_one_result: bool,
    ) -> LossResult {
        let mut other_case = (LostNodes::Deleted, self.deletions(cluster, domain, loss));
        if self.options.lost_nodes != Some(LostNodes::Kept) {
            loss.deleted = std::mem::replace(&mut other_case, (LostNodes::Kept, BTreeMap::new())).1;
        }
        let (mut worst, preempts) = self.run(cluster, domain, loss);
        // The seed also chooses among the victims of preemption.
        let has_one_result = has_one_result || !loss.scheduled_last.is_empty() && !preempts;
        for seed in self
            .options
            .seeds
            .clone()
            .skip(1)
            .take_while(|_| !has_one_result)
        {
            loss.seed = seed;
            let (mut run, _) = self.run(cluster, domain, loss);
            if run.severity() > worst.severity() {
                std::mem::swap(&mut run, &mut worst);
            }
            worst.add_hits(run.hits);
        }
        if self.detail == Detail::Full && other_case.1 != loss.deleted && !worst.hits.is_empty() {
            (loss.deleted, loss.seed) = (other_case.1, worst.seed);
            record_other_case(&mut worst, &self.run(cluster, domain, loss).0, other_case.0);
        }
        worst
    }

    /// Returns when each lost Node is deleted if its machine is gone. If all pods of the cloud controller manager are
    /// lost too, the deletions wait until one of them is replaced.
    fn deletions(
        &self,
        cluster: &mut Cluster,
        domain: &LossDomain<'_>,
        loss: &Loss<'_>,
    ) -> BTreeMap<usize, Span> {
        let deletes_all = self.options.lost_nodes == Some(LostNodes::Deleted);
        let mut nodes = domain.nodes.clone();
        nodes.retain(|it| !loss.is_frozen && (deletes_all || is_in_cloud(self.model.nodes[*it])));
        let is_lost = |pod: &Pod| domain.has(self.model.pods[pod.id].node);
        let start = match &self.cloud_controller {
            Some(pods) if !deletes_all && !nodes.is_empty() && pods.iter().all(is_lost) => {
                let outcome = cluster.trial_with_new_nodes(|it| self.evaluator.evaluate(it, loss));
                outcome.recovery(pods, 1).and_then(|it| it.time())
            }
            _ => Some(loss.not_ready_after),
        };
        let at = start.map(|it| it + self.evaluator.timers.monitor);
        nodes
            .into_iter()
            .filter_map(|node| Some((node, at?)))
            .collect()
    }

    /// Returns the result of one evaluation, and whether a pod was preempted.
    fn run(
        &self,
        cluster: &mut Cluster,
        domain: &LossDomain<'_>,
        loss: &Loss<'_>,
    ) -> (LossResult, bool) {
        cluster.trial_with_new_nodes(|cluster| {
            let mut outcome = self.evaluator.evaluate(cluster, loss);
            let stranded = mark_stranded_claims(self.model, cluster, &mut outcome);
            let mut result = self.result(domain, loss, &outcome);
            result.stranded_claims = stranded.into_iter().collect();
            (result, !outcome.scheduled.preempted.is_empty())
        })
    }

    fn result(
        &self,
        domain: &LossDomain<'_>,
        loss: &Loss<'_>,
        outcome: &LossOutcome,
    ) -> LossResult {
        let lost_hooks = self.webhooks.iter().filter(|it| it.is_lost(outcome));
        let mut result = LossResult {
            waiting: self.subjects.waiting(outcome),
            lost_webhooks: lost_hooks.map(|it| it.title.clone()).collect(),
            added_nodes: outcome.added_nodes,
            ..LossResult::without_hits(domain, loss.seed)
        };
        let hits = self
            .subjects
            .hits(outcome, loss.not_ready_after)
            .into_iter();
        result.add_hits(hits.chain(self.subjects.storage_hits(domain.nodes.len(), outcome)));
        result
    }
}
