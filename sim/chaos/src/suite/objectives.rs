//! The objectives from `resilience`, with defaults for the fields that are not set.

use quorate_manifest::manifest::{Domain, Resilience};
use quorate_manifest::time::Span;
use quorate_manifest::units::Percent;

/// Caps the recovery time objective, so that an objective of days does not prolong a run.
const MAX_RTO: Span = Span::from_secs(3_600);

/// Caps the availability objective. A run has a few hundred requests per client group, too few to tell 99.9% from
/// 99.99%.
const MAX_AVAILABILITY: Percent = Percent(990_000);

/// The objectives of a manifest, limited to what a run of a few minutes can evaluate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Objectives {
    /// The largest kind of failure domain whose loss the cluster must survive.
    pub(super) survive: Domain,
    /// The recovery time objective: the time until users are served again.
    pub(super) rto: Span,
    /// The share of requests that must succeed while no component that serves them fails.
    pub(super) availability: Percent,
}

impl Objectives {
    pub(super) fn of(resilience: &Resilience) -> Self {
        let availability = resilience.availability.unwrap_or(MAX_AVAILABILITY);
        Self {
            survive: resilience.survive.unwrap_or(Domain::Node),
            rto: resilience
                .rto
                .map_or(Resilience::DEFAULT_RTO, |rto| rto.0.min(MAX_RTO)),
            availability: availability.min(MAX_AVAILABILITY),
        }
    }
}
