//! An objective is not met if a loss in the failure table contradicts it: a fatal loss that must be survived, or a loss
//! that causes more downtime for users than the objective allows.

use crate::availability::{no_samples, only_failures};
use crate::common::design_of;
use crate::random_manifest::numbers;
use crate::random_tables::{losses_of, random_tables};
use quorate_manifest::manifest::{Domain, Resilience};
use quorate_model::domains::DomainKind;
use quorate_planning::availability::{AvailabilityOptions, availability, workload_losses};
use quorate_planning::failures::ClusterImpact;
use quorate_planning::failures::impact::ImpactLevel;
use quorate_planning::objectives::{availability_objective, loss_objectives};
use serde_json::json;

/// The unavailability of a provider, and that of a node alone.
const PROVIDER: f64 = 5e-4;
const NODE: f64 = 1e-3;

/// The number of random manifests whose availability is calculated.
const MANIFESTS: u64 = 100;

/// Allows less downtime than the outages of one provider or one node cause.
const OBJECTIVE: &str = "99.96%";

/// Whether the API, an entry point or a workload is down.
fn is_down_for_users(impact: &ClusterImpact) -> bool {
    let entries = impact.api.iter().chain(&impact.ingress);
    let workloads = impact.workloads.iter().map(|served| served.level);
    let mut levels = entries.map(|entry| entry.level).chain(workloads);
    levels.any(|level| level == ImpactLevel::Down)
}

#[test]
fn availability_objective_counts_fatal_losses_of_random_manifests() {
    let data = only_failures(PROVIDER, NODE);
    let resilience: Resilience =
        serde_json::from_value(json!({"availability": OBJECTIVE})).expect("an objective");
    let (mut met, mut missed) = (0, 0);
    let tables = random_tables().iter();
    for (design, table) in tables.take(numbers(MANIFESTS).count()) {
        let mut manifest = design.manifest.as_ref().clone();
        manifest.spec.resilience = resilience.clone();
        let design = design_of(manifest);
        let options = AvailabilityOptions {
            workload_losses: workload_losses(&design, table),
            ..no_samples()
        };
        let found = availability(&design, &data, &options);
        let objective = availability_objective(&design, &found).expect("it is asked for");
        let fatal = design.domains.iter().find(|domain| {
            let fails = matches!(domain.kind, DomainKind::Provider | DomainKind::Node);
            let row = table.row_of(domain).expect("every domain has a row");
            fails && is_down_for_users(&row.impact)
        });
        if let Some(fatal) = fatal {
            let name = &fatal.name;
            assert!(
                !objective.met,
                "{name}: {objective:?}, {:#?}",
                design.manifest.spec
            );
            missed += 1;
        } else {
            met += usize::from(objective.met);
        }
    }
    assert!(
        met > 0 && missed > 0,
        "{met} met, {missed} with fatal losses"
    );
}

#[test]
fn survival_objectives_count_fatal_losses_of_random_manifests() {
    let domains = [Domain::Node, Domain::Zone, Domain::Region, Domain::Provider];
    for one in random_tables() {
        for survive in domains {
            let mut manifest = one.0.manifest.as_ref().clone();
            manifest.spec.resilience.survive = Some(survive);
            let design = design_of(manifest);
            let objectives = loss_objectives(&design, &one.1);
            let counted = domains.into_iter().filter(|domain| *domain <= survive);
            let mut losses = counted.flat_map(|domain| losses_of(one, domain));
            let fatal = losses.any(|impact| impact.level() == ImpactLevel::Down);
            assert_eq!(objectives[0].met, !fatal, "{survive:?}: {objectives:?}");
        }
    }
}
