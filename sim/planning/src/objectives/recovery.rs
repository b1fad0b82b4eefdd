//! Whether a cluster recovers from every loss in time. Its slowest part determines the result.

use super::{ObjectiveResult, UNQUANTIFIED_SHORTFALL};
use crate::failures::impact::{EntryPointImpact, ImpactLevel};
use crate::failures::{LossRow, duration_text, loss_name};
use crate::recovery::RecoveryTimes;

/// Why a loss has no recovery time.
#[derive(Clone, Copy)]
pub(crate) enum NoRecoveryTime {
    /// The cluster does not recover.
    Never,
    /// The recovery time is unknown.
    Unknown,
}

/// A part of a cluster after a loss.
struct RecoveringPart {
    /// The recovered state, as text that follows "until", such as `the API accepts writes`.
    until: &'static str,
    /// The percentile that `seconds` gives.
    percentile: u32,
    /// The recovery time. `None` if the part does not recover, or the time is unknown.
    seconds: Option<f64>,
    /// The reason and the message to report if `seconds` is `None`.
    no_time: (NoRecoveryTime, &'static str),
}

/// Evaluates a recovery time objective for these losses. `rto` is its text, and `limit` its value in seconds.
pub(super) fn recovery_result(rto: &str, limit: f64, rows: &[&LossRow]) -> ObjectiveResult {
    let (longest_seconds, achieved) = longest_recovery(rows);
    let longest_seconds = longest_seconds.ok().map(|(seconds, _)| seconds);
    ObjectiveResult {
        objective: format!("recover within {rto}"),
        met: longest_seconds.is_some_and(|seconds| seconds <= limit),
        achieved,
        shortfall: longest_seconds.map_or(UNQUANTIFIED_SHORTFALL, |seconds| {
            (seconds / limit.max(1.0) - 1.0).max(0.0)
        }),
    }
}

/// Returns the slowest part's recovery time after the worst of these losses, in seconds with its percentile, and a
/// description of it.
pub(crate) fn longest_recovery(rows: &[&LossRow]) -> (Result<(f64, u32), NoRecoveryTime>, String) {
    let is_down = |row: &&LossRow| row.impact.level() == ImpactLevel::Down;
    if rows.iter().any(is_down) {
        let description = "after some losses the cluster does not recover automatically";
        return (Err(NoRecoveryTime::Never), description.to_owned());
    }
    let no_parts = "the verdict is unknown: the manifest has no API, ingress or workload";
    let mut slowest: (Result<(f64, u32), NoRecoveryTime>, String) =
        (Err(NoRecoveryTime::Unknown), no_parts.to_owned());
    for &row in rows {
        let lost = loss_name(&row.domains);
        for part in recovering_parts(row) {
            let Some(seconds) = part.seconds else {
                let (reason, text) = part.no_time;
                return (Err(reason), format!("after the loss of {lost}, {text}"));
            };
            if slowest.0.ok().is_none_or(|(longest, _)| longest < seconds) {
                let (time_text, until, percentile) =
                    (duration_text(seconds), part.until, part.percentile);
                let description = format!(
                    "after the loss of {lost}, it takes {time_text} (p{percentile}) \
                     until {until}"
                );
                slowest = (Ok((seconds, percentile)), description);
            }
        }
    }
    slowest
}

/// The parts that a cluster has, after a loss that leaves none of them down.
fn recovering_parts(row: &LossRow) -> Vec<RecoveringPart> {
    let (impact, recovery) = (&row.impact, &row.recovery);
    let part = |until, times: Option<RecoveryTimes>| RecoveringPart {
        until,
        percentile: 99,
        seconds: times.map(|times| times.p99),
        no_time: (
            NoRecoveryTime::Unknown,
            "the verdict is unknown: without Kubernetes, nothing detects lost worker nodes",
        ),
    };
    let mut parts = Vec::new();
    if !impact.api.is_empty() {
        parts.push(part("the API accepts writes", recovery.write));
    }
    if !impact.ingress.is_empty() {
        parts.push(part("no request fails at an ingress", recovery.clean));
    }
    if !impact.workloads.is_empty() {
        let until = match impact.failovers().next() {
            Some(_) => "every workload has the pods that it needs, and every database a primary",
            None => "every workload has the pods that it needs",
        };
        parts.push(part(until, recovery.workloads));
    }
    if impact.cluster_dns.is_some() {
        let until = "cluster DNS responds";
        parts.push(part(until, recovery.cluster_dns));
    }
    let mut entries = impact.api.iter().chain(&impact.ingress);
    if entries.any(EntryPointImpact::is_partly_lost) {
        parts.push(RecoveringPart {
            until: "DNS stops returning failed addresses",
            // Use p90 instead of p99: 9 % of resolvers cache answers beyond their TTL, which no design can change.
            percentile: 90,
            seconds: recovery.names.map(|times| times.p90),
            no_time: (
                NoRecoveryTime::Never,
                "DNS keeps returning the failed address: a DNS record has no health check, its \
                 provider does not run health checks, or `quorate run` is also down",
            ),
        });
    }
    parts
}
