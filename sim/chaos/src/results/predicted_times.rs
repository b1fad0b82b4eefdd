//! The durations of the effects of faults, as predicted by simulated runs and as measured by drills.

mod noticed;

pub use noticed::NoticedRatios;

use crate::outcome::{FaultCost, RunOutcome};
use crate::scenario::Scenario;
use quorate_world::fault::Fault;
use serde::Serialize;
use std::collections::BTreeMap;

/// The distribution of a duration, in milliseconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct TimeDistribution {
    /// The number of samples.
    pub n: usize,
    /// The minimum.
    pub min: u64,
    /// The 10th percentile.
    pub p10: u64,
    /// The median.
    pub p50: u64,
    /// The 90th percentile.
    pub p90: u64,
    /// The maximum.
    pub max: u64,
}

impl TimeDistribution {
    /// Returns `None` if there are no values.
    #[must_use]
    pub fn of(values: &[u64]) -> Option<Self> {
        let mut sorted = values.to_vec();
        sorted.sort_unstable();
        (!sorted.is_empty()).then(|| Self {
            n: sorted.len(),
            min: sorted[0],
            p10: percentile(&sorted, 10),
            p50: percentile(&sorted, 50),
            p90: percentile(&sorted, 90),
            max: sorted[sorted.len() - 1],
        })
    }
}

/// The percentile of a sorted, non-empty list, by nearest rank.
fn percentile(sorted: &[u64], percent: usize) -> u64 {
    sorted[(sorted.len() * percent).div_ceil(100).max(1) - 1]
}

/// Whether two durations differ by at most a fifth, or by at most [`INSTANT_MS`].
fn are_close(first_ms: u64, second_ms: u64) -> bool {
    let (low, high) = (first_ms.min(second_ms), first_ms.max(second_ms));
    high - low <= INSTANT_MS || high * 5 <= low * 6
}

/// One duration, as predicted and as measured.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct PredictedTime {
    /// The phase and the fault.
    pub fault: String,
    /// The name of the duration.
    pub what: String,
    /// The distribution in simulated runs.
    pub predicted: Option<TimeDistribution>,
    /// The distribution in drills.
    pub measured: Option<TimeDistribution>,
    /// The measured median divided by the predicted median.
    pub ratio: Option<f64>,
    /// Set if the median depends on chance. These ratios then decide the verdict instead of `ratio`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub noticed: Option<NoticedRatios>,
    /// Whether the prediction was right.
    pub verdict: PredictionAgreement,
}

/// Whether a prediction was right, by the medians or by [`NoticedRatios`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum PredictionAgreement {
    /// The medians differ by at most a fifth, or by at most [`INSTANT_MS`]. Downtimes may differ by a factor of two.
    Close,
    /// The medians differ by more.
    Off,
    /// There are too few measurements for a meaningful median: see [`MIN_SAMPLES`].
    Few,
    /// Either the prediction or the measurement is missing.
    Alone,
}

impl PredictionAgreement {
    /// The word that reports use.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Close => "close",
            Self::Off => "off",
            Self::Few => "too few",
            Self::Alone => "-",
        }
    }

    fn of(predicted: Option<&TimeDistribution>, measured: Option<&TimeDistribution>) -> Self {
        let (Some(p), Some(m)) = (predicted, measured) else {
            return Self::Alone;
        };
        if m.n < MIN_SAMPLES {
            Self::Few
        } else if are_close(p.p50, m.p50) {
            Self::Close
        } else {
            Self::Off
        }
    }
}

/// The smallest number of measurements whose median is meaningful.
pub const MIN_SAMPLES: usize = 5;

/// The resolution of measurements: clients send five requests a second, and etcd is observed every 10 to 50 ms.
pub const INSTANT_MS: u64 = 100;

