//! Turns: requests go out as fast as the vendor admits them, and not faster.
//!
//! Vendors count requests in token buckets: so many at once, and one more after each interval. A request that
//! finds its bucket empty waits here, because a refusal would cost the whole call. What answers say of a
//! bucket counts, too: other programs use the same account.

use super::ApiRateLimit;
use super::rate_limit::AFTER_BURST;
use quorate_manifest::time::Span;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// After refusals, requests go out at most so many times slower than the vendor's limit allows.
const SLOWEST: u32 = 4;

/// How many requests of one kind a vendor admits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ApiRequestLimit<'a> {
    /// What it counts: requests with the same word, whatever that is.
    pub counted: &'a str,
    /// Requests at once after a pause; at least 1.
    pub at_once: u32,
    /// The time after which one more is admitted.
    pub interval: Duration,
    /// The wait after a refusal that does not say how long it has to be.
    pub pause: Span,
}

impl ApiRequestLimit<'static> {
    /// One bucket for all requests, which the vendor fills for a minute or an hour.
    #[must_use]
    pub const fn of_all(at_once: u32, interval: Duration) -> Self {
        Self {
            counted: "requests",
            at_once,
            interval,
            pause: AFTER_BURST,
        }
    }
}

/// The buckets of one client.
#[derive(Default)]
pub(super) struct RequestTurns(Mutex<BTreeMap<String, Arc<Bucket>>>);

struct Bucket {
    /// Who holds it is the first in the line.
    first: tokio::sync::Mutex<()>,
    level: Mutex<Level>,
}

/// How full a bucket is, as the instant at which it is full again.
#[derive(Debug, Clone, Copy)]
struct Level {
    at_once: u32,
    /// The vendor's interval, and the one that is kept now.
    usual: Duration,
    interval: Duration,
    full_at: Instant,
    refused_at: Option<Instant>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl RequestTurns {
    fn bucket(&self, limit: &ApiRequestLimit<'_>) -> Arc<Bucket> {
        let mut buckets = lock(&self.0);
        if let Some(bucket) = buckets.get(limit.counted) {
            return Arc::clone(bucket);
        }
        let bucket = Arc::new(Bucket {
            first: tokio::sync::Mutex::new(()),
            level: Mutex::new(Level::full(limit, Instant::now())),
        });
        buckets.insert(limit.counted.to_owned(), Arc::clone(&bucket));
        bucket
    }

    /// Waits for a request's turn, but no longer than `most`: then the vendor decides.
    pub(super) async fn wait(&self, limit: &ApiRequestLimit<'_>, most: Duration) {
        let bucket = self.bucket(limit);
        let turn = async {
            let _first = bucket.first.lock().await;
            loop {
                let wait = lock(&bucket.level).take(Instant::now());
                if wait.is_zero() {
                    return;
                }
                sleep(wait).await;
            }
        };
        let _ = timeout(most, turn).await;
    }

    /// A request was admitted. `rate` is what its answer says about the limit.
    pub(super) fn admitted(&self, limit: &ApiRequestLimit<'_>, rate: Option<ApiRateLimit>) {
        lock(&self.bucket(limit).level).admit(Instant::now(), rate);
    }

    /// A request that was sent at this time was one too many.
    pub(super) fn refused(&self, limit: &ApiRequestLimit<'_>, sent: Instant, pause: Span) {
        let pause = Duration::from_nanos(pause.0);
        lock(&self.bucket(limit).level).refuse(sent, Instant::now(), pause);
    }
}

impl Level {
    fn full(limit: &ApiRequestLimit<'_>, now: Instant) -> Self {
        Self {
            at_once: limit.at_once,
            usual: limit.interval,
            interval: limit.interval,
            full_at: now,
            refused_at: None,
        }
    }

    /// The time that an empty bucket needs until it is full, but for one request.
    fn room(&self) -> Duration {
        self.interval * (self.at_once - 1)
    }

    /// Takes a request out, or says how long to wait for it.
    fn take(&mut self, now: Instant) -> Duration {
        let missing = self.full_at.saturating_duration_since(now);
        let wait = missing.saturating_sub(self.room());
        if wait.is_zero() {
            self.full_at = self.full_at.max(now) + self.interval;
        }
        wait
    }

    /// The bucket lacks as many requests as before, which take another time to come back.
    fn set_interval(&mut self, now: Instant, interval: Duration) {
        let missing = self.full_at.saturating_duration_since(now);
        self.full_at = now + missing.mul_f64(interval.div_duration_f64(self.interval));
        self.interval = interval;
    }

