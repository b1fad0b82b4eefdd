//! How often failure domains fail and for how long: one rate for each kind of domain at a provider.
//!
//! A rate that the user gives is used unchanged (`zone.outages.htz`, by the provider's name or type). Any other rate is
//! a gamma distribution, updated with the published outages of that provider type, each weighted by its impact. The
//! exposure is the provider's number of such domains, times the years that were observed, times the share of outages
//! that are published. This module knows no failure formulas.

mod kind;

use super::assumed_values::AssumedValues;
use super::gamma::GammaDistribution;
use super::incidents::{IncidentCount, count_incidents};
use crate::data::PlanningData;
use crate::design::Design;
use crate::reliability::{FailureEvent, FailureRepairRate, OutageLengths};
use kind::{RateKind, class};
use quorate_model::domains::DomainKind;
use quorate_model::random::{Seed, hash_name};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;

/// How often a kind of domain fails, and the evidence for that.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Rate")]
pub struct FailureRate {
    /// The assumption, and the provider's type: `zone.outages aws`.
    pub name: String,
    /// Failures in a year, of every cause that `mean_minutes` counts.
    pub per_year: f64,
    /// The 5th percentile of that.
    pub low: f64,
    /// The 95th percentile.
    pub high: f64,
    /// Mean length of an outage, in minutes.
    pub mean_minutes: f64,
    /// Published outages that were counted.
    pub incidents: usize,
    /// The sum of these outages, weighted by impact.
    pub weight: f64,
    /// The exposure, in years of one such domain.
    pub exposure_years: f64,
    /// Keys of all assumptions that were used.
    pub assumptions: Vec<String>,
}

/// The failure domains that share one failure rate: those of one kind at one provider.
#[derive(Debug, Clone)]
pub(super) struct FailureClass {
    pub(super) name: String,
    /// The key of the assumption that gives the failure rate.
    pub(super) key: String,
    kind: RateKind,
    /// The published outages. `None` if the user gave the rate, or nothing is published.
    published: Option<IncidentCount>,
    /// The distribution of the rate before published outages are counted. `None` if `published` is `None`.
    prior: Option<GammaDistribution>,
}

/// All failure classes of a design, and the class of each of its domains.
#[derive(Debug, Clone)]
pub(super) struct FailureClasses {
    pub(super) all: Vec<FailureClass>,
    /// The index into `all` for each domain. `None` if the domain fails only together with an enclosing domain.
    pub(super) by_domain: Vec<Option<usize>>,
}

impl FailureClasses {
    pub(super) fn of(design: &Design, data: &PlanningData) -> Self {
        let assumed = AssumedValues::of(data);
        let mut all: Vec<FailureClass> = Vec::new();
        let mut index_of: BTreeMap<String, usize> = BTreeMap::new();
        let mut by_domain = Vec::with_capacity(design.domains.len());
        for domain in &design.domains {
            let found = class(design, domain, &assumed);
            by_domain.push(found.map(|(kind, key, vendor)| {
                let name = match &vendor {
                    Some(vendor) if key == kind.key() => format!("{key} {vendor}"),
                    _ => key.clone(),
                };
                *index_of.entry(name.clone()).or_insert_with(|| {
                    all.push(FailureClass::new(
                        name,
                        key,
                        kind,
                        vendor.as_deref(),
                        &assumed,
                        data,
                    ));
                    all.len() - 1
                })
            }));
        }
        Self { all, by_domain }
    }
}

impl FailureClass {
    fn new(
        name: String,
        key: String,
        kind: RateKind,
        vendor: Option<&str>,
        assumed: &AssumedValues<'_>,
        data: &PlanningData,
    ) -> Self {
        let scope = match kind {
            RateKind::Zone => Some(DomainKind::Zone),
            RateKind::Region => Some(DomainKind::Region),
            RateKind::Provider => Some(DomainKind::Provider),
            RateKind::Dns => Some(DomainKind::Dns),
            RateKind::Node
            | RateKind::Spot
            | RateKind::AllSpot
            | RateKind::Site
            | RateKind::Group => None,
        };
        let row = assumed.row(&key);
        let is_generic = key == kind.key();
        let range = row.filter(|row| is_generic && row.low > 0.0 && row.high > row.low);
        let prior = range.map(|row| GammaDistribution::fitted(row.value, row.low, row.high));
        let scope = scope.zip(vendor).filter(|_| prior.is_some());
        let published =
            scope.and_then(|(scope, vendor)| count_incidents(data, vendor, scope, assumed));
        Self {
            name,
            key,
            kind,
            prior: prior.filter(|_| published.is_some()),
            published,
        }
    }

