//! The price of a month before and after a change, in words.

use super::kept_volumes::design_after;
use crate::data::{Currency, PlanningData};
use crate::design::Design;
use crate::price::{MonthPrice, missing_in_either, missing_sentence, normal_month, price_cell};
use quorate_manifest::manifest::Manifest;
use std::sync::Arc;

/// Describes the monthly prices of two manifests. `None` if a mesh has fewer addresses than there are nodes.
#[must_use]
pub fn price_sentence(
    before: Option<&Arc<Manifest>>,
    after: &Arc<Manifest>,
    data: &PlanningData,
) -> Option<String> {
    let currency = data.terms.currency;
    let before = before.and_then(|it| Design::of(it).ok());
    let after = match &before {
        Some(before) => design_after(before, after),
        None => Design::of(after),
    };
    let month = |design: Design| normal_month(&design, data, currency);
    let (before, after) = (before.map(month), month(after.ok()?));
    let missing = missing_in_either([before.as_ref().unwrap_or(&after), &after]);
    let figures = |month: &MonthPrice| (month.total, month.unknown.len());
    let prices = sentence(before.as_ref().map(figures), figures(&after), currency);
    Some(prices + &missing_sentence(missing.as_deref()))
}

/// Describes the two prices. `before` and `after` are each a month's known price and its number of unpriced items.
pub(super) fn sentence(
    before: Option<(f64, usize)>,
    after: (f64, usize),
    currency: Currency,
) -> String {
    let text = |(price, unpriced): (f64, usize)| match price {
        ..0.005 if unpriced > 0 => "an unknown price".to_owned(),
        price => price_cell(price, currency).at_least_if(unpriced > 0).text,
    };
    match before {
        Some(before) => format!(
            "A month costs {} before, and {} after.",
            text(before),
            text(after)
        ),
        None => format!("A month then costs {}.", text(after)),
    }
}
