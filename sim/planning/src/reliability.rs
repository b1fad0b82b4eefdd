//! Exact availability of repairable systems.
//!
//! Events fail and are repaired independently of each other. A formula says which combinations of failed events cause
//! an outage; a common cause is an event that occurs several times in it. This module does not depend on clusters: the
//! `availability` module builds the formulas. Reading order: `diagram` (a formula as a decision diagram), `forest`
//! (probabilities and importances), `cut_sets`, `solve` (all results for one formula), `bounds` (for formulas that are
//! too large for a diagram), `outage_lengths` and `simulation` (how long outages last).

mod arena;
mod bounds;
mod cut_sets;
mod diagram;
mod forest;
mod outage_lengths;
pub mod simulation;
mod solve;

pub use bounds::{Interval, bounds};
pub use cut_sets::{CutSet, CutSets};
pub use diagram::DiagramTooLarge;
pub use forest::DiagramForest;
pub use outage_lengths::{MixturePart, OutageLengths};
pub use solve::{EventImportance, ExactSolution, FailureSystem, SolverLimits, SolverResult};

use schemars::JsonSchema;
use serde::Serialize;

/// The number of an event, from 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[schemars(rename = "EventId")]
pub struct FailureEventId(pub usize);

/// Something that fails by itself and is repaired: a node, a zone, a provider, a shared cause.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Event")]
pub struct FailureEvent {
    /// Its name: `provider gcp`, `node shop/rack/1`.
    pub name: String,
    /// How often it fails while it works, and how long a repair takes.
    #[serde(rename = "rhythm")]
    pub rate: FailureRepairRate,
    /// How the lengths of its outages are spread around their mean.
    pub lengths: OutageLengths,
    /// Keys of the assumptions that these figures come from.
    pub assumptions: Vec<String>,
}

/// Failures are a Poisson process while the event works. Repairs have a mean; the steady state does
/// not depend on their distribution (alternating renewal).
#[derive(Debug, Clone, Copy, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Rhythm")]
pub struct FailureRepairRate {
    /// Failures in a year of working time.
    pub per_year: f64,
    /// Mean length of an outage, in minutes.
    pub mean_minutes: f64,
}

/// The number of minutes in a year of 365.25 days.
pub const YEAR_MINUTES: f64 = 525_960.0;

impl FailureRepairRate {
    /// Returns the share of time that the event is failed: MTTR / (MTTR + MTTF).
    #[must_use]
    pub fn unavailability(self) -> f64 {
        let down = self.per_year * self.mean_minutes / YEAR_MINUTES;
        down / (1.0 + down)
    }

    /// Returns the failure intensity: the number of failures in a calendar year.
    #[must_use]
    pub fn intensity(self) -> f64 {
        self.per_year * (1.0 - self.unavailability())
    }
}

/// When something is down: a monotone formula over failed events.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "Formula")]
pub enum FailureFormula {
    /// This event has failed.
    Event(FailureEventId),
    /// At least one of these holds.
    Any(Vec<FailureFormula>),
    /// All of these hold; an empty list always holds.
    All(Vec<FailureFormula>),
    /// At least so many of these hold. A part that is listed twice counts twice.
    AtLeast(u32, Vec<FailureFormula>),
}

impl FailureFormula {
    /// Returns whether the formula is true when exactly these events have failed.
    ///
    /// # Panics
    /// If `failed` has no entry for one of its events.
    #[must_use]
    pub fn is_true(&self, failed: &[bool]) -> bool {
        match self {
            Self::Event(event) => failed[event.0],
            Self::Any(parts) => parts.iter().any(|part| part.is_true(failed)),
            Self::All(parts) => parts.iter().all(|part| part.is_true(failed)),
            Self::AtLeast(count, parts) => {
                let mut missing = *count as usize;
                let mut left = parts.len();
                for part in parts {
                    if missing == 0 || missing > left {
                        break;
                    }
                    missing -= usize::from(part.is_true(failed));
                    left -= 1;
                }
                missing == 0
            }
        }
    }

    /// Returns the number of events and connectives in the formula.
    #[must_use]
    pub fn size(&self) -> usize {
        match self {
            Self::Event(_) => 1,
            Self::Any(parts) | Self::All(parts) | Self::AtLeast(_, parts) => {
                1 + parts.iter().map(Self::size).sum::<usize>()
            }
        }
    }
}
