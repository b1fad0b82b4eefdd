//! The latencies of successful requests, recorded separately for each part of a run.
//!
//! Histograms have two significant digits, so a percentile is accurate to 1 %. The caller decides where each part
//! starts.

use hdrhistogram::Histogram;
use quorate_manifest::time::Time;

/// The highest latency that a histogram can record, in microseconds: an hour.
const LONGEST_US: u64 = 3_600_000_000;

fn empty_histogram() -> Histogram<u64> {
    let empty = Histogram::new_with_bounds(1, LONGEST_US, 2);
    empty.expect("1 us to 1 h in two digits are valid bounds")
}

fn sum<'a>(parts: impl Iterator<Item = &'a Histogram<u64>>) -> Histogram<u64> {
    let mut sum = empty_histogram();
    for part in parts {
        sum.add(part).expect("all histograms have the same bounds");
    }
    sum
}

/// Latencies by part of the run. Each part starts where the previous one ends.
#[derive(Debug, Clone, Default)]
pub(super) struct LatencyParts {
    /// The latencies before the first part, if there are any.
    initial: Option<Histogram<u64>>,
    parts: Vec<(Time, Histogram<u64>)>,
}

impl LatencyParts {
    /// Starts a new part. Parts must start in chronological order.
    pub(super) fn begin(&mut self, at: Time) {
        self.parts.push((at, empty_histogram()));
    }

    /// Records the latency of a request that started at `start`.
    #[inline(always)]
    pub(super) fn record(&mut self, start: Time, took_us: u64) {
        let part = match self.parts.iter_mut().rfind(|(from, _)| *from <= start) {
            Some((_, part)) => part,
            None => self.initial.get_or_insert_with(empty_histogram),
        };
        part.saturating_record(took_us);
    }

    pub(super) fn all(&self) -> Histogram<u64> {
        let parts = self.parts.iter().map(|(_, part)| part);
        sum(self.initial.iter().chain(parts))
    }

    /// The latencies of all parts that start in `[from, to)`.
    pub(super) fn between(&self, from: Time, to: Time) -> Histogram<u64> {
        let parts = self.parts.iter().filter(|(at, _)| (from..to).contains(at));
        sum(parts.map(|(_, part)| part))
    }
}