    /// The distribution of the rate given the published outages. `None` if the assumption is used unchanged.
    fn posterior(&self, assumed: &AssumedValues<'_>) -> Option<GammaDistribution> {
        let (prior, counted) = (self.prior?, self.published.as_ref()?);
        Some(prior.updated(counted.weight(assumed), counted.exposure(assumed)))
    }

    /// Failures per year: the mean of the posterior, or else the assumed value.
    pub(super) fn per_year(&self, assumed: &AssumedValues<'_>) -> f64 {
        let posterior = self.posterior(assumed).map(GammaDistribution::mean);
        posterior.unwrap_or_else(|| assumed.value(&self.key))
    }

    /// The rate for a set of drawn assumptions.
    pub(super) fn draw(&self, assumed: &AssumedValues<'_>, seed: Seed, sample: u32) -> f64 {
        let entity = hash_name(&self.name).wrapping_add(u64::from(sample));
        let posterior = self.posterior(assumed);
        let draw =
            |posterior: GammaDistribution| posterior.draw(&mut seed.stream_of(entity, "rate"));
        posterior.map_or_else(|| assumed.value(&self.key), draw)
    }

    /// The 5th and the 95th percentile of the failure rate.
    pub(super) fn percentiles(&self, assumed: &AssumedValues<'_>) -> (f64, f64) {
        if let Some(posterior) = self.posterior(assumed) {
            return (posterior.quantile(0.05), posterior.quantile(0.95));
        }
        let row = assumed.row(&self.key);
        row.map_or((0.0, 0.0), |row| (row.low, row.high))
    }

    /// Returns the failure rate and the distribution of outage lengths. For a region, both include its permanent loss.
    pub(super) fn failure_and_repair(
        &self,
        per_year: f64,
        assumed: &AssumedValues<'_>,
    ) -> (FailureRepairRate, OutageLengths) {
        let value = |key: &str| assumed.value(key);
        let scale = value("outage.headline");
        let logical = |weight: f64| lognormal_part(assumed, "logical", weight, scale);
        let physical = |weight: f64| lognormal_part(assumed, "physical", weight, scale);
        let both_causes = |share: f64| {
            vec![
                logical(per_year * (1.0 - share)),
                physical(per_year * share),
            ]
        };
        // The repair time of a machine or of a user's site is lognormal with a sigma of 1.
        let repair = |key: &str| vec![(per_year, value(key), 1.0)];
        let parts = match self.kind {
            RateKind::Node => repair("node.outage"),
            RateKind::Spot | RateKind::AllSpot => repair("node.spot.outage"),
            RateKind::Site => repair("site.outage"),
            RateKind::Zone => both_causes(value("zone.physical")),
            RateKind::Region => {
                let mut parts = both_causes(value("region.physical"));
                let loss_rate = self.permanent_loss_rate(assumed);
                parts.push((loss_rate, value("region.loss.outage"), 0.5));
                parts
            }
            RateKind::Provider | RateKind::Group => both_causes(value("provider.physical")),
            RateKind::Dns => vec![lognormal_part(assumed, "dns", per_year, scale)],
        };
        let (lengths, mean_minutes) = OutageLengths::mixture(&parts);
        let per_year = parts.iter().map(|part| part.0).sum();
        let repair_rate = FailureRepairRate {
            per_year,
            mean_minutes,
        };
        (repair_rate, lengths)
    }

