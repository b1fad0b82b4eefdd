//! Compares the etcd model with the Raft paper, computed tables and a real etcd, within the tolerances that these
//! comparisons allow.

use quorate_manifest::time::Span;
use quorate_world::etcd::comparison::election::{
    ElectionSetting, LeaderLosses, SampleSummary, leader_losses,
};
use quorate_world::etcd::comparison::fig16::{TimeoutRange, fig16};
use quorate_world::etcd::comparison::known_results::{
    COMPUTED, ComputedLoss, MEASURED, MODELLED, SLOW_DISKS,
};
use quorate_world::etcd::comparison::table::simulate_writes;
use quorate_world::etcd::comparison::{election_table, fig16_table, quantile};
use quorate_world::etcd::version::{EtcdOptions, EtcdRelease};
use std::sync::OnceLock;

const MINUTE: Span = Span::from_secs(60);

/// The one-way latency between members on one host, and the duration of an fsync there.
const NETWORK: (Span, Span) = (Span::from_us(500), Span::from_ms(5));

fn assert_near(what: &str, ours: f64, theirs: f64, tolerance: f64) {
    let off = (ours - theirs).abs() / theirs;
    println!(
        "{what}: {ours:.1} beside {theirs:.1} ({:.1} %)",
        off * 100.0
    );
    assert!(
        off <= tolerance,
        "{what}: {ours} is not within {tolerance} of {theirs}"
    );
}

fn row(low_ms: u32, high_ms: u32, trials: usize) -> (SampleSummary, usize) {
    fig16(TimeoutRange { low_ms, high_ms }, 1, trials, MINUTE)
}

#[test]
fn fixed_timeouts_elect_no_leader() {
    let (_, never) = row(150, 150, 200);
    assert_eq!(never, 200);
}

#[test]
fn timeouts_with_5_ms_of_randomness_elect_a_leader() {
    let (times, never) = row(150, 155, 15_000);
    assert_eq!(never, 0);
    println!("150-155 {times:?}");
    assert_near("150-155 median", times.p50, 287.0, 0.10);
}

#[test]
fn timeouts_with_50_ms_of_randomness_bound_the_worst_case() {
    let (times, _) = row(150, 200, 1_000);
    assert_near("150-200 max of 1,000", times.max, 513.0, 0.5);
}

#[test]
fn short_timeouts_elect_a_leader_fast() {
    let (times, never) = row(12, 24, 15_000);
    assert_eq!(never, 0);
    println!("12-24 {times:?}");
    assert_near("12-24 mean", times.mean, 35.0, 0.10);
    let (times, _) = row(12, 24, 1_000);
    assert_near("12-24 max of 1,000", times.max, 152.0, 0.5);
}

fn simulate_losses(
    members: usize,
    (lease, pre_vote): (bool, bool),
    network: (Span, Span),
) -> LeaderLosses {
    let options = EtcdOptions {
        pre_vote,
        check_quorum: lease,
        ..EtcdOptions::of(EtcdRelease::new(4, 23))
    };
    let setting = ElectionSetting {
        members,
        options,
        one_way: network.0,
        fsync: network.1,
    };
    leader_losses(&setting, 1, 6_000)
}

/// Returns the leader losses of three or five members with the lease and without pre-vote, as in etcd 3.4. The result
/// is cached, because two tests use it.
fn losses_with_lease(members: usize) -> &'static LeaderLosses {
    static LOSSES: [OnceLock<LeaderLosses>; 2] = [OnceLock::new(), OnceLock::new()];
    LOSSES[usize::from(members == 5)]
        .get_or_init(|| simulate_losses(members, (true, false), NETWORK))
}

/// Compares only the shortest and the longest round-trip time.
#[test]
fn leader_loss_by_distance() {
    let ends = |known: &ComputedLoss| matches!(known.rtt_ms, 1 | 100);
    compare_by_distance(COMPUTED.into_iter().filter(ends));
}

#[test]
#[ignore = "needs ten seconds: every distance"]
fn leader_loss_at_every_distance() {
    compare_by_distance(COMPUTED.into_iter());
}

