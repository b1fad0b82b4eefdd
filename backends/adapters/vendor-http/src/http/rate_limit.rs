//! The rate limit that an API reports, and how long to wait after a throttled request.
//!
//! Reads only headers. The defaults of each vendor are in its own file.

use quorate_manifest::time::Span;
use reqwest::header::{HeaderMap, HeaderValue};
use std::time::{SystemTime, UNIX_EPOCH};

/// After a throttled request, wait until this many requests are allowed again. A single request would be used up by the
/// first waiting call, and the next call would be throttled.
const REFILL_REQUESTS: u64 = 10;

/// The bounds of the wait for a token bucket to refill, because clocks may differ.
const REFILL_WAIT_MIN: Span = Span::from_secs(1);
const REFILL_WAIT_MAX: Span = Span::from_secs(60);
/// The upper bound for a reported reset time, in seconds.
const RESET_MAX_S: u64 = 86_400;

/// How long a request counts towards an hourly limit.
const HOUR: Span = Span::from_secs(3_600);

/// The wait after a throttled request if the hourly limit is not used up, or if no header reports a limit. The cause is
/// then a per-minute limit, which no header describes.
pub(super) const BURST_WAIT: Span = Span::from_secs(15);

/// What a vendor calls the "reset" of its rate limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RateLimitReset {
    /// The time at which the token bucket is full again. Until then it refills evenly.
    BucketFull,
    /// The time at which the oldest request of the last hour stops counting. The other requests follow, each an hour
    /// after it was made.
    OldestExpires,
}

/// A rate limit, from the `RateLimit-*` headers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ApiRateLimit {
    /// The number of requests that a full bucket allows.
    pub limit: u32,
    /// The number of requests that are left.
    pub remaining: u32,
    /// Seconds until the reset: see [`RateLimitReset`].
    pub reset_in_s: u64,
}

impl ApiRateLimit {
    /// Reads the headers, with or without the prefix `X-`. Returns `None` if one is missing.
    #[must_use]
    pub fn from_headers(headers: &HeaderMap) -> Option<Self> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        Self::from_headers_at(headers, now.map_or(0, |now| now.as_secs()))
    }

    fn from_headers_at(headers: &HeaderMap, now_unix_s: u64) -> Option<Self> {
        let number = |name: &str| {
            let plain = headers.get(format!("ratelimit-{name}"));
            let value = plain.or_else(|| headers.get(format!("x-ratelimit-{name}")));
            parse_number(value)
        };
        let reset = number("reset")?;
        // Either seconds from now (IETF draft), or a Unix timestamp (most vendors).
        let reset_in_s = if reset >= 1_000_000_000 {
            reset.saturating_sub(now_unix_s)
        } else {
            reset
        };
        Some(Self {
            limit: u32::try_from(number("limit")?).unwrap_or(u32::MAX),
            remaining: u32::try_from(number("remaining")?).unwrap_or(u32::MAX),
            reset_in_s,
        })
    }

    /// Returns how long to wait after a throttled request until `REFILL_REQUESTS` more requests are allowed.
    #[must_use]
    pub fn time_to_refill(self, reset: RateLimitReset) -> Span {
        match reset {
            RateLimitReset::BucketFull => {
                let used = u64::from(self.limit.saturating_sub(self.remaining)).max(1);
                let needed = REFILL_REQUESTS.min(used);
                let full_in_ms = self.reset_in_s.min(RESET_MAX_S) * 1_000;
                let span = Span::from_ms(full_in_ms * needed / used);
                span.clamp(REFILL_WAIT_MIN, REFILL_WAIT_MAX)
            }
            RateLimitReset::OldestExpires if self.remaining > 0 => BURST_WAIT,
            RateLimitReset::OldestExpires => {
                // The times of the other requests are unknown, so assume that they are spread evenly over the hour.
                let others_ms = HOUR.as_ms() * REFILL_REQUESTS / u64::from(self.limit.max(1));
                let oldest_ms = self.reset_in_s.min(HOUR.as_secs()) * 1_000;
                Span::from_ms(oldest_ms + others_ms).min(HOUR)
            }
        }
    }
}