    /// Permanent losses of such a domain per year, which its outage rate excludes. Only regions have this assumption.
    fn permanent_loss_rate(&self, assumed: &AssumedValues<'_>) -> f64 {
        if self.kind == RateKind::Region {
            assumed.value("region.loss")
        } else {
            0.0
        }
    }

    /// The keys of all assumptions that this class uses.
    pub(super) fn keys(&self) -> Vec<String> {
        let lengths: &[&str] = match self.kind {
            RateKind::Node => &["node.outage"],
            RateKind::Spot | RateKind::AllSpot => &["node.spot.outage"],
            RateKind::Site => &["site.outage"],
            RateKind::Zone => &["zone.physical"],
            RateKind::Region => &["region.physical", "region.loss", "region.loss.outage"],
            RateKind::Provider | RateKind::Group => &["provider.physical"],
            RateKind::Dns => &["outage.dns.median", "outage.dns.sigma", "outage.headline"],
        };
        let mixed: &[&str] = match self.kind {
            RateKind::Zone | RateKind::Region | RateKind::Provider | RateKind::Group => &[
                "outage.logical.median",
                "outage.logical.sigma",
                "outage.physical.median",
                "outage.physical.sigma",
                "outage.headline",
            ],
            RateKind::Node
            | RateKind::Spot
            | RateKind::AllSpot
            | RateKind::Site
            | RateKind::Dns => &[],
        };
        let mut keys = vec![self.key.clone()];
        keys.extend(lengths.iter().chain(mixed).map(|key| (*key).to_owned()));
        keys.extend(self.published.iter().flat_map(IncidentCount::keys));
        keys
    }

    /// Converts the class into a row of the report.
    pub(super) fn to_rate(&self, assumed: &AssumedValues<'_>) -> FailureRate {
        let counted = self.published.as_ref();
        let outages = self.per_year(assumed);
        let (repair_rate, _) = self.failure_and_repair(outages, assumed);
        let (low, high) = self.percentiles(assumed);
        let loss_rate = self.permanent_loss_rate(assumed);
        FailureRate {
            name: self.name.clone(),
            per_year: outages + loss_rate,
            low: low + loss_rate,
            high: high + loss_rate,
            mean_minutes: repair_rate.mean_minutes,
            incidents: counted.map_or(0, |counted| counted.incidents()),
            weight: counted.map_or(0.0, |counted| counted.weight(assumed)),
            exposure_years: counted.map_or(0.0, |counted| counted.exposure(assumed)),
            assumptions: self.keys(),
        }
    }
}

/// Returns the weight, mean and sigma of the outage lengths for one cause, as [`OutageLengths::mixture`] takes them.
fn lognormal_part(
    assumed: &AssumedValues<'_>,
    cause: &str,
    weight: f64,
    scale: f64,
) -> (f64, f64, f64) {
    let sigma = assumed.value(&format!("outage.{cause}.sigma"));
    let median = assumed.value(&format!("outage.{cause}.median"));
    (
        weight,
        scale * median * libm::exp(sigma * sigma / 2.0),
        sigma,
    )
}

/// Returns an event for each failure domain. `rates` has the failures per year of each class.
pub(super) fn events(
    design: &Design,
    classes: &FailureClasses,
    rates: &[f64],
    assumed: &AssumedValues<'_>,
) -> Vec<FailureEvent> {
    let all = classes.all.iter().zip(rates);
    let by_class: Vec<_> = all
        .map(|(class, rate)| class.failure_and_repair(*rate, assumed))
        .collect();
    let domains = design.domains.iter().zip(&classes.by_domain);
    let events = domains.map(|(domain, class)| {
        let name = format!("{} {}", domain.kind.word(), domain.name);
        let never = FailureRepairRate {
            per_year: 0.0,
            mean_minutes: 0.0,
        };
        let (rate, lengths) = class.map_or((never, OutageLengths::Exponential), |at| {
            by_class[at].clone()
        });
        FailureEvent {
            name,
            rate,
            lengths,
            assumptions: class.map_or_else(Vec::new, |at| classes.all[at].keys()),
        }
    });
    events.collect()
}
