//! Evaluates losses of one design: what still works, how long the recovery takes, and who acts.

use super::actions::required_actions;
use super::cluster_dns::interrupted_dns;
use super::cluster_impact::cluster_impact;
use super::impact::ImpactLevel;
use super::{ClusterImpact, LossRow, NamedDomain};
use crate::design::{Design, LostParts};
use crate::placement::{Luck, OtherPlaces, PodPlacement};
use crate::recovery::{
    DisplacedPod, Elections, InterruptedWorkload, LossRecovery, LostPrimary, PodLosses,
    PromotingOperator, recovery,
};
use quorate_engine::manifest::Workload;
use quorate_engine::random::Seed;
use quorate_sim::database::operator_takeover;
use std::collections::BTreeMap;

/// How much of a table is made. Recovery times take longer than all the rest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TableScope {
    /// Everything, for a report.
    Whole,
    /// No pairs, and not the recovery time of all pods: no objective needs them.
    Objectives,
    /// No recovery time either.
    Impacts,
}

/// Evaluates losses of one design.
pub(super) struct LossAnalysis<'a> {
    design: &'a Design,
    pub(super) placement: PodPlacement,
    pub(super) others: OtherPlaces,
    pub(super) whole: ClusterImpact,
    elections: &'a mut Elections,
    seed: Seed,
    pub(super) scope: TableScope,
}

impl<'a> LossAnalysis<'a> {
    pub(super) fn new(design: &'a Design, elections: &'a mut Elections, seed: Seed) -> Self {
        let placement = PodPlacement::scheduled(design, &LostParts::default());
        let whole = cluster_impact(design, &LostParts::default(), &placement, &[&placement]);
        Self {
            design,
            whole,
            others: OtherPlaces::of(design, &placement),
            placement,
            elections,
            seed,
            scope: TableScope::Whole,
        }
    }

    /// The impact with bad luck in the places of pods, the placement before the loss if it is another
    /// one, and that after it.
    pub(super) fn impact(
        &self,
        lost: &LostParts,
    ) -> (ClusterImpact, Option<PodPlacement>, PodPlacement) {
        let (typical, after) = self.impact_on(&self.placement, lost);
        let [bad, good] = [Luck::Bad, Luck::Good].map(|luck| {
            let moves = self.others.moves(&self.placement, lost, luck);
            let before = (!moves.is_empty()).then(|| self.placement.with_moves(&moves))?;
            let (impact, after) = self.impact_on(&before, lost);
            Some((impact, Some(before), after))
        });
        let mut worst = bad.unwrap_or_else(|| (typical.clone(), None, after));
        let best = good.as_ref().map_or(&typical, |good| &good.0);
        for (at, served) in worst.0.workloads.iter_mut().enumerate() {
            let (typical, best) = (&typical.workloads[at], &best.workloads[at]);
            // A pod that is spared takes room from the others, so good luck for one can be bad for another.
            let at_best = served.placed_at_best;
            for other in [typical, best] {
                if other.level > served.level || other.placed < served.placed {
                    served.clone_from(other);
                }
            }
            served.placed_typically = typical.placed;
            served.placed_at_best = at_best.max(typical.placed_at_best).max(best.placed_at_best);
        }
        worst
    }

    fn impact_on(&self, before: &PodPlacement, lost: &LostParts) -> (ClusterImpact, PodPlacement) {
        let after = before.after_loss(self.design, lost);
        let otherwise = before.after_loss_in_other_orders(self.design, lost);
        let afters: Vec<&PodPlacement> = std::iter::once(&after).chain(&otherwise).collect();
        let impact = cluster_impact(self.design, lost, before, &afters);
        (impact, after)
    }

    pub(super) fn row(&mut self, domains: &[usize]) -> LossRow {
        let lost = self.design.lost(domains);
        let of: Vec<NamedDomain> = domains.iter().map(|at| named(self.design, *at)).collect();
        let (impact, before, after) = self.impact(&lost);
        let recovery = match self.scope {
            TableScope::Whole | TableScope::Objectives => {
                self.recovery(&of, &lost, &impact, before.as_ref(), &after)
            }
            TableScope::Impacts => LossRecovery::default(),
        };
        let acts = required_actions(self.design, &lost, &impact, recovery.etcd_data);
        LossRow {
            of,
            nodes: lost.nodes.len(),
            impact,
            recovery,
            actions: acts,
        }
    }

