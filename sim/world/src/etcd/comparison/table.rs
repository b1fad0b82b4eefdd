//! Compares the model's results with known results, as rows that a command can print.

use super::election::{ElectionSetting, LeaderLosses, SampleSummary, leader_losses};
use super::fig16::{TimeoutRange, fig16};
use super::known_results::{COMPUTED, FIG16, MEASURED, MODELLED, MeasuredSlowDisk, SLOW_DISKS};
use super::quantile;
use super::slow_disk::{SlowDiskSetting, SlowDiskWrites, slow_disk_writes};
use crate::etcd::version::{EtcdOptions, EtcdRelease};
use quorate_manifest::time::Span;

/// One result of the model beside a known result.
#[derive(Debug, Clone, PartialEq)]
pub struct ComparisonRow {
    /// The source of the known number.
    pub source: &'static str,
    /// The parameters and the quantity, with its unit.
    pub label: String,
    /// The known result; `None` if the event never happens.
    pub theirs: Option<f64>,
    /// The model's result; `None` if the event never happened.
    pub ours: Option<f64>,
}

const PAPER: &str = "Raft paper, Fig. 16 (2014)";
const FORMULA: &str = "formula without lease and pre-vote (2026-11)";
const MODEL: &str = "model of etcd's rules (2026-11)";
const ETCD: &str = "etcd 3.4.23, measured (2026-11)";
const ETCD_DISK: &str = "etcd 3.4.23, measured (2026-12)";

/// Compares the model with Fig. 16 of the Raft paper. Maxima are taken over 1,000 trials, as in the paper.
#[must_use]
pub fn fig16_table(seed: u64, trials: usize) -> Vec<ComparisonRow> {
    let row = |known: &super::known_results::Fig16Row| {
        let (low_ms, high_ms) = known.range;
        let trials = if known.statistic == "max" {
            1_000
        } else {
            trials
        };
        let range = TimeoutRange { low_ms, high_ms };
        let (times, timed_out) = fig16(range, seed, trials, Span::from_secs(60));
        let ours = match known.statistic {
            "median" => times.p50,
            "mean" => times.mean,
            _ => times.max,
        };
        ComparisonRow {
            source: PAPER,
            label: format!("time-out {low_ms}-{high_ms} ms: {}, ms", known.statistic),
            theirs: known.paper,
            ours: (timed_out < trials).then_some(ours),
        }
    };
    FIG16.iter().map(row).collect()
}

