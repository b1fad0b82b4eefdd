//! Evaluates a sized design as reports do, and names the workloads that more nodes do not help.

use super::demand::has_bound_replicas;
use crate::data::{Currency, PlanningData};
use crate::design::{Design, LostParts};
use crate::placement::PodPlacement;
use crate::price::{MonthPrice, normal_month};
use quorate_manifest::manifest::{Domain, WhenUnsatisfiable, Workload};
use quorate_model::domains::DomainKind;
use std::collections::{BTreeMap, BTreeSet};

/// What a design does for its workloads. They are named as `NAMESPACE/NAME`.
#[derive(Debug)]
pub struct SizingVerdict {
    /// The number of pods, without those of DaemonSets.
    pub pods: u64,
    /// The workloads with a pod that cannot run even without a failure.
    pub unplaced: BTreeSet<String>,
    /// The other workloads that may lack pods after some loss.
    pub reduced: BTreeSet<String>,
    /// Whether there is a StatefulSet that works without its lost pods, which are not replaced.
    pub has_spare_replicas: bool,
    /// What is wrong with workloads and what helps, in the order of severity.
    pub risks: Vec<(&'static str, BTreeSet<String>)>,
    /// The price of a month without failures, in euros.
    pub price: MonthPrice,
}

const RISKS: [&str; 7] = [
    "No node can run them (`quorate check` says why)",
    "Down with their node, as one replica with a volume (add a standby)",
    "Down after a loss, because no cloud controller deletes lost Nodes (add replicas)",
    "Down after a loss (`quorate chaos` says why)",
    "Webhooks that can block their own new pods (exempt their namespace)",
    "Workloads whose PodDisruptionBudget blocks upgrades (add a replica)",
    "Some pods wait after a loss (`quorate report` says how many)",
];

impl SizingVerdict {
    /// Evaluates the loss of each failure domain of a kind.
    #[must_use]
    pub fn of(design: &Design, survive: Domain, data: &PlanningData) -> Self {
        let all = &design.manifest.spec.workloads;
        let whole = PodPlacement::scheduled(design, &LostParts::default());
        let mut fewest = Vec::from_iter(all.iter().map(|it| it.replicas));
        let kind: DomainKind = survive.into();
        for domain in (0..design.domains.len()).filter(|at| design.domains[*at].kind == kind) {
            let after = whole.after_loss(&design.lost(&[domain]));
            for (at, pods) in fewest.iter_mut().enumerate() {
                *pods = after.pod_counts(at).running.min(*pods);
            }
        }
        let (mut pods, mut unplaced, mut reduced) = (0, BTreeSet::new(), BTreeSet::new());
        let mut has_spare_replicas = false;
        let mut risks = BTreeMap::<usize, BTreeSet<String>>::new();
        for (at, workload) in all.iter().enumerate().filter(|(_, it)| !it.is_daemon_set()) {
            let name = match &workload.object {
                Some(object) => format!("{}/{}", object.pod.namespace, object.name),
                None => workload.name.clone(),
            };
            let replicas = workload.replicas;
            let is_unplaced = whole.pod_counts(at).running < replicas;
            let is_down = fewest[at] < workload.needed_pods(all);
            let is_reduced = fewest[at] < replicas && (is_down || !has_bound_replicas(workload));
            has_spare_replicas |= fewest[at] < replicas && !is_reduced;
            let applies: [bool; RISKS.len()] = [
                is_unplaced,
                replicas == 1 && workload.is_stateful(),
                is_down && workload.stays_without_data(),
                is_down,
                can_block_itself(workload, survive),
                workload.disruption_budget() >= replicas,
                is_reduced,
            ];
            if let Some(worst) = applies.iter().position(|it| *it) {
                risks.entry(worst).or_default().insert(name.clone());
            }
            if is_unplaced {
                unplaced.insert(name);
            } else if is_reduced || can_block_itself(workload, survive) {
                reduced.insert(name);
            }
            pods += u64::from(replicas);
        }
        Self {
            pods,
            unplaced,
            reduced,
            has_spare_replicas,
            risks: risks
                .into_iter()
                .map(|(at, names)| (RISKS[at], names))
                .collect(),
            price: normal_month(design, data, Currency::Eur),
        }
    }
}

/// Whether one loss can take all pods of a webhook that has to admit their replacements.
fn can_block_itself(workload: &Workload, survive: Domain) -> bool {
    let mut webhooks = workload.webhooks().iter();
    !is_spread(workload, survive) && webhooks.any(|it| it.backends.contains(&workload.name))
}

fn is_spread(workload: &Workload, survive: Domain) -> bool {
    workload.spread.is_some_and(|it| {
        it.across >= survive && it.when_unsatisfiable == WhenUnsatisfiable::DoNotSchedule
    })
}
