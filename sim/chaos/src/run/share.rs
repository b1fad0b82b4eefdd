//! Evaluates a bound on a share of requests, and whether there are enough requests to decide it.

/// A share of 100%, in millionths.
const WHOLE: u64 = 1_000_000;

/// The result of comparing requests with a bound on their share.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ShareResult {
    Met,
    /// The result is unknown, because a single request would decide it. A conclusive result takes at least `needed`
    /// requests.
    TooFew {
        needed: u64,
    },
    Missed,
}

/// The fewest requests among which a single violation stays within the `allowed` share, in millionths. `None` if no
/// violation is allowed, so that every request counts.
pub(super) fn requests_needed(allowed: u64) -> Option<u64> {
    (allowed > 0).then(|| WHOLE.div_ceil(allowed))
}

/// Evaluates a bound by the requests that violate it: for "at least 99% succeed", the requests that failed.
///
/// A single violation may be chance: among 27 requests it is 3.7%, which breaks a bound of 99% but says nothing about
/// the cluster. So one request alone never decides, unless the bound allows no violation. Two violations do decide.
pub(super) fn evaluate_share(violating: u64, total: u64, allowed: u64) -> ShareResult {
    if violating * WHOLE <= total * allowed {
        return ShareResult::Met;
    }
    match requests_needed(allowed) {
        Some(needed) if violating == 1 => ShareResult::TooFew { needed },
        _ => ShareResult::Missed,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_request_alone_never_breaks_a_share() {
        let of_99_percent = |failed, all| evaluate_share(failed, all, 10_000);
        assert_eq!(of_99_percent(0, 27), ShareResult::Met);
        let too_few = ShareResult::TooFew { needed: 100 };
        assert_eq!(of_99_percent(1, 27), too_few);
        assert_eq!(of_99_percent(1, 99), too_few);
        assert_eq!(of_99_percent(1, 100), ShareResult::Met);
        assert_eq!(of_99_percent(2, 27), ShareResult::Missed);
        assert_eq!(of_99_percent(2, 199), ShareResult::Missed);
        assert_eq!(of_99_percent(2, 200), ShareResult::Met);
    }

    #[test]
    fn bound_that_allows_no_request_is_broken_by_one() {
        assert_eq!(evaluate_share(1, 5_000_000, 0), ShareResult::Missed);
        assert_eq!(evaluate_share(0, 1, 0), ShareResult::Met);
        assert_eq!(requests_needed(0), None);
        assert_eq!(requests_needed(300_000), Some(4));
    }
}
