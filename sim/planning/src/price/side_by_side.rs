//! The price of a month in which two designs run at the same time.

use super::{MonthPrice, PriceGroup, PriceLine};
use crate::data::{Currency, PlanningData};
use std::collections::BTreeMap;

impl MonthPrice {
    /// The price of running this design and another at the same time, in one currency. An item that both have is paid
    /// once, at the higher of its two prices.
    #[must_use]
    pub(crate) fn combined_with(
        &self,
        other: &Self,
        data: &PlanningData,
        currency: Currency,
    ) -> Self {
        let mut items = BTreeMap::<(PriceGroup, &str, &str), &PriceLine>::new();
        for line in self.lines.iter().chain(&other.lines) {
            let item = (line.group, line.provider.as_str(), line.what.as_str());
            let highest = items.entry(item).or_insert(line);
            // For an unpriced item, the larger quantity counts.
            if (highest.amount, highest.quantity) < (line.amount, line.quantity) {
                *highest = line;
            }
        }
        let lines = items.into_values().cloned().collect();
        let unknown = self.unknown.union(&other.unknown).cloned().collect();
        Self::of_lines(lines, unknown, data, currency)
    }
}
