//! Advice: the cheapest change of the manifest that meets its objectives, and the price of more
//! availability.
//!
//! This is a beam search over designs (variants of the manifest). `moves` lists the possible changes, each as a JSON
//! Patch (RFC 6902). Every design gets the same failure table, availability and price as in the report. The search
//! keeps only the best few designs at each depth, so its result is the best that was found, not the best possible. Each
//! proposal has been validated, planned, checked, and simulated with the whole standard suite.

mod candidates;
mod changed_part;
mod moves;
mod patch;
mod search;
mod section;
mod trial;

pub use candidates::{CandidateChange, longer_changes, single_changes};
pub use moves::provider_limits;
pub use patch::{PatchOperation, apply};
pub use trial::{FailureRunner, SuiteTrial};

use crate::data::{Currency, PlanningData};
use crate::design::Design;
use crate::objectives::ObjectiveResult;
use crate::progress::ReportProgress;
use crate::simulated_losses::SimulatedLoss;
use quorate_manifest::manifest::Manifest;
use schemars::JsonSchema;
use search::{CandidateDesign, DesignSearch};
use serde::Serialize;
use std::sync::Arc;

/// The limits of the search for better designs.
#[derive(Debug, Clone, Copy)]
pub struct SearchLimits {
    /// The maximum number of changes in a proposal, unless each further change brings the design closer to objectives
    /// that it still misses.
    pub depth: usize,
    /// The number of designs that are expanded at each depth.
    pub width: usize,
    /// The maximum total number of designs to evaluate.
    pub designs: usize,
}

impl SearchLimits {
    /// Returns the limits for a design. They are lower for large designs, which take longer to evaluate.
    #[must_use]
    pub fn for_design(design: &Design) -> Self {
        let designs = match design.nodes().len() {
            0..=20 => 400,
            21..=50 => 200,
            _ => 100,
        };
        Self {
            depth: 3,
            width: 5,
            designs,
        }
    }
}

/// The result of a search.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct Advice {
    /// The manifest as it is.
    pub now: DesignFigures,
    /// The best proposals, the cheapest that meets every objective first. Where none meets all, the
    /// nearest. Empty: nothing better was found.
    pub proposals: Vec<Proposal>,
    /// Whether any evaluated design, the manifest itself included, meets every objective.
    pub reachable: bool,
    /// Designs that no other beats in both price and availability, the cheapest first. Those with an
    /// unknown price are left out.
    pub front: Vec<DesignFigures>,
    /// Designs that were evaluated.
    pub looked_at: usize,
    /// The sentences that say at which providers new machines were considered.
    pub provider_limits: String,
    /// The currency of the prices.
    pub currency: Currency,
}

/// The figures by which designs are compared.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Point")]
pub struct DesignFigures {
    /// What was changed; empty: the manifest as it is.
    pub changes: Vec<String>,
    /// The known part of a month's price.
    pub monthly: f64,
    /// How much more that is than for the manifest as it is. None if something without a price was
    /// added: the price is unknown then, and the design is not compared by it.
    #[serde(rename = "more")]
    pub extra_cost: Option<f64>,
    /// Items without a price.
    pub unpriced: usize,
    /// Their names, machine types first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missing: Option<String>,
    /// The items without a price, in either design, that the change affects.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missing_in_more: Option<String>,
    /// Minutes a year in which the worst of API, entry points and workloads is down.
    pub minutes_per_year: f64,
    /// Objectives that are missed.
    pub missed: usize,
}

impl DesignFigures {
    /// Describes the change's cost: `+12.00 EUR a month`, or `price unknown for g5.xlarge in eu-west-3`.
    #[must_use]
    pub fn extra_cost_text(&self, currency: Currency) -> String {
        match (self.extra_cost, &self.missing_in_more) {
            (Some(extra), None) => format!("{extra:+.2} {currency} a month"),
            (Some(extra), Some(names)) => {
                format!("{extra:+.2} {currency} a month, not counting what it saves on {names}")
            }
            (None, Some(names)) => format!("price unknown for {names}"),
            (None, None) => "price unknown".to_owned(),
        }
    }
}

/// A proposed change.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct Proposal {
    /// The figures of the changed design.
    pub point: DesignFigures,
    /// The change of the manifest, as a JSON Patch.
    pub patch: Vec<PatchOperation>,
    /// The same as a unified diff of the manifest's file, if its text can be changed so.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub diff: Option<String>,
    /// The objectives, evaluated for the changed manifest.
    pub objectives: Vec<ObjectiveResult>,
    /// The explanation, if the change meets fewer objectives in a running cluster than in a new one. `point`
    /// and `objectives` then describe the running cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub only_for_new_cluster: Option<String>,
    /// Warnings from the validation of the changed manifest.
    pub warnings: Vec<String>,
    /// Steps of the plan for the change.
    pub steps: usize,
    /// How long these steps usually take together, in minutes.
    pub minutes: f64,
    /// The simulated failures of the changed design.
    #[serde(rename = "proofs")]
    pub simulated_losses: Vec<SimulatedLoss>,
}

/// Searches for better designs.
#[must_use]
pub fn advice(
    manifest: &Arc<Manifest>,
    data: &PlanningData,
    seed: u64,
    limits: SearchLimits,
    progress: &mut ReportProgress<'_>,
) -> Advice {
    let mut search = DesignSearch::new(data, seed);
    let start = search.evaluate(Vec::new(), Arc::clone(manifest));
    let start = start.expect("the report has resolved it already");
    search.explore(&start, limits, progress);
    let proposals = search.proposals(&start, progress);
    Advice {
        now: start.figures,
        reachable: search
            .candidates
            .iter()
            .any(|tried| tried.figures.missed == 0),
        proposals,
        front: pareto_front(&search.candidates),
        looked_at: search.candidates.len(),
        provider_limits: provider_limits(manifest, data),
        currency: search.options.currency,
    }
}

/// The designs that no other beats in both price and availability. Designs with an unknown price are omitted.
fn pareto_front(candidates: &[CandidateDesign]) -> Vec<DesignFigures> {
    let mut points: Vec<&DesignFigures> = candidates.iter().map(|it| &it.figures).collect();
    points.retain(|point| point.extra_cost.is_some());
    points.sort_by(|a, b| {
        let by_price = a.monthly.total_cmp(&b.monthly);
        by_price.then(a.minutes_per_year.total_cmp(&b.minutes_per_year))
    });
    let mut best_minutes = f64::INFINITY;
    let mut front = Vec::new();
    for point in points {
        if point.minutes_per_year < best_minutes {
            best_minutes = point.minutes_per_year;
            front.push(point.clone());
        }
    }
    front
}

#[cfg(test)]
mod tests;
