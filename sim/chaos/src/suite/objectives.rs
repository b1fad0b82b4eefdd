//! What `resilience` allows users to notice, with a value for everything that it leaves open.

use quorate_manifest::manifest::{Domain, Resilience};
use quorate_manifest::time::Span;
use quorate_manifest::units::Percent;

/// A run does not last longer for an objective of days.
const LONGEST_RTO: Span = Span::from_secs(3_600);

/// A run has some hundred requests of each population, which cannot tell 99.9 % from 99.99 %.
const HIGHEST_SHARE: Percent = Percent(990_000);

/// The objectives of a manifest, as runs of minutes can judge them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Objectives {
    /// The largest domain of which any one may be lost.
    pub(super) survive: Domain,
    /// The time until users are served again.
    pub(super) rto: Span,
    /// The share of requests that succeed while nothing that serves them fails.
    pub(super) availability: Percent,
}

impl Objectives {
    pub(super) fn of(resilience: &Resilience) -> Self {
        let availability = resilience.availability.unwrap_or(HIGHEST_SHARE);
        Self {
            survive: resilience.survive.unwrap_or(Domain::Node),
            rto: resilience
                .rto
                .map_or(Resilience::DEFAULT_RTO, |rto| rto.0.min(LONGEST_RTO)),
            availability: availability.min(HIGHEST_SHARE),
        }
    }
}
