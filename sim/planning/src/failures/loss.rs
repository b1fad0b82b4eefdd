//! Evaluates the losses of one design: what still works, how long recovery takes, and who has to act.

use super::actions::required_actions;
use super::cluster_dns::interrupted_dns;
use super::cluster_impact::cluster_impact;
use super::impact::{ImpactLevel, can_replace_pods};
use super::{ClusterImpact, LossRow, NamedDomain};
use crate::design::{Design, LostParts};
use crate::placement::{Aftermath, Luck, OtherPlacements, PodPlacement, TaintOrder};
use crate::recovery::{
    DisplacedPod, Elections, InterruptedWorkload, LossRecovery, LostPrimary, PodLosses,
    PromotingOperator, recovery,
};
use quorate_manifest::manifest::Workload;
use quorate_model::random::Seed;
use quorate_world::database::operator_takeover;
use quorate_world::kube::KubeSettings;
use std::collections::BTreeMap;

/// How much of a failure table to calculate. Recovery times take longer to calculate than everything else.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TableScope {
    /// Everything, for a report.
    Full,
    /// Omits pairs and the recovery time of all pods, which no objective needs.
    Objectives,
    /// Also omits all other recovery times.
    Impacts,
}

/// The state that the evaluations of all losses of one design share.
pub(super) struct LossAnalysis<'a> {
    design: &'a Design,
    /// The typical placement: where the scheduler puts the pods if nothing is lost.
    pub(super) placement: PodPlacement,
    pub(super) alternatives: OtherPlacements,
    /// The state of the cluster without any loss.
    pub(super) intact: ClusterImpact,
    elections: &'a mut Elections,
    seed: Seed,
    pub(super) scope: TableScope,
}

impl<'a> LossAnalysis<'a> {
    pub(super) fn new(design: &'a Design, elections: &'a mut Elections, seed: Seed) -> Self {
        let placement = PodPlacement::scheduled(design, &LostParts::default());
        let (intact, _) = impact_on(design, &placement, &LostParts::default());
        Self {
            design,
            intact,
            alternatives: OtherPlacements::new(design, &placement),
            placement,
            elections,
            seed,
            scope: TableScope::Full,
        }
    }

    /// Returns the impact for the worst-case placement of pods, that placement before the loss (`None` if it is the
    /// typical one), and the placement and pod outcomes after the loss.
    pub(super) fn impact(
        &self,
        lost: &LostParts,
    ) -> (ClusterImpact, Option<PodPlacement>, Aftermath) {
        let (typical, after) = impact_on(self.design, &self.placement, lost);
        let [worst_case, best_case] = [Luck::Bad, Luck::Good].map(|luck| {
            let moves = self.alternatives.moves(&self.placement, lost, luck);
            let before = (!moves.is_empty()).then(|| self.placement.with_moves(&moves))?;
            let (impact, after) = impact_on(self.design, &before, lost);
            Some((impact, Some(before), after))
        });
        let mut worst = worst_case.unwrap_or_else(|| (typical.clone(), None, after));
        let best = best_case.as_ref().map_or(&typical, |it| &it.0);
        for (at, workload) in worst.0.workloads.iter_mut().enumerate() {
            let (typical, best) = (&typical.workloads[at], &best.workloads[at]);
            // A surviving pod uses capacity that others need, so one workload's best case can be another's worst.
            let at_best = workload.placed_at_best;
            for other in [typical, best] {
                if other.level > workload.level || other.placed < workload.placed {
                    workload.clone_from(other);
                }
            }
            workload.placed_typically = typical.placed;
            workload.placed_at_best = at_best.max(typical.placed_at_best).max(best.placed_at_best);
        }
        worst
    }

    /// Evaluates the loss of the domains at these indices, as a row of the failure table.
    pub(super) fn row(&mut self, domains: &[usize]) -> LossRow {
        let lost = self.design.lost(domains);
        let named_domains: Vec<NamedDomain> = domains
            .iter()
            .map(|at| named_domain(self.design, *at))
            .collect();
        let (impact, before, after) = self.impact(&lost);
        let recovery = match self.scope {
            TableScope::Full | TableScope::Objectives => {
                self.recovery(&named_domains, &lost, &impact, before.as_ref(), &after)
            }
            TableScope::Impacts => LossRecovery::default(),
        };
        let actions = required_actions(self.design, &lost, &impact, recovery.etcd_data);
        LossRow {
            domains: named_domains,
            nodes: lost.nodes.len(),
            impact,
            recovery,
            actions,
        }
    }

