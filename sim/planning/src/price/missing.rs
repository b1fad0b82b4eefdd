//! Describes the unpriced items that a total, or the difference of two totals, omits.

use super::{MonthPrice, UnknownPrice};
use quorate_manifest::text::count_text;
use std::collections::BTreeSet;

/// All machine types are named, but at most this many other items.
const MAX_OTHERS_NAMED: usize = 2;

impl MonthPrice {
    /// Lists the unpriced items, such as `g5.xlarge in eu-west-3 and boot disks in eu-west-3`. `None` if the total is
    /// complete.
    #[must_use]
    pub fn missing(&self) -> Option<String> {
        missing_text(&self.unknown)
    }

    /// Lists the unpriced items that differ between this month and `other`. `None` if the difference is exact.
    #[must_use]
    pub fn missing_in_difference(&self, other: &Self) -> Option<String> {
        if self.max_extra_cost(other).is_some() && other.max_extra_cost(self).is_some() {
            return None;
        }
        let all_items: Vec<&UnknownPrice> = self.unknown.union(&other.unknown).collect();
        let differs = |one: &&UnknownPrice| {
            self.unknown.contains(*one) != other.unknown.contains(*one)
                || self.machine_months(one) != other.machine_months(one)
        };
        let differing = missing_text(all_items.iter().copied().filter(differs));
        // If both months list the same items, they differ in their quantity of unpriced disks or traffic.
        differing.or_else(|| {
            missing_text(
                all_items
                    .into_iter()
                    .filter(|one| one.machine_type.is_none()),
            )
        })
    }

    /// The machine-months of an unpriced item. `None` if the item is not for machines.
    fn machine_months(&self, item: &UnknownPrice) -> Option<f64> {
        let what = item.line.as_deref()?;
        let line = self.lines.iter().find(|line| line.what == what)?;
        Some(line.quantity)
    }
}

/// Lists the names of these items, machine types first. `None` if there are no items.
pub(super) fn missing_text<'a>(
    items: impl IntoIterator<Item = &'a UnknownPrice>,
) -> Option<String> {
    let (mut types, mut others) = (BTreeSet::new(), BTreeSet::new());
    for item in items {
        match &item.machine_type {
            Some(name) => types.insert(name.as_str()),
            None => others.insert(item.name.as_str()),
        };
    }
    let more = others.len().saturating_sub(MAX_OTHERS_NAMED);
    let named = types
        .into_iter()
        .chain(others.into_iter().take(MAX_OTHERS_NAMED));
    let mut names: Vec<String> = named.map(str::to_owned).collect();
    names.extend((more > 0).then(|| count_text(more, "more item")));
    let last = names.pop()?;
    Some(if names.is_empty() {
        last
    } else {
        format!("{} and {last}", names.join(", "))
    })
}

/// Returns a sentence such as ` No price is known for g5.xlarge in eu-west-3.` to follow another sentence. It is empty
/// if nothing is missing.
#[must_use]
pub fn missing_sentence(missing: Option<&str>) -> String {
    missing.map_or_else(String::new, |names| {
        format!(" No price is known for {names}.")
    })
}

/// Lists the items that have no price in either of two months.
pub(crate) fn missing_in_either(months: [&MonthPrice; 2]) -> Option<String> {
    missing_text(months.into_iter().flat_map(|month| &month.unknown))
}