    fn admit(&mut self, now: Instant, rate: Option<ApiRateLimit>) {
        let interval = (self.interval - self.interval / 8).max(self.usual);
        self.set_interval(now, interval);
        let Some(rate) = rate else { return };
        let missing = self.at_once.saturating_sub(rate.remaining);
        self.full_at = self.full_at.max(now + self.interval * missing);
    }

    fn refuse(&mut self, sent: Instant, now: Instant, pause: Duration) {
        // Of requests that were sent together, only the first refusal is news.
        if self.refused_at.is_none_or(|last| sent > last) {
            self.set_interval(now, (self.interval * 2).min(self.usual * SLOWEST));
            self.refused_at = Some(now);
        }
        self.full_at = self.full_at.max(now + pause + self.room());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: ApiRequestLimit<'static> = ApiRequestLimit {
        counted: "RunInstances",
        at_once: 5,
        interval: Duration::from_millis(500),
        pause: Span::from_ms(500),
    };

    async fn take(turns: &RequestTurns, count: u32) -> Duration {
        let begun = Instant::now();
        for _ in 0..count {
            turns.wait(&LIMIT, Duration::from_secs(60)).await;
        }
        begun.elapsed()
    }

    fn about(time: Duration, ms: u64) -> bool {
        (ms..ms + 50).contains(&(time.as_millis() as u64))
    }

    #[tokio::test(start_paused = true)]
    async fn requests_go_out_at_once_and_then_at_the_vendors_rate() {
        let turns = RequestTurns::default();
        let took = take(&turns, 34).await;
        assert!(about(took, 14_500), "{took:?}");
        // Another kind of request has a bucket of its own.
        let other = ApiRequestLimit {
            counted: "DescribeInstances",
            ..LIMIT
        };
        let begun = Instant::now();
        turns.wait(&other, Duration::from_secs(60)).await;
        assert!(begun.elapsed().is_zero());
        sleep(Duration::from_secs(60)).await;
        let took = take(&turns, 5).await;
        assert!(took.is_zero(), "it is full again: {took:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_waits_no_longer_than_it_may() {
        let turns = RequestTurns::default();
        take(&turns, 5).await;
        let begun = Instant::now();
        turns.wait(&LIMIT, Duration::ZERO).await;
        assert!(begun.elapsed() < Duration::from_millis(50));
    }

    /// Others use the account: the pace is slower for a while.
    #[tokio::test(start_paused = true)]
    async fn refusals_make_the_pace_slower_until_requests_are_admitted() {
        let turns = RequestTurns::default();
        let sent = Instant::now();
        sleep(Duration::from_millis(100)).await;
        for _ in 0..3 {
            turns.refused(&LIMIT, sent, Span::from_ms(500));
        }
        let took = take(&turns, 3).await;
        assert!(about(took, 500 + 2 * 1_000), "{took:?}");
        for _ in 0..20 {
            turns.admitted(&LIMIT, None);
        }
        sleep(Duration::from_secs(60)).await;
        let took = take(&turns, 7).await;
        assert!(about(took, 1_000), "{took:?}");
    }

    /// A large bucket lacks thousands of requests then, which must not turn into an hour's wait.
    #[tokio::test(start_paused = true)]
    async fn a_request_after_a_refusal_and_an_answer_waits_for_the_pause_only() {
        let turns = RequestTurns::default();
        let limit = ApiRequestLimit::of_all(3_600, Duration::from_secs(1));
        turns.refused(&limit, Instant::now(), Span::from_ms(2_000));
        for _ in 0..5 {
            turns.admitted(&limit, None);
        }
        let begun = Instant::now();
        turns.wait(&limit, Duration::from_secs(600)).await;
        let took = begun.elapsed();
        assert!(took <= Duration::from_secs(2), "{took:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn what_others_have_used_up_counts() {
        let turns = RequestTurns::default();
        let rate = |remaining| {
            Some(ApiRateLimit {
                limit: 3_600,
                remaining,
                reset_in_s: 3_600,
            })
        };
        turns.admitted(&LIMIT, rate(3_000));
        assert!(take(&turns, 3).await.is_zero());
        turns.admitted(&LIMIT, rate(0));
        let took = take(&turns, 2).await;
        assert!(about(took, 1_000), "{took:?}");
    }
}
