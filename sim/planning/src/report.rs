//! The planning report: all sections, from one manifest and one set of data.

mod causes;
mod domain_map;
mod opening;
mod sections;
mod summary;

use crate::advice::{self, Advice, advice};
use crate::availability::{self, Availability, availability};
use crate::capacity::{Capacity, capacity};
use crate::change::design_after;
use crate::data::{DataDate, PlanningData};
use crate::design::Design;
use crate::distance::{DistanceCosts, distance};
use crate::failures::{FailureTable, failure_table};
use crate::objectives::{self, ObjectiveResult};
use crate::price::{DesignPrice, PriceOptions, price};
use crate::progress::ReportProgress;
use crate::simulated_losses::{IntactCluster, SimulatedLoss, simulate_loss};
use crate::volume_backups::{BackupEstimate, estimate_backups};
use domain_map::failure_domain_map;
pub use opening::LossesToRecord;
use quorate_manifest::manifest::{Manifest, UnknownInput};
use quorate_model::random::{Seed, hash_name};
use quorate_model::topology::MeshFull;
use quorate_pages::MapDomain;
use schemars::JsonSchema;
use serde::Serialize;
use std::sync::Arc;

/// Options of a report.
#[derive(Debug, Clone)]
pub struct ReportOptions {
    /// The seed of all simulations. Designs that are compared use the same seed.
    pub seed: u64,
    /// The date against which the age of data is measured.
    pub today: DataDate,
    /// Whether to search for better designs.
    pub advice: bool,
    /// Whether to simulate the loss of every domain, and to compare the results.
    pub simulate: bool,
}

/// The results for one manifest.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Report")]
pub struct PlanningReport {
    /// The cluster's name.
    pub cluster: String,
    /// Fingerprint of the manifest: 16 hexadecimal digits.
    pub fingerprint: String,
    /// The seed of all simulations.
    pub seed: u64,
    /// The objectives of the manifest.
    pub objectives: Vec<ObjectiveResult>,
    /// One sentence for each workload whose verdict is unknown.
    #[serde(rename = "not_judged")]
    pub unknown_verdicts: Vec<String>,
    /// The other input that is not understood, each with `key`, `message`, `affectsVerdict`, `file` and `line`.
    #[schemars(with = "Vec<serde_json::Map<String, serde_json::Value>>")]
    pub unknown: Vec<UnknownInput>,
    /// The impact of each loss.
    pub failures: FailureTable,
    /// Simulated losses, if they were asked for.
    #[serde(rename = "proofs")]
    pub simulated_losses: Vec<SimulatedLoss>,
    /// Its availability.
    pub availability: Availability,
    /// Free capacity and room for growth.
    pub capacity: Capacity,
    /// Latencies and throughput.
    pub distance: DistanceCosts,
    /// Its price.
    pub price: DesignPrice,
    /// The recovery point, recovery time and price of `spec.volumeBackups`, if it is set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub volume_backups: Option<BackupEstimate>,
    /// Better designs; none if they were not asked for.
    pub advice: Option<Advice>,
    #[serde(skip)]
    data: PlanningData,
    #[serde(skip)]
    map: Vec<MapDomain>,
    #[serde(skip)]
    manifest: Arc<Manifest>,
}

/// Builds the report for a manifest.
///
/// # Errors
/// If the mesh has fewer addresses than there are nodes.
pub fn report(
    manifest: &Arc<Manifest>,
    data: &PlanningData,
    options: &ReportOptions,
    progress: &mut ReportProgress<'_>,
) -> Result<PlanningReport, MeshFull> {
    build_report(Design::of(manifest)?, data, options, progress)
}

/// Builds the report for a cluster that ran as `old` and is changed to `new`. Its local volumes stay where the change
/// leaves them.
///
/// # Errors
/// If a mesh has fewer addresses than there are nodes.
pub fn report_after_change(
    (old, new): (&Arc<Manifest>, &Arc<Manifest>),
    data: &PlanningData,
    options: &ReportOptions,
    progress: &mut ReportProgress<'_>,
) -> Result<PlanningReport, MeshFull> {
    build_report(
        design_after(&Design::of(old)?, new)?,
        data,
        options,
        progress,
    )
}

fn build_report(
    design: Design,
    data: &PlanningData,
    options: &ReportOptions,
    progress: &mut ReportProgress<'_>,
) -> Result<PlanningReport, MeshFull> {
    let manifest = &Arc::clone(&design.topology.manifest);
    let seed = Seed(options.seed);
    let failures = failure_table(&design, seed, &mut |done, total| {
        progress("failures", done, total)
    });
    let simulated = simulated_losses(&design, &failures, options, progress);
    progress("availability", 0, 1);
    let availability_options = availability::AvailabilityOptions {
        seed: options.seed,
        workload_losses: availability::workload_losses(&design, &failures),
        ..availability::AvailabilityOptions::default()
    };
    let availability = availability(&design, data, &availability_options);
    progress("capacity", 0, 1);
    let capacity = capacity(&design)?;
    let price_options = PriceOptions {
        today: Some(options.today.clone()),
        ..PriceOptions::of(data)
    };
    let mut objectives = objectives::loss_objectives(&design, &failures);
    objectives.extend(objectives::availability_objective(&design, &availability));
    let json = serde_json::to_string(manifest.as_ref()).expect("a manifest is plain data");
    let limits = advice::SearchLimits::for_design(&design);
    let found_advice = options
        .advice
        .then(|| advice(manifest, data, options.seed, limits, progress));
    Ok(PlanningReport {
        cluster: manifest.metadata.name.clone(),
        fingerprint: format!("{:016x}", hash_name(&json)),
        seed: options.seed,
        objectives,
        unknown_verdicts: (manifest.spec.workloads.iter())
            .filter_map(|it| it.unknown_verdict())
            .collect(),
        unknown: manifest.spec.unknown.clone(),
        failures,
        simulated_losses: simulated,
        availability,
        capacity,
        distance: distance(&design, data),
        price: price(&design, data, &price_options),
        volume_backups: estimate_backups(&design, data),
        advice: found_advice,
        data: data.clone(),
        map: failure_domain_map(&design),
        manifest: Arc::clone(manifest),
    })
}

/// Simulates the loss of every domain.
fn simulated_losses(
    design: &Design,
    failures: &FailureTable,
    options: &ReportOptions,
    progress: &mut ReportProgress<'_>,
) -> Vec<SimulatedLoss> {
    if !options.simulate {
        return Vec::new();
    }
    if !design.kept_volumes.pods.is_empty() {
        // The simulation creates a new cluster, so it is compared with the failure table of a new cluster.
        let new = Design::of(&design.manifest).expect("it has as many nodes");
        let table = failure_table(&new, Seed(options.seed), &mut |_, _| ());
        return simulated_losses(&new, &table, options, progress);
    }
    let total = design.domains.len();
    let mut cluster = IntactCluster::with_seed(options.seed);
    let domains = design.domains.iter().enumerate();
    let losses = domains.filter_map(|(at, domain)| {
        progress("simulated losses", at, total);
        let row = failures.row_of(domain)?;
        Some(simulate_loss(&design.manifest, domain, row, &mut cluster))
    });
    losses.collect()
}
