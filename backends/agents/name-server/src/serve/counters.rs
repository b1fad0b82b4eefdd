//! Counts queries and responses.

use super::metrics::Metric;
use std::sync::atomic::{AtomicU64, Ordering};

/// Counters since the server's start.
#[derive(Debug, Default)]
pub struct QueryCounters {
    udp: AtomicU64,
    tcp: AtomicU64,
    unanswered: AtomicU64,
    truncated: AtomicU64,
    codes: [AtomicU64; 16],
}

/// Task-local counts of responses. Tasks add them in batches, because contended access to the shared counters is slow.
#[derive(Debug, Default)]
pub(super) struct ResponseCounts {
    queries: u64,
    unanswered: u64,
    truncated: u64,
    codes: [u64; 16],
}

impl ResponseCounts {
    pub(super) fn add(&mut self, response: Option<&[u8]>) {
        self.queries += 1;
        let Some(response) = response else {
            self.unanswered += 1;
            return;
        };
        assert!(response.len() >= 12, "an answer has a header");
        self.truncated += u64::from(response[2] & 2 != 0);
        self.codes[usize::from(response[3] & 15)] += 1;
    }
}

/// Names of the response codes that we send (RFC 1035, 2136).
const CODES: [(usize, &str); 7] = [
    (0, "NOERROR"),
    (1, "FORMERR"),
    (2, "SERVFAIL"),
    (3, "NXDOMAIN"),
    (4, "NOTIMP"),
    (5, "REFUSED"),
    (9, "NOTAUTH"),
];

impl QueryCounters {
    pub(super) fn record_udp(&self, counts: &ResponseCounts) {
        self.udp.fetch_add(counts.queries, Ordering::Relaxed);
        self.add(counts);
    }

    pub(super) fn record_tcp(&self, response: Option<&[u8]>) {
        let mut counts = ResponseCounts::default();
        counts.add(response);
        self.tcp.fetch_add(counts.queries, Ordering::Relaxed);
        self.add(&counts);
    }

    fn add(&self, counts: &ResponseCounts) {
        let others = [
            (&self.unanswered, counts.unanswered),
            (&self.truncated, counts.truncated),
        ];
        let codes = self.codes.iter().zip(counts.codes);
        for (counter, increment) in others.into_iter().chain(codes) {
            if increment != 0 {
                counter.fetch_add(increment, Ordering::Relaxed);
            }
        }
    }

    /// Queries received.
    #[must_use]
    pub fn queries(&self) -> u64 {
        self.udp.load(Ordering::Relaxed) + self.tcp.load(Ordering::Relaxed)
    }

    /// Returns the current values as metrics.
    pub(super) fn metrics(&self) -> [Metric; 4] {
        let read = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let transports = [("udp", read(&self.udp)), ("tcp", read(&self.tcp))];
        let codes = CODES.map(|(code, name)| (name, read(&self.codes[code])));
        [
            Metric::counter(
                "quorate_dns_queries_total",
                "Queries received, by `transport`: `udp` or `tcp`.",
            )
            .with_label("transport", transports),
            Metric::counter(
                "quorate_dns_unanswered_total",
                "Queries that got no response, such as those above the rate limit.",
            )
            .with_value(read(&self.unanswered)),
            Metric::counter(
                "quorate_dns_truncated_total",
                "Truncated responses, which tell the client to retry over TCP.",
            )
            .with_value(read(&self.truncated)),
            Metric::counter(
                "quorate_dns_answers_total",
                "Responses sent, by response code.",
            )
            .with_label("rcode", codes),
        ]
    }
}
