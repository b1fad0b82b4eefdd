//! Turns the outcomes of pods into hits. A *hit* is the outage of a *subject*: a workload, Service or budget.

use crate::control_plane::is_control_plane;
use crate::domain::LossDomain;
use crate::evaluator::{CauseKind, LossOutcome, PodOutcome};
use crate::model::Model;
use crate::needs::{Need, Needs};
use crate::options::LossOptions;
use crate::result::{Hit, LossResult, LossVerdict, LostNodes, OtherResult, WaitingPods};
use crate::volumes::fewest_replicas;
use quorate_manifest::time::Span;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The subjects' needs: how many of which pods each requires. A loss is evaluated against them.
pub(crate) struct Subjects<'m, 'a> {
    model: &'m Model<'a>,
    pub(crate) needs: Needs,
    rto: Span,
    /// The lowest priority among the pods of all needs. A pod with a higher priority may preempt them.
    pub(crate) lowest_priority: i32,
    /// The needs whose volumes are stored on the cluster's nodes. Each has its index in `needs.all`, and the CSI driver
    /// and replica count of its volume with the fewest replicas.
    node_storage: Vec<(usize, &'a (String, usize))>,
}

impl<'m, 'a> Subjects<'m, 'a> {
    pub(crate) fn new(model: &'m Model<'a>, options: &LossOptions) -> Self {
        let needs = Needs::of(model, options);
        let evaluated = || needs.all.iter().enumerate();
        let priorities = evaluated()
            .flat_map(|it| &it.1.pods)
            .map(|pod| model.spec(*pod).template.priority);
        let lowest_priority = priorities.min().unwrap_or(i32::MAX);
        let node_storage = evaluated()
            .filter_map(|(id, need)| Some((id, fewest_replicas(model, &need.pods)?)))
            .collect();
        Self {
            model,
            needs,
            rto: options.rto,
            lowest_priority,
            node_storage,
        }
    }

    fn affected_needs(&self, pods: impl Iterator<Item = usize>) -> impl Iterator<Item = &Need> {
        let ids = pods
            .flat_map(|pod| &self.needs.of_pod[pod])
            .chain(&self.needs.always_unmet);
        let ids: BTreeSet<usize> = ids.copied().collect();
        ids.into_iter().map(|id| &self.needs.all[id])
    }

    /// Returns the needs that are unmet if none of the `lost` pods recovers. `lost` must be in ascending order.
    pub(crate) fn at_risk(&self, lost: &[usize], not_ready_after: Span) -> Vec<&Need> {
        let never = PodOutcome::Never(CauseKind::Unschedulable, String::new());
        let outcome_of = |pod: usize| lost.binary_search(&pod).ok().map(|_| &never);
        let affected = self.affected_needs(lost.iter().copied());
        affected
            .filter(|need| {
                not_ready_after > self.rto_of(need)
                    || need.outage(&outcome_of, not_ready_after).is_some()
            })
            .collect()
    }

    /// Returns the outages in an outcome. `not_ready_after` is the time until the lost nodes are NotReady.
    pub(crate) fn hits(&self, outcome: &LossOutcome, not_ready_after: Span) -> Vec<Hit> {
        let outcome_of = |pod: usize| outcome.pod_outcomes.get(&self.model.scheduler_pod(pod));
        let affected = self.affected_needs(outcome.pod_outcomes.keys().map(|pod| pod.id));
        let mut hits = Vec::new();
        for need in affected {
            if let Some(outage) = need.outage(&outcome_of, not_ready_after) {
                hits.push(self.hit(need, &outage.what, &outage.outcome, outcome));
            }
            if not_ready_after > self.rto_of(need)
                && need.pods.iter().any(|it| outcome_of(*it).is_some())
            {
                let what = "sends some requests to lost pods";
                hits.push(Hit {
                    is_partial: true,
                    ..self.hit(need, what, &PodOutcome::Recovers(not_ready_after), outcome)
                });
            }
        }
        hits
    }

    /// Whether this many lost nodes may hold all replicas of a volume.
    pub(crate) fn may_lose_data(&self, lost_count: usize) -> bool {
        !self
            .storage_hits(lost_count, &LossOutcome::default())
            .is_empty()
    }

    /// Returns hits for the needs that may have all replicas of a volume on this many lost nodes.
    pub(crate) fn storage_hits(&self, lost_count: usize, outcome: &LossOutcome) -> Vec<Hit> {
        let hits = self
            .node_storage
            .iter()
            .filter(|it| it.1.1 <= lost_count)
            .map(|(need, (driver, _))| {
                let why = format!("the dump does not show on which nodes {driver} keeps its data");
                self.hit(
                    &self.needs.all[*need],
                    "may lose its volume",
                    &PodOutcome::Unknown(why),
                    outcome,
                )
            });
        hits.collect()
    }

    fn rto_of(&self, need: &Need) -> Span {
        need.rto.unwrap_or(self.rto)
    }

