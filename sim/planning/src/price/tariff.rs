//! The price of traffic: the tariff of a route, and its tiers.

use super::traffic::{TrafficRoute, TrafficVolumes};
use super::{PriceGroup, PriceLine, UnknownPrice};
use crate::data::{Currency, EgressDestination, EgressPrice, PlanningData, TierMeter, UsedRow};
use crate::design::Design;
use quorate_manifest::manifest::{Manifest, ProviderKind};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// The volume in one tier of a tariff.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Step")]
pub struct TierStep {
    /// In GB (10⁹ bytes).
    pub gb: f64,
    /// The price of a GB; none: beyond the last known tier.
    pub per_gb: Option<f64>,
}

/// How specifically `name` matches a `;`-separated list of patterns, in which `*` matches any text. Returns the number
/// of literal characters in the best pattern, or `usize::MAX` for an exact match.
fn pattern_match(patterns: &str, name: &str) -> Option<usize> {
    let name = name.to_ascii_lowercase();
    let specificity = |pattern: &str| {
        let pattern = pattern.trim().to_ascii_lowercase();
        let Some((head, tail)) = pattern.split_once('*') else {
            return (pattern == name).then_some(usize::MAX);
        };
        let is_long_enough = name.len() >= head.len() + tail.len();
        let fits = is_long_enough && name.starts_with(head) && name.ends_with(tail);
        fits.then_some(head.len() + tail.len())
    };
    patterns.split(';').filter_map(specificity).max()
}

/// The tiers of the tariff that matches a route from a region most specifically.
pub(super) fn tiers<'a>(
    data: &'a PlanningData,
    (kind, region): (ProviderKind, &str),
    (to, to_region): (EgressDestination, Option<&str>),
) -> Vec<&'a EgressPrice> {
    let rank = |row: &EgressPrice| {
        let target_rank = match (&row.to_region, to_region) {
            (None, _) => 0,
            (Some(row_region), Some(region)) if row_region.eq_ignore_ascii_case(region) => 1,
            (Some(_), _) => return None,
        };
        let source_rank = row
            .from
            .as_deref()
            .map_or(Some(0), |from| pattern_match(from, region))?;
        (row.provider == kind && row.to == to).then_some((target_rank, source_rank))
    };
    let Some(best) = data.egress.iter().filter_map(&rank).max() else {
        return Vec::new();
    };
    let mut tiers: Vec<&EgressPrice> = Vec::new();
    for row in data.egress.iter().filter(|row| rank(row) == Some(best)) {
        // Two tariffs may match equally well; their tiers are not mixed.
        if tiers.first().is_none_or(|first| first.from == row.from) {
            tiers.push(row);
        }
    }
    tiers
}

/// The volume in each tier.
pub(super) fn tier_steps(tiers: &[&EgressPrice], gb: f64) -> Vec<TierStep> {
    let mut steps = Vec::new();
    let mut tier_end = 0.0;
    for tier in tiers {
        tier_end = tier.tier_to_gb.unwrap_or(f64::INFINITY);
        let within = (gb.min(tier_end) - tier.tier_from_gb).max(0.0);
        if within > 0.0 {
            steps.push(TierStep {
                gb: within,
                per_gb: tier.per_gb,
            });
        }
    }
    if gb > tier_end {
        steps.push(TierStep {
            gb: gb - tier_end,
            per_gb: None,
        });
    }
    steps
}

/// A route, and the GB that each machine sends on it.
type SentTraffic<'a> = (&'a TrafficRoute, &'a BTreeMap<String, f64>);

/// Identifies traffic that counts toward the same tiers: provider, destination, sending regions, receiving region.
type MeterKey = (String, EgressDestination, Option<String>, Option<String>);