/// Every duration that was predicted or measured, by fault, in the order of the scenario.
#[must_use]
pub fn predicted_times(
    scenario: &Scenario,
    predicted: &[RunOutcome],
    measured: &[RunOutcome],
) -> Vec<PredictedTime> {
    let (predicted_ms, measured_ms) = (times(scenario, predicted), times(scenario, measured));
    let mut keys: Vec<&TimeKey> = predicted_ms.keys().chain(measured_ms.keys()).collect();
    keys.sort_unstable();
    keys.dedup();
    let row = |key: &TimeKey| {
        let phase = &scenario.phases[key.phase];
        let fault = fault_name(&phase.faults[key.fault]);
        let predicted = predicted_ms
            .get(key)
            .and_then(|values| TimeDistribution::of(values));
        let measured = measured_ms
            .get(key)
            .and_then(|values| TimeDistribution::of(values));
        let ratio = match (&predicted, &measured) {
            (Some(p), Some(m)) if p.p50 > 0 => Some(m.p50 as f64 / p.p50 as f64),
            _ => None,
        };
        let is_close_downtime =
            key.rank == DOWNTIME_RANK && ratio.is_some_and(|it| (0.5..=2.0).contains(&it));
        let values = predicted_ms.get(key).zip(measured_ms.get(key));
        let noticed = values
            .and_then(|(predicted_ms, measured_ms)| NoticedRatios::of(predicted_ms, measured_ms));
        let by_medians = PredictionAgreement::of(predicted.as_ref(), measured.as_ref());
        let verdict = match (noticed, by_medians) {
            (Some(noticed), _) => noticed.verdict(key.rank == DOWNTIME_RANK),
            (None, PredictionAgreement::Off) if is_close_downtime => PredictionAgreement::Close,
            (None, other) => other,
        };
        PredictedTime {
            fault: format!("{fault} in \"{}\"", phase.name),
            what: key.what.clone(),
            predicted,
            measured,
            ratio,
            noticed,
            verdict,
        }
    };
    keys.into_iter().map(row).collect()
}

/// A fault's name as written in its scenario file: `process.kill etcd`.
fn fault_name(fault: &Fault) -> String {
    let verb = serde_json::to_string(&fault.verb).expect("a verb is plain data");
    let verb = verb.trim_matches('"');
    match fault.process {
        Some(process) => format!("{verb} {}", process.name()),
        None => verb.to_owned(),
    }
}

/// Identifies a row of the table: one duration of one fault.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct TimeKey {
    phase: usize,
    fault: usize,
    /// The position of this duration in the table.
    rank: u8,
    what: String,
}

fn times(scenario: &Scenario, runs: &[RunOutcome]) -> BTreeMap<TimeKey, Vec<u64>> {
    let mut samples: BTreeMap<TimeKey, Vec<u64>> = BTreeMap::new();
    for cost in runs.iter().flat_map(|run| &run.series.costs) {
        for (rank, what, ms) in times_of_fault(cost)
            .into_iter()
            .chain(downtimes(scenario, cost))
        {
            let key = TimeKey {
                phase: cost.phase,
                fault: cost.fault,
                rank,
                what,
            };
            samples.entry(key).or_default().push(ms);
        }
    }
    samples
}

/// The position of downtimes in the table. Downtimes are derived from request counts, so they vary more by chance than
/// other durations.
const DOWNTIME_RANK: u8 = 7;

/// The downtime of each population: its failed requests divided by its request rate.
fn downtimes(scenario: &Scenario, cost: &FaultCost) -> impl Iterator<Item = (u8, String, u64)> {
    scenario.clients.iter().filter_map(|clients| {
        let impact = cost
            .clients
            .iter()
            .find(|impact| impact.population == clients.name)?;
        let ms = (impact.failed * 1_000_000).checked_div(clients.rate.0)?;
        Some((
            DOWNTIME_RANK,
            format!("{}: downtime", impact.population),
            ms,
        ))
    })
}