/// Parses `Retry-After` as seconds. Dates are ignored.
pub(super) fn retry_after(value: Option<&HeaderValue>) -> Option<Span> {
    parse_number(value).map(Span::from_secs)
}

fn parse_number(value: Option<&HeaderValue>) -> Option<u64> {
    value?.to_str().ok()?.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(pairs: &[(&'static str, &'static str)]) -> HeaderMap {
        let pair = |(name, value): &(&'static str, &'static str)| {
            (
                reqwest::header::HeaderName::from_static(name),
                HeaderValue::from_static(value),
            )
        };
        pairs.iter().map(pair).collect()
    }

    #[test]
    fn from_headers_reads_reset_as_seconds_and_as_a_date() {
        let expected = ApiRateLimit {
            limit: 3600,
            remaining: 3240,
            reset_in_s: 360,
        };
        for (prefix, reset) in [("", "1700000360"), ("x-", "360")] {
            let names = ["limit", "remaining", "reset"];
            let [limit, remaining, at] =
                names.map(|name| format!("{prefix}ratelimit-{name}").leak() as &str);
            let map = headers(&[(limit, "3600"), (remaining, "3240"), (at, reset)]);
            assert_eq!(
                ApiRateLimit::from_headers_at(&map, 1_700_000_000),
                Some(expected)
            );
        }
        let late = headers(&[
            ("ratelimit-limit", "3600"),
            ("ratelimit-remaining", "0"),
            ("ratelimit-reset", "1699999999"),
        ]);
        assert_eq!(
            ApiRateLimit::from_headers_at(&late, 1_700_000_000).map(|rate| rate.reset_in_s),
            Some(0)
        );
        assert_eq!(
            ApiRateLimit::from_headers_at(&headers(&[("ratelimit-limit", "3600")]), 0),
            None
        );
    }

    fn rate(limit: u32, remaining: u32, reset_in_s: u64) -> ApiRateLimit {
        ApiRateLimit {
            limit,
            remaining,
            reset_in_s,
        }
    }

    #[test]
    fn time_to_refill_a_bucket_stays_within_its_bounds() {
        let wait = |rate: ApiRateLimit| rate.time_to_refill(RateLimitReset::BucketFull);
        // Hetzner Cloud with an empty bucket: 3600 requests an hour.
        assert_eq!(wait(rate(3600, 0, 3600)), Span::from_secs(10));
        assert_eq!(wait(rate(60, 0, 3600)), REFILL_WAIT_MAX);
        assert_eq!(wait(rate(3600, 0, 0)), REFILL_WAIT_MIN);
        assert_eq!(wait(rate(3600, 3600, 30)), Span::from_secs(30));
        assert_eq!(wait(rate(1, 7, u64::MAX)), REFILL_WAIT_MAX);
    }

    /// DigitalOcean after 5000 requests from this account, by any program.
    #[test]
    fn time_to_refill_waits_until_the_oldest_request_expires() {
        let wait = |rate: ApiRateLimit| rate.time_to_refill(RateLimitReset::OldestExpires);
        assert_eq!(wait(rate(5000, 0, 1_500)), Span::from_ms(1_507_200));
        assert_eq!(wait(rate(5000, 0, 0)), Span::from_ms(7_200));
        assert_eq!(wait(rate(0, 0, u64::MAX)), HOUR);
        // Only the per-minute limit is used up.
        assert_eq!(wait(rate(5000, 4_700, 1_500)), BURST_WAIT);
    }

    #[test]
    fn retry_after_reads_seconds_only() {
        let value = HeaderValue::from_static("7");
        assert_eq!(retry_after(Some(&value)), Some(Span::from_secs(7)));
        let date = HeaderValue::from_static("Wed, 21 Oct 2026 07:28:00 GMT");
        assert_eq!(retry_after(Some(&date)), None);
    }
}
