//! Machines over ssh, and faults that hit them.

use super::*;
use quorate_model::call::MachineReport;
use quorate_model::resource::Kind;

fn installed_kinds(world: &mut CloudFixture, machine: &Arc<Resource>) -> Vec<Kind> {
    match world.host(Verb::Probe, machine) {
        Ok(Reply::Machine(MachineReport { installed, .. })) => {
            installed.iter().map(|(k, _)| *k).collect()
        }
        other => panic!("expected a view, got {other:?}"),
    }
}

fn add_static_host(world: &mut CloudFixture) -> Arc<Resource> {
    let host = static_host(1, "192.0.2.1");
    world.place(&host);
    host
}

/// Starts to prepare a machine, and does not wait for the response.
fn start_install(world: &mut CloudFixture, machine: &Resource) -> CallId {
    let install = call("hosts", Verb::Create, &os(machine));
    world.send(install, Span::from_secs(600))
}

fn last_change(world: &CloudFixture) -> &CloudEffect {
    &world.env.changes.last().expect("something changed").1
}

#[test]
fn install_takes_its_time_and_needs_prerequisites() {
    let mut world = world(1);
    let host = add_static_host(&mut world);
    let steps = [
        (os(&host), 20..130),
        (peer(&host), 1..6),
        (links(&host), 0..3),
        (proxy(&host), 0..3),
        (balancer(&host, "edge"), 4..12),
        (balancer(&host, "api"), 4..12),
    ];
    for (resource, _) in &steps[1..5] {
        let error = class(world.host(Verb::Create, resource));
        assert_eq!(error, ErrorClass::NotFound, "{} is early", resource.id);
    }
    for (resource, expected) in &steps {
        let before = world.env.now();
        let response = world.host(Verb::Create, resource);
        assert!(response.is_ok(), "{}: {response:?}", resource.id);
        let took = world.env.now().since(before).as_secs();
        assert!(expected.contains(&took), "{}: {took} s", resource.id);
        let reported = matches!(last_change(&world), CloudEffect::Installed { resource: r, .. } if r == resource);
        assert!(reported, "the world knows of {}", resource.id);
    }
    let all = [
        Kind::Host,
        Kind::Peer,
        Kind::Links,
        Kind::LoadBalancer,
        Kind::LoadBalancer,
        Kind::ApiProxy,
    ];
    assert_eq!(installed_kinds(&mut world, &host), all);
    assert_eq!(world.cloud.installed(&host.id).count(), 6);

    let changes = world.env.changes.len();
    let before = world.env.now();
    assert_eq!(world.host(Verb::Create, &steps[0].0), Ok(Reply::Done));
    assert!(
        world.env.now().since(before) < Span::from_secs(3),
        "nothing was to be done"
    );
    assert_eq!(world.env.changes.len(), changes);
    assert_eq!(world.host(Verb::Delete, &proxy(&host)), Ok(Reply::Done));
    let gone = matches!(
        last_change(&world),
        CloudEffect::Uninstalled {
            kind: Kind::ApiProxy,
            ..
        }
    );
    assert!(gone, "the world knows that the proxy is gone");
    assert_eq!(world.host(Verb::Delete, &proxy(&host)), Ok(Reply::Done));
}

#[test]
fn update_with_new_addresses_is_reported() {
    let mut world = world(2);
    let host = add_static_host(&mut world);
    world.host(Verb::Create, &os(&host)).expect("prepared");
    let (peer, friend) = (peer(&host), ResourceId::new("shop/other/1"));
    for address in [[192, 0, 2, 9], [192, 0, 2, 10]] {
        let mut call = call("hosts", Verb::Update, &peer);
        call.addresses = vec![(friend.clone(), address.into())];
        let before = world.env.now();
        world.request(call.clone()).expect("done");
        assert!(
            world.env.now().since(before) > Span::from_ms(1_500),
            "it is work"
        );
        let expected = CloudEffect::Installed {
            machine: host.id.clone(),
            resource: Arc::clone(&peer),
            addresses: call.addresses,
        };
        assert_eq!(*last_change(&world), expected);
    }
}