/// The durations of a fault's effects, each as its position in the table, its name, and its milliseconds.
fn times_of_fault(cost: &FaultCost) -> Vec<(u8, String, u64)> {
    let mut times = Vec::new();
    let etcd_times = [
        (0, "another leader", cost.election),
        (4, "etcd whole again, after its end", cost.members_healthy),
    ];
    for (rank, what, span) in etcd_times {
        times.extend(span.map(|span| (rank, what.to_owned(), span.as_ms())));
    }
    let node_times = [
        (3, "node NotReady", &cost.not_ready),
        (5, "node Ready again, after its end", &cost.ready),
    ];
    for (rank, what, spans) in node_times {
        times.extend(
            spans
                .iter()
                .map(|span| (rank, what.to_owned(), span.as_ms())),
        );
    }
    for (workload, span) in &cost.replacement_pods {
        times.push((3, format!("replacement pod of {workload}"), span.as_ms()));
    }
    for impact in &cost.clients {
        let first = impact.first_success.map(|span| span.as_ms());
        times.extend(first.map(|ms| (1, format!("{}: first answer", impact.population), ms)));
        times.push((
            2,
            format!("{}: clean", impact.population),
            impact.recovery.as_ms(),
        ));
        let recovery_after_end = impact.recovery_after_end.map(|span| span.as_ms());
        let what = format!("{}: clean after its end", impact.population);
        times.extend(recovery_after_end.map(|ms| (6, what, ms)));
    }
    times
}

impl PredictedTime {
    /// The predicted and measured durations in seconds, and their ratio, formatted for display.
    #[must_use]
    pub fn cells(&self) -> [String; 3] {
        let seconds = |ms: u64| format!("{:.2}", ms as f64 / 1_000.0);
        let none = || "-".to_owned();
        let predicted = self.predicted.as_ref().map_or_else(none, |p| {
            let (mid, low, high) = (seconds(p.p50), seconds(p.p10), seconds(p.p90));
            format!("{mid} ({low}-{high}), n={}", p.n)
        });
        let measured = self.measured.as_ref().map_or_else(none, |m| {
            let (low, mid, high) = (seconds(m.min), seconds(m.p50), seconds(m.max));
            format!("{low} / {mid} / {high}, n={}", m.n)
        });
        let ratio = match self.noticed {
            Some(noticed) => noticed.to_string(),
            None => self.ratio.map_or_else(none, |ratio| format!("{ratio:.2}")),
        };
        [predicted, measured, ratio]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outcome::{ClientImpact, RunSeries, Verdict};
    use quorate_manifest::time::Span;

    fn run(election: Option<u64>, clean: u64) -> RunOutcome {
        let cost = FaultCost {
            phase: 0,
            fault: 0,
            label: "cp-a/1: power cut".to_owned(),
            election: election.map(Span::from_ms),
            not_ready: Vec::new(),
            ready: Vec::new(),
            replacement_pods: Vec::new(),
            members_healthy: None,
            clients: vec![ClientImpact {
                population: "kubectl".to_owned(),
                first_success: Some(Span::from_ms(clean / 2)),
                recovery: Span::from_ms(clean),
                recovery_after_end: None,
                failed: 3,
            }],
        };
        RunOutcome {
            scenario: "s".to_owned(),
            seed: 1,
            verdict: Verdict::Pass,
            trace_hash: String::new(),
            events: 0,
            simulated: Span::ZERO,
            expectations: Vec::new(),
            recoveries: Vec::new(),
            clients: Vec::new(),
            parameters: Vec::new(),
            reached: Default::default(),
            diagnosis: Default::default(),
            notes: Vec::new(),
            series: RunSeries {
                costs: vec![cost],
                ..RunSeries::default()
            },
        }
    }

    #[test]
    fn spreads_are_by_nearest_rank() {
        let spread = TimeDistribution::of(&[30, 10, 20]).unwrap();
        assert_eq!(
            (spread.min, spread.p50, spread.max, spread.n),
            (10, 20, 30, 3)
        );
        let hundred: Vec<u64> = (1..=100).collect();
        let spread = TimeDistribution::of(&hundred).unwrap();
        assert_eq!((spread.p10, spread.p50, spread.p90), (10, 50, 90));
        assert_eq!(TimeDistribution::of(&[]), None);
    }

    #[test]
    fn a_prediction_is_close_within_a_fifth() {
        let spread = |p50: u64, n| {
            let mut spread = TimeDistribution::of(&[p50]).unwrap();
            spread.n = n;
            Some(spread)
        };
        let of = |p: u64, m: u64| {
            PredictionAgreement::of(spread(p, 200).as_ref(), spread(m, 5).as_ref())
        };
        assert_eq!(of(1_000, 1_200), PredictionAgreement::Close);
        assert_eq!(of(1_000, 1_201), PredictionAgreement::Off);
        assert_eq!(of(1_200, 1_000), PredictionAgreement::Close);
        assert_eq!(of(1_201, 1_000), PredictionAgreement::Off);
        assert_eq!(of(20, 120), PredictionAgreement::Close, "too near to tell");
        let few = PredictionAgreement::of(spread(1_000, 200).as_ref(), spread(1_000, 4).as_ref());
        assert_eq!(few, PredictionAgreement::Few);
        assert_eq!(
            PredictionAgreement::of(None, spread(1, 5).as_ref()),
            PredictionAgreement::Alone
        );
    }

    #[test]
    fn downtimes_are_close_within_a_factor_of_two() {
        let text = r#"{"apiVersion":"quorate.dev/v1","kind":"Scenario","name":"s","manifest":"m",
            "clients":[{"name":"kubectl","through":"a/b","rate":"5/s"}],
            "phases":[{"name":"p","for":"3s","faults":[{"do":"node.kill"}]}],"expect":[]}"#;
        let scenario = serde_json::from_str(text).unwrap();
        for (failed, verdict) in [
            (6, PredictionAgreement::Close),
            (7, PredictionAgreement::Off),
        ] {
            let mut measured = run(None, 0);
            measured.series.costs[0].clients[0].failed = failed;
            let row = predicted_times(&scenario, &[run(None, 0)], &vec![measured; 5])
                .pop()
                .unwrap();
            assert_eq!((row.predicted.unwrap().p50, row.verdict), (600, verdict));
        }
    }

