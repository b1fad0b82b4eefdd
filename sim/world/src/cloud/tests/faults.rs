//! Tests that each provider fault starts and ends.

use super::super::{ApiOutage, CallerResult, CloudFault, CloudFaultId, FaultScope};
use super::*;

fn inject(world: &mut CloudFixture, provider: &str, fault: CloudFault) -> CloudFaultId {
    inject_in(world, FaultScope::provider(provider), fault)
}

fn inject_in(world: &mut CloudFixture, scope: FaultScope, fault: CloudFault) -> CloudFaultId {
    world.cloud.inject_fault(&mut world.env, scope, fault)
}

fn lift(world: &mut CloudFixture, id: CloudFaultId) {
    assert!(world.cloud.fault_hits(id) > 0, "the fault had an effect");
    assert!(world.cloud.end_fault(&mut world.env, id), "it was on");
    assert!(!world.cloud.end_fault(&mut world.env, id), "it is off");
}

#[test]
fn describe_finds_a_machine_whose_create_response_was_lost() {
    let (mut created, mut absent) = (0, 0);
    for seed in 0..60 {
        let mut world = world(seed);
        world.network("dig");
        let lost = CloudFault::LostReplies { rate: 1.0 };
        let fault = inject(&mut world, "dig", lost);
        let machine = machine_at("dig", 1);
        assert_eq!(world.failure(Verb::Create, &machine), ErrorClass::Unknown);
        lift(&mut world, fault);
        let mut notes = world.env.notes.iter();
        let done =
            notes.any(|it| matches!(it, CloudNote::Lost { was_executed, .. } if *was_executed));
        match world.provider(Verb::Await, &machine) {
            Ok(Reply::Exists(_)) if done => created += 1,
            Ok(Reply::Absent) if !done => absent += 1,
            other => panic!("done: {done}, but {other:?}"),
        }
        let adapter = AdapterId::Provider("dig".into());
        let key = (adapter, Verb::Create, CallerResult::NoResponse);
        assert_eq!(world.cloud.request_results()[&key], 1);
    }
    assert!(created > 15 && absent > 15, "{created} made, {absent} not");
}

#[test]
fn repeated_create_without_idempotency_makes_a_second_machine() {
    let mut world = world(1);
    world.network("ops");
    for _ in 0..2 {
        expect_exists(world.provider(Verb::Create, &machine_at("ops", 1)));
    }
    let id = machine_at("ops", 1).id.clone();
    assert!(world.env.notes.contains(&CloudNote::Duplicated { id }));
    world.advance(Span::from_secs(200));
    let reported = world.env.changes.iter();
    let ups = reported.filter(|(_, change)| matches!(change, CloudEffect::MachineUp { .. }));
    assert_eq!(ups.count(), 1, "the world knows one machine under one id");
    let Ok(Reply::List(list)) = world.list("ops") else {
        panic!("a list")
    };
    assert_eq!(list.len(), 3, "both machines and the network");
    world.delete(&machine_at("ops", 1));
    world.advance(Span::from_secs(100));
    let left = world.count(&machine_at("ops", 1));
    assert_eq!(left, 0, "both go by their label");
}

#[test]
fn machines_run_while_the_api_is_down() {
    for (down, wait) in [
        (ApiOutage::Unreachable, 9..12),
        (ApiOutage::Unavailable, 0..2),
    ] {
        let mut world = world(2);
        let machine = world.up("htz", 1);
        let fault = inject(&mut world, "htz", CloudFault::ControlDown(down));
        let before = world.env.now();
        assert_eq!(class(world.list("htz")), ErrorClass::Retryable);
        let took = world.env.now().since(before).as_secs();
        assert!(wait.contains(&took), "{down:?}: {took} s");
        world.host(Verb::Create, &os(&machine)).expect("ssh works");
        assert!(world.is_up(&machine));
        lift(&mut world, fault);
        assert_eq!(world.state(&machine), MachineState::Running);
    }
}

