//! Counts the published outages of a kind of domain at a provider.
//!
//! Counting starts in 2019, because older lists are incomplete. Outages of one tenant, of one service, or of several
//! providers are omitted. Rows with the same provider and start describe one event, so only the row with the largest
//! scope counts. An outage of several regions counts as a provider outage, weighted by its impact. An outage of several
//! zones counts once for each zone.

use super::assumed_values::AssumedValues;
use crate::data::{Incident, PlanningData};
use quorate_model::domains::DomainKind;
use std::collections::BTreeMap;

/// The outages of a kind of domain at a provider, and the time in which they were counted.
#[derive(Debug, Clone)]
pub(super) struct IncidentCount {
    /// Outage counts. The key is the name of the assumption that weights their impact, and whether only a share of
    /// these outages affects name servers.
    by_impact: BTreeMap<(&'static str, bool), usize>,
    /// The length of the period in which the outages were counted.
    years: f64,
    /// The key of the assumption for the number of such domains. `None` if there is only one domain.
    domains_key: Option<String>,
    /// The key of the assumption for the share of outages that are published.
    published_key: &'static str,
}

/// The first year whose published outages are counted.
const FIRST_YEAR: f64 = 2019.0;

/// Counts the published outages of one kind of domain at a vendor. Returns `None` if the vendor's number of zones or
/// regions is unknown. For providers and DNS, it returns `None` if the list has no outage of the vendor.
pub(super) fn count_incidents(
    data: &PlanningData,
    vendor: &str,
    scope: DomainKind,
    assumed: &AssumedValues<'_>,
) -> Option<IncidentCount> {
    let (domains_key, published_key) = match scope {
        DomainKind::Zone => (Some(format!("zones.{vendor}")), "published.zone"),
        DomainKind::Region => (Some(format!("regions.{vendor}")), "published.region"),
        DomainKind::Provider | DomainKind::Dns => (None, "published.provider"),
        DomainKind::Group | DomainKind::Spot | DomainKind::Node => return None,
    };
    let is_listed = data.incidents.iter().any(|it| it.provider == vendor);
    let has_domain_count = domains_key.as_ref().is_none_or(|key| assumed.has(key));
    let years = window_years(data);
    if !has_domain_count || years <= 0.0 || !(is_listed || domains_key.is_some()) {
        return None;
    }
    let mut by_impact = BTreeMap::new();
    let of_vendor = data.incidents.iter().filter(|it| it.provider == vendor);
    for incident in of_vendor.filter(|it| is_counted(it, data)) {
        let is_dns = incident.scope.contains("DNS");
        let times = match (scope, scope_of(incident)) {
            (DomainKind::Dns, Some(_)) if is_dns => 1,
            (DomainKind::Dns, Some(DomainKind::Provider)) => usize::from(is_edge_provider(vendor)),
            (DomainKind::Zone, Some(DomainKind::Zone)) => incident.scope.split(';').count(),
            (requested_scope, found) => usize::from(found == Some(requested_scope)),
        };
        if let (Some(impact), true) = (impact(incident), times > 0) {
            let is_partial = scope == DomainKind::Dns && !is_dns;
            *by_impact.entry((impact, is_partial)).or_default() += times;
        }
    }
    Some(IncidentCount {
        by_impact,
        years,
        domains_key,
        published_key,
    })
}

/// Whether the vendor is an edge provider, whose outages may include its name servers.
fn is_edge_provider(vendor: &str) -> bool {
    matches!(vendor, "cloudflare" | "fastly" | "akamai")
}

impl IncidentCount {
    pub(super) fn incidents(&self) -> usize {
        self.by_impact.values().sum()
    }

    /// The sum of the outages, weighted by impact.
    pub(super) fn weight(&self, assumed: &AssumedValues<'_>) -> f64 {
        let counts = self.by_impact.iter();
        let weights = counts.map(|((impact, is_partial), times)| {
            let part = if *is_partial {
                assumed.value("dns.share")
            } else {
                1.0
            };
            *times as f64 * assumed.value(impact) * part
        });
        weights.sum()
    }

    /// The exposure in domain-years, scaled by the share of outages that are published.
    pub(super) fn exposure(&self, assumed: &AssumedValues<'_>) -> f64 {
        let domains = self
            .domains_key
            .as_ref()
            .map_or(1.0, |key| assumed.value(key));
        self.years * domains * assumed.value(self.published_key)
    }

    /// The keys of the assumptions that this count depends on.
    pub(super) fn keys(&self) -> Vec<String> {
        let mut keys = vec![self.published_key.to_owned()];
        keys.extend(self.domains_key.clone());
        let is_uncertain = |key: &&str| *key != "impact.full";
        let impacts = self
            .by_impact
            .keys()
            .map(|(impact, _)| *impact)
            .filter(is_uncertain);
        keys.extend(impacts.map(str::to_owned));
        if self.by_impact.keys().any(|(_, is_partial)| *is_partial) {
            keys.push("dns.share".to_owned());
        }
        keys.dedup();
        keys
    }
}

/// The key of the assumption that weights this outage, or `None` if it had no impact on the data plane.
fn impact(incident: &Incident) -> Option<&'static str> {
    match incident.data_plane_impact.as_str() {
        "full" => Some("impact.full"),
        "major" => Some("impact.major"),
        "partial" => Some("impact.partial"),
        "minor" => Some("impact.minor"),
        _ => None,
    }
}

fn scope_of(incident: &Incident) -> Option<DomainKind> {
    match incident.scope_kind.as_str() {
        "az" | "multi-az" => Some(DomainKind::Zone),
        "region" => Some(DomainKind::Region),
        "multi-region" | "global" => Some(DomainKind::Provider),
        _ => None,
    }
}

/// Whether an outage is recent enough, and no row with a larger scope describes the same event.
fn is_counted(incident: &Incident, data: &PlanningData) -> bool {
    let is_recent = year_of(&incident.start.0).is_some_and(|year| year >= FIRST_YEAR);
    let is_larger = |other: &&Incident| {
        other.provider == incident.provider
            && other.start == incident.start
            && scope_of(other).is_some()
            && scope_of(other) < scope_of(incident)
    };
    is_recent && !data.incidents.iter().any(|other| is_larger(&other))
}

/// The years from `FIRST_YEAR` to the last published outage.
pub(super) fn window_years(data: &PlanningData) -> f64 {
    let moments = data.incidents.iter().filter_map(|i| year_of(&i.start.0));
    (moments.fold(FIRST_YEAR, f64::max) - FIRST_YEAR).max(0.0)
}

/// Parses a time as a fractional year, to the day. Accepts `2021-03-09T23:47:00Z`, `2021-03-09`, `2021-03`, `2021`.
fn year_of(text: &str) -> Option<f64> {
    let day = text.split('T').next()?;
    let mut parts = day.split('-').map(str::parse::<f64>);
    let year = parts.next()?.ok()?;
    let month = parts.next().and_then(Result::ok).unwrap_or(1.0);
    let day = parts.next().and_then(Result::ok).unwrap_or(1.0);
    Some(year + (month - 1.0) / 12.0 + (day - 1.0) / 365.25)
}
