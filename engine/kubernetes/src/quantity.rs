//! Quantities such as `250m`, `1.5Gi` and `1e3`, and lists of them.

use quorate_placement::ResourceList;
use serde::{Deserialize, Deserializer, de};
use serde_json::Value;
use std::collections::BTreeMap;

/// A quantity in thousandths of its unit, rounded up as the API server does.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Quantity(u128);

impl Quantity {
    fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        let text = text.strip_prefix('+').unwrap_or(text);
        let is_suffix = |c: char| !c.is_ascii_digit() && c != '.';
        let (number, suffix) = text.split_at(text.find(is_suffix).unwrap_or(text.len()));
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        let digits: u128 = match fraction {
            "" => whole.parse().ok()?,
            _ => format!("{whole}{fraction}").parse().ok()?,
        };
        let position = |suffixes: &[&str]| suffixes.iter().position(|one| *one == suffix);
        let binary = position(&["", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"]);
        let decimal = position(&["n", "u", "m", "", "k", "M", "G", "T", "P", "E"]);
        let (exp2, exp10) = match (binary, decimal) {
            (Some(at), _) => (at * 10, 0),
            (_, Some(at)) => (0, at as i64 * 3 - 9),
            _ => (
                0,
                suffix.strip_prefix(['e', 'E'])?.parse::<i16>().ok()?.into(),
            ),
        };
        let exp10 = exp10 + 3 - fraction.len() as i64;
        let power = 10_u128.saturating_pow(u32::try_from(exp10.unsigned_abs()).ok()?);
        let scaled = digits.saturating_mul(1 << exp2);
        Some(Self(if exp10 < 0 {
            scaled.div_ceil(power)
        } else {
            scaled.saturating_mul(power)
        }))
    }
}

/// Parses a quantity into thousandths, rounded up. Returns `None` if it is invalid.
#[must_use]
pub fn thousandths(text: &str) -> Option<u128> {
    Quantity::parse(text).map(|it| it.0)
}

impl<'de> Deserialize<'de> for Quantity {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        let text = match Value::deserialize(input)? {
            Value::String(text) => text,
            other => other.to_string(),
        };
        Self::parse(&text)
            .ok_or_else(|| de::Error::custom(format!("`{text}` is not a valid quantity")))
    }
}

/// Quantities by the names of their resources.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(transparent)]
pub(crate) struct Quantities(BTreeMap<String, Quantity>);

impl Quantities {
    /// `amount` is called once for each distinct name, and returns thousandths.
    pub(crate) fn from_names<'a>(
        names: impl Iterator<Item = &'a str>,
        amount: impl Fn(&str) -> u128,
    ) -> Self {
        let mut all = BTreeMap::new();
        for name in names {
            all.entry(name.to_owned())
                .or_insert_with(|| Quantity(amount(name)));
        }
        Self(all)
    }

    /// In thousandths.
    pub(crate) fn get(&self, name: &str) -> Option<u128> {
        self.0.get(name).map(|it| it.0)
    }

    /// In thousandths.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, u128)> {
        self.0.iter().map(|(name, it)| (name.as_str(), it.0))
    }

    /// The quantities for which `new_name` returns a name, under that name.
    pub(crate) fn renamed(&self, new_name: fn(&str) -> Option<&str>) -> Self {
        let renamed = self
            .0
            .iter()
            .filter_map(|(name, it)| Some((new_name(name)?.to_owned(), *it)));
        Self(renamed.collect())
    }

    pub(crate) fn add(&mut self, other: &Self) {
        self.merge(other, u128::saturating_add);
    }

    /// Raises each quantity to at least its value in `other`.
    pub(crate) fn raise_to(&mut self, other: &Self) {
        self.merge(other, u128::max);
    }

    /// Adds the quantities of `other` that are missing here.
    pub(crate) fn fill_from(&mut self, other: &Self) {
        self.merge(other, |own, _| own);
    }

    fn merge(&mut self, other: &Self, combine: fn(u128, u128) -> u128) {
        for (name, amount) in &other.0 {
            match self.0.get_mut(name) {
                Some(own) => own.0 = combine(own.0, amount.0),
                None => {
                    self.0.insert(name.clone(), *amount);
                }
            }
        }
    }

    /// Converts to the scheduler's units, rounding up.
    pub(crate) fn into_list(self) -> ResourceList {
        let amounts = self.0.into_iter().map(|(name, Quantity(thousandths))| {
            let amount = if name == ResourceList::CPU {
                thousandths
            } else {
                thousandths.div_ceil(1_000)
            };
            // Kubernetes also caps quantities at `i64::MAX`.
            (name, amount.min(i64::MAX as u128) as u64)
        });
        ResourceList(amounts.collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantities_have_every_form_of_kubernetes() {
        for (text, thousandths) in [
            ("2", 2_000),
            ("250m", 250),
            ("0.1", 100),
            (".5", 500),
            ("100u", 1),
            ("1.5Gi", 1_610_612_736_000),
            ("129M", 129_000_000_000),
            ("129e6", 129_000_000_000),
            ("1E", 1_000_000_000_000_000_000_000),
            ("12E-1", 1_200),
            ("+1k", 1_000_000),
        ] {
            assert_eq!(Quantity::parse(text), Some(Quantity(thousandths)), "{text}");
        }
        for text in ["", "Gi", "1GB", "1K", "-1", "1.2.3", "1e"] {
            assert_eq!(Quantity::parse(text), None, "{text}");
        }
    }
}