/// Compares leader losses: by round-trip time, by each version's rules, and with measurements of a real etcd.
#[must_use]
pub fn election_table(seed: u64, trials: usize) -> Vec<ComparisonRow> {
    let mut rows = Vec::new();
    for known in COMPUTED {
        let one_way = Span::from_us(known.rtt_ms * 500);
        let network = (one_way, Span::from_ms(1));
        let losses = simulate_losses(known.members, (false, false), network, seed, trials);
        let detection = SampleSummary::of(&losses.detection);
        let leaderless = SampleSummary::of(&losses.leaderless_one_election);
        let pairs = [
            ("detection mean, ms", known.detection[0], detection.mean),
            ("detection p50, ms", known.detection[1], detection.p50),
            ("detection p99, ms", known.detection[2], detection.p99),
            ("leaderless mean, ms", known.leaderless[0], leaderless.mean),
            ("leaderless p99, ms", known.leaderless[1], leaderless.p99),
            (
                "near ties, share",
                known.near_ties,
                losses.share_near_ties(),
            ),
        ];
        let setting = format!("{} members, round trip {} ms", known.members, known.rtt_ms);
        add_rows(&mut rows, FORMULA, &setting, &pairs);
    }
    let lab_delays = (Span::from_us(500), Span::from_ms(5));
    for known in MODELLED {
        let rules = (known.lease, known.pre_vote);
        let losses = simulate_losses(known.members, rules, lab_delays, seed, trials);
        let leader = SampleSummary::of(&losses.leader);
        let pairs = [
            ("leader p50, s", known.leader_s[0], leader.p50 / 1e3),
            ("leader p90, s", known.leader_s[1], leader.p90 / 1e3),
            ("leader p99, s", known.leader_s[2], leader.p99 / 1e3),
            (
                "over 2.0 s, share",
                known.over_2s,
                losses.share_over(2_000.0),
            ),
            (
                "second elections, share",
                known.repeated,
                losses.share_repeated(),
            ),
        ];
        let lease = if known.lease { "lease" } else { "no lease" };
        let pre = if known.pre_vote {
            "pre-vote"
        } else {
            "no pre-vote"
        };
        let setting = format!("{} members, {lease}, {pre}", known.members);
        add_rows(&mut rows, MODEL, &setting, &pairs);
    }
    for known in MEASURED {
        let losses = simulate_losses(known.members, (true, false), lab_delays, seed, trials);
        let leader = SampleSummary::of(&losses.leader);
        let least = losses.leader.first().map_or(0.0, |took| took / 1e3);
        let mut pairs = vec![
            ("leader min, s", known.leader_s[0], least),
            ("leader p50, s", known.leader_s[1], leader.p50 / 1e3),
            ("leader p90, s", known.leader_s[2], leader.p90 / 1e3),
        ];
        if let Some(over) = known.over_2s {
            let share = f64::from(over) / f64::from(known.losses);
            pairs.push(("over 2.0 s, share", share, losses.share_over(2_000.0)));
        }
        let setting = format!("{} members, {}", known.members, known.fault);
        add_rows(&mut rows, ETCD, &setting, &pairs);
    }
    rows
}

/// Compares write latencies on slow disks with measurements of a real etcd.
#[must_use]
pub fn slow_disk_table(seed: u64, writes: u64) -> Vec<ComparisonRow> {
    let mut rows = Vec::new();
    for known in SLOW_DISKS {
        let ours = simulate_writes(&known, seed, writes);
        let [leader, follower] = known.median_ms;
        let pairs = [
            (
                "at the leader p50, ms",
                leader,
                quantile(&ours.at_leader, 0.5),
            ),
            (
                "at a follower p50, ms",
                follower,
                quantile(&ours.at_follower, 0.5),
            ),
        ];
        let whose = if known.all_members {
            "every disk"
        } else {
            "the leader's disk"
        };
        let (sync, interval) = (known.sync_ms, known.interval_ms);
        let setting = format!("{whose} takes {sync} ms, a write each {interval} ms");
        add_rows(&mut rows, ETCD_DISK, &setting, &pairs);
    }
    rows
}

/// Repeats the measurement `known` in the model.
#[must_use]
pub fn simulate_writes(known: &MeasuredSlowDisk, seed: u64, writes: u64) -> SlowDiskWrites {
    let setting = SlowDiskSetting {
        options: EtcdOptions::of(EtcdRelease::new(4, 23)),
        sync: Span::from_ms(known.sync_ms),
        all_members: known.all_members,
        interval: Span::from_ms(known.interval_ms),
    };
    slow_disk_writes(&setting, seed, writes)
}

fn simulate_losses(
    members: usize,
    (lease, pre_vote): (bool, bool),
    (one_way, fsync): (Span, Span),
    seed: u64,
    trials: usize,
) -> LeaderLosses {
    let options = EtcdOptions {
        pre_vote,
        check_quorum: lease,
        ..EtcdOptions::of(EtcdRelease::new(4, 23))
    };
    let setting = ElectionSetting {
        members,
        options,
        one_way,
        fsync,
    };
    leader_losses(&setting, seed, trials)
}

fn add_rows(
    rows: &mut Vec<ComparisonRow>,
    source: &'static str,
    setting: &str,
    pairs: &[(&'static str, f64, f64)],
) {
    for (what, theirs, ours) in pairs {
        rows.push(ComparisonRow {
            source,
            label: format!("{setting}: {what}"),
            theirs: Some(*theirs),
            ours: Some(*ours),
        });
    }
}
