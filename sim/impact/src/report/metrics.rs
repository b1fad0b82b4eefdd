//! Renders the report in the Prometheus text format. No label contains a node name, so series outlive nodes.

use super::{Impact, ImpactReport};
use crate::result::LossVerdict;
use quorate_manifest::text::plain;
use std::collections::BTreeMap;
use std::fmt::Write as _;

const VERDICTS: [(LossVerdict, &str); 3] = [
    (LossVerdict::Survives, "holds"),
    (LossVerdict::Unknown, "not-judged"),
    (LossVerdict::DoesNotSurvive, "does-not-hold"),
];

/// Sample values keyed by their rendered labels, so that no series is written twice.
type Samples = BTreeMap<String, f64>;

fn labels(pairs: &[(&str, &str)]) -> String {
    let pairs = pairs.iter().map(|(name, value)| {
        let value = plain(value).replace('\\', "\\\\").replace('"', "\\\"");
        format!("{name}=\"{value}\"")
    });
    format!("{{{}}}", pairs.collect::<Vec<_>>().join(","))
}

fn gauge(name: &str, help: &str, samples: Samples) -> String {
    let mut out = format!("# HELP quorate_{name} {help}\n# TYPE quorate_{name} gauge\n");
    for (labels, value) in samples {
        let _ = if value.is_infinite() {
            writeln!(out, "quorate_{name}{labels} +Inf")
        } else {
            writeln!(out, "quorate_{name}{labels} {value}")
        };
    }
    out
}

/// Renders all metrics. `now` is in seconds since the Unix epoch.
#[must_use]
pub fn metrics(report: &ImpactReport<'_>, now: u64) -> String {
    let assessment = report.assessment;
    let unlabeled = [
        (
            "check_passed",
            "Whether the check passed.",
            f64::from(report.verdict() == LossVerdict::Survives),
        ),
        (
            "last_run_timestamp_seconds",
            "When the analysis ran.",
            now as f64,
        ),
        (
            "rto_seconds",
            "The recovery time objective.",
            assessment.rto_seconds as f64,
        ),
        (
            "analyzed_nodes",
            "Nodes in the cluster.",
            assessment.nodes as f64,
        ),
        (
            "analyzed_pods",
            "Pods on these nodes.",
            assessment.pods as f64,
        ),
        (
            "blocked_drains",
            "Budgets that block drains.",
            assessment.blocked_drains.len() as f64,
        ),
        (
            "unknowns",
            "Parts of the input that are not understood.",
            assessment.unknowns.len() as f64,
        ),
    ];
    let unlabeled =
        unlabeled.map(|(name, help, value)| gauge(name, help, [(String::new(), value)].into()));
    [
        unlabeled.concat(),
        labeled_gauges(report),
        host_gauges(report),
        workload_gauges(report),
    ]
    .concat()
}

fn labeled_gauges(report: &ImpactReport<'_>) -> String {
    let (assessment, baseline) = (report.assessment, &report.check.baseline);
    let verdicts = VERDICTS.map(|(verdict, word)| {
        (
            labels(&[("verdict", word)]),
            f64::from(assessment.verdict == verdict),
        )
    });
    let mut failures = Samples::new();
    for loss in &assessment.losses {
        let required = loss.required.to_string();
        for (verdict, word) in VERDICTS {
            let key = labels(&[
                ("failure", loss.kind.word()),
                ("required", &required),
                ("verdict", word),
            ]);
            *failures.entry(key).or_default() += f64::from(loss.verdict == verdict);
        }
    }
    let unknowns = assessment
        .unknowns
        .iter()
        .map(|it| (labels(&[("subject", &it.subject)]), 1.0));
    let states = baseline.counts().into_iter().filter(|_| baseline.is_used());
    let states = states.map(|(state, count)| (labels(&[("state", state)]), count as f64));
    [
        gauge(
            "verdict",
            "The verdict without a baseline.",
            verdicts.into(),
        ),
        gauge("failures", "Evaluated failures.", failures),
        gauge(
            "unknown_info",
            "What is not understood.",
            unknowns.collect(),
        ),
        gauge("baseline_findings", "Findings by state.", states.collect()),
    ]
    .concat()
}

fn host_gauges(report: &ImpactReport<'_>) -> String {
    let (mut survives, mut recovery) = (Samples::new(), Samples::new());
    for host in &report.hosts {
        let key = labels(&[("host", host.host)]);
        survives.insert(
            key.clone(),
            f64::from(host.verdict == LossVerdict::Survives),
        );
        if host
            .outage
            .is_none_or(|it| it.verdict != LossVerdict::Unknown)
        {
            let seconds = host.outage.map_or(Some(0), |it| it.back_after_seconds);
            recovery.insert(key, seconds.map_or(f64::INFINITY, |it| it as f64));
        }
    }
    [
        gauge(
            "host_survives",
            "Whether it recovers in time, without inferred dependencies.",
            survives,
        ),
        gauge(
            "host_recovery_seconds",
            "Its worst outage, with inferred dependencies.",
            recovery,
        ),
    ]
    .concat()
}

/// Renders the gauges of the workloads. Each series has the worst value of the required failures of its kind.
fn workload_gauges(report: &ImpactReport<'_>) -> String {
    let samples = |worst: fn(f64, f64) -> f64, value: fn(&Impact<'_>) -> Option<f64>| {
        let mut samples = Samples::new();
        for workload in &report.workloads {
            for impact in workload.impacts.iter().filter(|it| it.required) {
                let Some(value) = value(impact) else { continue };
                let key = labels(&[
                    ("workload", workload.subject),
                    ("failure", impact.kind.word()),
                ]);
                let sample = samples.entry(key).or_insert(value);
                *sample = worst(*sample, value);
            }
        }
        samples
    };
    let survives = samples(f64::min, |it| {
        Some(f64::from(it.verdict == LossVerdict::Survives))
    });
    let fails = samples(f64::max, |it| Some(f64::from(it.fails_check())));
    let recovery = samples(f64::max, |it| {
        let seconds = it.back_after_seconds.map_or(f64::INFINITY, |it| it as f64);
        (it.verdict != LossVerdict::Unknown).then_some(seconds)
    });
    let ready_ratio = samples(f64::min, |it| {
        (it.pods > 0).then(|| it.pods_at_end as f64 / it.pods as f64)
    });
    [
        gauge(
            "workload_survives",
            "Whether it is known to recover in time.",
            survives,
        ),
        gauge("workload_fails_check", "Whether it fails the check.", fails),
        gauge(
            "workload_recovery_seconds",
            "Its longest known outage.",
            recovery,
        ),
        gauge(
            "workload_pods_left_ratio",
            "The share of its pods that are ready in the end.",
            ready_ratio,
        ),
    ]
    .concat()
}
