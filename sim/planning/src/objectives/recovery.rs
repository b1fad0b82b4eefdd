//! Whether a cluster recovers from every loss in time. Its slowest part counts.

use super::{ObjectiveResult, UNLIMITED};
use crate::failures::impact::{EntryPointImpact, ImpactLevel};
use crate::failures::{LossRow, duration_text, loss_name};
use crate::recovery::RecoveryTimes;

/// Why a loss has no recovery time.
#[derive(Clone, Copy)]
pub(crate) enum NoRecoveryTime {
    /// The cluster does not recover.
    Never,
    /// Nobody can say when it recovers.
    Unknown,
}

/// A part of a cluster after a loss.
struct RecoveringPart {
    /// What is so once it has recovered.
    until: &'static str,
    /// The percentage of losses after which it takes at most this time.
    share: u32,
    /// In seconds; none: it does not recover, or nobody can say when.
    takes: Option<f64>,
    /// Which of the two, and what is said then.
    otherwise: (NoRecoveryTime, &'static str),
}

/// Evaluates the objective `asked`, of `limit` seconds, for these losses.
pub(super) fn recovery_result(asked: &str, limit: f64, rows: &[&LossRow]) -> ObjectiveResult {
    let (takes, given) = longest_recovery(rows);
    let takes = takes.ok().map(|(seconds, _)| seconds);
    ObjectiveResult {
        asked: format!("recover within {asked}"),
        met: takes.is_some_and(|takes| takes <= limit),
        given,
        shortfall: takes.map_or(UNLIMITED, |takes| (takes / limit.max(1.0) - 1.0).max(0.0)),
    }
}

/// The seconds that the slowest part takes after the worst of these losses with their percentile, and the same in
/// words.
pub(crate) fn longest_recovery(rows: &[&LossRow]) -> (Result<(f64, u32), NoRecoveryTime>, String) {
    let is_down = |row: &&LossRow| row.impact.level() == ImpactLevel::Down;
    if rows.iter().any(is_down) {
        let given = "after some losses the cluster does not recover automatically";
        return (Err(NoRecoveryTime::Never), given.to_owned());
    }
    let nothing = "the verdict is unknown: the manifest has no API, ingress or workload";
    let mut slowest: (Result<(f64, u32), NoRecoveryTime>, String) =
        (Err(NoRecoveryTime::Unknown), nothing.to_owned());
    for &row in rows {
        let lost = loss_name(&row.of);
        for part in recovering_parts(row) {
            let Some(takes) = part.takes else {
                let (reason, text) = part.otherwise;
                return (Err(reason), format!("after the loss of {lost}, {text}"));
            };
            if slowest.0.ok().is_none_or(|(known, _)| known < takes) {
                let (takes_text, until, share) = (duration_text(takes), part.until, part.share);
                let given = format!(
                    "after the loss of {lost}, it takes {takes_text} (p{share}) \
                     until {until}"
                );
                slowest = (Ok((takes, share)), given);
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
        share: 99,
        takes: times.map(|times| times.p99),
        otherwise: (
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
    if entries.any(EntryPointImpact::is_half_lost) {
        parts.push(RecoveringPart {
            until: "DNS stops returning failed addresses",
            // 9 % of resolvers keep answers longer than their TTL; no design can change that.
            share: 90,
            takes: recovery.names.map(|times| times.p90),
            otherwise: (
                NoRecoveryTime::Never,
                "DNS keeps returning the failed address: a DNS record has no health check, its \
                 provider does not run health checks, or `quorate run` is also down",
            ),
        });
    }
    parts
}