/// The items for all traffic, and the traffic without a price.
pub(super) fn traffic_lines(
    manifest: &Manifest,
    flows: &TrafficVolumes,
    data: &PlanningData,
) -> (Vec<PriceLine>, BTreeSet<UnknownPrice>) {
    let mut unknown = flows.unknown.clone();
    let mut meters: BTreeMap<MeterKey, Vec<SentTraffic<'_>>> = BTreeMap::new();
    let mut lines = Vec::new();
    for (route, senders) in &flows.gb {
        let tiers = tiers_of(route, data);
        let receiver = route.receiver.as_ref();
        if receiver.is_some_and(|it| data.terms.waives_egress(route.from.kind, it.kind)) {
            let currency = tiers.first().map_or(Currency::Eur, |tier| tier.currency);
            let gb = senders.values().sum();
            let mut waived = line(route, gb, Some(free_traffic(gb, currency)));
            waived.what.push_str(", fee waived");
            lines.push(waived);
            continue;
        }
        let Some(first) = tiers.first() else {
            let flat_rate =
                super::bill::flat_rate_currency(manifest, &route.from.provider, route.from.kind);
            if flat_rate.is_none() {
                unknown.insert(unpriced_item(route));
            }
            let gb = senders.values().sum();
            lines.push(line(
                route,
                gb,
                flat_rate.map(|currency| free_traffic(gb, currency)),
            ));
            continue;
        };
        let key = (
            route.from.provider.clone(),
            route.to,
            first.from.clone(),
            first.to_region.clone(),
        );
        meters.entry(key).or_default().push((route, senders));
    }
    for routes in meters.values() {
        add_metered_lines(routes, data, &mut lines, &mut unknown);
    }
    lines.sort_by(|a, b| (&a.provider, &a.what).cmp(&(&b.provider, &b.what)));
    (lines, unknown)
}

fn tiers_of<'a>(route: &TrafficRoute, data: &'a PlanningData) -> Vec<&'a EgressPrice> {
    let to_region = route.receiver.as_ref().map(|there| there.region.as_str());
    tiers(
        data,
        (route.from.kind, &route.from.region),
        (route.to, to_region),
    )
}

