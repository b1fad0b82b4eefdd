//! Single changes of a manifest, the cheapest first, for a caller that tries them by its own measure.

use super::moves::{possible_changes, second_names};
use super::search::DesignSearch;
use super::{DesignFigures, PatchOperation};
use crate::data::{Currency, PlanningData};
use quorate_engine::manifest::Manifest;
use std::sync::Arc;

/// A change that leaves no objective worse than it was.
#[derive(Debug, Clone, PartialEq)]
pub struct SingleChange {
    /// The changed design: what changed, its price and its availability.
    pub figures: DesignFigures,
    /// The currency of the prices.
    pub currency: Currency,
    /// The change, as a JSON Patch.
    pub patch: Vec<PatchOperation>,
    /// The changed manifest.
    pub manifest: Arc<Manifest>,
}

/// Every single change of a valid manifest that misses no further objective. Those with an unknown price
/// come last. Empty if the mesh has fewer addresses than there are nodes.
#[must_use]
pub fn single_changes(
    manifest: &Arc<Manifest>,
    data: &PlanningData,
    seed: u64,
) -> Vec<SingleChange> {
    let mut search = DesignSearch::new(data, seed);
    let Some(start) = search.evaluate(Vec::new(), Arc::clone(manifest)) else {
        return Vec::new();
    };
    let mut changes = Vec::new();
    // No objective is about the loss of a DNS provider, so the search of a report leaves these out.
    let steps = possible_changes(manifest, data).into_iter();
    for step in steps.chain(second_names(manifest)) {
        let Some(tried) = search.try_change(&start, step) else {
            continue;
        };
        if tried.point.missed <= start.point.missed {
            changes.push(SingleChange {
                figures: tried.point,
                currency: search.options.currency,
                patch: tried.moves.into_iter().flat_map(|one| one.patch).collect(),
                manifest: tried.manifest,
            });
        }
    }
    let price = |change: &SingleChange| change.figures.more.unwrap_or(f64::INFINITY);
    changes.sort_by(|a, b| price(a).total_cmp(&price(b)));
    changes
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_engine::manifest::load;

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
        let changes = single_changes(&manifest, &PlanningData::built_in(), 1);
        assert!(changes.len() > 10, "{}", changes.len());
        let prices: Vec<f64> = changes.iter().filter_map(|one| one.figures.more).collect();
        assert!(prices.is_sorted(), "{prices:?}");
        for change in &changes {
            assert_eq!(
                super::super::apply(&manifest, &change.patch).as_ref(),
                Some(&*change.manifest)
            );
        }
    }
}
