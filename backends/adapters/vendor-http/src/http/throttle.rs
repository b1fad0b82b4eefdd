//! Client-side rate limiting: requests are sent as fast as the vendor allows, and no faster.
//!
//! Vendors count requests in token buckets, which allow a burst and then one request per interval. A request whose
//! bucket is empty waits here, because being throttled would fail the whole call. The bucket level that responses
//! report is used too, because other programs share the account.

use super::ApiRateLimit;
use super::rate_limit::BURST_WAIT;
use quorate_manifest::time::Span;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// After throttling, the refill interval grows to at most this multiple of the vendor's interval.
const MAX_SLOWDOWN: u32 = 4;

/// A vendor's rate limit for one kind of request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ApiRequestLimit<'a> {
    /// An arbitrary key. Requests with the same key share a token bucket.
    pub bucket: &'a str,
    /// The number of requests that a full bucket allows at once; at least 1.
    pub burst: u32,
    /// The time in which the bucket refills by one request.
    pub interval: Duration,
    /// The wait after a throttled request whose response does not say how long to wait.
    pub pause: Span,
}

impl ApiRequestLimit<'static> {
    /// Creates one limit for all requests, for a vendor that counts them per minute or per hour.
    #[must_use]
    pub const fn global(burst: u32, interval: Duration) -> Self {
        Self {
            bucket: "requests",
            burst,
            interval,
            pause: BURST_WAIT,
        }
    }
}

/// The token buckets of one client.
#[derive(Default)]
pub(super) struct RequestThrottle(Mutex<BTreeMap<String, Arc<Bucket>>>);

struct Bucket {
    /// Held by the request at the head of the queue.
    queue: tokio::sync::Mutex<()>,
    level: Mutex<Level>,
}

/// A bucket's fill level, stored as the instant at which the bucket is full again.
#[derive(Debug, Clone, Copy)]
struct Level {
    burst: u32,
    /// The vendor's refill interval. `interval` is the current one, which is longer after throttling.
    base_interval: Duration,
    interval: Duration,
    full_at: Instant,
    throttled_at: Option<Instant>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl RequestThrottle {
    fn bucket(&self, limit: &ApiRequestLimit<'_>) -> Arc<Bucket> {
        let mut buckets = lock(&self.0);
        if let Some(bucket) = buckets.get(limit.bucket) {
            return Arc::clone(bucket);
        }
        let bucket = Arc::new(Bucket {
            queue: tokio::sync::Mutex::new(()),
            level: Mutex::new(Level::full(limit, Instant::now())),
        });
        buckets.insert(limit.bucket.to_owned(), Arc::clone(&bucket));
        bucket
    }

    /// Waits for a request's slot, but at most `max_wait`. After that, the vendor decides whether to accept it.
    pub(super) async fn wait(&self, limit: &ApiRequestLimit<'_>, max_wait: Duration) {
        let bucket = self.bucket(limit);
        let slot = async {
            let _head = bucket.queue.lock().await;
            loop {
                let wait = lock(&bucket.level).take(Instant::now());
                if wait.is_zero() {
                    return;
                }
                sleep(wait).await;
            }
        };
        let _ = timeout(max_wait, slot).await;
    }

    /// Records that a request was accepted. `rate` is the rate limit that its response reports.
    pub(super) fn record_accepted(&self, limit: &ApiRequestLimit<'_>, rate: Option<ApiRateLimit>) {
        lock(&self.bucket(limit).level).on_accepted(Instant::now(), rate);
    }

    /// Records that a request was throttled, and blocks its bucket for `pause`.
    pub(super) fn record_throttled(
        &self,
        limit: &ApiRequestLimit<'_>,
        sent_at: Instant,
        pause: Span,
    ) {
        let pause = Duration::from_nanos(pause.0);
        lock(&self.bucket(limit).level).on_throttled(sent_at, Instant::now(), pause);
    }
}

impl Level {
    fn full(limit: &ApiRequestLimit<'_>, now: Instant) -> Self {
        Self {
            burst: limit.burst,
            base_interval: limit.interval,
            interval: limit.interval,
            full_at: now,
            throttled_at: None,
        }
    }

    /// Returns the time in which a bucket with one token refills completely.
    fn burst_time(&self) -> Duration {
        self.interval * (self.burst - 1)
    }

    /// Takes a token and returns zero, or returns how long to wait for one.
    fn take(&mut self, now: Instant) -> Duration {
        let refill_time = self.full_at.saturating_duration_since(now);
        let wait = refill_time.saturating_sub(self.burst_time());
        if wait.is_zero() {
            self.full_at = self.full_at.max(now) + self.interval;
        }
        wait
    }

    /// Changes the refill interval, and preserves the number of missing tokens.
    fn set_interval(&mut self, now: Instant, interval: Duration) {
        let refill_time = self.full_at.saturating_duration_since(now);
        self.full_at = now + refill_time.mul_f64(interval.div_duration_f64(self.interval));
        self.interval = interval;
    }

