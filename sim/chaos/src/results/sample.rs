//! Sample runs for the tests of reports.

use super::{ChaosCampaign, ScenarioRuns};
use crate::outcome::{
    ClientRecovery, ExpectationOutcome, MeasureUnit, RunOutcome, RunSeries, SuccessSeries,
    TimelineBar, Verdict, value_text,
};
use quorate_manifest::time::{Span, Time};
use quorate_world::timeline::{TimelineNote, TimelineTrack};
use std::collections::BTreeSet;

fn at(secs: u64) -> Time {
    Time::ZERO + Span::from_secs(secs)
}

/// A run with only a verdict.
pub(super) fn bare(seed: u64, verdict: Verdict) -> RunOutcome {
    RunOutcome {
        scenario: "bare".to_owned(),
        seed,
        verdict,
        trace_hash: format!("{seed:016x}"),
        events: 1_000,
        simulated: Span::from_secs(600),
        expectations: Vec::new(),
        recoveries: Vec::new(),
        clients: Vec::new(),
        parameters: Vec::new(),
        reached: BTreeSet::new(),
        diagnosis: Default::default(),
        notes: Vec::new(),
        series: RunSeries::default(),
    }
}

pub(super) fn expectation(
    name: &str,
    verdict: Verdict,
    value: Option<u64>,
    unit: MeasureUnit,
) -> ExpectationOutcome {
    let detail = value
        .map(|value| value_text(value, unit))
        .unwrap_or_default();
    ExpectationOutcome {
        value,
        unit,
        ..crate::run::check(name, verdict, detail)
    }
}

pub(super) fn note(ms: u64, track: TimelineTrack, text: impl Into<String>) -> TimelineNote {
    TimelineNote {
        at: Time::ZERO + Span::from_ms(ms),
        track,
        text: text.into(),
        event: None,
    }
}

/// One run of a provider outage: 18 s without service if the run fails, otherwise 4 s.
pub(super) fn outage(seed: u64, verdict: Verdict) -> RunOutcome {
    let ms = if verdict.is_acceptable() {
        4_000 + seed * 100
    } else {
        18_200
    };
    let share = if verdict.is_acceptable() {
        999_000 + seed
    } else {
        991_000
    };
    let recovery = |population: &str, ms: u64| ClientRecovery {
        fault: "outage of hetzner".to_owned(),
        at: at(60),
        population: population.to_owned(),
        recovery: Span::from_ms(ms),
        failed: ms / 100,
    };
    let operators = if verdict.is_acceptable() { 0 } else { ms };
    RunOutcome {
        scenario: "provider-outage".to_owned(),
        expectations: vec![
            expectation(
                "one leader per term",
                Verdict::Pass,
                None,
                MeasureUnit::None,
            ),
            expectation("leaderless at most 10s", verdict, Some(ms), MeasureUnit::Ms),
            expectation(
                "availability of shoppers at least 99%",
                Verdict::Pass,
                Some(share),
                MeasureUnit::Share,
            ),
            expectation(
                "replaced at most 0",
                Verdict::Pass,
                Some(0),
                MeasureUnit::Count,
            ),
        ],
        recoveries: vec![recovery("shoppers", ms), recovery("operators", operators)],
        parameters: vec![(
            "election timeout of htz-cp/1".to_owned(),
            "1340ms".to_owned(),
        )],
        notes: notes(ms),
        series: series(ms),
        ..bare(seed, verdict)
    }
}

/// A standard suite with one run of a required failure for each verdict.
pub(super) fn suite(verdicts: &[Verdict]) -> ChaosCampaign {
    let failure = |(at, verdict): (usize, &Verdict)| ScenarioRuns {
        file: "shop.yaml".to_owned(),
        scenario: format!("node-{at}"),
        title: format!("node {at} lost"),
        demand: Some(crate::suite::FailureDemand {
            must_survive: true,
            within: Span::from_secs(10),
        }),
        runs: vec![outage(1, *verdict)],
        ..ScenarioRuns::default()
    };
    ChaosCampaign {
        suites: verdicts.iter().enumerate().map(failure).collect(),
        ..ChaosCampaign::default()
    }
}

fn notes(ms: u64) -> Vec<TimelineNote> {
    vec![
        note(0, TimelineTrack::Phase, "steady begins, for 1m"),
        note(2_000, TimelineTrack::Etcd, "htz-cp/1 leads in term 2"),
        note(60_000, TimelineTrack::Phase, "outage begins, for 4m"),
        note(
            60_000,
            TimelineTrack::Fault,
            "outage of hetzner begins (control, data)",
        ),
        note(
            60_020,
            TimelineTrack::Client,
            "shoppers: connect to 203.0.113.1 timed out",
        ),
        note(60_000 + ms, TimelineTrack::Etcd, "aws-cp/1 leads in term 3"),
        note(100_000, TimelineTrack::Kube, "htz-w/1 is not ready"),
        note(240_000, TimelineTrack::Fault, "outage of hetzner ends"),
        note(300_000, TimelineTrack::Phase, "healing begins, for 5m"),
        note(320_000, TimelineTrack::Engine, "plan: nothing to do"),
    ]
}

