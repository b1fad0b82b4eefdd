//! Tests of how many events a request needs, and that the same seed gives the same run.

use super::fixture::*;
use crate::ids::EndpointId;
use crate::traffic::*;
use quorate_manifest::time::Span;

/// Runs at most one population for `span`. Returns the numbers of all events and of started requests.
fn events(settings: Option<PopulationSettings>, span: Span, polling: bool) -> (u64, u64) {
    let mut lab = TrafficFixture::ingress(1);
    lab.traffic.set_polling(&mut lab.env, polling);
    let clients = settings.map(|settings| lab.clients(settings));
    lab.run(span);
    let started = clients.map_or(0, |clients| lab.traffic.stats(clients).started);
    (lab.env.queue.scheduled(), started)
}

#[test]
fn a_healthy_request_costs_two_events_and_a_write_three() {
    let span = secs(200);
    let (checks, _) = events(None, span, true);
    for (kind, served_events, most) in [
        (RequestKind::Ingress, 0, 2.1),
        (RequestKind::ApiRead, 0, 2.1),
        (RequestKind::ApiWrite, 1, 3.1),
    ] {
        let settings = PopulationSettings {
            kind,
            ..PopulationSettings::default()
        };
        let (all, started) = events(Some(settings), span, true);
        // The event with which the environment responds to a write is not counted.
        let own = all - checks - served_events * started;
        let each = own as f64 / started as f64;
        assert!(started > 9_000 && each <= most, "{kind:?}: {each} events");
    }
}

#[test]
fn response_costs_no_event_without_polling() {
    let (checks, _) = events(None, secs(200), false);
    let (all, started) = events(Some(PopulationSettings::default()), secs(200), false);
    let each = (all - checks) as f64 / started as f64;
    assert!(started > 9_000 && each <= 1.1, "{each} events");
}

#[test]
fn responses_without_events_succeed_and_fail_like_the_others() {
    for seed in 1..=5 {
        let (_, failures, ok) = notes_and_failures(seed, false);
        assert!(!failures.is_empty());
        let (_, with_events, their_ok) = notes_and_failures(seed, true);
        let begins = |all: &[FailedRequest]| Vec::from_iter(all.iter().map(|it| it.start));
        assert_eq!((begins(&failures), ok), (begins(&with_events), their_ok));
    }
}

#[test]
fn checks_cost_no_events_without_polling() {
    let (polling, _) = events(None, secs(100), true);
    let (paused, _) = events(None, secs(100), false);
    let dns_checks = 3 * 10;
    assert!(polling > 9 * 2 * 100, "{polling}");
    assert!(paused < dns_checks + 9 * 4 + 10, "{paused}");
}

/// Notes and failures of a run with faults.
fn notes_and_failures(seed: u64, polling: bool) -> (Vec<String>, Vec<FailedRequest>, u64) {
    let mut lab = TrafficFixture::ingress(seed);
    lab.traffic.set_polling(&mut lab.env, polling);
    let clients = lab.clients(PopulationSettings {
        os_mix: vec![
            (ClientOs::Linux, 2),
            (ClientOs::Ios, 1),
            (ClientOs::Windows, 1),
        ],
        keep_alive: 0.5,
        connections: 20,
        ..PopulationSettings::default()
    });
    lab.run(secs(40));
    lab.power_off(EndpointId(12));
    lab.run(secs(40));
    lab.power_off(EndpointId(2));
    lab.run(secs(40));
    lab.power_on(EndpointId(12));
    lab.power_on(EndpointId(2));
    lab.run(secs(80));
    let notes = lab.env.notes.iter();
    let notes = notes.map(|(at, note)| format!("{at} {note:?}")).collect();
    let stats = lab.traffic.stats(clients);
    (notes, stats.failures.clone(), stats.ok)
}

#[test]
fn same_seed_gives_the_same_traffic_run() {
    let (notes, failures, ok) = notes_and_failures(9, true);
    assert!(notes.len() > 8 && !failures.is_empty());
    assert_eq!(notes_and_failures(9, true), (notes, failures.clone(), ok));
    assert_ne!(notes_and_failures(10, true).1, failures);
}

#[test]
fn paused_checks_detect_the_same_changes_at_the_same_times() {
    for change in ["BackendDown", "BackendUp"] {
        let changes = |polling| -> Vec<String> {
            let notes = notes_and_failures(9, polling).0.into_iter();
            notes.filter(|note| note.contains(change)).collect()
        };
        let found = changes(false);
        assert!(found.len() >= 2, "{found:?}");
        assert_eq!(found, changes(true));
    }
}
