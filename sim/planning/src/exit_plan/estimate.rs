//! Estimates the size, duration and cost of a move.

use super::inventory::Inventory;
use crate::compare::Comparison;
use crate::data::{Currency, MONTH_HOURS};
use crate::existing::amount_cell;
use crate::price::copy_price;
use quorate_pages::TableCell;
use schemars::JsonSchema;
use serde::Serialize;

/// The assumptions of an estimate.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, JsonSchema)]
pub struct MoveOptions {
    /// The rate of the copy, in Mbit/s.
    pub copy_mbit_per_second: f64,
    /// How long both clusters keep running after the copy.
    pub overlap_hours: f64,
}

/// The size, duration and cost of a move.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct MoveEstimate {
    /// The assumptions.
    pub assumed: MoveOptions,
    /// The sum of the known volume sizes.
    pub bytes: u64,
    /// Whether the size of every volume is known.
    pub is_size_complete: bool,
    /// The time to copy these bytes.
    pub copy_hours: f64,
    /// The price of sending these bytes from the old cluster's most expensive region, if it is known.
    pub egress_cost: Option<f64>,
    /// The known cost of both clusters during the copy and the overlap.
    pub cost_of_both: f64,
    /// Whether that cost includes every item and every volume.
    pub is_cost_complete: bool,
    /// The currency of the costs.
    pub currency: Currency,
}

impl MoveEstimate {
    pub(super) fn of(old: &Inventory, clusters: &Comparison<'_>, assumed: MoveOptions) -> Self {
        let sizes = old.volumes.iter().filter_map(|it| it.bytes);
        let bytes = sizes.fold(0, u64::saturating_add);
        let claims_are_missing =
            old.volumes.is_empty() && old.workloads.iter().any(|it| it.has_volumes);
        let is_size_complete =
            !claims_are_missing && old.volumes.iter().all(|it| it.bytes.is_some());
        let copy_hours = bytes as f64 * 8.0 / (assumed.copy_mbit_per_second * 1e6) / 3600.0;
        let months = || clusters.columns.iter().map(|it| it.1.month().0);
        let monthly: f64 = months().map(|it| it.total).sum();
        let regions = old.regions.iter();
        let egress: Option<Vec<f64>> = regions
            .map(|(kind, region)| copy_price(clusters.data, (*kind)?, region, bytes as f64 / 1e9))
            .collect();
        Self {
            assumed,
            bytes,
            is_size_complete,
            copy_hours,
            egress_cost: match bytes {
                0 => is_size_complete.then_some(0.0),
                _ => egress.and_then(|all| all.into_iter().reduce(f64::max)),
            },
            cost_of_both: monthly * (copy_hours + assumed.overlap_hours) / MONTH_HOURS,
            is_cost_complete: is_size_complete && months().all(|it| it.unknown.is_empty()),
            currency: clusters.data.terms.currency,
        }
    }

    /// Returns each topic with its result.
    pub(super) fn rows(&self) -> [(&'static str, String); 3] {
        let with_lower_bound = |text: String| {
            TableCell::text(text)
                .at_least_if(!self.is_size_complete)
                .text
        };
        let copy = match self.bytes {
            0 if self.is_size_complete => "no persistent volumes".to_owned(),
            0 => "unknown, because the dump has no volume sizes".to_owned(),
            bytes => format!(
                "{}, which takes {} at an assumed {} Mbit/s",
                with_lower_bound(size_text(bytes)),
                with_lower_bound(format!("{:.1} h", self.copy_hours.max(0.1))),
                self.assumed.copy_mbit_per_second
            ),
        };
        let is_known = self.is_size_complete && self.egress_cost.is_some();
        let egress = amount_cell(self.egress_cost.unwrap_or(0.0), is_known, self.currency);
        let overlap_cost = amount_cell(self.cost_of_both, self.is_cost_complete, self.currency);
        let hours = self.copy_hours + self.assumed.overlap_hours;
        [
            ("Data to copy", copy),
            ("Egress cost", egress.text),
            (
                "Running both",
                format!("{} for {hours:.1} h", overlap_cost.text),
            ),
        ]
    }
}

pub(super) fn size_text(bytes: u64) -> String {
    let mib = bytes as f64 / 1_048_576.0;
    if mib < 1024.0 {
        format!("{mib:.1} MiB")
    } else {
        format!("{:.1} GiB", mib / 1024.0)
    }
}
