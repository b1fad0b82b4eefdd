//! The writes that databases lost, and the duration of their repairs.

use super::measured_value::MeasuredValue;
use crate::run::evidence::RunEvidence;
use quorate_manifest::text::count_text;
use quorate_manifest::time::{Span, Time};
use quorate_world::database::DatabaseHistory;

fn history<'a>(evidence: &'a RunEvidence, workload: &str) -> Result<&'a DatabaseHistory, String> {
    let found = evidence.databases.get(workload);
    found.ok_or_else(|| format!("{workload} is not a replicated database"))
}

pub(super) fn lost_writes(
    evidence: &RunEvidence,
    workload: &str,
    from: Time,
    to: Time,
) -> Result<MeasuredValue, String> {
    let lost = history(evidence, workload)?.lost_writes.iter();
    let lost: Vec<u64> = lost
        .filter(|(at, _)| (from..=to).contains(at))
        .map(|(_, writes)| *writes)
        .collect();
    let failovers = count_text(lost.len(), "failover");
    Ok(MeasuredValue::count(lost.iter().sum(), failovers))
}

/// The longest time during which a replica was out of sync. A repair that starts in this interval counts until its end,
/// even if that is after the run.
pub(super) fn repair(
    evidence: &RunEvidence,
    workload: &str,
    from: Time,
    to: Time,
) -> Result<MeasuredValue, String> {
    let history = history(evidence, workload)?;
    if history.in_sync.is_empty() {
        return Err(format!("{workload} never ran"));
    }
    let mut longest = MeasuredValue::ms(Span::ZERO, "");
    for (index, (since, is_in_sync)) in history.in_sync.iter().enumerate() {
        let next = history.in_sync.get(index + 1).map(|(at, _)| *at);
        if *is_in_sync || *since >= to || next.is_some_and(|next| next <= from) {
            continue;
        }
        let Some(end) = next.or(history.in_sync_by) else {
            return Ok(MeasuredValue::never("a replica was still lost at the end"));
        };
        let span = end.since(from.max(*since));
        if longest
            .value
            .is_some_and(|longest_ms| longest_ms < span.as_ms())
        {
            let detail = match next {
                Some(_) => "",
                None => "the repair ends after the run",
            };
            longest = MeasuredValue::ms(span, detail);
        }
    }
    Ok(longest)
}
