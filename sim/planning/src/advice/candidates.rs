//! Candidate changes to a manifest, cheapest first, for a caller that tests them by its own criteria.

use super::moves::{possible_changes, second_dns_provider};
use super::patch::without_superseded;
use super::search::{CandidateDesign, DesignSearch, by_rank};
use super::{DesignFigures, PatchOperation, SearchLimits, apply};
use crate::data::{Currency, PlanningData};
use crate::design::Design;
use quorate_manifest::manifest::{Domain, Manifest};
use std::sync::Arc;

/// The number of multi-step changes to offer. Further changes would differ from these only in price.
const MAX_LONGER_CHANGES: usize = 8;

/// A change that leaves no objective worse than it was.
#[derive(Debug, Clone, PartialEq)]
pub struct CandidateChange {
    /// The changed design: what changed, its price and its availability.
    pub figures: DesignFigures,
    /// The currency of the prices.
    pub currency: Currency,
    /// The change, as a JSON Patch.
    pub patch: Vec<PatchOperation>,
    /// The changed manifest.
    pub manifest: Arc<Manifest>,
}

/// Returns every single change to a valid manifest that misses no additional objective. Changes with an unknown price
/// come last. The result is empty if the mesh has fewer addresses than there are nodes.
#[must_use]
pub fn single_changes(
    manifest: &Arc<Manifest>,
    data: &PlanningData,
    seed: u64,
) -> Vec<CandidateChange> {
    let mut search = DesignSearch::new(data, seed);
    let Some(start) = search.evaluate(Vec::new(), Arc::clone(manifest)) else {
        return Vec::new();
    };
    let mut changes = Vec::new();
    // `possible_changes` includes a second DNS provider only if a DNS provider also hosts machines.
    let steps = possible_changes(manifest, data).into_iter();
    for step in steps.chain(second_dns_provider(manifest, data)) {
        let Some(tried) = search.try_change(&start, step) else {
            continue;
        };
        if tried.figures.missed <= start.figures.missed {
            changes.push(CandidateChange {
                figures: tried.figures,
                currency: search.options.currency,
                patch: tried.moves.into_iter().flat_map(|one| one.patch).collect(),
                manifest: tried.manifest,
            });
        }
    }
    let price = |change: &CandidateChange| change.figures.extra_cost.unwrap_or(f64::INFINITY);
    changes.sort_by(|a, b| price(a).total_cmp(&price(b)));
    changes
}

/// Returns the best multi-step changes that come closer to the objectives. If `spec.resilience.survive` is not set, the
/// objective is to survive the loss of a node, as in the standard suite.
#[must_use]
pub fn longer_changes(
    manifest: &Arc<Manifest>,
    data: &PlanningData,
    seed: u64,
) -> Vec<CandidateChange> {
    let mut with_objective = Manifest::clone(manifest);
    with_objective
        .spec
        .resilience
        .survive
        .get_or_insert(Domain::Node);
    let with_objective = Arc::new(with_objective);
    let mut search = DesignSearch::new(data, seed);
    let start = search.evaluate(Vec::new(), Arc::clone(&with_objective));
    let (Ok(design), Some(start)) = (
        Design::of(&with_objective),
        start.filter(|it| it.figures.missed > 0),
    ) else {
        return Vec::new();
    };
    search.explore(&start, SearchLimits::for_design(&design), &mut |_, _, _| ());
    let is_nearer = |it: &&CandidateDesign| it.moves.len() > 1 && it.shortfall < start.shortfall;
    let mut nearer: Vec<&CandidateDesign> = search.candidates.iter().filter(is_nearer).collect();
    nearer.sort_by(|a, b| by_rank(a, b));
    let change = |tried: &CandidateDesign| {
        let patch = without_superseded(tried.moves.iter().flat_map(|step| &step.patch));
        Some(CandidateChange {
            figures: tried.figures.clone(),
            currency: search.options.currency,
            manifest: Arc::new(apply(manifest, &patch)?),
            patch,
        })
    };
    nearer
        .into_iter()
        .filter_map(change)
        .take(MAX_LONGER_CHANGES)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_manifest::manifest::ProviderKind::{Aws, Gcp, Hetzner};
    use quorate_manifest::manifest::load;

    const TWO: &str = include_str!("../../../../scenarios/manifests/two-providers.yaml");
    const THREE: &str = include_str!("../../../../scenarios/manifests/three-clouds.yaml");

    #[test]
    fn single_changes_put_all_names_at_a_second_provider() {
        let manifest = Arc::new(load(THREE.as_bytes(), None).manifest.expect("a manifest"));
        let before = &manifest.spec.dns;
        let changes = single_changes(&manifest, &PlanningData::built_in(), 1);
        let mut all = changes.iter().map(|change| &change.manifest.spec.dns);
        let names = all.find(|names| names.len() > before.len());
        let (kept, added) = names.expect("a second provider").split_at(before.len());
        assert_eq!((kept, added.len()), (&before[..], before.len()));
        for (old, new) in before.iter().zip(added) {
            assert_ne!(old.provider, new.provider);
            assert_eq!((&old.zone, &old.hostname), (&new.zone, &new.hostname));
        }
    }

    #[test]
    fn single_changes_are_valid_and_the_cheapest_comes_first() {
        let manifest = Arc::new(load(TWO.as_bytes(), None).manifest.expect("a manifest"));
        let mut data = PlanningData::built_in();
        data.terms.allowed_providers = [Hetzner, Aws, Gcp].into();
        let changes = single_changes(&manifest, &data, 1);
        assert!(changes.len() > 10, "{}", changes.len());
        let prices: Vec<f64> = changes
            .iter()
            .filter_map(|one| one.figures.extra_cost)
            .collect();
        assert!(prices.is_sorted(), "{prices:?}");
        for change in &changes {
            assert_eq!(
                super::super::apply(&manifest, &change.patch).as_ref(),
                Some(&*change.manifest)
            );
        }
    }
}
