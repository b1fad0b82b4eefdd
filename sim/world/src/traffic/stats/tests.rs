//! Tests of how outages and recoveries are derived from successful and failed requests.

use super::*;

fn at(ms: u64) -> Time {
    Time::ZERO + Span::from_ms(ms)
}

fn failed(start_ms: u64, end_ms: u64, os: ClientOs) -> FailedRequest {
    FailedRequest {
        start: at(start_ms),
        end: at(end_ms),
        os,
        cause: RequestError::Timeout,
    }
}

#[test]
fn outages_group_failures_by_their_gaps() {
    let mut stats = RequestStats::default();
    for (start, end) in [(9_000, 9_100), (1_000, 10_000), (20_000, 21_000)] {
        stats.fail(failed(start, end, ClientOs::Linux));
    }
    let found: Vec<_> = stats
        .outages(Span::from_secs(5))
        .iter()
        .map(|outage| (outage.start, outage.end, outage.failed))
        .collect();
    let expected = [(at(1_000), at(10_000), 2), (at(20_000), at(21_000), 1)];
    assert_eq!(found, expected);
    assert_eq!(stats.outages(Span::from_secs(11)).len(), 1);
}

#[test]
fn last_failure_after_counts_the_chosen_clients_only() {
    let mut stats = RequestStats::default();
    stats.fail(failed(100, 900, ClientOs::Ios));
    stats.fail(failed(1_500, 3_000, ClientOs::Linux));
    stats.fail(failed(2_000, 2_000 + 5_000, ClientOs::Windows));
    let clean = |fault, until, os| stats.last_failure_after(at(fault), at(until), os);
    assert_eq!(clean(1_000, 9_000, None), Some(Span::from_ms(6_000)));
    assert_eq!(
        clean(1_000, 9_000, Some(ClientOs::Linux)),
        Some(Span::from_ms(2_000))
    );
    assert_eq!(
        clean(1_000, 9_000, Some(ClientOs::Ios)),
        None,
        "it was before the fault"
    );
    assert_eq!(clean(1_000, 1_900, None), Some(Span::from_ms(2_000)));
}

#[test]
fn latencies_belong_to_the_part_in_which_requests_started() {
    let mut stats = RequestStats::default();
    stats.succeed(at(500), at(600));
    stats.begin_part(at(1_000));
    stats.succeed(at(1_500), at(1_700));
    stats.begin_part(at(2_000));
    stats.succeed(at(1_900), at(2_900));
    stats.succeed(at(2_500), at(2_550));
    let count = |from, to| stats.latencies(at(from), at(to)).len();
    assert_eq!([count(1_000, 2_000), count(2_000, 3_000)], [2, 1]);
    assert_eq!(count(1_000, 3_000), 3);
    assert_eq!(stats.latency_us().len(), 4, "with the one before all parts");
}

#[test]
fn succeed_reports_recovery_after_a_period_without_failures() {
    let mut stats = RequestStats::default();
    stats.mark(at(1_000));
    assert_eq!(
        stats.fail(failed(1_000, 2_000, ClientOs::Linux)),
        ServiceChange::Fails
    );
    assert_eq!(stats.succeed(at(900), at(2_100)), ServiceChange::Same);
    assert_eq!(
        stats.first_success_after(at(1_000)),
        None,
        "it began before"
    );
    assert_eq!(stats.succeed(at(2_100), at(2_200)), ServiceChange::Same);
    assert_eq!(
        stats.first_success_after(at(1_000)),
        Some(Span::from_ms(1_200))
    );
    let recovered = ServiceChange::Recovers { since: at(2_000) };
    assert_eq!(stats.succeed(at(33_000), at(33_100)), recovered);
    assert_eq!(stats.between(at(0), at(40_000)), (3, 4));
}
