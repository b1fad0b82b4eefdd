//! Databases of three copies that are observed every second. A copy of a terabyte takes 1,000 s.

use super::*;

const TERABYTE: u64 = 1_000_000_000_000;

const ALL: [bool; 3] = [true; 3];
const WITHOUT_FIRST: [bool; 3] = [false, true, true];

fn database(lag_ms: u64) -> SimDatabase {
    SimDatabase::new(DatabaseSettings {
        lag: Span::from_ms(lag_ms),
        failover: Span::from_secs(30),
        switchover: Span::ZERO,
        size: TERABYTE,
        writes: Some(Rate(100_000)),
        write_size: 4_096,
    })
}

fn at(seconds: u64) -> Time {
    Time::ZERO + Span::from_secs(seconds)
}

/// Observes it from one second to before another; returns the failovers with their times.
fn play(
    database: &mut SimDatabase,
    seconds: std::ops::Range<u64>,
    connected: [bool; 3],
) -> Vec<(u64, DatabaseFailover)> {
    let transfer = |_: usize, _: usize, bytes: u64| Span::from_ms(bytes / 1_000_000);
    let observed = seconds.filter_map(|second| {
        let failover = database.observe(at(second), &connected, 3, transfer)?;
        Some((second, failover))
    });
    observed.collect()
}

#[test]
fn failover_loses_the_last_writes_and_costs_a_whole_copy() {
    let mut database = database(200);
    assert_eq!(play(&mut database, 0..10, ALL), []);
    assert_eq!((database.primary(), database.serves()), (Some(0), true));
    let found = play(&mut database, 10..53, WITHOUT_FIRST);
    let failover = DatabaseFailover {
        to: 1,
        lost: Some(20),
    };
    assert_eq!(found, [(40, failover)]);
    // The old primary is back: it has writes that the new one lacks.
    play(&mut database, 53..60, ALL);
    assert_eq!((database.primary(), database.serves()), (Some(1), true));
    assert_eq!(database.history().whole, [(at(0), true), (at(10), false)]);
    assert_eq!(database.history().whole_by, Some(at(1_053)));
    play(&mut database, 60..1_060, ALL);
    let history = database.history();
    assert_eq!(history.lost_writes, [(at(40), 20)]);
    assert_eq!(history.whole.last(), Some(&(at(1_053), true)));
    assert_eq!(history.whole_by, None);
}

#[test]
fn primary_that_is_back_in_time_stays() {
    let mut database = database(200);
    play(&mut database, 0..10, ALL);
    assert_eq!(play(&mut database, 10..39, WITHOUT_FIRST), []);
    assert!(!database.serves(), "it has no lock");
    play(&mut database, 39..41, ALL);
    assert_eq!((database.primary(), database.serves()), (Some(0), true));
    let expected = [(at(0), true), (at(10), false), (at(39), true)];
    assert_eq!(database.history().whole, expected);
}

#[test]
fn replica_that_was_away_fetches_what_it_missed() {
    // Without lag no write is lost, so the old primary is such a replica, too.
    for (lag, away) in [(200, [true, true, false]), (0, WITHOUT_FIRST)] {
        let mut database = database(lag);
        play(&mut database, 0..10, ALL);
        play(&mut database, 10..10_010, away);
        play(&mut database, 10_010..10_020, ALL);
        // Four GB of writes.
        let expected = [(at(0), true), (at(10), false), (at(10_015), true)];
        assert_eq!(database.history().whole, expected, "{lag}");
        assert_eq!(
            database
                .history()
                .lost_writes
                .iter()
                .map(|lost| lost.1)
                .sum::<u64>(),
            0
        );
    }
}

#[test]
fn nothing_takes_over_while_no_whole_copy_is_connected() {
    let mut database = database(200);
    play(&mut database, 0..10, [true, false, false]);
    assert!(play(&mut database, 10..100, WITHOUT_FIRST).is_empty());
    assert_eq!((database.primary(), database.serves()), (Some(0), false));
}

#[test]
fn primary_that_is_shut_down_hands_over_without_a_loss() {
    let switchover = DatabaseFailover {
        to: 1,
        lost: Some(0),
    };
    // In the second case the replicas have just returned, and need 4 s for what they have missed.
    for (before, takes_over) in [(ALL, 10_001), ([true, false, false], 10_005)] {
        let mut database = database(200);
        play(&mut database, 0..10_000, before);
        play(&mut database, 10_000..10_001, ALL);
        database.shut_down_primary(at(10_000));
        assert!(!database.serves());
        let found = play(&mut database, 10_001..10_060, WITHOUT_FIRST);
        assert_eq!(found, [(takes_over, switchover)]);
        assert!(database.serves());
    }
}

#[test]
fn primary_without_a_replica_serves_until_it_ends() {
    let mut database = database(200);
    play(&mut database, 0..10, [true, false, false]);
    database.shut_down_primary(at(9));
    assert!(database.serves());
}
