//! The price of copying data out of a cloud.

use super::bill::flat_rate_currency;
use super::tariff::{tier_steps, tiers};
use super::zone::ProviderZone;
use crate::data::{EgressDestination, PlanningData, UsedRow};
use quorate_manifest::manifest::{Manifest, ProviderKind};
use quorate_model::topology::Node;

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

/// The marginal price of a GB from a node to another node, or to the internet if `to` is `None`, with the price table
/// row. `None` if it is unknown. Uses the most expensive tier, because other traffic may have used up a free allowance.
pub(crate) fn egress_rate(
    manifest: &Manifest,
    data: &PlanningData,
    from: &Node,
    to: Option<&Node>,
) -> Option<(f64, Option<UsedRow>)> {
    let kind = from.provider_kind;
    let destination = match to {
        Some(to) if data.terms.waives_egress(kind, to.provider_kind) => None,
        Some(to) => ProviderZone::of(from).egress_destination(&ProviderZone::of(to)),
        None => Some(EgressDestination::Internet),
    };
    let Some(destination) = destination else {
        return Some((0.0, None));
    };
    let tiers = tiers(
        data,
        (kind, &from.region),
        (destination, to.map(|it| it.region.as_str())),
    );
    let priced = tiers.iter().filter_map(|tier| Some((tier.per_gb?, tier)));
    // Ignore a free tier that has an upper limit, because it says nothing about the price beyond that limit.
    let priced = priced.filter(|(rate, tier)| *rate > 0.0 || tier.tier_to_gb.is_none());
    match priced.max_by(|a, b| a.0.total_cmp(&b.0)) {
        Some((rate, tier)) => Some((
            data.exchange(rate, tier.currency, data.terms.currency),
            Some(tier.to_used_row()),
        )),
        None => flat_rate_currency(manifest, &from.provider, kind).map(|_| (0.0, None)),
    }
}
