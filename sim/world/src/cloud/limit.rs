//! A provider's request limit: a token bucket in integer time.
//!
//! It uses the generic cell rate algorithm (ITU-T I.371, annex A), which stores one instant instead of a level and a
//! timestamp, so that rounding errors do not accumulate. This module does not depend on requests or callers.

use quorate_manifest::time::{Span, Time};

/// Which requests a limit counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CountedRequests {
    /// All requests.
    Any,
    /// Reads of anything that is not DNS.
    Reads,
    /// Creations and changes of anything that is not DNS.
    Writes,
    /// Deletions of anything that is not DNS.
    Deletes,
    /// Requests about DNS records.
    Records,
}

/// A request limit, as a provider documents it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RequestLimit {
    /// The requests that it counts.
    pub counted: CountedRequests,
    /// The number of requests that may arrive at once.
    pub burst: u32,
    /// Time until one more request is allowed.
    pub interval: Span,
}

/// The state of a limit's token bucket.
#[derive(Debug, Clone)]
pub struct RequestBucket {
    limit: RequestLimit,
    /// When the bucket will be full again if no further requests arrive.
    full_at: Time,
}

impl RequestBucket {
    /// A full bucket.
    #[must_use]
    pub fn new(limit: RequestLimit) -> Self {
        Self {
            limit,
            full_at: Time::ZERO,
        }
    }

    /// Returns the bucket with another limit. Earlier requests still count.
    #[must_use]
    pub fn with_limit(mut self, limit: RequestLimit) -> Self {
        self.limit = limit;
        self
    }

    pub(super) fn counted(&self) -> CountedRequests {
        self.limit.counted
    }

    /// Returns how long `cost` requests must wait, or zero if they are allowed now. `divisor` simulates throttling: it
    /// divides both the burst and the refill rate. A cost above the burst counts as the burst, because it would
    /// otherwise never be allowed.
    #[must_use]
    pub fn wait(&self, now: Time, cost: u32, divisor: u32) -> Span {
        let divisor = divisor.max(1);
        let burst = (self.limit.burst / divisor).max(1);
        let interval = self.limit.interval.times(u64::from(divisor));
        let tolerance = interval.times(u64::from(burst - cost.clamp(1, burst)));
        self.full_at.since(now) - tolerance
    }

    /// The limit.
    #[must_use]
    pub fn limit(&self) -> RequestLimit {
        self.limit
    }

    /// When the bucket will be full again if no further requests arrive.
    #[must_use]
    pub fn full_at(&self) -> Time {
        self.full_at
    }

    /// The number of requests that are allowed now.
    #[must_use]
    pub fn remaining(&self, now: Time) -> u32 {
        let taken = self
            .full_at
            .since(now)
            .0
            .div_ceil(self.limit.interval.0.max(1));
        self.limit.burst - taken.min(u64::from(self.limit.burst)) as u32
    }

    /// Takes `cost` tokens from the bucket.
    pub fn take(&mut self, now: Time, cost: u32, divisor: u32) {
        let interval = self.limit.interval.times(u64::from(divisor.max(1)));
        self.full_at = self.full_at.max(now) + interval.times(u64::from(cost.max(1)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bucket() -> RequestBucket {
        RequestBucket::new(RequestLimit {
            counted: CountedRequests::Any,
            burst: 10,
            interval: Span::from_secs(1),
        })
    }

    #[test]
    fn bucket_allows_a_burst_then_one_request_per_interval() {
        let (mut bucket, now) = (bucket(), Time::ZERO + Span::from_secs(100));
        for _ in 0..10 {
            assert_eq!(bucket.wait(now, 1, 1), Span::ZERO);
            bucket.take(now, 1, 1);
        }
        assert_eq!(bucket.remaining(now), 0);
        assert_eq!(bucket.remaining(now + Span::from_ms(2_500)), 2);
        assert_eq!(bucket.remaining(bucket.full_at()), 10);
        assert_eq!(bucket.wait(now, 1, 1), Span::from_secs(1));
        assert_eq!(bucket.wait(now, 3, 1), Span::from_secs(3));
        let later = now + Span::from_secs(3);
        assert_eq!(bucket.wait(later, 3, 1), Span::ZERO);
        assert_eq!(bucket.wait(later, 4, 1), Span::from_secs(1));
    }

    #[test]
    fn divisor_makes_a_bucket_smaller_and_slower() {
        let (mut bucket, now) = (bucket(), Time::ZERO);
        bucket.take(now, 1, 5);
        assert_eq!(bucket.wait(now, 1, 5), Span::ZERO);
        bucket.take(now, 1, 5);
        assert_eq!(bucket.wait(now, 1, 5), Span::from_secs(5));
    }

    #[test]
    fn cost_above_the_burst_counts_as_the_burst() {
        assert_eq!(bucket().wait(Time::ZERO, 1_000, 1), Span::ZERO);
    }
}
