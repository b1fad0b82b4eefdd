//! The values of assumptions: as in the data tables, with one value changed, or sampled from their ranges.
//!
//! A range is a two-piece lognormal distribution: the median is the value, and `low` and `high` are the 5th and 95th
//! percentiles. Shares are capped at 1.

use crate::data::{Assumption, PlanningData};
use quorate_model::random::{Seed, hash_name};
use std::collections::BTreeMap;

/// The 95th percentile of the standard normal distribution.
const Z95: f64 = 1.644_853_626_951_472_7;

/// Every assumption with its current value.
#[derive(Debug, Clone)]
pub(super) struct AssumedValues<'a> {
    values: BTreeMap<&'a str, (&'a Assumption, f64)>,
}

impl<'a> AssumedValues<'a> {
    pub(super) fn of(data: &'a PlanningData) -> Self {
        let all = data.assumptions.iter();
        let values = all.map(|one| (one.key.as_str(), (one, one.value)));
        Self {
            values: values.collect(),
        }
    }

    pub(super) fn has(&self, key: &str) -> bool {
        self.values.contains_key(key)
    }

    pub(super) fn row(&self, key: &str) -> Option<&'a Assumption> {
        self.values.get(key).map(|known| known.0)
    }

    /// # Panics
    /// If the tables have no such row. User files replace rows and never remove any.
    pub(super) fn value(&self, key: &str) -> f64 {
        match self.values.get(key) {
            Some((_, value)) => *value,
            None => panic!("the tables have the assumption `{key}`"),
        }
    }

    /// Returns a copy with one value changed.
    pub(super) fn with(&self, key: &str, value: f64) -> Self {
        let mut changed = self.clone();
        if let Some(entry) = changed.values.get_mut(key) {
            entry.1 = value;
        }
        changed
    }

    /// Returns a copy with every value drawn from its range. Each assumption has its own random stream, so a sample is
    /// the same for every design.
    pub(super) fn drawn(&self, seed: Seed, sample: u32) -> Self {
        let mut drawn = self.clone();
        for (key, (row, value)) in &mut drawn.values {
            let entity = hash_name(key).wrapping_add(u64::from(sample));
            let mut stream = seed.stream_of(entity, "assumption");
            *value = value_at(row, stream.normal());
        }
        drawn
    }
}

/// Returns the value at `z` standard deviations from the median.
fn value_at(row: &Assumption, z: f64) -> f64 {
    let end = if z < 0.0 { row.low } else { row.high };
    let fraction = z.abs() / Z95;
    let value = if row.value > 0.0 && end > 0.0 {
        row.value * libm::exp(fraction * libm::log(end / row.value))
    } else {
        (row.value + fraction * (end - row.value)).max(0.0)
    };
    if row.unit == "share" {
        value.min(1.0)
    } else {
        value
    }
}
