//! Whether so many requests say anything about a share of them.

/// All requests, in the unit of shares: millionths.
const WHOLE: u64 = 1_000_000;

/// What requests say about a bound for a share.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ShareResult {
    /// It holds.
    Holds,
    /// A single request decided, so nobody knows. From `needed` requests on, none does.
    TooFew { needed: u64 },
    /// It is missed.
    Missed,
}

/// From how many requests on a single one cannot break a bound that allows this share of them to be
/// on its wrong side. None: the bound allows none, so every single one counts.
pub(super) fn requests_needed(allowed: u64) -> Option<u64> {
    (allowed > 0).then(|| WHOLE.div_ceil(allowed))
}

/// Judges a bound by the requests on its wrong side: for "at least 99 % succeed", those that failed.
///
/// A single slow request may be chance: of 27 requests it is 3.7 %, which breaks a bound of 99 % and
/// says nothing about the cluster. So one alone never decides, unless the bound allows none. Two do.
pub(super) fn judge_share(wrong: u64, all: u64, allowed: u64) -> ShareResult {
    if wrong * WHOLE <= all * allowed {
        return ShareResult::Holds;
    }
    match requests_needed(allowed) {
        Some(needed) if wrong == 1 => ShareResult::TooFew { needed },
        _ => ShareResult::Missed,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_request_alone_never_breaks_a_share() {
        let of_99_percent = |failed, all| judge_share(failed, all, 10_000);
        assert_eq!(of_99_percent(0, 27), ShareResult::Holds);
        let too_few = ShareResult::TooFew { needed: 100 };
        assert_eq!(of_99_percent(1, 27), too_few);
        assert_eq!(of_99_percent(1, 99), too_few);
        assert_eq!(of_99_percent(1, 100), ShareResult::Holds);
        assert_eq!(of_99_percent(2, 27), ShareResult::Missed);
        assert_eq!(of_99_percent(2, 199), ShareResult::Missed);
        assert_eq!(of_99_percent(2, 200), ShareResult::Holds);
    }

    #[test]
    fn bound_that_allows_no_request_is_broken_by_one() {
        assert_eq!(judge_share(1, 5_000_000, 0), ShareResult::Missed);
        assert_eq!(judge_share(0, 1, 0), ShareResult::Holds);
        assert_eq!(requests_needed(0), None);
        assert_eq!(requests_needed(300_000), Some(4));
    }
}
