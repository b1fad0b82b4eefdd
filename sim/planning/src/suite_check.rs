//! Compares runs of the standard suite with the failure table. The two models share little code and must agree on what
//! a loss takes down. If they differ, one of them is wrong, and the difference is reported to the user.
//!
//! Only persistent outages are compared, not times. Results that depend on the placement of pods and volume replicas
//! are skipped.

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

/// A manifest's failure table, against which its runs are checked.
pub struct SuiteCheck {
    design: Design,
    table: FailureTable,
}

/// The table's prediction for one part of a cluster.
struct TablePrediction {
    part: ObstacleKind,
    /// `None` if the outcome depends on chance.
    is_down: Option<bool>,
}

impl SuiteCheck {
    /// Computes the failure table of a valid manifest.
    ///
    /// # Errors
    /// If the mesh has fewer addresses than there are nodes.
    pub fn of(manifest: &Manifest) -> Result<Self, MeshFull> {
        // Without objectives the table skips recovery times, which are the slowest part to compute.
        let mut without_objectives = manifest.clone();
        without_objectives.spec.resilience = Resilience::default();
        let design = Design::of(&Arc::new(without_objectives))?;
        let elections = &mut Elections::default();
        let table = failure_table_for_search(&design, Seed(1), elections, &mut |_, _| ());
        Ok(Self { design, table })
    }

    /// Records in `run` how it differs from the table, and whether it needed the orchestrator. A required failure that
    /// passes despite a difference becomes invalid. Returns the number of predictions that were compared.
    pub fn compare(&self, run: &mut RunOutcome, demand: FailureDemand) -> usize {
        let Some(aftermath) = run.diagnosis.aftermath.as_deref() else {
            return 0;
        };
        let Some(row) = lost_domain(&self.design, aftermath).and_then(|it| self.table.row_of(it))
        else {
            return 0;
        };
        let intact = self.predictions(&self.table.intact, aftermath);
        let (mut compared, mut differences) = (0, Vec::new());
        for (prediction, intact) in self
            .predictions(&row.impact, aftermath)
            .into_iter()
            .zip(intact)
        {
            let Some(is_down) = prediction.is_down.filter(|_| intact.is_down == Some(false)) else {
                continue;
            };
            compared += 1;
            let (part, recovered) = (
                part_name(&prediction.part),
                !aftermath.down.contains(&prediction.part),
            );
            match (is_down, aftermath.is_repaired) {
                (true, true) => run.diagnosis.needs_orchestrator |= recovered,
                (true, false) if recovered => {
                    differences.push(format!(
                        "{part} is down according to the failure table, but works in the run"
                    ));
                }
                (false, false) if aftermath.persistent.contains(&prediction.part) => {
                    differences.push(format!(
                        "{part} works according to the failure table, but stays down in the run"
                    ));
                }
                _ => {}
            }
        }
        if demand.must_survive && run.verdict.is_acceptable() && !differences.is_empty() {
            let detail = format!("a bug in Quorate: {}", differences.join("; "));
            run.verdict = Verdict::Invalid;
            run.expectations
                .push(check("the failure table agrees", run.verdict, detail));
        }
        run.diagnosis.differences = differences;
        compared
    }

    /// Returns the table's predictions. They cover the same parts in the same order for every impact.
    fn predictions(
        &self,
        impact: &ClusterImpact,
        aftermath: &LossAftermath,
    ) -> Vec<TablePrediction> {
        let prediction = |part, is_down| TablePrediction { part, is_down };
        let mut predictions = vec![prediction(ObstacleKind::Leader, Some(!impact.has_quorum()))];
        let entries = impact.api.iter().chain(&impact.ingress);
        for entry in entries.filter(|entry| aftermath.entries.contains(&entry.name)) {
            predictions.push(prediction(
                ObstacleKind::Entry(entry.name.clone()),
                is_cut_off(entry),
            ));
        }
        // In a run, the autoscaler may pack pods differently or add one more node.
        let has_same_capacity = self.design.added_nodes.is_empty();
        for (workload, predicted) in self
            .design
            .manifest
            .spec
            .workloads
            .iter()
            .zip(&impact.workloads)
        {
            let [at_worst, at_best] =
                [predicted.placed, predicted.placed_at_best].map(|it| it < predicted.needs);
            // Lost pods are not rescheduled if there is no quorum, or if they have volumes. The outcome then depends on
            // where they happened to run.
            let keeps_placement = workload.is_stateful() || workload.is_stateful_set_without_data();
            let is_certain =
                at_worst == at_best && has_same_capacity && impact.has_quorum() && !keeps_placement;
            let is_down = Some(at_worst).filter(|_| is_certain && workload.replicas > 0);
            predictions.push(prediction(
                ObstacleKind::Pods(workload.name.clone()),
                is_down,
            ));
        }
        predictions
    }
}

/// Returns the failure domain of a run's first loss, or `None` if that loss matches no domain.
pub(crate) fn lost_domain<'a>(
    design: &'a Design,
    aftermath: &LossAftermath,
) -> Option<&'a FailureDomain> {
    let nodes = design.nodes().iter().enumerate();
    let lost = nodes.filter(|(_, node)| {
        let label = format!("{}/{}", design.topology.pool_name(node), node.number);
        aftermath.machines.contains(&label)
    });
    let lost: BTreeSet<usize> = lost.map(|(at, _)| at).collect();
    let mut domains = design.domains.iter();
    domains.find(|it| {
        it.nodes == lost
            && lost.len() == aftermath.machines.len()
            && it.dns == aftermath.dns_providers
    })
}

/// Whether an entry point has lost all its backends, load balancers or DNS records. Returns `None` if it is down for
/// another reason: no quorum, or a lost relay node.
fn is_cut_off(entry: &EntryPointImpact) -> Option<bool> {
    let parts = [
        Some(entry.backends),
        entry.load_balancers,
        Some(entry.dns_records),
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
