//! Results of requests: counts, latencies, failures with their times, outages.
//!
//! This module sees only requests that have finished. Each failure is stored, so that the duration of an outage is
//! exact for any fault and any operating system.

mod latency;
#[cfg(test)]
mod tests;

use crate::traffic::connect::ClientOs;
use hdrhistogram::Histogram;
use latency::LatencyParts;
use quorate_manifest::time::{Span, Time};

/// Why a request failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RequestError {
    /// The host name did not resolve.
    Dns,
    /// No address accepted a connection in time.
    ConnectTimeout,
    /// The last address refused the connection.
    Refused,
    /// The load balancer had no backend that was up (503 in HTTP mode; closed in TCP mode).
    NoBackend,
    /// The load balancer could not connect to any backend that it tried.
    BackendUnreachable,
    /// The connection was reset during the request.
    Reset,
    /// The server responded with an error.
    Error,
    /// The client's timeout expired first.
    Timeout,
    /// The server's certificate has expired.
    Certificate,
}

impl RequestError {
    /// All errors, in the order of their discriminants.
    pub const ALL: [Self; 9] = [
        Self::Dns,
        Self::ConnectTimeout,
        Self::Refused,
        Self::NoBackend,
        Self::BackendUnreachable,
        Self::Reset,
        Self::Error,
        Self::Timeout,
        Self::Certificate,
    ];

    /// A short name for reports.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Dns => "dns",
            Self::ConnectTimeout => "connect-timeout",
            Self::Refused => "refused",
            Self::NoBackend => "no-backend",
            Self::BackendUnreachable => "backend-unreachable",
            Self::Reset => "reset",
            Self::Error => "error",
            Self::Timeout => "timeout",
            Self::Certificate => "certificate",
        }
    }
}

/// A request that failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FailedRequest {
    /// When the request started.
    pub start: Time,
    /// When the client noticed the failure.
    pub end: Time,
    /// The client's operating system.
    pub os: ClientOs,
    /// The error.
    pub cause: RequestError,
}

/// The finished requests that started in one second of the run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SecondCounts {
    /// Successful requests.
    pub ok: u32,
    /// Failed requests.
    pub failed: u32,
}

/// A group of failed requests that are close together in time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClientOutage {
    /// When the first failed request started.
    pub start: Time,
    /// When the last failed request finished.
    pub end: Time,
    /// The number of failed requests.
    pub failed: u64,
}

/// A marked time, and the first request after it that succeeded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct RecoveryMark {
    at: Time,
    first_success: Option<Time>,
}

/// The time without a failure after which a population counts as recovered.
pub const RECOVERY_PERIOD: Span = Span::from_secs(30);

/// The results of one population's requests.
#[derive(Debug, Clone)]
pub struct RequestStats {
    /// The number of requests that started.
    pub started: u64,
    /// The number of requests that succeeded.
    pub ok: u64,
    /// The numbers of failed requests by cause, in the order of [`RequestError::ALL`].
    pub failed_by_cause: [u64; RequestError::ALL.len()],
    latency_parts: LatencyParts,
    /// The counts by the second in which requests started, from the start of the run.
    pub seconds: Vec<SecondCounts>,
    /// The failures, ordered by end time.
    pub failures: Vec<FailedRequest>,
    marks: Vec<RecoveryMark>,
    /// The number of `marks` after which no request has succeeded yet.
    waiting_marks: usize,
    /// Whether a request has failed, and the population has not recovered since: see [`RECOVERY_PERIOD`].
    failing: bool,
}

/// Whether a population's requests have started to fail, or have recovered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ServiceChange {
    Same,
    Fails,
    Recovers { since: Time },
}

impl Default for RequestStats {
    fn default() -> Self {
        Self {
            started: 0,
            ok: 0,
            failed_by_cause: [0; RequestError::ALL.len()],
            latency_parts: LatencyParts::default(),
            seconds: Vec::new(),
            failures: Vec::new(),
            marks: Vec::new(),
            waiting_marks: 0,
            failing: false,
        }
    }
}

impl RequestStats {
    #[inline(always)]
    fn counts_at(&mut self, start: Time) -> &mut SecondCounts {
        let second = start.since(Time::ZERO).as_secs() as usize;
        if self.seconds.len() <= second {
            self.seconds.resize(second + 1, SecondCounts::default());
        }
        &mut self.seconds[second]
    }

    /// Whether the time of the next success matters, either for a mark or as the end of a series of failures.
    pub(crate) fn awaits_success(&self) -> bool {
        self.failing || self.waiting_marks > 0
    }

    #[inline(always)]
    pub(crate) fn succeed(&mut self, start: Time, end: Time) -> ServiceChange {
        self.ok += 1;
        let took_us = (end.since(start).0 / 1_000).max(1);
        self.latency_parts.record(start, took_us);
        self.counts_at(start).ok += 1;
        if self.awaits_success() {
            self.record_awaited_success(start, end)
        } else {
            ServiceChange::Same
        }
    }

