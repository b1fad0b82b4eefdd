//! Failure tables of random manifests. They are computed once and shared by all tests.

use crate::random_manifest::{numbers, random_manifest};
use quorate_manifest::manifest::Domain;
use quorate_model::domains::DomainKind;
use quorate_model::random::Seed;
use quorate_planning::design::Design;
use quorate_planning::failures::{
    ClusterImpact, FailureTable, WorkloadImpact, failure_table_for_search,
};
use quorate_planning::recovery::Elections;
use std::sync::{Arc, OnceLock};

const MANIFESTS: u64 = 200;

/// Returns the designs with their tables, in the order of their manifest numbers. The tables have no recovery times,
/// because the manifests have no objectives.
pub(super) fn random_tables() -> &'static [(Design, FailureTable)] {
    static TABLES: OnceLock<Vec<(Design, FailureTable)>> = OnceLock::new();
    TABLES.get_or_init(|| {
        let mut elections = Elections::default();
        let table = |number| {
            let manifest = Arc::new(random_manifest(number));
            let design = Design::of(&manifest).expect("the mesh has room");
            let seed = Seed(1);
            let table = failure_table_for_search(&design, seed, &mut elections, &mut |_, _| ());
            (design, table)
        };
        numbers(MANIFESTS).map(table).collect()
    })
}

/// Whether a workload has fewer pods than it should have.
pub(super) fn is_short(impact: &ClusterImpact) -> bool {
    let short = |served: &WorkloadImpact| served.placed < served.replicas;
    impact.workloads.iter().any(short)
}

/// The impact of losing each domain of a kind.
pub(super) fn losses_of(
    (design, table): &(Design, FailureTable),
    domain: Domain,
) -> Vec<&ClusterImpact> {
    let kind = DomainKind::from(domain);
    let of_kind = design.domains.iter().filter(|one| one.kind == kind);
    let impacts = of_kind.map(|one| &table.row_of(one).expect("every domain has a row").impact);
    impacts.collect()
}
