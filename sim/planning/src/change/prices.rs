//! The price of a month before and after a change, in one sentence.

use crate::data::{Currency, PlanningData};
use crate::design::Design;
use crate::price::{PriceOptions, normal_month, price_cell};
use quorate_engine::manifest::Manifest;
use std::sync::Arc;

/// The sentence for two manifests. None if a mesh has fewer addresses than there are nodes.
#[must_use]
pub fn price_sentence(
    before: Option<&Arc<Manifest>>,
    after: &Arc<Manifest>,
    data: &PlanningData,
) -> Option<String> {
    let currency = PriceOptions::default().currency;
    let month = |manifest| {
        let month = normal_month(&Design::of(manifest).ok()?, data, currency);
        Some((month.total, month.unknown.len()))
    };
    Some(sentence(before.and_then(month), month(after)?, currency))
}

/// Each month is its known price and the number of items without one.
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
