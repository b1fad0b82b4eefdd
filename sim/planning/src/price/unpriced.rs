//! What an unknown price leaves known of the difference between two months.

use super::{MonthPrice, PriceGroup, PriceLine};
use std::collections::BTreeMap;

/// Quantities that differ by less are the same: sums in another order.
const ROUNDING: f64 = 1e-6;

/// Group, provider and item. Traffic has no item: its routes change with every machine.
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
    /// How much more it costs than another month in the same currency, at most. None if it has more
    /// of anything without a price: that could cost any amount.
    ///
    /// Usage that the manifest does not give, like the size of answers, counts as the same in both.
    #[must_use]
    pub fn more_than(&self, other: &Self) -> Option<f64> {
        let there = other.unpriced();
        let known = self.unpriced().into_iter().all(|(part, quantity)| {
            let before = there.get(&part).copied().unwrap_or(0.0);
            quantity <= before * (1.0 + ROUNDING)
        });
        let listed = self.unknown.is_subset(&other.unknown);
        (known && listed).then_some(self.total - other.total)
    }

    fn unpriced(&self) -> BTreeMap<BillPart<'_>, f64> {
        let mut parts: BTreeMap<BillPart<'_>, f64> = BTreeMap::new();
        for line in &self.lines {
            let quantity = line.unpriced();
            if quantity > 0.0 {
                let traffic = line.group == PriceGroup::Egress;
                let what = if traffic { "" } else { line.what.as_str() };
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
        assert_eq!(two.more_than(&one), None, "the second machine is not free");
        assert_eq!(one.more_than(&two), Some(0.0), "no more than before");
        assert_eq!(one.more_than(&one), Some(0.0));
        let priced = month(1.0, Some(50.0));
        assert_eq!(month(2.0, Some(50.0)).more_than(&priced), Some(50.0));
        assert_eq!(one.more_than(&priced), None, "another type without a price");
    }
}