fn series(ms: u64) -> RunSeries {
    let bar = |label: &str, from, to| TimelineBar {
        label: label.to_owned(),
        from: at(from),
        to: at(to),
    };
    let gap = ms.div_ceil(1_000);
    let client = |name: &str, rate: u32, affected_s: u64| SuccessSeries {
        name: name.to_owned(),
        bucket: Span::from_secs(1),
        counts: (0..600)
            .map(|second| match second {
                _ if (60..60 + affected_s).contains(&second) => (rate / 3, rate - rate / 3),
                _ if (60..240).contains(&second) && second.is_multiple_of(30) => (rate - 1, 1),
                _ => (rate, 0),
            })
            .collect(),
    };
    RunSeries {
        span: (Time::ZERO, at(600)),
        phases: vec![
            bar("steady", 0, 60),
            bar("outage", 60, 300),
            bar("healing", 300, 600),
        ],
        faults: vec![
            bar("outage of hetzner", 60, 240),
            bar("delay aws-gcp", 130, 180),
            bar("kill of the leader", 330, 331),
            bar("kill of the leader", 390, 391),
        ],
        leader: vec![
            (at(2), Some("htz-cp/1".to_owned())),
            (at(61), None),
            (at(61 + gap), Some("aws-cp/1".to_owned())),
            (at(331), None),
            (at(334), Some("gcp-cp/1".to_owned())),
            (at(391), None),
            (at(393), Some("aws-cp/1".to_owned())),
        ],
        quorum: vec![
            (at(0), 3, 3),
            (at(61), 3, 2),
            (at(245), 3, 3),
            (at(331), 3, 1),
            (at(334), 3, 3),
        ],
        success: vec![client("shoppers", 50, gap), client("operators", 2, gap / 4)],
        costs: Vec::new(),
        recording: None,
    }
}

/// Two scenarios, one of which fails for one seed.
pub(super) fn campaign() -> ChaosCampaign {
    let runs = vec![
        outage(1, Verdict::Pass),
        outage(2, Verdict::Pass),
        outage(3, Verdict::FailLiveness),
    ];
    let detailed_runs = vec![runs[2].clone(), runs[0].clone()];
    let lost = RunOutcome {
        scenario: "two-providers-lost".to_owned(),
        expectations: vec![expectation(
            "writes in blackout",
            Verdict::UnavailableByDesign,
            None,
            MeasureUnit::None,
        )],
        ..bare(1, Verdict::UnavailableByDesign)
    };
    ChaosCampaign {
        version: "0.1.0".to_owned(),
        shard: None,
        suites: vec![
            ScenarioRuns {
                file: "scenarios/provider-outage.yaml".to_owned(),
                scenario: "provider-outage".to_owned(),
                title: "Each provider lost in turn, and back".to_owned(),
                fingerprint: 0xfeed_f00d_0000_0001,
                data_dir: None,
                demand: None,
                runs,
                times: Vec::new(),
                detailed_runs,
                ..ScenarioRuns::default()
            },
            ScenarioRuns {
                file: "scenarios/two-providers-lost.yaml".to_owned(),
                scenario: "two-providers-lost".to_owned(),
                title: "Unavailable by design, and back after healing".to_owned(),
                fingerprint: 0xfeed_f00d_0000_0001,
                data_dir: None,
                demand: None,
                runs: vec![lost],
                times: Vec::new(),
                detailed_runs: Vec::new(),
                ..ScenarioRuns::default()
            },
        ],
    }
}

/// Names with markup and control characters.
pub(super) fn hostile() -> ChaosCampaign {
    let evil = "<script>alert('x')</script> \"&amp; ]]> \x1b[2J\u{0} ünïcode";
    let mut run = outage(9, Verdict::FailSafety);
    evil.clone_into(&mut run.scenario);
    run.expectations[1].name = evil.to_owned();
    run.expectations[1].detail = evil.to_owned();
    run.recoveries[0].fault = evil.to_owned();
    run.notes[1].text = format!("{evil}\nsecond line");
    run.parameters[0] = (evil.to_owned(), evil.to_owned());
    run.series.faults[0].label = evil.to_owned();
    run.series.phases[0].label = evil.to_owned();
    run.series.success[0].name = evil.to_owned();
    run.series.leader[0].1 = Some(evil.to_owned());
    ChaosCampaign {
        version: evil.to_owned(),
        shard: None,
        suites: vec![ScenarioRuns {
            file: evil.to_owned(),
            scenario: evil.to_owned(),
            title: evil.to_owned(),
            fingerprint: 1,
            data_dir: None,
            demand: None,
            runs: vec![run.clone()],
            times: Vec::new(),
            detailed_runs: vec![run],
            ..ScenarioRuns::default()
        }],
    }
}
