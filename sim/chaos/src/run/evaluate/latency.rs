//! The latency of successful requests at a percentile.

use super::client_measures::requests;
use super::measured_value::MeasuredValue;
use crate::run::evidence::RunEvidence;
use crate::run::share::requests_needed;
use crate::scenario::Expectation;
use quorate_manifest::time::{Span, Time};

pub(super) fn latency(
    evidence: &RunEvidence,
    expected: &Expectation,
    from: Time,
    to: Time,
) -> Result<MeasuredValue, String> {
    let population = expected.of.as_deref().unwrap_or_default();
    let requests = requests(evidence, population, from, to)?;
    let (ok, ended) = requests.between(from, to);
    let latencies = requests.latencies(from, to);
    let count = latencies.len();
    if count == 0 {
        return Err(format!("none of {ended} requests succeeded"));
    }
    // The histogram rounds a quantile up to the next rank, so subtract half a rank to get exactly this rank.
    let at_rank = |rank: u64| {
        let value = latencies.value_at_quantile((rank as f64 - 0.5) / count as f64);
        Span::from_us(latencies.median_equivalent(value))
    };
    let percentile = expected.percentile_or_default();
    let rank = (count * percentile.0).div_ceil(1_000_000).max(1);
    let took = at_rank(rank);
    let needed = requests_needed(1_000_000 - percentile.0).filter(|_| rank == count);
    let second_slowest = || {
        if count > 1 {
            at_rank(count - 1)
        } else {
            Span::ZERO
        }
    };
    let failed = ended - ok;
    Ok(MeasuredValue {
        outlier: needed.map(|needed| (second_slowest().as_ms(), needed)),
        ..MeasuredValue::ms(
            took,
            format!("{took}, and {failed} of {ended} requests failed"),
        )
    })
}
