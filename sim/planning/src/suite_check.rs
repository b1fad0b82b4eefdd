//! Compares runs of the standard suite with the failure table. Two models that share little have to agree on
//! what a loss takes down; where they do not, one of them is wrong, and the user is told.
//!
//! Compares only what is down for good, not times. Leaves out what depends on where pods and copies happened
//! to be.

use crate::design::Design;
use crate::failures::impact::{EntryPointImpact, ImpactLevel};
use crate::failures::{ClusterImpact, FailureTable, failure_table_for_search};
use crate::recovery::Elections;
use quorate_chaos::outcome::{LossAftermath, RunOutcome, Verdict};
use quorate_chaos::run::check;
use quorate_chaos::suite::FailureDemand;
use quorate_manifest::manifest::{Manifest, Resilience};
use quorate_model::domains::FailureDomain;
use quorate_model::random::Seed;
use quorate_model::topology::MeshFull;
use quorate_world::obstacle::ObstacleKind;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The failure table of a manifest, for its runs.
pub struct SuiteCheck {
    design: Design,
    table: FailureTable,
}

/// What the table says of one part of a cluster.
struct TableClaim {
    part: ObstacleKind,
    /// None: that depends on luck.
    is_down: Option<bool>,
}

impl SuiteCheck {
    /// Makes the table of a valid manifest.
    ///
    /// # Errors
    /// If the mesh has fewer addresses than there are nodes.
    pub fn of(manifest: &Manifest) -> Result<Self, MeshFull> {
        // Without objectives the table has no times, which take longest.
        let mut bare = manifest.clone();
        bare.spec.resilience = Resilience::default();
        let design = Design::of(&Arc::new(bare))?;
        let elections = &mut Elections::default();
        let table = failure_table_for_search(&design, Seed(1), elections, &mut |_, _| ());
        Ok(Self { design, table })
    }

    /// Adds the differences to a run, and whether it needed the orchestrator. A required failure that would
    /// hold against the table proves nothing. Returns the number of claims that were compared.
    pub fn compare(&self, run: &mut RunOutcome, demand: FailureDemand) -> usize {
        let Some(seen) = run.diagnosis.aftermath.as_deref() else {
            return 0;
        };
        let Some(row) = lost_domain(&self.design, seen).and_then(|it| self.table.row_of(it)) else {
            return 0;
        };
        let before = self.claims(&self.table.whole, seen);
        let (mut compared, mut differences) = (0, Vec::new());
        for (claim, before) in self.claims(&row.impact, seen).into_iter().zip(before) {
            let Some(is_down) = claim.is_down.filter(|_| before.is_down == Some(false)) else {
                continue;
            };
            compared += 1;
            let (part, came_back) = (part_name(&claim.part), !seen.down.contains(&claim.part));
            match (is_down, seen.is_repaired) {
                (true, true) => run.diagnosis.needs_orchestrator |= came_back,
                (true, false) if came_back => {
                    differences.push(format!(
                        "{part} is down according to the failure table, but works in the run"
                    ));
                }
                (false, false) if seen.lasting.contains(&claim.part) => {
                    differences.push(format!(
                        "{part} works according to the failure table, but stays down in the run"
                    ));
                }
                _ => {}
            }
        }
        if demand.asked && run.verdict.is_acceptable() && !differences.is_empty() {
            let detail = format!("a bug in Quorate: {}", differences.join("; "));
            run.verdict = Verdict::Invalid;
            run.expectations
                .push(check("the failure table agrees", run.verdict, detail));
        }
        run.diagnosis.differences = differences;
        compared
    }

    /// The same parts for every impact, in the same order.
    fn claims(&self, impact: &ClusterImpact, seen: &LossAftermath) -> Vec<TableClaim> {
        let claim = |part, is_down| TableClaim { part, is_down };
        let mut claims = vec![claim(ObstacleKind::Leader, Some(!impact.has_quorum()))];
        let entries = impact.api.iter().chain(&impact.ingress);
        for entry in entries.filter(|entry| seen.entries.contains(&entry.name)) {
            claims.push(claim(
                ObstacleKind::Entry(entry.name.clone()),
                is_cut_off(entry),
            ));
        }
        // The autoscaler of a run may pack pods in another way, or add one more node.
        let has_same_room = self.design.added_nodes.is_empty();
        for (workload, served) in self
            .design
            .manifest
            .spec
            .workloads
            .iter()
            .zip(&impact.workloads)
        {
            let [at_worst, at_best] =
                [served.placed, served.placed_at_best].map(|it| it < served.needs);
            // Without a quorum pods stay where they happen to be, and so do those with volumes.
            let stays = workload.is_stateful() || workload.stays_without_data();
            let is_certain = at_worst == at_best && has_same_room && impact.has_quorum() && !stays;
            let is_down = Some(at_worst).filter(|_| is_certain && workload.replicas > 0);
            claims.push(claim(ObstacleKind::Pods(workload.name.clone()), is_down));
        }
        claims
    }
}

/// The domain that a run has lost first; none if its loss is no domain.
pub(crate) fn lost_domain<'a>(
    design: &'a Design,
    seen: &LossAftermath,
) -> Option<&'a FailureDomain> {
    let nodes = design.nodes().iter().enumerate();
    let lost = nodes.filter(|(_, node)| {
        let label = format!("{}/{}", design.topology.pool_name(node), node.number);
        seen.machines.contains(&label)
    });
    let lost: BTreeSet<usize> = lost.map(|(at, _)| at).collect();
    let mut domains = design.domains.iter();
    domains.find(|it| it.nodes == lost && lost.len() == seen.machines.len() && it.dns == seen.names)
}

/// None if an entry point is down for another reason: no quorum, or a lost hub.
fn is_cut_off(entry: &EntryPointImpact) -> Option<bool> {
    let parts = [
        Some(entry.backends),
        entry.load_balancers,
        Some(entry.names),
    ];
    let is_cut_off = parts
        .into_iter()
        .flatten()
        .any(|(left, all)| left == 0 && all > 0);
    (is_cut_off || entry.level != ImpactLevel::Down).then_some(is_cut_off)
}

fn part_name(part: &ObstacleKind) -> &str {
    match part {
        ObstacleKind::Entry(name) | ObstacleKind::Pods(name) => name,
        _ => "etcd",
    }
}
