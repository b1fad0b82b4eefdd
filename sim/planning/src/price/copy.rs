//! The price of copying data out of a cloud.

use super::tariff::{tier_steps, tiers};
use crate::data::{EgressDestination, PlanningData};
use quorate_manifest::manifest::ProviderKind;

/// Returns the price of sending data from a region over the internet, if every tier has a price.
pub(crate) fn copy_price(
    data: &PlanningData,
    kind: ProviderKind,
    region: &str,
    gb: f64,
) -> Option<f64> {
    if data.terms.waived_egress.contains(&kind) {
        return Some(0.0);
    }
    let tiers = tiers(data, (kind, region), (EgressDestination::Internet, None));
    let steps = tier_steps(&tiers, gb).into_iter();
    let amount: Option<f64> = steps.map(|step| Some(step.gb * step.per_gb?)).sum();
    Some(data.exchange(amount?, tiers.first()?.currency, data.terms.currency))
}
