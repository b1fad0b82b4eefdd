//! Counts queries and answers.

use super::metrics::Metric;
use std::sync::atomic::{AtomicU64, Ordering};

/// Counters since the server's start.
#[derive(Debug, Default)]
pub struct QueryCounters {
    udp: AtomicU64,
    tcp: AtomicU64,
    silent: AtomicU64,
    truncated: AtomicU64,
    codes: [AtomicU64; 16],
}

/// The answers to some queries. Tasks add many at once, because access to the shared counters is
/// slow while others use them.
#[derive(Debug, Default)]
pub(super) struct AnswerCounts {
    queries: u64,
    silent: u64,
    truncated: u64,
    codes: [u64; 16],
}

impl AnswerCounts {
    pub(super) fn add(&mut self, answer: Option<&[u8]>) {
        self.queries += 1;
        let Some(answer) = answer else {
            self.silent += 1;
            return;
        };
        assert!(answer.len() >= 12, "an answer has a header");
        self.truncated += u64::from(answer[2] & 2 != 0);
        self.codes[usize::from(answer[3] & 15)] += 1;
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
    pub(super) fn udp(&self, answers: &AnswerCounts) {
        self.udp.fetch_add(answers.queries, Ordering::Relaxed);
        self.add(answers);
    }

    pub(super) fn tcp(&self, answer: Option<&[u8]>) {
        let mut answers = AnswerCounts::default();
        answers.add(answer);
        self.tcp.fetch_add(answers.queries, Ordering::Relaxed);
        self.add(&answers);
    }

    fn add(&self, answers: &AnswerCounts) {
        let others = [
            (&self.silent, answers.silent),
            (&self.truncated, answers.truncated),
        ];
        let codes = self.codes.iter().zip(answers.codes);
        for (counter, more) in others.into_iter().chain(codes) {
            if more != 0 {
                counter.fetch_add(more, Ordering::Relaxed);
            }
        }
    }

    /// Queries received.
    #[must_use]
    pub fn queries(&self) -> u64 {
        self.udp.load(Ordering::Relaxed) + self.tcp.load(Ordering::Relaxed)
    }

    /// Their values at this moment.
    pub(super) fn metrics(&self) -> [Metric; 4] {
        let read = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let transports = [("udp", read(&self.udp)), ("tcp", read(&self.tcp))];
        let codes = CODES.map(|(code, name)| (name, read(&self.codes[code])));
        [
            Metric::counter(
                "quorate_dns_queries_total",
                "Queries received, by `transport`: `udp` or `tcp`.",
            )
            .by("transport", transports),
            Metric::counter(
                "quorate_dns_unanswered_total",
                "Queries that got no response, such as those above the rate limit.",
            )
            .at(read(&self.silent)),
            Metric::counter(
                "quorate_dns_truncated_total",
                "Truncated responses, which tell the client to retry over TCP.",
            )
            .at(read(&self.truncated)),
            Metric::counter(
                "quorate_dns_answers_total",
                "Responses sent, by response code.",
            )
            .by("rcode", codes),
        ]
    }
}