    /// Creates the hit for an unmet need. `what` says what happens to the subject, such as "loses its only pod".
    pub(crate) fn hit(
        &self,
        need: &Need,
        what: &str,
        pod_outcome: &PodOutcome,
        outcome: &LossOutcome,
    ) -> Hit {
        use LossVerdict::{DoesNotSurvive, Survives, Unknown};
        let rto = self.rto_of(need);
        let (verdict, cause_kind, why) = match pod_outcome {
            PodOutcome::Recovers(after) | PodOutcome::Likely(after, _) if *after > rto => (
                DoesNotSurvive,
                CauseKind::RecoveryTime,
                format!(" and recovers after {after}, later than {rto}"),
            ),
            PodOutcome::Recovers(after) => (
                Survives,
                CauseKind::RecoveryTime,
                format!(" and recovers after {after}"),
            ),
            PodOutcome::Likely(after, uncertainty) => (
                Unknown,
                CauseKind::Unknown,
                format!(" and may recover after {after}, but {uncertainty}"),
            ),
            PodOutcome::Unknown(why) => (Unknown, CauseKind::Unknown, format!("; {why}")),
            PodOutcome::Never(kind, why) => (DoesNotSurvive, *kind, format!(": {why}")),
        };
        let lost = || {
            need.pods
                .iter()
                .filter_map(|pod| outcome.pod_outcomes.get(&self.model.scheduler_pod(*pod)))
        };
        let pods = need.pods.len();
        Hit {
            subject: need.subject.clone(),
            line: need.line,
            verdict,
            back_after_seconds: pod_outcome.time().map(Span::as_secs),
            cause: format!("{} {what}{why}", need.subject),
            cause_kind,
            pods,
            pods_left: pods - lost().count(),
            pods_at_end: pods - lost().filter(|it| it.time().is_none()).count(),
            without_failure: need.outage(&|_| None, Span::ZERO).is_some(),
            otherwise: None,
            phases: need.pods.iter().find_map(|id| {
                let pod = self.model.scheduler_pod(*id);
                outcome
                    .pod_outcomes
                    .get(&pod)
                    .filter(|it| it.time() == pod_outcome.time())?;
                outcome.phases(
                    pod,
                    self.model.workloads[self.model.pods[*id].workload].start,
                )
            }),
            origin: None,
            what: what.to_owned(),
            is_partial: false,
            is_hidden: need.is_hidden,
        }
    }

    /// Groups the replacements that fit on no node by workload.
    pub(crate) fn waiting(&self, outcome: &LossOutcome) -> Vec<WaitingPods> {
        let mut by_workload = BTreeMap::new();
        for (pod, why) in &outcome.waiting {
            let workload = &self.model.workloads[self.model.pods[pod.id].workload];
            let waiting = by_workload
                .entry(&workload.title)
                .or_insert_with(|| WaitingPods {
                    workload: workload.title.clone(),
                    pods: 0,
                    of: workload
                        .pods
                        .iter()
                        .filter(|it| !self.model.pods[**it].object.is_terminating)
                        .count(),
                    why: why.clone(),
                });
            waiting.pods += 1;
        }
        by_workload.into_values().collect()
    }
}

impl LossResult {
    /// Creates the result of a loss without hits.
    pub(crate) fn without_hits(domain: &LossDomain<'_>, seed: u64) -> Self {
        Self {
            name: domain.name(),
            title: domain.title(),
            domain: domain.description(),
            kind: domain.kind,
            required: false,
            verdict: LossVerdict::Survives,
            seed,
            hits: Vec::new(),
            hosts: Vec::new(),
            dependents: Vec::new(),
            waiting: Vec::new(),
            stranded_claims: Vec::new(),
            lost_webhooks: Vec::new(),
            added_nodes: 0,
            nodes: domain.nodes.clone(),
        }
    }

    /// Adds hits, and keeps the worst hit of each subject.
    pub(crate) fn add_hits(&mut self, hits: impl IntoIterator<Item = Hit>) {
        self.hits.extend(hits);
        self.hits.sort_by_key(|hit| {
            Reverse((hit.verdict, is_control_plane(&hit.subject), hit.seconds()))
        });
        let mut seen = BTreeSet::new();
        self.hits.retain(|hit| seen.insert(hit.subject.clone()));
        self.verdict = self
            .hits
            .first()
            .map_or(LossVerdict::Survives, |hit| hit.verdict);
    }
}

/// Records in each hit the subject's result under the other `LostNodes` case, if that result differs.
pub(crate) fn record_other_case(
    result: &mut LossResult,
    other: &LossResult,
    lost_nodes: LostNodes,
) {
    let summary = |hit: &Hit| (hit.verdict, hit.back_after_seconds);
    let others: BTreeMap<_, _> = other
        .hits
        .iter()
        .map(|it| (&it.subject, summary(it)))
        .collect();
    for hit in &mut result.hits {
        let found = others.get(&hit.subject).copied();
        let (verdict, back_after_seconds) = found.unwrap_or((LossVerdict::Survives, Some(0)));
        if (verdict, back_after_seconds) != summary(hit) {
            hit.otherwise = Some(OtherResult {
                lost_nodes,
                verdict,
                back_after_seconds,
            });
        }
    }
}
