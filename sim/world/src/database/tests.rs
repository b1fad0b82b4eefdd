//! Tests with a database of three replicas that is observed every second. Copying a terabyte takes 1,000 s.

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

/// Observes the database once per second in `seconds`. Returns the failovers with their times.
fn simulate(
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
    assert_eq!(simulate(&mut database, 0..10, ALL), []);
    assert_eq!((database.primary(), database.is_serving()), (Some(0), true));
    let found = simulate(&mut database, 10..53, WITHOUT_FIRST);
    let failover = DatabaseFailover {
        to: 1,
        lost: Some(20),
    };
    assert_eq!(found, [(40, failover)]);
    // The old primary returns with writes that the new primary does not have.
    simulate(&mut database, 53..60, ALL);
    assert_eq!((database.primary(), database.is_serving()), (Some(1), true));
    assert_eq!(database.history().in_sync, [(at(0), true), (at(10), false)]);
    assert_eq!(database.history().in_sync_by, Some(at(1_053)));
    simulate(&mut database, 60..1_060, ALL);
    let history = database.history();
    assert_eq!(history.lost_writes, [(at(40), 20)]);
    assert_eq!(history.in_sync.last(), Some(&(at(1_053), true)));
    assert_eq!(history.in_sync_by, None);
}

#[test]
fn primary_that_returns_in_time_stays_primary() {
    let mut database = database(200);
    simulate(&mut database, 0..10, ALL);
    assert_eq!(simulate(&mut database, 10..39, WITHOUT_FIRST), []);
    assert!(!database.is_serving(), "it has no lock");
    simulate(&mut database, 39..41, ALL);
    assert_eq!((database.primary(), database.is_serving()), (Some(0), true));
    let expected = [(at(0), true), (at(10), false), (at(39), true)];
    assert_eq!(database.history().in_sync, expected);
}

#[test]
fn disconnected_replica_fetches_the_writes_it_missed() {
    // Without lag no write is lost, so the old primary also catches up like a replica.
    for (lag, away) in [(200, [true, true, false]), (0, WITHOUT_FIRST)] {
        let mut database = database(lag);
        simulate(&mut database, 0..10, ALL);
        simulate(&mut database, 10..10_010, away);
        simulate(&mut database, 10_010..10_020, ALL);
        // Four GB of writes.
        let expected = [(at(0), true), (at(10), false), (at(10_015), true)];
        assert_eq!(database.history().in_sync, expected, "{lag}");
        let lost = database.history().lost_writes.iter();
        assert_eq!(lost.map(|(_, writes)| writes).sum::<u64>(), 0);
    }
}

#[test]
fn no_failover_while_no_complete_replica_is_connected() {
    let mut database = database(200);
    simulate(&mut database, 0..10, [true, false, false]);
    assert!(simulate(&mut database, 10..100, WITHOUT_FIRST).is_empty());
    assert_eq!(database.primary(), Some(0));
    assert!(!database.is_serving());
}

#[test]
fn primary_that_is_shut_down_hands_over_without_a_loss() {
    let switchover = DatabaseFailover {
        to: 1,
        lost: Some(0),
    };
    // In the second case the replicas have just reconnected, and need 4 s to catch up.
    for (before, takes_over) in [(ALL, 10_001), ([true, false, false], 10_005)] {
        let mut database = database(200);
        simulate(&mut database, 0..10_000, before);
        simulate(&mut database, 10_000..10_001, ALL);
        database.shut_down_primary(at(10_000));
        assert!(!database.is_serving());
        let found = simulate(&mut database, 10_001..10_060, WITHOUT_FIRST);
        assert_eq!(found, [(takes_over, switchover)]);
        assert!(database.is_serving());
    }
}

#[test]
fn primary_without_a_replica_serves_until_it_exits() {
    let mut database = database(200);
    simulate(&mut database, 0..10, [true, false, false]);
    database.shut_down_primary(at(9));
    assert!(database.is_serving());
}