#[test]
fn ssh_needs_a_path_and_a_booted_machine_at_the_address() {
    let mut world = world(3);
    world.network("htz");
    let machine = machine_at("htz", 1);
    let probe = |world: &mut CloudFixture| world.host(Verb::Probe, &machine_at("htz", 1));
    assert_eq!(class(probe(&mut world)), ErrorClass::Retryable);
    expect_exists(world.provider(Verb::Create, &machine));
    let before = world.env.now();
    assert_eq!(class(probe(&mut world)), ErrorClass::Retryable);
    assert_eq!(world.env.now().since(before).as_secs(), 10);
    world.advance(Span::from_secs(120));
    assert_eq!(installed_kinds(&mut world, &machine), []);
    world.env.unreachable.insert(machine.id.clone());
    assert_eq!(class(probe(&mut world)), ErrorClass::Retryable);
    world.env.unreachable.clear();
    let mut stale = call("hosts", Verb::Probe, &machine);
    stale.addresses = vec![(machine.id.clone(), [192, 0, 2, 99].into())];
    assert_eq!(class(world.request(stale)), ErrorClass::Retryable);
}

#[test]
fn machine_work_is_locked_and_outlives_its_caller() {
    let mut world = world(5);
    let host = add_static_host(&mut world);
    start_install(&mut world, &host);
    world.advance(Span::from_secs(2));
    world.cloud.drop_callers();
    let second = world.host(Verb::Create, &os(&host));
    assert_eq!(class(second), ErrorClass::Busy);
    world.advance(Span::from_secs(200));
    assert_eq!(installed_kinds(&mut world, &host), [Kind::Host]);
}

type MachineHit = fn(&mut SimCloud, &mut TestCloudEnv, &ResourceId) -> bool;

/// Four ways to lose a machine, and whether its disk stays.
const HITS: [(&str, MachineHit, bool); 4] = [
    ("kill", |c, s, id| c.kill(s, id), true),
    ("stop", |c, s, id| c.stop(s, id), true),
    ("reboot", |c, s, id| c.reboot(s, id), true),
    ("destroy", |c, s, id| c.destroy(s, id), false),
];

#[test]
fn machine_lost_during_work_gives_no_response() {
    for (name, hit, keeps_disk) in HITS {
        let mut world = world(6);
        let machine = world.up("lab", 1);
        let plane = control_plane(&machine);
        world.cloud.mark_installed(&machine.id, Arc::clone(&plane));
        let id = start_install(&mut world, &machine);
        world.advance(Span::from_secs(1));
        assert!(hit(&mut world.cloud, &mut world.env, &machine.id), "{name}");
        world.advance(Span::from_secs(200));
        assert!(!world.env.responses.contains_key(&id), "{name}: no answer");
        let on_disk: Vec<_> = world.cloud.installed(&machine.id).cloned().collect();
        assert_eq!(on_disk.contains(&plane), keeps_disk, "{name}");
        assert!(
            !on_disk.contains(&os(&machine)),
            "{name}: half done is not done"
        );
        assert_eq!(world.is_up(&machine), name == "reboot", "{name}");
        if keeps_disk {
            world.cloud.start(&mut world.env, &machine.id);
            world.advance(Span::from_secs(60));
            let again = world.host(Verb::Create, &os(&machine));
            assert_eq!(again, Ok(Reply::Done), "{name}");
        }
    }
}

#[test]
fn machine_lost_during_login_is_not_changed() {
    for (name, hit, _) in HITS {
        let mut world = world(6);
        let machine = world.up("lab", 1);
        let id = start_install(&mut world, &machine);
        assert!(hit(&mut world.cloud, &mut world.env, &machine.id), "{name}");
        world.advance(Span::from_secs(100));
        let outcome = world.env.responses[&id].1.clone();
        assert_eq!(class(outcome), ErrorClass::Retryable, "{name}");
    }
}

