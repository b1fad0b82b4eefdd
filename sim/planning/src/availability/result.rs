//! The calculated availability of a design and of each subject (a part that can be down, such as the API).

use super::{AvailabilityClaim, FailureRate, SubjectKind};
use crate::reliability::Interval;
use crate::reliability::simulation::SimulatedOutages;
use schemars::JsonSchema;
use serde::Serialize;

/// How available a design is.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct Availability {
    /// What can be down.
    pub subjects: Vec<AvailabilitySubject>,
    /// How often each kind of domain fails.
    pub rates: Vec<FailureRate>,
    /// The number of years in which published outages were counted.
    pub window_years: f64,
    /// The number of sets of assumptions that were drawn.
    pub samples: u32,
    /// How the stated availability is derived.
    pub rule: String,
}

/// Something that can be down.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Subject")]
pub struct AvailabilitySubject {
    /// Its kind.
    pub kind: SubjectKind,
    /// Its name.
    pub name: String,
    /// The share of time in which it is down; if only an interval is known, its upper end.
    pub unavailability: f64,
    /// The interval, if the formula is too large for an exact solution.
    pub interval: Option<Interval>,
    /// The same in minutes of a year.
    pub minutes_per_year: f64,
    /// The same as a number of nines: the negative decimal logarithm of the unavailability. None:
    /// it is never down.
    pub nines: Option<f64>,
    /// Outages a year; none: only an interval is known.
    pub per_year: Option<f64>,
    /// Mean length of an outage, in minutes.
    pub mean_minutes: Option<f64>,
    /// How long outages last, from a simulation.
    pub simulated: Option<SimulatedOutages>,
    /// Minutes a year over the ranges of all assumptions.
    pub range: Option<DowntimeRange>,
    /// The availability that the evidence supports.
    pub claim: AvailabilityClaim,
    /// Where the causes are, as shares of the downtime, the largest first.
    pub causes: Vec<DowntimeCause>,
    /// The share of the downtime without a listed cause.
    pub rest: Option<f64>,
    /// Minimal cut sets, the most likely first.
    pub cut_sets: Vec<NamedCutSet>,
    /// The number of cut sets, if all were found.
    pub cut_set_count: Option<f64>,
    /// The effect of each assumption, the largest first.
    pub sensitivity: Vec<AssumptionEffect>,
    /// Simplifications in its formula.
    pub note: Option<String>,
}

/// Percentiles of the downtime, in minutes per year.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Range")]
pub struct DowntimeRange {
    /// 5 % of cases have less.
    pub p5: f64,
    /// Half of the cases have less.
    pub p50: f64,
    /// 95 % of cases have less.
    pub p95: f64,
}

/// Failure domains that are down at the same time.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Cause")]
pub struct DowntimeCause {
    /// `htz and aws at once`.
    pub name: String,
    /// Its share of the downtime.
    pub share: f64,
}

/// A minimal cut set with names.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "NamedSet")]
pub struct NamedCutSet {
    /// The names of its events.
    pub events: Vec<String>,
    /// The probability that all have failed at any moment.
    pub probability: f64,
    /// The share of the downtime in which all have failed (Fussell and Vesely).
    pub fussell_vesely: f64,
    /// The share of the downtime in which all have failed and no set before it in the list is
    /// complete.
    pub share: f64,
}

/// The effect of an assumption: minutes a year at both ends of its range.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Swing")]
pub struct AssumptionEffect {
    /// The assumption's key, or the name of a rate.
    pub name: String,
    /// What it is, in words.
    #[serde(skip)]
    pub meaning: String,
    /// Its low end.
    pub low: f64,
    /// Its high end.
    pub high: f64,
    /// The unit of both ends: `per year`, `min`.
    pub unit: String,
    /// Minutes at the low end.
    pub minutes_at_low: f64,
    /// Minutes at the high end.
    pub minutes_at_high: f64,
}
