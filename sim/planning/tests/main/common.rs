//! Shortcuts for what most tests start from: manifests, designs, failure tables, prices and reports.

use quorate_manifest::manifest::{Manifest, load};
use quorate_model::domains::DomainKind;
use quorate_model::random::Seed;
use quorate_planning::data::{DataDate, PlanningData};
use quorate_planning::design::Design;
use quorate_planning::failures::{FailureTable, LossRow, failure_table};
use quorate_planning::price::{DesignPrice, PriceOptions, price};
use quorate_planning::report::{PlanningReport, ReportOptions, report};
use serde_json::{Value, json};
use std::sync::Arc;

pub(super) const THREE_CLOUDS: &str =
    include_str!("../../../../scenarios/manifests/three-clouds.yaml");

pub(super) fn parse_manifest(text: &str) -> Manifest {
    let loaded = load(text.as_bytes(), None);
    let diagnostics = format!("{:?}", loaded.diagnostics);
    loaded.manifest.expect(&diagnostics)
}

/// The manifest of the cluster `shop` with this `spec`.
pub(super) fn manifest_with(spec: &Value) -> Manifest {
    let manifest = json!({"apiVersion": "quorate.dev/v1", "kind": "Cluster",
                          "metadata": {"name": "shop"}, "spec": spec});
    serde_json::from_value(manifest).expect("a manifest")
}

pub(super) fn design_of(manifest: Manifest) -> Design {
    Design::of(&Arc::new(manifest)).expect("the mesh has room")
}

pub(super) fn table_of(design: &Design) -> FailureTable {
    failure_table(design, Seed(1), &mut |_, _| ())
}

/// Returns the row of the design's failure table for the loss of one domain.
pub(super) fn loss_row(design: &Design, kind: DomainKind, name: &str) -> LossRow {
    let domain = &design.domains[design.domain(kind, name).expect(name)];
    table_of(design).row_of(domain).expect("a row").clone()
}

/// Prices a design with the built-in data and the default options.
pub(super) fn price_of(design: &Design) -> DesignPrice {
    price(design, &PlanningData::built_in(), &PriceOptions::default())
}

/// The options for a report without advice and without simulations.
pub(super) fn report_options(today: &str) -> ReportOptions {
    ReportOptions {
        seed: 1,
        today: DataDate::parse(today).expect("a date"),
        advice: false,
        simulate: false,
    }
}

pub(super) fn report_on(manifest: &Arc<Manifest>, today: &str) -> PlanningReport {
    let (data, options) = (PlanningData::built_in(), report_options(today));
    report(manifest, &data, &options, &mut |_, _, _| ()).expect("the mesh has room")
}

#[track_caller]
pub(super) fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "`{part}` is missing from: {text}");
}