#[test]
fn unreachable_api_executes_requests_in_flight() {
    let mut world = world(3);
    let network = network_at("azr");
    let id = world.send(call("azr", Verb::Create, &network), Span::from_secs(60));
    while world.count(&network) == 0 {
        let event = world.env.queue.pop().expect("the request travels");
        world.cloud.handle(&mut world.env, event);
    }
    let unreachable = CloudFault::ControlDown(ApiOutage::Unreachable);
    inject(&mut world, "azr", unreachable);
    world.advance(Span::from_secs(60));
    assert!(!world.env.responses.contains_key(&id));
    assert_eq!(world.count(&network), 1);
}

#[test]
fn slow_api_responds_late_and_never_after_the_deadline() {
    let mut world = world(3);
    let slow = CloudFault::LateReplies {
        delay: Span::from_secs(30),
    };
    let fault = inject(&mut world, "htz", slow);
    let before = world.env.now();
    world.list("htz").expect("it answers");
    let took = world.env.now().since(before).as_secs();
    assert!((30..33).contains(&took), "{took} s");
    let network = network_at("htz");
    let id = world.send(call("htz", Verb::Create, &network), Span::from_secs(20));
    world.advance(Span::from_secs(60));
    assert!(!world.env.responses.contains_key(&id));
    assert_eq!(world.count(&network), 1, "it was carried out");
    lift(&mut world, fault);
}

#[test]
fn no_machine_boots_while_the_data_plane_is_down() {
    let mut world = world(4);
    world.network("gcp");
    let scope = FaultScope::provider("gcp").region("r1");
    let fault = inject_in(&mut world, scope, CloudFault::DataDown);
    let machine = machine_at("gcp", 1);
    expect_exists(world.provider(Verb::Create, &machine));
    world.advance(Span::from_secs(900));
    assert_eq!(world.state(&machine), MachineState::Building);
    lift(&mut world, fault);
    world.advance(Span::from_secs(100));
    assert!(world.is_up(&machine));
    let scope = FaultScope::provider("gcp").zone("z1");
    let fault = inject_in(&mut world, scope, CloudFault::DataDown);
    assert!(world.cloud.reboot(&mut world.env, &machine.id));
    world.advance(Span::from_secs(900));
    assert!(!world.is_up(&machine));
    lift(&mut world, fault);
    world.advance(Span::from_secs(10));
    assert!(world.is_up(&machine));
}

#[test]
fn list_fails_when_one_used_region_is_down() {
    let mut world = world(5);
    let down = CloudFault::ControlDown(ApiOutage::Unavailable);
    let scope = FaultScope::provider("htz").region("r1");
    let fault = inject_in(&mut world, scope, down);
    assert_eq!(world.list("htz"), Ok(Reply::List(Vec::new())));
    world.place(&network_at("htz"));
    assert_eq!(class(world.list("htz")), ErrorClass::Retryable);
    lift(&mut world, fault);
    world.list("htz").expect("a list");
}

#[test]
fn throttled_api_has_a_smaller_burst() {
    let mut world = world(6);
    let fault = inject(&mut world, "dig", CloudFault::Throttle { divisor: 125 });
    let machine = machine_at("dig", 1);
    let outcomes = [(); 4].map(|()| world.provider(Verb::Await, &machine));
    assert_eq!(outcomes[0], Ok(Reply::Absent));
    let error = outcomes[3]
        .clone()
        .expect_err("two at once, then one each 30 s");
    assert!(error.retry_after > Some(Span::from_secs(20)), "{error:?}");
    lift(&mut world, fault);
    assert_eq!(world.provider(Verb::Await, &machine), Ok(Reply::Absent));
}

#[test]
fn rate_fault_limits_requests_until_it_ends() {
    let mut world = world(6);
    let rate = CloudFault::Rate {
        burst: 2,
        interval: Span::from_secs(60),
    };
    let fault = inject(&mut world, "lab", rate);
    let machine = machine_at("lab", 1);
    let outcomes = [(); 3].map(|()| world.provider(Verb::Await, &machine));
    assert_eq!(outcomes[..2], [Ok(Reply::Absent), Ok(Reply::Absent)]);
    let error = outcomes[2].clone().expect_err("two at once");
    assert_eq!(error.retry_after.map(|after| after.as_secs()), Some(59));
    world.advance(error.retry_after.expect("it says when"));
    assert_eq!(world.provider(Verb::Await, &machine), Ok(Reply::Absent));
    lift(&mut world, fault);
    assert_eq!(world.provider(Verb::Await, &machine), Ok(Reply::Absent));
}

