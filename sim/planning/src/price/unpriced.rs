//! Bounds the cost difference between two months when some prices are unknown.

use super::{MonthPrice, PriceGroup, PriceLine};
use std::collections::BTreeMap;

/// The relative tolerance for comparing quantities, which may have been summed in a different order.
const ROUNDING: f64 = 1e-6;

/// A group, provider and item. For traffic, the item is empty, because its routes change with every machine.
type BillPart<'a> = (PriceGroup, &'a str, &'a str);

impl PriceLine {
    /// The quantity without a price.
    pub(super) fn unpriced(&self) -> f64 {
        if self.amount.is_none() {
            return self.quantity;
        }
        let beyond = self.steps.iter().filter(|step| step.per_gb.is_none());
        beyond.map(|step| step.gb).sum()
    }
}

impl MonthPrice {
    /// Returns an upper bound on the extra cost over `other`, which has the same currency. Returns `None` if this month
    /// has more of any unpriced item, because that could cost any amount.
    ///
    /// Usage that the manifest does not specify, such as response sizes, counts as equal in both months.
    #[must_use]
    pub fn max_extra_cost(&self, other: &Self) -> Option<f64> {
        let other_unpriced = other.unpriced();
        let is_bounded = self.unpriced().into_iter().all(|(part, quantity)| {
            let other_quantity = other_unpriced.get(&part).copied().unwrap_or(0.0);
            quantity <= other_quantity * (1.0 + ROUNDING)
        });
        let has_no_new_items = self.unknown.is_subset(&other.unknown);
        (is_bounded && has_no_new_items).then_some(self.total - other.total)
    }

    fn unpriced(&self) -> BTreeMap<BillPart<'_>, f64> {
        let mut parts: BTreeMap<BillPart<'_>, f64> = BTreeMap::new();
        for line in &self.lines {
            let quantity = line.unpriced();
            if quantity > 0.0 {
                let is_traffic = line.group == PriceGroup::Egress;
                let what = if is_traffic { "" } else { line.what.as_str() };
                let part = (line.group, line.provider.as_str(), what);
                *parts.entry(part).or_default() += quantity;
            }
        }
        parts
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::Currency;

    /// A month with machines of one type, and their price if it is known.
    fn month(machines: f64, price: Option<f64>) -> MonthPrice {
        let line = PriceLine {
            group: PriceGroup::Workers,
            provider: "htz".to_owned(),
            what: "workers: huge".to_owned(),
            quantity: machines,
            unit: "machine-months",
            amount: price.map(|price| price * machines),
            currency: price.map(|_| Currency::Eur),
            steps: Vec::new(),
            purpose: None,
            rows: Vec::new(),
        };
        MonthPrice {
            total: 100.0 + line.amount.unwrap_or(0.0),
            lines: vec![line],
            ..MonthPrice::default()
        }
    }

    #[test]
    fn more_than_needs_every_price_that_is_added() {
        let (one, two) = (month(1.0, None), month(2.0, None));
        assert_eq!(
            two.max_extra_cost(&one),
            None,
            "the second machine is not free"
        );
        assert_eq!(one.max_extra_cost(&two), Some(0.0), "no more than before");
        assert_eq!(one.max_extra_cost(&one), Some(0.0));
        let priced = month(1.0, Some(50.0));
        assert_eq!(month(2.0, Some(50.0)).max_extra_cost(&priced), Some(50.0));
        assert_eq!(
            one.max_extra_cost(&priced),
            None,
            "another type without a price"
        );
    }
}