    #[inline(never)]
    fn record_awaited_success(&mut self, start: Time, end: Time) -> ServiceChange {
        if self.waiting_marks > 0 {
            for mark in &mut self.marks {
                if mark.first_success.is_none() && start >= mark.at {
                    mark.first_success = Some(end);
                    self.waiting_marks -= 1;
                }
            }
        }
        if self.failing
            && let Some(last) = self.failures.last()
            && start >= last.end + RECOVERY_PERIOD
        {
            self.failing = false;
            return ServiceChange::Recovers { since: last.end };
        }
        ServiceChange::Same
    }

    pub(crate) fn fail(&mut self, failed: FailedRequest) -> ServiceChange {
        let last = self.failures.last().map_or(Time::ZERO, |last| last.end);
        assert!(last <= failed.end, "failures end in the order of time");
        self.failed_by_cause[failed.cause as usize] += 1;
        self.counts_at(failed.start).failed += 1;
        self.failures.push(failed);
        if self.failing {
            return ServiceChange::Same;
        }
        self.failing = true;
        ServiceChange::Fails
    }

    /// Counts a request that was not made by the traffic model. Calls must be ordered by the requests' end times.
    ///
    /// # Panics
    /// If a failed request ended before the previous one.
    pub fn count(&mut self, start: Time, end: Time, outcome: Result<(), RequestError>) {
        self.started += 1;
        match outcome {
            Ok(()) => self.succeed(start, end),
            Err(cause) => self.fail(FailedRequest {
                start,
                end,
                os: ClientOs::Linux,
                cause,
            }),
        };
    }

    /// Marks a time for [`Self::first_success_after`].
    pub fn mark(&mut self, at: Time) {
        self.waiting_marks += 1;
        self.marks.push(RecoveryMark {
            at,
            first_success: None,
        });
    }

    /// Starts a new part of the run, whose latencies are recorded separately: see [`Self::latencies`].
    pub fn begin_part(&mut self, at: Time) {
        self.latency_parts.begin(at);
    }

    /// The latencies of all successful requests, in microseconds.
    #[must_use]
    pub fn latency_us(&self) -> Histogram<u64> {
        self.latency_parts.all()
    }

    /// The latencies, in microseconds, of successful requests in the parts of the run that start in `[from, to)`.
    #[must_use]
    pub fn latencies(&self, from: Time, to: Time) -> Histogram<u64> {
        self.latency_parts.between(from, to)
    }

    /// The number of requests that failed.
    #[must_use]
    pub fn failed(&self) -> u64 {
        self.failed_by_cause.iter().sum()
    }

    /// The time from `fault` to the end of the last failed request that finished after `fault` and started before
    /// `until`, for one operating system or for all. Returns `None` if no request failed.
    #[cfg(test)]
    pub(crate) fn last_failure_after(
        &self,
        fault: Time,
        until: Time,
        os: Option<ClientOs>,
    ) -> Option<Span> {
        let failures = self.failures.iter().rev();
        failures
            .filter(|failed| failed.end > fault && failed.start < until)
            .find(|failed| os.is_none_or(|os| failed.os == os))
            .map(|failed| failed.end.since(fault))
    }

    /// The time from a mark to the first success of a request that started after it.
    #[must_use]
    pub fn first_success_after(&self, mark: Time) -> Option<Span> {
        let mark = self.marks.iter().find(|it| it.at == mark)?;
        Some(mark.first_success?.since(mark.at))
    }

    /// Groups failures into outages: failures less than `gap` apart belong together.
    #[must_use]
    pub fn outages(&self, gap: Span) -> Vec<ClientOutage> {
        let mut failures = self.failures.clone();
        failures.sort_by_key(|failed| (failed.start, failed.end));
        let mut outages: Vec<ClientOutage> = Vec::new();
        for failed in failures {
            match outages.last_mut() {
                Some(outage) if failed.start < outage.end + gap => {
                    outage.end = outage.end.max(failed.end);
                    outage.failed += 1;
                }
                Some(_) | None => outages.push(ClientOutage {
                    start: failed.start,
                    end: failed.end,
                    failed: 1,
                }),
            }
        }
        outages
    }

    /// Returns the numbers of successful and of all finished requests that started in `[from, to)`, by whole seconds.
    #[must_use]
    pub fn between(&self, from: Time, to: Time) -> (u64, u64) {
        let second = |time: Time| time.since(Time::ZERO).as_secs() as usize;
        let end = second(to).min(self.seconds.len());
        let part = &self.seconds[second(from).min(end)..end];
        part.iter().fold((0, 0), |(ok, all), second| {
            let good = u64::from(second.ok);
            (ok + good, all + good + u64::from(second.failed))
        })
    }
}