/// Adds a line for each of these routes, which count toward the same tiers and share their cost by volume.
fn add_metered_lines(
    routes: &[SentTraffic<'_>],
    data: &PlanningData,
    lines: &mut Vec<PriceLine>,
    unknown: &mut BTreeSet<UnknownPrice>,
) {
    let tiers = tiers_of(routes[0].0, data);
    let mut gb_by_meter: BTreeMap<&str, f64> = BTreeMap::new();
    for (_, senders) in routes {
        for (node, gb) in *senders {
            let name = match tiers[0].tiers_per {
                TierMeter::Account => "",
                TierMeter::Machine => node.as_str(),
            };
            *gb_by_meter.entry(name).or_default() += gb;
        }
    }
    let total: f64 = gb_by_meter.values().sum();
    let mut merged: Vec<TierStep> = Vec::new();
    for gb in gb_by_meter.values() {
        for step in tier_steps(&tiers, *gb) {
            match merged.iter_mut().find(|one| one.per_gb == step.per_gb) {
                Some(same) => same.gb += step.gb,
                None => merged.push(step),
            }
        }
    }
    for (route, senders) in routes {
        let gb: f64 = senders.values().sum();
        let share = gb / total;
        let route_steps = merged.iter().map(|step| TierStep {
            gb: step.gb * share,
            per_gb: step.per_gb,
        });
        let route_steps: Vec<TierStep> = route_steps.collect();
        if route_steps.iter().any(|step| step.per_gb.is_none()) {
            unknown.insert(unpriced_item(route));
        }
        let rows = tiers.iter().filter(|tier| tier.tier_from_gb <= total);
        let rows = rows.map(|tier| tier.to_used_row()).collect();
        lines.push(line(
            route,
            gb,
            Some((route_steps, tiers[0].currency, rows)),
        ));
    }
}

type PricedTraffic = (Vec<TierStep>, Currency, Vec<UsedRow>);

/// Traffic that costs nothing, and does not count toward any tier.
fn free_traffic(gb: f64, currency: Currency) -> PricedTraffic {
    let per_gb = Some(0.0);
    (vec![TierStep { gb, per_gb }], currency, Vec::new())
}

/// A line of the bill for traffic. Its amount includes only the tiers with a known price.
fn line(route: &TrafficRoute, gb: f64, priced: Option<PricedTraffic>) -> PriceLine {
    let destination = route
        .receiver
        .as_ref()
        .map_or_else(|| "clients".to_owned(), super::zone::ProviderZone::name);
    let destination = match route.to {
        EgressDestination::Zone => format!("{destination}, another zone"),
        EgressDestination::Internet
        | EgressDestination::Region
        | EgressDestination::Continent
        | EgressDestination::OtherProvider => destination,
    };
    let what = format!(
        "{}: {} to {destination}",
        route.purpose.word(),
        route.from.name()
    );
    let (steps, currency, rows) = match priced {
        Some((steps, currency, rows)) => (steps, Some(currency), rows),
        None => (Vec::new(), None, Vec::new()),
    };
    let amount: f64 = steps
        .iter()
        .filter_map(|step| Some(step.gb * step.per_gb?))
        .sum();
    PriceLine {
        group: PriceGroup::Egress,
        provider: route.from.provider.clone(),
        what,
        quantity: gb,
        unit: "GB",
        amount: currency.is_some().then_some(amount),
        currency,
        steps,
        rows,
        purpose: Some(route.purpose),
    }
}

fn unpriced_item(route: &TrafficRoute) -> UnknownPrice {
    let kind = crate::data::variant_name(&route.from.kind);
    let region = &route.from.region;
    let to = crate::data::variant_name(&route.to);
    UnknownPrice::new(
        format!("traffic from {} ({to})", route.from.name()),
        format!("a row of `egress.csv` with provider {kind}, from {region}, to {to}"),
    )
}

/// Discounts for traffic to other providers that the user can ask for.
pub(super) fn egress_discounts(design: &Design, data: &PlanningData) -> Vec<String> {
    let regions: BTreeSet<(ProviderKind, &str)> = design
        .nodes()
        .iter()
        .map(|node| (node.provider_kind, node.region.as_str()))
        .collect();
    let rows = data.egress.iter().filter(|row| {
        row.to == EgressDestination::OtherProvider
            && !data.terms.waived_egress.contains(&row.provider)
            && regions.iter().any(|(kind, region)| {
                let in_region = row
                    .from
                    .as_deref()
                    .is_none_or(|from| pattern_match(from, region).is_some());
                *kind == row.provider && in_region
            })
    });
    let descriptions = rows.map(|row| {
        let price = row.per_gb.map_or_else(
            || "no list price".to_owned(),
            |price| format!("{price} {} per GB", row.currency),
        );
        let provider = crate::data::variant_name(&row.provider);
        format!("{provider}: {price}, {}", row.notes)
    });
    descriptions.collect::<BTreeSet<_>>().into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tiers_uses_the_most_exact_pattern() {
        assert_eq!(pattern_match("us-east-1;eu-*", "eu-central-1"), Some(3));
        assert_eq!(
            pattern_match("us-east-1;eu-*", "us-east-1"),
            Some(usize::MAX)
        );
        assert_eq!(pattern_match("us-east-1;eu-*", "us-east-2"), None);
        assert_eq!(pattern_match("*india", "centralindia"), Some(5));
        assert_eq!(
            pattern_match("aa*a", "aa"),
            None,
            "letters are not used twice"
        );
        let data = PlanningData::built_in();
        let per = |region, to, there| {
            let tiers = tiers(&data, (ProviderKind::Aws, region), (to, there));
            tiers.first().and_then(|tier| tier.per_gb)
        };
        let inside = EgressDestination::Region;
        assert_eq!(per("us-east-1", inside, Some("us-east-2")), Some(0.01));
        assert_eq!(per("us-east-1", inside, Some("us-west-2")), Some(0.02));
        assert_eq!(per("sa-east-1", inside, Some("us-west-2")), None);
    }

    #[test]
    fn tier_steps_fill_tiers_in_order() {
        let data = PlanningData::built_in();
        let frankfurt = (ProviderKind::Aws, "eu-central-1");
        let tiers = tiers(&data, frankfurt, (EgressDestination::Internet, None));
        let steps = tier_steps(&tiers, 200_000.0);
        let amounts: Vec<f64> = steps.iter().map(|step| step.gb).collect();
        assert_eq!(amounts, [100.0, 10_140.0, 40_960.0, 102_400.0, 46_400.0]);
        let singapore = (ProviderKind::Aws, "ap-southeast-1");
        let tiers = super::tiers(&data, singapore, (EgressDestination::Internet, None));
        let beyond = super::tier_steps(&tiers, 20_000.0);
        assert_eq!(
            beyond.last().map(|s| (s.gb, s.per_gb)),
            Some((9_760.0, None))
        );
    }
}