    #[test]
    fn predicted_times_join_both_sides() {
        let text = r#"{"apiVersion":"quorate.dev/v1","kind":"Scenario","name":"s","manifest":"m",
            "phases":[{"name":"p","for":"3s","faults":[{"do":"node.kill"}]}],"expect":[]}"#;
        let scenario = serde_json::from_str(text).unwrap();
        let predicted = [
            run(Some(1_000), 2_000),
            run(None, 0),
            run(Some(1_200), 2_400),
        ];
        let measured = [run(Some(1_500), 3_000)];
        let rows = predicted_times(&scenario, &predicted, &measured);
        let what: Vec<&str> = rows.iter().map(|row| row.what.as_str()).collect();
        assert_eq!(
            what,
            ["another leader", "kubectl: first answer", "kubectl: clean"]
        );
        assert_eq!(rows[0].predicted.as_ref().unwrap().n, 2, "not in every run");
        assert_eq!(rows[0].ratio, Some(1.5));
        assert_eq!(rows[2].ratio, Some(1.5));
        let cells = rows[0].cells();
        assert_eq!(cells[0], "1.00 (1.00-1.20), n=2");
        assert_eq!(cells[1], "1.50 / 1.50 / 1.50, n=1");
        assert_eq!(rows[0].verdict, PredictionAgreement::Few);
        let alone = super::predicted_times(&scenario, &[], &measured);
        assert!(
            alone
                .iter()
                .all(|row| row.predicted.is_none() && row.ratio.is_none())
        );
    }
}