fn compare_by_distance(rows: impl Iterator<Item = ComputedLoss>) {
    for known in rows {
        let one_way = Span::from_us(known.rtt_ms * 500);
        let losses = simulate_losses(known.members, (false, false), (one_way, Span::from_ms(1)));
        let what = |name: &str| format!("{} x {} ms {name}", known.members, known.rtt_ms);
        let detection = SampleSummary::of(&losses.detection);
        let leaderless = SampleSummary::of(&losses.leaderless_one_election);
        for (name, ours, theirs, tolerance) in [
            ("detection mean", detection.mean, known.detection[0], 0.02),
            ("detection p50", detection.p50, known.detection[1], 0.03),
            ("detection p99", detection.p99, known.detection[2], 0.03),
            (
                "leaderless mean",
                leaderless.mean,
                known.leaderless[0],
                0.03,
            ),
            ("leaderless p99", leaderless.p99, known.leaderless[1], 0.03),
        ] {
            assert_near(&what(name), ours, theirs, tolerance);
        }
        let ties = losses.share_near_ties();
        println!(
            "{}: {ties:.4} beside {}",
            what("near ties"),
            known.near_ties
        );
        assert!((ties - known.near_ties).abs() < 0.01 + 0.1 * known.near_ties);
    }
}

#[test]
fn leader_loss_with_lease_and_pre_vote() {
    for known in MODELLED {
        let new;
        let losses = match (known.lease, known.pre_vote) {
            (true, false) => losses_with_lease(known.members),
            other => {
                new = simulate_losses(known.members, other, NETWORK);
                &new
            }
        };
        let leader = SampleSummary::of(&losses.leader);
        let (lease, pre) = (known.lease, known.pre_vote);
        let what = |name: &str| format!("{} lease={lease} pre={pre} {name}", known.members);
        assert_near(&what("p50"), leader.p50 / 1e3, known.leader_s[0], 0.03);
        assert_near(&what("p90"), leader.p90 / 1e3, known.leader_s[1], 0.06);
        // If about one leader loss in a hundred needs a second election, the 99th percentile is not stable.
        let cliff = (known.repeated - 0.01).abs() < 0.005;
        let tolerance = if cliff { 0.20 } else { 0.06 };
        assert_near(&what("p99"), leader.p99 / 1e3, known.leader_s[2], tolerance);
        let shares = [
            ("over 2 s", losses.share_over(2_000.0), known.over_2s),
            ("repeated", losses.share_repeated(), known.repeated),
        ];
        for (name, ours, theirs) in shares {
            println!("{}: {ours:.4} beside {theirs}", what(name));
            assert!((ours - theirs).abs() < 0.015, "{}", what(name));
        }
    }
}

/// Against a real etcd: the median is within 10%, and the share above 2.0 s, pooled over both sizes, is 4 to 15%.
#[test]
fn leader_loss_of_a_real_etcd() {
    let mut over = 0.0;
    for known in MEASURED.iter().filter(|row| row.fault == "all") {
        let losses = losses_with_lease(known.members);
        let median = SampleSummary::of(&losses.leader).p50 / 1e3;
        assert_near("median of a real etcd", median, known.leader_s[1], 0.10);
        over += losses.share_over(2_000.0) / 2.0;
    }
    println!("over 2 s: {over:.3}");
    assert!((0.04..0.15).contains(&over), "{over}");
}

#[test]
fn writes_of_a_real_etcd_on_slow_disks() {
    for known in &SLOW_DISKS {
        let ours = simulate_writes(known, 1, 400);
        let what = |at: &str| format!("{} ms, all: {}, {at}", known.sync_ms, known.all_members);
        let sides = [("leader", ours.at_leader), ("follower", ours.at_follower)];
        for ((at, sorted), theirs) in sides.into_iter().zip(known.median_ms) {
            assert_near(&what(at), quantile(&sorted, 0.5), theirs, 0.35);
        }
        assert_eq!((ours.elections, ours.failed), (0, 0), "{}", what("all"));
    }
}

#[test]
fn comparison_tables_contain_every_known_number() {
    let fig16 = fig16_table(1, 200);
    assert!(
        fig16[0].theirs.is_none() && fig16[0].ours.is_none(),
        "{:?}",
        fig16[0]
    );
    assert!(fig16[1..].iter().all(|row| row.ours.is_some()));
    let rows = election_table(1, 100);
    let (computed, modelled, measured) = (6 * 10, 5 * 6, 3 * 8 + 2);
    assert_eq!(rows.len(), computed + modelled + measured);
    for row in rows.iter().filter(|row| row.label.contains("p50")) {
        let (ours, theirs) = (row.ours.expect("a number"), row.theirs.expect("a number"));
        // The tolerance allows for the variance of rows with 20 losses each.
        assert!((ours / theirs - 1.0).abs() < 0.15, "{row:?}");
    }
}
