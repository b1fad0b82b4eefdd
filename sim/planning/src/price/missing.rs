//! The words for what a total, or the difference of two, leaves out.

use super::{MonthPrice, UnknownPrice};
use quorate_manifest::text::count_text;
use std::collections::BTreeSet;

/// Machine types are all named; of other items at most so many.
const OTHERS_NAMED: usize = 2;

impl MonthPrice {
    /// What has no price: `g5.xlarge in eu-west-3 and boot disks in eu-west-3`. None if the total is
    /// complete.
    #[must_use]
    pub fn missing(&self) -> Option<String> {
        missing_text(&self.unknown)
    }

    /// The same for the difference to another month: what has no price and is not the same in both.
    /// None if the difference is exact.
    #[must_use]
    pub fn missing_in_difference(&self, other: &Self) -> Option<String> {
        if self.more_than(other).is_some() && other.more_than(self).is_some() {
            return None;
        }
        let both: Vec<&UnknownPrice> = self.unknown.union(&other.unknown).collect();
        let differs = |one: &&UnknownPrice| {
            self.unknown.contains(*one) != other.unknown.contains(*one)
                || self.machine_months(one) != other.machine_months(one)
        };
        let differing = missing_text(both.iter().copied().filter(differs));
        // Then the amount of disks or traffic differs.
        differing
            .or_else(|| missing_text(both.into_iter().filter(|one| one.machine_type.is_none())))
    }

    /// How many machines are behind an item without a price; none if it is something else.
    fn machine_months(&self, item: &UnknownPrice) -> Option<f64> {
        let what = item.line.as_deref()?;
        let line = self.lines.iter().find(|line| line.what == what)?;
        Some(line.quantity)
    }
}

/// The names of these items, machine types first; none if there is none.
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
    let more = others.len().saturating_sub(OTHERS_NAMED);
    let named = types
        .into_iter()
        .chain(others.into_iter().take(OTHERS_NAMED));
    let mut names: Vec<String> = named.map(str::to_owned).collect();
    names.extend((more > 0).then(|| count_text(more, "more item")));
    let last = names.pop()?;
    Some(if names.is_empty() {
        last
    } else {
        format!("{} and {last}", names.join(", "))
    })
}

/// ` No price is known for g5.xlarge in eu-west-3.`, to follow another sentence; empty if nothing is missing.
#[must_use]
pub fn missing_sentence(missing: Option<&str>) -> String {
    missing.map_or_else(String::new, |names| {
        format!(" No price is known for {names}.")
    })
}

/// What either of two months has without a price.
pub(crate) fn missing_in_either(months: [&MonthPrice; 2]) -> Option<String> {
    missing_text(months.into_iter().flat_map(|month| &month.unknown))
}
