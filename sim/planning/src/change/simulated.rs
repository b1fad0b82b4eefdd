//! Simulates a change with live traffic, many times.

use crate::progress::ReportProgress;
use crate::recovery::RecoveryTimes;
use quorate_chaos::outcome::{RunOutcome, Verdict};
use quorate_chaos::run::{PreparedScenario, find_outcome};
use quorate_chaos::scenario::{Scenario, ScenarioMeasure};
use quorate_manifest::manifest::{LbKind, Manifest};
use quorate_manifest::time::Span;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The time limit for a change that moves no volume replicas. A slower change counts as not finished.
const LIMIT_MINUTES: u64 = 120;

/// Replica moves extend the limit by this multiple of their normal time, because they are slower between providers.
const COPY_TIME_FACTOR: f64 = 6.0;

/// The upper bound on the time limit: one week.
const MAX_LIMIT_MINUTES: u64 = 7 * 24 * 60;

/// The result of the simulated runs.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Played")]
pub struct SimulatedChange {
    /// Runs, each with another seed.
    pub runs: u64,
    /// Runs in which the change was finished in the time allowed.
    pub done: u64,
    /// The time allowed: two hours, or more if volume replicas move.
    pub limit_minutes: f64,
    /// Whether volume replicas move. If so, a run ends with the change, and otherwise after two hours.
    #[serde(rename = "copies_move")]
    pub replicas_move: bool,
    /// How long it took, in seconds.
    pub took: Option<RecoveryTimes>,
    /// The longest time without a leader of etcd, in seconds.
    pub leaderless: Option<RecoveryTimes>,
    /// The lowest number of healthy voters beyond a quorum, in all runs.
    #[serde(rename = "least_slack")]
    pub least_failure_tolerance: Option<i64>,
    /// For each population of clients: failed requests, and all requests.
    pub failed: Vec<(String, u64, u64)>,
    /// Acknowledged writes that were lost, in all runs.
    pub lost_writes: u64,
    /// Runs in which a safety invariant was broken.
    pub unsafe_runs: u64,
    /// Why the first run that did not finish could not, if that is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
}

/// Simulates the change with seeds 1 to `seeds`; `None` for 0. `copy_minutes` is the normal time to move replicas.
pub(super) fn simulate_change(
    old: &Arc<Manifest>,
    new: &Arc<Manifest>,
    copy_minutes: f64,
    seeds: u64,
    progress: &mut ReportProgress<'_>,
) -> Option<SimulatedChange> {
    if seeds == 0 {
        return None;
    }
    let copy_limit = libm::ceil(copy_minutes * COPY_TIME_FACTOR) as u64;
    let limit = copy_limit
        .saturating_add(LIMIT_MINUTES)
        .min(MAX_LIMIT_MINUTES);
    let scenario = scenario(old, limit);
    let manifests = BTreeMap::from([
        ("old".to_owned(), old.as_ref().clone()),
        ("new".to_owned(), new.as_ref().clone()),
    ]);
    let prepared = PreparedScenario::new(scenario.clone(), &manifests);
    let mut runs = Vec::new();
    for seed in 1..=seeds {
        progress("change", seed as usize - 1, seeds as usize);
        runs.push(prepared.run(seed));
    }
    Some(summarise(&scenario, limit, &runs))
}

/// Builds the scenario: a minute without changes, then the change, with clients at every entry point. `limit` is in
/// minutes.
fn scenario(old: &Manifest, limit: u64) -> Scenario {
    let until = (limit > LIMIT_MINUTES).then_some("converged");
    let limit = format!("{limit}m");
    let mut clients: Vec<Value> = Vec::new();
    for balancer in &old.spec.load_balancers {
        for listener in &balancer.listeners {
            let through = format!("{}/{}", balancer.name, listener.name);
            let operation = match listener.kind {
                LbKind::Api => "write",
                LbKind::Ingress => "read",
            };
            clients.push(json!({"name": through, "through": through, "rate": "5/s",
                "asks": operation, "connectTimeout": "3s"}));
        }
    }
    let mut expect = vec![
        json!({"measure": "converged", "in": "change", "atMost": limit}),
        json!({"measure": "leaderless", "atMost": limit}),
        json!({"measure": "lost-writes", "atMost": 0}),
    ];
    let served = clients
        .iter()
        .map(|of| json!({"measure": "availability", "of": of["name"], "atLeast": "0%"}));
    expect.extend(served);
    let text = json!({
        "apiVersion": "quorate.dev/v1", "kind": "Scenario", "name": "change", "manifest": "old",
        "clients": clients,
        "phases": [{"name": "before", "for": "1m"},
                   {"name": "change", "for": limit, "until": until, "changes": [{"apply": "new"}]}],
        "expect": expect,
    });
    serde_json::from_value(text).expect("a valid scenario")
}

fn summarise(scenario: &Scenario, limit: u64, runs: &[RunOutcome]) -> SimulatedChange {
    let value = |run: &RunOutcome, measure: ScenarioMeasure| {
        find_outcome(run, scenario, measure, None)?.value
    };
    let spans = |measure: ScenarioMeasure| -> Vec<Span> {
        let values = runs.iter().filter_map(|run| value(run, measure));
        values
            .map(Span::from_ms)
            .filter(|span| *span < Span::from_secs(limit * 60))
            .collect()
    };
    let took = spans(ScenarioMeasure::Converged);
    let tolerance = runs.iter();
    let tolerance = tolerance.filter_map(|run| run.series.least_failure_tolerance());
    let mut failed = BTreeMap::<String, (u64, u64)>::new();
    for success in runs.iter().flat_map(|run| &run.series.success) {
        let totals = failed.entry(success.name.clone()).or_default();
        for (ok, bad) in &success.counts {
            totals.0 += u64::from(*bad);
            totals.1 += u64::from(*ok) + u64::from(*bad);
        }
    }
    let unsafe_count = runs
        .iter()
        .filter(|run| run.verdict == Verdict::FailSafety)
        .count();
    SimulatedChange {
        runs: runs.len() as u64,
        done: took.len() as u64,
        limit_minutes: limit as f64,
        replicas_move: limit > LIMIT_MINUTES,
        took: RecoveryTimes::of(took),
        leaderless: RecoveryTimes::of(spans(ScenarioMeasure::Leaderless)),
        least_failure_tolerance: tolerance.min(),
        failed: failed
            .into_iter()
            .map(|(name, (bad, all))| (name, bad, all))
            .collect(),
        lost_writes: runs
            .iter()
            .filter_map(|run| value(run, ScenarioMeasure::LostWrites))
            .sum(),
        unsafe_runs: unsafe_count as u64,
        cause: runs
            .iter()
            .find_map(|run| Some(run.diagnosis.cause.as_ref()?.text.clone())),
    }
}