#[test]
fn smaller_burst_applies_if_rate_faults_have_the_same_interval() {
    for bursts in [[1, 5], [5, 1]] {
        let mut world = world(6);
        let interval = Span::from_secs(60);
        for burst in bursts {
            inject(&mut world, "lab", CloudFault::Rate { burst, interval });
        }
        let machine = machine_at("lab", 1);
        let allowed = [(); 2].map(|()| world.provider(Verb::Await, &machine).is_ok());
        assert_eq!(allowed, [true, false], "{bursts:?}");
    }
}

#[test]
fn failed_requests_are_not_executed() {
    let mut world = world(7);
    let fault = inject(&mut world, "htz", CloudFault::Errors { rate: 1.0 });
    let outcome = world.provider(Verb::Create, &network_at("htz"));
    assert_eq!(class(outcome), ErrorClass::Retryable);
    assert_eq!(world.count(&network_at("htz")), 0);
    lift(&mut world, fault);
    expect_exists(world.provider(Verb::Create, &network_at("htz")));
}

#[test]
fn quota_and_stock_out_have_their_classes_and_scopes() {
    let mut world = world(8);
    world.up("htz", 1);
    let quota = inject(&mut world, "htz", CloudFault::Quota { machines: 1 });
    let outcome = world.provider(Verb::Create, &machine_at("htz", 2));
    assert_eq!(class(outcome), ErrorClass::Quota);
    lift(&mut world, quota);
    let scope = FaultScope::provider("htz").zone("z0").machine_type("small");
    let stock = inject_in(&mut world, scope, CloudFault::StockOut);
    let outcome = world.provider(Verb::Create, &machine_at("htz", 2));
    assert_eq!(class(outcome), ErrorClass::Capacity);
    expect_exists(world.provider(Verb::Create, &machine_at("htz", 3)));
    lift(&mut world, stock);
    expect_exists(world.provider(Verb::Create, &machine_at("htz", 2)));
}

#[test]
fn an_account_has_its_own_quota() {
    let account = SimAccount {
        name: "lab".into(),
        kind: ProviderKind::Libvirt,
        quota: Some(2),
        containers: false,
    };
    let mut world = CloudFixture {
        cloud: SimCloud::new(Seed(1), [account]),
        ..world(1)
    };
    for nth in 1..=2 {
        expect_exists(world.provider(Verb::Create, &machine_at("lab", nth)));
    }
    let third = machine_at("lab", 3);
    assert_eq!(world.failure(Verb::Create, &third), ErrorClass::Quota);
    world.delete(&machine_at("lab", 1));
    world.advance(Span::from_secs(20));
    expect_exists(world.provider(Verb::Create, &third));
}

#[test]
fn builds_can_be_slow_or_fail() {
    let up_after = |factor: Option<f64>| {
        let mut world = world(9);
        if let Some(factor) = factor {
            inject(&mut world, "lab", CloudFault::Slow { factor });
        }
        expect_exists(world.provider(Verb::Create, &machine_at("lab", 1)));
        world.advance(Span::from_secs(400));
        let reported = world.env.changes.first().expect("it came up");
        reported.0.since(Time::ZERO).as_secs()
    };
    let (normal, slow) = (up_after(None), up_after(Some(20.0)));
    assert!(slow > normal + 25, "{normal} s became {slow} s");

    let mut world = world(9);
    let fails = CloudFault::FailedBuilds { rate: 1.0 };
    let fault = inject(&mut world, "lab", fails);
    let machine = machine_at("lab", 1);
    expect_exists(world.provider(Verb::Create, &machine));
    lift(&mut world, fault);
    world.advance(Span::from_secs(60));
    assert_eq!(world.state(&machine), MachineState::Error);
    assert!(!world.is_up(&machine));
}

#[test]
fn requests_of_a_dead_caller_are_executed() {
    let mut world = world(10);
    let network = network_at("htz");
    world.send(call("htz", Verb::Create, &network), Span::from_secs(60));
    world.cloud.drop_callers();
    world.advance(Span::from_secs(60));
    assert!(world.env.responses.is_empty());
    assert_eq!(world.count(&network), 1);
    assert_eq!(world.cloud.requests_in_flight(), 0);
}