    fn recovery(
        &mut self,
        domains: &[NamedDomain],
        lost: &LostParts,
        impact: &ClusterImpact,
        before: Option<&PodPlacement>,
        after: &Aftermath,
    ) -> LossRecovery {
        let before = before.unwrap_or(&self.placement);
        let (displaced, lost_pods) = (
            displaced_pods(self.design, before, after),
            before.pods_on(lost),
        );
        let interrupted = Self::interrupted(before, after, impact, &displaced);
        let workloads = &self.design.manifest.spec.workloads;
        let failovers = workloads.iter().zip(&impact.workloads);
        let failovers = failovers.filter_map(|(workload, workload_impact)| {
            let replication = workload_impact.failover?;
            let operator = workloads
                .iter()
                .position(|it| Some(&it.name) == workload.operator.as_ref());
            Some(LostPrimary {
                failover: replication.failover.0,
                operator: operator.map(|at| PromotingOperator {
                    is_notified_early: replication.fast_failover,
                    takeover: operator_takeover(&replication).times((lost_pods[at] > 0).into()),
                    interrupted: interrupted.get(&at).cloned(),
                }),
            })
        });
        let pods = PodLosses {
            taints: TaintOrder::of(before, lost),
            failovers: failovers.collect(),
            interrupted: interrupted.into_values().collect(),
            displaced: match self.scope {
                TableScope::Full => displaced.concat(),
                TableScope::Objectives | TableScope::Impacts => Vec::new(),
            },
            cluster_dns: impact
                .cluster_dns
                .filter(|level| *level != ImpactLevel::Down)
                .map(|_| {
                    interrupted_dns(self.design, lost, before)
                        .into_iter()
                        .collect()
                }),
        };
        let names: Vec<&str> = domains.iter().map(|named| named.name.as_str()).collect();
        let name = names.join("+");
        recovery(self.design, self.elections, lost, &pods, &name, self.seed)
    }

    /// The workloads that do not work until some of their displaced pods are ready, by index.
    fn interrupted(
        before: &PodPlacement,
        after: &Aftermath,
        impact: &ClusterImpact,
        displaced: &[Vec<DisplacedPod>],
    ) -> BTreeMap<usize, InterruptedWorkload> {
        let mut interrupted = BTreeMap::new();
        for (at, workload) in impact.workloads.iter().enumerate() {
            let surviving = before
                .running_pods(at)
                .filter(|pod| !after.outcome.pod_outcomes.contains_key(pod));
            let missing = workload.needs as usize - surviving.take(workload.needs as usize).count();
            if !workload.missing_needs.is_empty() {
                let pods = Vec::new();
                interrupted.insert(at, InterruptedWorkload { missing: 1, pods });
            } else if missing > 0 {
                // A workload that may get too few pods in the worst case does not recover.
                let pods = if workload.placed < workload.needs {
                    Vec::new()
                } else {
                    displaced[at].clone()
                };
                interrupted.insert(at, InterruptedWorkload { missing, pods });
            }
        }
        interrupted
    }
}

/// Returns the impact of a loss on one placement, and the aftermath for the first order of detection.
fn impact_on(
    design: &Design,
    before: &PodPlacement,
    lost: &LostParts,
) -> (ClusterImpact, Aftermath) {
    let mut aftermaths = before.aftermaths(lost, !can_replace_pods(design, lost));
    let impact = cluster_impact(design, lost, before, &aftermaths);
    (impact, aftermaths.swap_remove(0))
}

pub(super) fn named_domain(design: &Design, at: usize) -> NamedDomain {
    let domain = &design.domains[at];
    NamedDomain {
        kind: domain.kind,
        name: domain.name.clone(),
        alike: vec![domain.name.clone()],
        same: Vec::new(),
    }
}

/// The displaced pods that recover, by workload.
fn displaced_pods(
    design: &Design,
    before: &PodPlacement,
    after: &Aftermath,
) -> Vec<Vec<DisplacedPod>> {
    let (spec, settings) = (&design.manifest.spec, KubeSettings::of(&design.manifest));
    // The times from `quorate_impact` include a fixed detection time and pod start time. Subtract both, because the
    // `recovery` module draws them at random.
    let fixed_delays = settings.timers.detection_time() + settings.pod_start;
    let pods_of = |(at, workload): (usize, &Workload)| -> Vec<DisplacedPod> {
        let all = spec.workloads.iter();
        let operated_databases = all.filter(|it| it.operator.as_ref() == Some(&workload.name));
        let leases =
            operated_databases.filter_map(|it| Some(operator_takeover(&it.data?.replication?)));
        let is_evicted_early = spec.evicts_early() && workload.is_evicted_early();
        let lease_expires = is_evicted_early.then(|| leases.max()).flatten();
        let pods = after.outcomes(at).filter_map(|(number, outcome)| {
            Some(DisplacedPod {
                delay: outcome.time()? - fixed_delays,
                tainted_node: before.pods[at][number].filter(|_| !is_evicted_early),
                lease_expires,
            })
        });
        pods.collect()
    };
    spec.workloads.iter().enumerate().map(pods_of).collect()
}
