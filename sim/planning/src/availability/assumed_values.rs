//! Values of assumptions: as given, changed, or drawn from their ranges.
//!
//! A range is a lognormal in two halves: the median is the value, `low` and `high` are the 5th and
//! the 95th percentile. Shares are at most 1.

use crate::data::{Assumption, PlanningData};
use quorate_model::random::{Seed, hash_name};
use std::collections::BTreeMap;

/// The 95th percentile of the standard normal distribution.
const Z95: f64 = 1.644_853_626_951_472_7;

/// Every assumption with its current value.
#[derive(Debug, Clone)]
pub(super) struct AssumedValues<'a> {
    known: BTreeMap<&'a str, (&'a Assumption, f64)>,
}

impl<'a> AssumedValues<'a> {
    pub(super) fn of(data: &'a PlanningData) -> Self {
        let all = data.assumptions.iter();
        let known = all.map(|one| (one.key.as_str(), (one, one.value)));
        Self {
            known: known.collect(),
        }
    }

    pub(super) fn has(&self, key: &str) -> bool {
        self.known.contains_key(key)
    }

    pub(super) fn row(&self, key: &str) -> Option<&'a Assumption> {
        self.known.get(key).map(|known| known.0)
    }

    /// # Panics
    /// If the tables have no such row. User files replace rows and never remove any.
    pub(super) fn value(&self, key: &str) -> f64 {
        match self.known.get(key) {
            Some((_, value)) => *value,
            None => panic!("the tables have the assumption `{key}`"),
        }
    }

    /// The same with one value changed.
    pub(super) fn with(&self, key: &str, value: f64) -> Self {
        let mut changed = self.clone();
        if let Some(known) = changed.known.get_mut(key) {
            known.1 = value;
        }
        changed
    }

    /// All values drawn from their ranges. Each has its own random stream, so a sample is the same
    /// for every design.
    pub(super) fn drawn(&self, seed: Seed, sample: u32) -> Self {
        let mut drawn = self.clone();
        for (key, (row, value)) in &mut drawn.known {
            let entity = hash_name(key).wrapping_add(u64::from(sample));
            let mut stream = seed.stream_of(entity, "assumption");
            *value = value_at(row, stream.normal());
        }
        drawn
    }
}

/// The value at this number of standard deviations from the median.
fn value_at(row: &Assumption, z: f64) -> f64 {
    let end = if z < 0.0 { row.low } else { row.high };
    let part = z.abs() / Z95;
    let value = if row.value > 0.0 && end > 0.0 {
        row.value * libm::exp(part * libm::log(end / row.value))
    } else {
        (row.value + part * (end - row.value)).max(0.0)
    };
    if row.unit == "share" {
        value.min(1.0)
    } else {
        value
    }
}
