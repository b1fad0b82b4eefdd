//! Evaluates a sized design as reports do, and names the workloads that more nodes do not help.

use super::demand::has_bound_replicas;
use crate::data::{Currency, PlanningData};
use crate::design::{Design, LostParts};
use crate::placement::PodPlacement;
use crate::price::{MonthPrice, normal_month};
use quorate_manifest::manifest::{Domain, Resilience, WhenUnsatisfiable, Workload};
use quorate_model::domains::DomainKind;
use std::collections::{BTreeMap, BTreeSet};

/// How well a design serves its workloads, which are named `NAMESPACE/NAME`.
#[derive(Debug)]
pub struct SizingVerdict {
    /// The number of pods, without those of DaemonSets.
    pub pods: u64,
    /// The workloads with a pod that cannot run even without a failure.
    pub unplaced: BTreeSet<String>,
    /// The other workloads that may be missing pods after some loss.
    pub reduced: BTreeSet<String>,
    /// The `reduced` workloads that are down for longer than the default RTO, each with the smallest such loss.
    pub down: BTreeMap<String, Domain>,
    /// Whether some StatefulSet loses pods that are not replaced, but has enough replicas to keep working.
    pub has_spare_replicas: bool,
    /// Each risk with its remedy and the affected workloads, in order of severity.
    pub risks: Vec<(&'static str, BTreeSet<String>)>,
    /// The price of a month without failures, in euros.
    pub price: MonthPrice,
}

const RISKS: [&str; 7] = [
    "No node can run them (`quorate check` says why)",
    "Down until their lost machine is off or replaced, as one replica with a volume (add a standby)",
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
        let workloads = &design.manifest.spec.workloads;
        let intact = PodPlacement::scheduled(design, &LostParts::default());
        let min_pods = fewest_pods(design, &intact, survive, None);
        let down = smallest_fatal_losses(design, &intact, survive, &min_pods);
        let (mut pods, mut unplaced, mut reduced) = (0, BTreeSet::new(), BTreeSet::new());
        let mut has_spare_replicas = false;
        let mut risks = BTreeMap::<usize, BTreeSet<String>>::new();
        for (at, workload) in workloads
            .iter()
            .enumerate()
            .filter(|(_, it)| !it.is_daemon_set())
        {
            let name = name_of(workload);
            let replicas = workload.replicas;
            let is_unplaced = intact.pod_counts(at).running < replicas;
            let is_down = min_pods[at] < workload.needed_pods(workloads);
            let is_reduced = min_pods[at] < replicas && (is_down || !has_bound_replicas(workload));
            has_spare_replicas |= min_pods[at] < replicas && !is_reduced;
            let applies: [bool; RISKS.len()] = [
                is_unplaced,
                replicas == 1 && workload.is_stateful(),
                is_down && workload.is_stateful_set_without_data(),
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
            down: down
                .into_iter()
                .filter(|(name, _)| reduced.contains(name))
                .collect(),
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

fn name_of(workload: &Workload) -> String {
    match &workload.object {
        Some(object) => format!("{}/{}", object.pod.namespace, object.name),
        None => workload.name.clone(),
    }
}

/// Returns, for each workload, the fewest pods that run within the default RTO after the loss of a domain of this kind.
/// `nodes` restricts the losses to those that include one of these nodes.
fn fewest_pods(
    design: &Design,
    intact: &PodPlacement,
    kind: Domain,
    nodes: Option<&BTreeSet<usize>>,
) -> Vec<u32> {
    let mut fewest = Vec::from_iter(design.manifest.spec.workloads.iter().map(|it| it.replicas));
    let domains = design.domains.iter();
    for domain in domains.filter(|it| it.kind == DomainKind::from(kind)) {
        let lost = Vec::from_iter(domain.nodes.iter().copied());
        if nodes.is_some_and(|nodes| !lost.iter().any(|it| nodes.contains(it))) {
            continue;
        }
        let after = intact.aftermath(intact.loss_of(&lost));
        for (at, pods) in fewest.iter_mut().enumerate() {
            let late_pods = after.outcomes(at).filter(|(number, outcome)| {
                outcome.time() > Some(Resilience::DEFAULT_RTO)
                    && after.placement.is_running(at, *number)
            });
            let running = after.placement.pod_counts(at).running - late_pods.count() as u32;
            *pods = running.min(*pods);
        }
    }
    fewest
}

/// Finds the smallest loss that takes each workload down. `min_pods` has the pod counts after losses of kind `survive`.
fn smallest_fatal_losses(
    design: &Design,
    intact: &PodPlacement,
    survive: Domain,
    min_pods: &[u32],
) -> BTreeMap<String, Domain> {
    let all = &design.manifest.spec.workloads;
    let is_down = |at: usize, min_pods: &[u32]| min_pods[at] < all[at].needed_pods(all);
    let down = (0..all.len()).filter(|at| !all[*at].is_daemon_set() && is_down(*at, min_pods));
    let mut down: BTreeMap<usize, Domain> = down.map(|at| (at, survive)).collect();
    let nodes = down.keys().flat_map(|at| intact.nodes_of(*at).into_keys());
    let nodes: BTreeSet<usize> = nodes.collect();
    let smaller = [Domain::Region, Domain::Zone, Domain::Node].into_iter();
    for kind in smaller.filter(|it| *it < survive) {
        let min_pods = fewest_pods(design, intact, kind, Some(&nodes));
        for (_, smallest) in down.iter_mut().filter(|it| is_down(*it.0, &min_pods)) {
            *smallest = kind;
        }
    }
    let named = down.into_iter().map(|(at, kind)| (name_of(&all[at]), kind));
    named.collect()
}

/// Whether one loss can remove all pods of a webhook that has to admit their replacements.
fn can_block_itself(workload: &Workload, survive: Domain) -> bool {
    let mut webhooks = workload.webhooks().iter();
    !is_spread(workload, survive) && webhooks.any(|it| it.backends.contains(&workload.name))
}

fn is_spread(workload: &Workload, survive: Domain) -> bool {
    workload.spread.is_some_and(|it| {
        it.across >= survive && it.when_unsatisfiable == WhenUnsatisfiable::DoNotSchedule
    })
}
