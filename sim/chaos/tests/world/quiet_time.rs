//! Quiet time is skipped, but events that depend on the calendar still happen on their date.

use crate::api_faults;
use crate::inputs::{load_manifest, prepare, read_scenario};
use crate::worlds::{KEEP, has_converged, has_exited};
use quorate_chaos::outcome::Verdict;
use quorate_chaos::run::PreparedScenario;
use quorate_chaos::scenario::ExpectedAmount;
use quorate_manifest::time::{Span, Time};
use quorate_manifest::units::Duration;
use quorate_model::call::{CaRotationStage, CertificateAge};
use quorate_model::resource::ResourceId;
use quorate_reconcile::engine::Mode;
use quorate_world::timeline::TimelineTrack;
use quorate_world::world::SimWorld;
use std::collections::{BTreeMap, BTreeSet};

const TEN_YEARS: &str = include_str!("../../../../scenarios/ten-years.yaml");
const MAINTAINED: &str = include_str!("../../../../scenarios/manifests/maintained.yaml");

const HOUR: Span = Span::from_secs(3_600);
const DAY: Span = Span::from_secs(86_400);

/// Returns the ten-year scenario, cut to its first weeks.
fn first_weeks(weeks: u64) -> PreparedScenario {
    let mut scenario = read_scenario(TEN_YEARS);
    let end = Duration(DAY.times(7 * weeks));
    for phase in &mut scenario.phases {
        phase.duration = end;
        phase.faults.retain(|fault| fault.at < end);
        phase.changes.retain(|change| change.at < end);
    }
    let expectations = &mut scenario.expect;
    // The minimum numbers of crashes and of replaced machines apply only to the full ten years.
    expectations.retain(|expected| !matches!(expected.at_least, Some(ExpectedAmount::Count(_))));
    prepare(scenario, load_manifest(MAINTAINED))
}

/// Waits until an observation that started after the last skip finds nothing to do.
fn converge_again(world: &mut SimWorld) {
    let from = world.now() + Span::from_secs(10);
    world.run_until(from + HOUR, |world| {
        let last = world.monitor().converged().last();
        has_converged(world) && last.is_some_and(|at| *at >= from)
    });
    assert!(has_converged(world), "{:#?}", world.notes());
}

#[test]
fn three_weeks_with_reboots_and_an_upgrade_take_a_few_hours() {
    let run = first_weeks(3).run(1);
    let notes = || run.notes.iter().map(|note| (note.track, &*note.text));
    let timeline = || notes().collect::<Vec<_>>();
    assert_eq!(run.verdict, Verdict::Pass, "{:#?}", run.expectations);
    assert!(run.simulated > DAY.times(21));
    let (_, simulated) = run.series.span;
    assert!(
        simulated < Time::ZERO + HOUR.times(6),
        "{simulated}: {:#?}",
        timeline()
    );
    // The first event on Saturday is the reboot of a machine, when the window opens.
    let saturday = |(track, text): (TimelineTrack, &str)| {
        track == TimelineTrack::Date && text.starts_with("day 2, 02:00")
    };
    assert!(notes().any(saturday), "{:#?}", timeline());
}

#[test]
fn certificates_are_renewed_before_they_expire_in_skipped_time() {
    let mut world = api_faults::world(1, KEEP);
    world.start_orchestrator();
    let control_planes = ["control-htz", "control-aws", "control-gcp"];
    let control_planes = control_planes.map(|pool| ResourceId::new(format!("shop/{pool}/1")));
    let mut expiries: BTreeMap<&ResourceId, BTreeSet<u64>> = BTreeMap::new();
    for day in 0..260 {
        converge_again(&mut world);
        world.skip_time(world.skippable());
        for machine in &control_planes {
            let report = world.certificates(machine).expect("a control plane");
            assert_ne!(report.age, CertificateAge::Expired, "{machine}: {day}");
            let seen = expiries.entry(machine).or_default();
            seen.insert(report.expires_s);
        }
    }
    assert!(
        expiries.values().all(|expiries| expiries.len() == 2),
        "{expiries:?}"
    );
    assert!(world.date() > Time::ZERO + DAY.times(259));
    assert_eq!(world.monitor().replaced(), []);
    assert_eq!(world.monitor().violations(), []);
}

#[test]
fn cas_are_replaced_before_they_expire_in_skipped_time() {
    let mut world = api_faults::world(1, KEEP);
    // This gives three sets of CAs in two months, which normally takes sixteen years.
    world.set_ca_life(DAY.times(30));
    world.start_orchestrator();
    let nodes = ["control-htz", "control-aws", "control-gcp", "workers-htz"];
    let nodes = nodes.map(|pool| ResourceId::new(format!("shop/{pool}/1")));
    let mut sets: BTreeMap<&ResourceId, BTreeSet<u64>> = BTreeMap::new();
    for day in 0..50 {
        converge_again(&mut world);
        for node in &nodes {
            let report = world.ca_report(node).expect("a node");
            assert_eq!(report.age, CertificateAge::Fresh, "{node}: {day}");
            assert_eq!(report.stage, CaRotationStage::Alone, "{node}: {day}");
            sets.entry(node).or_default().insert(report.issued_s);
        }
        world.skip_time(world.skippable());
    }
    assert!(sets.values().all(|sets| sets.len() == 3), "{sets:?}");
    assert_eq!(world.monitor().replaced(), []);
    assert_eq!(world.monitor().violations(), []);
}

#[test]
fn expiry_of_the_cas_takes_the_cluster_down() {
    let mut world = api_faults::world(2, Mode::Apply);
    world.set_ca_life(DAY.times(3));
    world.start_orchestrator();
    world.run_until(world.now() + HOUR, has_exited);
    world.run(world.now() + Span::from_secs(120));
    // No orchestrator is running to replace the CAs.
    let control_plane = ResourceId::new("shop/control-htz/1");
    let age = |world: &SimWorld| world.ca_report(&control_plane).expect("a node").age;
    while age(&world) != CertificateAge::Expired {
        assert!(world.is_writable_from_outside(|_| false));
        world.skip_time(world.skippable());
    }
    assert!(!world.is_writable_from_outside(|_| false));
}