#[test]
fn power_changes_are_reported_and_shown_by_the_api() {
    let mut world = world(7);
    let machine = world.up("lab", 1);
    let id = &machine.id;
    let CloudFixture { cloud, env, .. } = &mut world;
    assert!(!cloud.start(env, id) && !cloud.resume(env, id), "it runs");
    assert!(cloud.pause(env, id) && !cloud.pause(env, id));
    assert_eq!(
        class(world.host(Verb::Probe, &machine)),
        ErrorClass::Retryable
    );
    assert_eq!(world.state(&machine), MachineState::Running);
    let CloudFixture { cloud, env, .. } = &mut world;
    assert!(cloud.resume(env, id));
    assert!(cloud.kill(env, id) && !cloud.stop(env, id));
    let shown = world.state(&machine);
    assert_eq!(shown, MachineState::Running, "the API does not know");
    let CloudFixture { cloud, env, .. } = &mut world;
    assert!(cloud.start(env, id) && !cloud.start(env, id));
    assert!(cloud.stop(env, id) && !cloud.kill(env, id));
    world.cloud.start(&mut world.env, id);
    world.advance(Span::from_secs(60));
    let CloudFixture { cloud, env, .. } = &mut world;
    assert!(cloud.stop(env, id));
    assert_eq!(
        *last_change(&world),
        CloudEffect::MachineDown {
            machine: id.clone(),
            hard: false
        }
    );
    assert_eq!(world.state(&machine), MachineState::Stopped);
    assert_eq!(world.provider(Verb::Update, &machine), Ok(Reply::Done));
    world.advance(Span::from_secs(60));
    assert!(world.is_up(&machine), "an update switches it on");
    let ups = world.env.changes.iter();
    let ups = ups.filter(|(_, change)| matches!(change, CloudEffect::MachineUp { .. }));
    assert_eq!(ups.count(), 3);
}

#[test]
fn paused_work_ends_after_the_pause() {
    let mut world = world(8);
    let host = add_static_host(&mut world);
    let id = start_install(&mut world, &host);
    world.advance(Span::from_secs(2));
    assert!(world.cloud.pause(&mut world.env, &host.id));
    world.advance(Span::from_secs(300));
    assert!(!world.env.responses.contains_key(&id));
    assert!(world.cloud.resume(&mut world.env, &host.id));
    world.advance(Span::from_secs(5));
    assert_eq!(world.env.responses[&id].1, Ok(Reply::Done));
}

#[test]
fn spot_machine_is_reclaimed_after_its_notice() {
    let mut world = world(9);
    let plain = world.up("gcp", 1);
    assert!(
        !world.cloud.reclaim(&mut world.env, &plain.id),
        "it was not a spot machine"
    );
    let mut spot = (*machine_at("gcp", 2)).clone();
    if let ResourceSpec::Machine { spot, .. } = &mut spot.spec {
        *spot = true;
    }
    let spot = Arc::new(spot);
    world.place(&spot);
    assert!(world.cloud.reclaim(&mut world.env, &spot.id));
    world.advance(Span::from_secs(29));
    assert!(world.is_up(&spot));
    world.advance(Span::from_secs(2));
    let machine = spot.id.clone();
    let deleted = false;
    assert_eq!(
        *last_change(&world),
        CloudEffect::MachineGone { machine, deleted }
    );
    assert_eq!(world.provider(Verb::Await, &spot), Ok(Reply::Absent));
}

#[test]
fn installed_objects_are_labelled() {
    let mut world = world(10);
    let host = add_static_host(&mut world);
    let plane = control_plane(&host);
    assert_eq!(class(world.host(Verb::Create, &plane)), ErrorClass::Invalid);
    assert!(world.cloud.mark_installed(&host.id, Arc::clone(&plane)));
    assert_eq!(installed_kinds(&mut world, &host), [Kind::ControlPlane]);
    assert!(world.cloud.unmark_installed(&host.id, &plane.id));
    assert!(!world.cloud.unmark_installed(&host.id, &plane.id));
    let unknown = ResourceId::new("shop/unknown/1");
    assert!(!world.cloud.mark_installed(&unknown, plane));
}