    /// Shortens the interval by an eighth, down to `base_interval`, and lowers the level to the reported one.
    fn on_accepted(&mut self, now: Instant, rate: Option<ApiRateLimit>) {
        let interval = (self.interval - self.interval / 8).max(self.base_interval);
        self.set_interval(now, interval);
        let Some(rate) = rate else { return };
        let missing = self.burst.saturating_sub(rate.remaining);
        self.full_at = self.full_at.max(now + self.interval * missing);
    }

    /// Doubles the interval, up to [`MAX_SLOWDOWN`] times `base_interval`, and allows no request for `pause`.
    fn on_throttled(&mut self, sent_at: Instant, now: Instant, pause: Duration) {
        // If requests that were sent together are throttled, only the first one slows the rate.
        if self.throttled_at.is_none_or(|last| sent_at > last) {
            self.set_interval(
                now,
                (self.interval * 2).min(self.base_interval * MAX_SLOWDOWN),
            );
            self.throttled_at = Some(now);
        }
        self.full_at = self.full_at.max(now + pause + self.burst_time());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: ApiRequestLimit<'static> = ApiRequestLimit {
        bucket: "RunInstances",
        burst: 5,
        interval: Duration::from_millis(500),
        pause: Span::from_ms(500),
    };

    async fn take(throttle: &RequestThrottle, count: u32) -> Duration {
        let started = Instant::now();
        for _ in 0..count {
            throttle.wait(&LIMIT, Duration::from_secs(60)).await;
        }
        started.elapsed()
    }

    fn is_about(time: Duration, ms: u64) -> bool {
        (ms..ms + 50).contains(&(time.as_millis() as u64))
    }

    #[tokio::test(start_paused = true)]
    async fn requests_go_out_at_once_and_then_at_the_vendors_rate() {
        let throttle = RequestThrottle::default();
        let took = take(&throttle, 34).await;
        assert!(is_about(took, 14_500), "{took:?}");
        // Another kind of request has a separate bucket.
        let other = ApiRequestLimit {
            bucket: "DescribeInstances",
            ..LIMIT
        };
        let started = Instant::now();
        throttle.wait(&other, Duration::from_secs(60)).await;
        assert!(started.elapsed().is_zero());
        sleep(Duration::from_secs(60)).await;
        let took = take(&throttle, 5).await;
        assert!(took.is_zero(), "it is full again: {took:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_waits_no_longer_than_it_may() {
        let throttle = RequestThrottle::default();
        take(&throttle, 5).await;
        let started = Instant::now();
        throttle.wait(&LIMIT, Duration::ZERO).await;
        assert!(started.elapsed() < Duration::from_millis(50));
    }

    /// Other programs use the same account, so the rate is lower for a while.
    #[tokio::test(start_paused = true)]
    async fn refusals_make_the_pace_slower_until_requests_are_admitted() {
        let throttle = RequestThrottle::default();
        let sent = Instant::now();
        sleep(Duration::from_millis(100)).await;
        for _ in 0..3 {
            throttle.record_throttled(&LIMIT, sent, Span::from_ms(500));
        }
        let took = take(&throttle, 3).await;
        assert!(is_about(took, 500 + 2 * 1_000), "{took:?}");
        for _ in 0..20 {
            throttle.record_accepted(&LIMIT, None);
        }
        sleep(Duration::from_secs(60)).await;
        let took = take(&throttle, 7).await;
        assert!(is_about(took, 1_000), "{took:?}");
    }

    /// After a refusal, a large bucket is missing thousands of tokens, which must not cause an hour's wait.
    #[tokio::test(start_paused = true)]
    async fn a_request_after_a_refusal_and_a_success_waits_for_the_pause_only() {
        let throttle = RequestThrottle::default();
        let limit = ApiRequestLimit::global(3_600, Duration::from_secs(1));
        throttle.record_throttled(&limit, Instant::now(), Span::from_ms(2_000));
        for _ in 0..5 {
            throttle.record_accepted(&limit, None);
        }
        let started = Instant::now();
        throttle.wait(&limit, Duration::from_secs(600)).await;
        let took = started.elapsed();
        assert!(took <= Duration::from_secs(2), "{took:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn requests_of_other_programs_count() {
        let throttle = RequestThrottle::default();
        let rate = |remaining| {
            Some(ApiRateLimit {
                limit: 3_600,
                remaining,
                reset_in_s: 3_600,
            })
        };
        throttle.record_accepted(&LIMIT, rate(3_000));
        assert!(take(&throttle, 3).await.is_zero());
        throttle.record_accepted(&LIMIT, rate(0));
        let took = take(&throttle, 2).await;
        assert!(is_about(took, 1_000), "{took:?}");
    }
}