    fn recovery(
        &mut self,
        of: &[NamedDomain],
        lost: &LostParts,
        impact: &ClusterImpact,
        before: Option<&PodPlacement>,
        after: &PodPlacement,
    ) -> LossRecovery {
        let before = before.unwrap_or(&self.placement);
        let reacts = impact
            .etcd
            .is_none_or(|etcd| etcd.level() != ImpactLevel::Down);
        let displaced = match reacts {
            true => displaced(self.design, before, after),
            false => vec![Vec::new(); self.placement.pods.len()],
        };
        let interrupted = Self::interrupted(before, lost, after, impact, &displaced);
        let all = &self.design.manifest.spec.workloads;
        let failovers = all.iter().zip(&impact.workloads);
        let failovers = failovers.filter_map(|(workload, served)| {
            let replication = served.failover?;
            let operator = all
                .iter()
                .position(|it| Some(&it.name) == workload.operator.as_ref());
            let is_hit = |at: usize| before.pods[at].iter().flatten().any(|it| !lost.leaves(*it));
            Some(LostPrimary {
                failover: replication.failover.0,
                operator: operator.map(|at| PromotingOperator {
                    is_told_early: replication.fast_failover,
                    takeover: operator_takeover(&replication).times(is_hit(at).into()),
                    interrupted: interrupted.get(&at).cloned(),
                }),
            })
        });
        let pods = PodLosses {
            failovers: failovers.collect(),
            interrupted: interrupted.into_values().collect(),
            displaced: match self.scope {
                TableScope::Whole => displaced.concat(),
                TableScope::Objectives | TableScope::Impacts => Vec::new(),
            },
            cluster_dns: impact
                .cluster_dns
                .filter(|level| *level != ImpactLevel::Down)
                .map(|_| interrupted_dns(self.design, lost).into_iter().collect()),
        };
        let names: Vec<&str> = of.iter().map(|named| named.name.as_str()).collect();
        let name = names.join("+");
        recovery(self.design, self.elections, lost, &pods, &name, self.seed)
    }

    /// The workloads that do not work until some of their displaced pods are ready, by index.
    fn interrupted(
        before: &PodPlacement,
        lost: &LostParts,
        after: &PodPlacement,
        impact: &ClusterImpact,
        displaced: &[Vec<DisplacedPod>],
    ) -> BTreeMap<usize, InterruptedWorkload> {
        let mut interrupted = BTreeMap::new();
        for (at, served) in impact.workloads.iter().enumerate() {
            let left = before.pods_left(after, lost, at);
            let missing = served.needs.saturating_sub(left) as usize;
            if !served.lacks.is_empty() {
                let pods = Vec::new();
                interrupted.insert(at, InterruptedWorkload { missing: 1, pods });
            } else if missing > 0 {
                // In the worst case it may get too few pods, and then it does not recover.
                let pods = match served.placed < served.needs {
                    true => Vec::new(),
                    false => displaced[at].clone(),
                };
                interrupted.insert(at, InterruptedWorkload { missing, pods });
            }
        }
        interrupted
    }
}

pub(super) fn named(design: &Design, at: usize) -> NamedDomain {
    let domain = &design.domains[at];
    NamedDomain {
        kind: domain.kind,
        name: domain.name.clone(),
        alike: vec![domain.name.clone()],
        same: Vec::new(),
    }
}

/// The pods of each workload that move and can run on their new nodes: some volumes are lost.
fn displaced(
    design: &Design,
    before: &PodPlacement,
    after: &PodPlacement,
) -> Vec<Vec<DisplacedPod>> {
    let workloads = design.manifest.spec.workloads.iter().enumerate();
    let of = |(at, workload): (usize, &Workload)| {
        let mut displaced = Vec::new();
        let is_evicted_early = design.manifest.spec.evicts_early() && workload.is_evicted_early();
        let all = design.manifest.spec.workloads.iter();
        let operated = all.filter(|it| it.operator.as_ref() == Some(&workload.name));
        let leases = operated.filter_map(|it| Some(operator_takeover(&it.data?.replication?)));
        let lease_expires = leases.max().filter(|_| is_evicted_early);
        let pods = before.pods[at].iter().zip(&after.pods[at]);
        for (number, (was, is)) in pods.enumerate() {
            if let Some(from) = was
                && was != is
                && (is_evicted_early || !after.held_back.contains(from))
                && after.is_running(at, number)
            {
                displaced.push(DisplacedPod {
                    from: *from,
                    volume: workload.data.is_some(),
                    toleration: workload.own_toleration(),
                    is_evicted_early,
                    lease_expires,
                });
            }
        }
        displaced
    };
    workloads.map(of).collect()
}
