//! One test for each error class, and other individual cases.

use super::world::{CallResponse, TestWorld, error, success};
use super::{
    create, drive, drive_with, executor, initialised, limits, machine, plan, provider, step,
    wait_for,
};
use crate::plan::{Plan, WaitCondition};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{AdapterId, ApiError, ErrorClass, MachineState, Verb};
use quorate_model::resource::{Kind, Resource, ResourceId, ResourceSpec};
use std::sync::Arc;

fn one(verb: Verb) -> Arc<Plan> {
    plan(vec![step(machine(0), verb, provider("htz"), &[])])
}

fn without_quota_for_the_first_machine() -> TestWorld {
    TestWorld::new(|call, _| {
        if call.target == machine(0) {
            error(ErrorClass::Quota)
        } else {
            success()
        }
    })
}

/// Makes the first call of `verb` fail with `class`, and later ones succeed. Asserts the number of calls and the class
/// of the final error.
#[track_caller]
fn check(verb: Verb, class: ErrorClass, calls: usize, end: Option<ErrorClass>) {
    let plan = one(verb);
    let mut world = TestWorld::new(move |call, nth| {
        if call.verb == verb && nth == 0 {
            error(class)
        } else {
            success()
        }
    });
    let summary = drive(&mut world, &plan);
    let last_error = summary.failed.first().map(|(_, error)| error.class);
    assert_eq!(last_error, end, "{verb} {class}");
    assert_eq!(world.count(&machine(0), verb), calls, "{verb} {class}");
}

#[test]
fn each_error_class_is_retried_or_fails() {
    use ErrorClass::{Auth, Busy, Capacity, Exists, Invalid, NotFound, Quota, Refused, Retryable};
    for again in [Retryable, Busy, Capacity, Refused, ErrorClass::Unknown] {
        check(Verb::Create, again, 2, None);
        check(Verb::Update, again, 2, None);
        check(Verb::Probe, again, 2, None);
    }
    for final_one in [Quota, Auth, Invalid, NotFound, Exists] {
        check(Verb::Create, final_one, 1, Some(final_one));
        check(Verb::Update, final_one, 1, Some(final_one));
        check(Verb::Probe, final_one, 1, Some(final_one));
    }
    check(Verb::Delete, NotFound, 1, None);
}

#[test]
fn retries_end_at_the_attempt_limit_or_the_deadline() {
    for (class, least, most) in [
        (ErrorClass::Retryable, 8, 8),
        (ErrorClass::Capacity, 14, 32),
        (ErrorClass::Busy, 300, 360),
    ] {
        let mut world = TestWorld::new(move |_, _| error(class));
        let started = world.now;
        let summary = drive(&mut world, &one(Verb::Update));
        assert_eq!(summary.failed[0].1.class, class);
        let calls = world.count(&machine(0), Verb::Update);
        assert!((least..=most).contains(&calls), "{class}: {calls} calls");
        let took = world.now.since(started);
        assert!(took <= Span::from_secs(1_800), "{class}: {took}");
    }
}

#[test]
fn slow_boot_does_not_use_up_attempts() {
    let prepare = || {
        let mut visit = step(machine(0), Verb::Create, AdapterId::Machines, &[]);
        visit.kind = Kind::Host;
        plan(vec![visit])
    };
    let up_after = |calls: usize| {
        let mut world = TestWorld::new(move |_, nth| {
            if nth < calls {
                error(ErrorClass::Retryable)
            } else {
                success()
            }
        });
        let started = world.now;
        let summary = drive(&mut world, &prepare());
        (summary.failed.len(), world.now.since(started))
    };
    // The call is retried often at first and every few seconds later, and finally given up.
    let (failed, took) = up_after(3);
    assert_eq!(failed, 0);
    assert!(took < Span::from_secs(6), "{took}");
    let (failed, took) = up_after(30);
    assert_eq!(failed, 0);
    assert!((120..180).contains(&took.as_secs()), "{took}");
    let (failed, took) = up_after(usize::MAX);
    assert_eq!(failed, 1);
    assert!((180..600).contains(&took.as_secs()), "{took}");
}

#[test]
fn boot_fails_once_the_provider_shows_the_machine_off() {
    let plan = || {
        let made = create(0, &[]);
        let host = ResourceId::new("shop/w/0/host");
        let mut visit = step(host, Verb::Create, AdapterId::Machines, &[0]);
        visit.kind = Kind::Host;
        plan(vec![made, visit])
    };
    let with = |check: fn() -> CallResponse, lag: u64| {
        let mut world = TestWorld::new(move |call, _| match (call.verb, call.kind) {
            (Verb::Create, Kind::Host) => error(ErrorClass::Retryable),
            (Verb::Await, Kind::Machine) => check(),
            _ => success(),
        });
        world.lag = Span::from_secs(lag);
        let started = world.now;
        let summary = drive(&mut world, &plan());
        (summary.failed[0].1.detail.clone(), world.now.since(started))
    };
    // With this much read lag, the machine seems to be gone.
    let (why, took) = with(success, 3_600);
    assert!(
        why.contains("disappeared before it finished booting"),
        "{why}"
    );
    assert!(took < Span::from_secs(40), "{took}");
    // If the provider does not respond, the machine is not treated as lost.
    let (why, took) = with(|| error(ErrorClass::Busy), 0);
    assert!(why.contains("gave up after"), "{why}");
    assert!(took > Span::from_secs(180), "{took}");
}

#[test]
fn back_off_grows_and_stays_below_its_cap() {
    let mut world = TestWorld::new(|_, _| error(ErrorClass::Retryable));
    drive(&mut world, &one(Verb::Update));
    let pairs = world.calls.windows(2);
    let gaps: Vec<Span> = pairs.map(|w| w[1].at.since(w[0].at)).collect();
    for (nth, gap) in gaps.iter().enumerate() {
        let bound = Span::from_secs(1 << nth).min(Span::from_secs(60));
        assert!(*gap <= bound + Span::from_secs(1), "gap {nth} is {gap}");
    }
    let longest = gaps.iter().max().copied().unwrap_or_default();
    assert!(longest > Span::from_secs(4), "it grows: {gaps:?}");
}

#[test]
fn retry_after_is_honoured() {
    let mut world = TestWorld::new(|_, nth| {
        if nth > 0 {
            return success();
        }
        let mut error = ApiError::new(ErrorClass::Busy, "locked");
        error.retry_after = Some(Span::from_secs(50));
        CallResponse::Error(Span::from_ms(10), error)
    });
    drive(&mut world, &one(Verb::Update));
    let gap = world.calls[1].at.since(world.calls[0].at);
    assert!(gap >= Span::from_secs(50), "retried after {gap}");
}

/// Other programs may use up the whole rate limit for a while.
#[test]
fn a_rate_limit_delays_a_step_and_never_fails_it() {
    let mut world = TestWorld::new(|_, nth| {
        if nth >= 20 {
            return success();
        }
        let mut error = ApiError::new(ErrorClass::Retryable, "429");
        error.retry_after = Some(Span::from_secs(2));
        CallResponse::Error(Span::from_ms(10), error)
    });
    assert!(drive(&mut world, &one(Verb::Update)).is_complete());
    let pairs = world.calls.windows(2);
    let gaps: Vec<u64> = pairs.map(|w| w[1].at.since(w[0].at).as_ms()).collect();
    assert_eq!(gaps.len(), 20);
    assert!(
        gaps.iter().all(|gap| (2_010..=4_020).contains(gap)),
        "{gaps:?}"
    );
    assert!(gaps.windows(2).any(|pair| pair[0] != pair[1]), "{gaps:?}");
}

#[test]
fn create_without_a_response_is_confirmed_then_repeated() {
    // The call succeeds without a response: the resource is found, and the call is not repeated.
    let mut world = TestWorld::new(|call, _| match call.verb {
        Verb::Create => CallResponse::DoneAndLost(Span::from_secs(1)),
        _ => success(),
    });
    let summary = drive(&mut world, &one(Verb::Create));
    assert!(summary.is_complete());
    assert_eq!(world.count(&machine(0), Verb::Create), 1);

    // The call has no effect: it is repeated with the same key, after the settling time.
    let mut world = TestWorld::new(|call, nth| match (call.verb, nth) {
        (Verb::Create, 0) => CallResponse::Lost,
        _ => success(),
    });
    let summary = drive(&mut world, &one(Verb::Create));
    assert!(summary.is_complete());
    let calls_of = |verb| world.calls.iter().filter(move |it| it.call.verb == verb);
    let keys: Vec<_> = calls_of(Verb::Create).map(|it| it.call.key).collect();
    assert_eq!(keys.len(), 2);
    assert_eq!(keys[0], keys[1]);
    let checked = calls_of(Verb::Await).next().expect("it was checked").at;
    let lost = world.calls[0].at + Span::from_secs(300);
    assert_eq!(
        checked.since(lost),
        Span::from_secs(10),
        "after the settling time"
    );
}

#[test]
fn late_create_is_deduplicated_by_its_key() {
    // The first call takes effect only after it was checked and repeated.
    let mut world = TestWorld::new(|call, nth| match (call.verb, nth) {
        (Verb::Create, 0) => CallResponse::DoneAndLost(Span::from_secs(400)),
        _ => success(),
    });
    assert!(drive(&mut world, &one(Verb::Create)).is_complete());
    world.flush_calls();
    assert_eq!(world.count(&machine(0), Verb::Create), 2);
    assert_eq!(world.instances[&machine(0)].len(), 1);
}

#[test]
fn create_accepts_an_existing_resource_only_with_our_label() {
    // The resource belongs to the cluster, although it was created with another key.
    let mut world = TestWorld::new(|call, _| match call.verb {
        Verb::Create => error(ErrorClass::Exists),
        _ => success(),
    });
    let ours = (initialised().key(&machine(7), Verb::Create), world.now);
    world.instances.insert(machine(0), vec![ours]);
    assert!(drive(&mut world, &one(Verb::Create)).is_complete());

    let mut world = TestWorld::new(|_, _| success());
    world.foreign.insert(machine(0));
    let summary = drive(&mut world, &one(Verb::Create));
    assert_eq!(summary.failed[0].1.class, ErrorClass::Exists);
}

#[test]
fn create_checks_first_for_a_resource_of_an_earlier_run() {
    let plan = one(Verb::Create);
    let mut world = TestWorld::new(|_, _| success());
    world.lag = Span::from_secs(5);
    assert!(drive(&mut world, &plan).is_complete());
    let state = crate::journal::JournalState::replay(&world.journal);
    let mut again = executor(&plan, &limits(), 1, &state);
    assert!(world.drive(&mut again, &plan, &limits(), None));
    assert_eq!(world.instances[&machine(0)].len(), 1);
    // The resource is really gone, so it is created again with another key.
    world.instances.clear();
    let state = crate::journal::JournalState::replay(&world.journal);
    let mut third = executor(&plan, &limits(), 1, &state);
    assert!(world.drive(&mut third, &plan, &limits(), None));
    assert_eq!(world.instances[&machine(0)].len(), 1);
    assert_eq!(world.count(&machine(0), Verb::Create), 2);
}

#[test]
fn await_polls_until_its_condition_holds() {
    let wait = wait_for(WaitCondition::Running, &[0]);
    let gone = wait_for(WaitCondition::Absent, &[2]);
    let plan = plan(vec![
        create(0, &[]),
        wait,
        step(machine(0), Verb::Delete, provider("htz"), &[1]),
        gone,
    ]);
    let mut world = TestWorld::new(|_, _| success());
    world.lag = Span::from_secs(12);
    let summary = drive(&mut world, &plan);
    assert_eq!(summary.to_string(), "4 done");
    assert_eq!(world.count(&machine(0), Verb::Await), 4 + 1);
    assert_eq!(summary.replies.len(), 2);
}

#[test]
fn an_adapter_may_be_polled_more_often_than_others() {
    let wait = wait_for(WaitCondition::Running, &[0]);
    let plan = plan(vec![create(0, &[]), wait]);
    let polls = |poll: Option<Span>| {
        let mut limits = limits();
        limits.provider.poll = poll;
        let mut world = TestWorld::new(|_, _| success());
        world.without_address = Span::from_secs(12);
        drive_with(&mut world, &plan, &limits);
        world.count(&machine(0), Verb::Await)
    };
    assert_eq!(polls(None), 4);
    assert!(polls(Some(Span::from_secs(2))) > 5);
}

#[test]
fn await_running_needs_an_address() {
    let wait = wait_for(WaitCondition::Running, &[0]);
    let plan = plan(vec![create(0, &[]), wait]);
    let mut world = TestWorld::new(|_, _| success());
    world.without_address = Span::from_secs(12);
    assert!(drive(&mut world, &plan).is_complete());
    assert_eq!(world.count(&machine(0), Verb::Await), 4);

    let mut world = TestWorld::new(|_, _| success());
    world.broken.insert(machine(0), MachineState::Error);
    let summary = drive(&mut world, &plan);
    assert_eq!(summary.failed.len(), 1);
    assert_eq!(world.count(&machine(0), Verb::Await), 1, "it does not wait");

    // A machine may be stopped for a moment. After half a minute it has failed.
    let mut world = TestWorld::new(|_, _| success());
    world.broken.insert(machine(0), MachineState::Stopped);
    let started = world.now;
    let summary = drive(&mut world, &plan);
    let (_, error) = &summary.failed[0];
    assert!(error.detail.contains("is powered off"), "{error}");
    let took = world.now.since(started).as_secs();
    assert!((30..40).contains(&took), "{took} s");
}

#[test]
fn adapter_limits_are_used_fully_and_kept() {
    let steps = (0..20).map(|i| create(i, &[]));
    let mut world = TestWorld::new(|_, _| CallResponse::Done(Span::from_ms(10)));
    let started = world.now;
    drive(&mut world, &plan(steps.collect()));
    // Four at once, then one every 700 ms; the last takes 10 ms.
    let took = world.now.since(started);
    assert_eq!(took, Span::from_ms(16 * 700 + 10));
}

#[test]
fn failure_skips_only_dependent_steps() {
    let plan = plan(vec![
        create(0, &[]),
        create(1, &[]),
        create(2, &[0]),
        create(3, &[1]),
        create(4, &[2, 3]),
    ]);
    let mut world = without_quota_for_the_first_machine();
    let summary = drive(&mut world, &plan);
    assert_eq!(
        summary.to_string(),
        "2 done, 1 failed, 2 skipped\n  create shop/cp/0: quota: simulated"
    );
    assert_eq!(world.instances.len(), 2);
}

#[test]
fn longest_remaining_path_starts_first() {
    let mut steps: Vec<_> = (0..4)
        .map(|i| step(machine(i), Verb::Create, AdapterId::Machines, &[]))
        .collect();
    let mut last = step(machine(4), Verb::Create, AdapterId::Machines, &[3]);
    last.expected = Span::from_secs(20);
    steps.push(last);
    let mut world = TestWorld::new(|_, _| success());
    drive(&mut world, &plan(steps));
    let order = Vec::from_iter(world.calls.iter().map(|it| it.call.target.clone()));
    assert_eq!(
        order,
        [3, 0, 4, 1, 2].map(machine),
        "the longest path first, without waves"
    );
}

#[test]
fn calls_carry_the_addresses_they_need() {
    let record = ResourceId::new("shop/dns.cf/www.example.com");
    let mut records = step(record.clone(), Verb::Create, provider("cf"), &[0, 1]);
    records.kind = Kind::RecordSet;
    records.desired = Some(Arc::new(Resource {
        id: record.clone(),
        provider: "cf".to_owned(),
        spec: ResourceSpec::RecordSet {
            zone: "example.com".to_owned(),
            name: "www.example.com".to_owned(),
            ttl_s: 60,
            machines: vec![machine(0), machine(1)],
            check: None,
        },
    }));
    let host = machine(1).child("host");
    let plan = plan(vec![
        create(0, &[]),
        create(1, &[]),
        records,
        step(host.clone(), Verb::Update, AdapterId::Machines, &[1]),
    ]);
    let mut world = TestWorld::new(|_, _| success());
    drive(&mut world, &plan);
    let sent = |target| {
        let made = world.calls.iter().find(|made| made.call.target == target);
        let addresses = &made.expect("called").call.addresses;
        Vec::from_iter(addresses.iter().map(|(id, _)| id.clone()))
    };
    assert_eq!(sent(record), [machine(0), machine(1)]);
    assert_eq!(sent(host), [machine(1)]);
    assert_eq!(sent(machine(1)), []);
}

#[test]
fn read_only_plan_writes_no_journal() {
    let plan = plan(vec![
        step(machine(0), Verb::Probe, AdapterId::Machines, &[]),
        step(ResourceId::new("shop"), Verb::List, provider("htz"), &[]),
    ]);
    let mut world = TestWorld::new(|_, _| success());
    let summary = drive(&mut world, &plan);
    assert_eq!((summary.replies.len(), world.journal.len()), (2, 1));
}

#[test]
fn ten_thousand_steps_finish_in_time() {
    let steps = (0..10_000u32).map(|i| {
        let after: Vec<u32> = [i.wrapping_sub(1), i.wrapping_sub(7)]
            .into_iter()
            .filter(|b| *b < i && i % 10 != 0)
            .collect();
        step(
            machine(i as usize),
            Verb::Probe,
            AdapterId::Machines,
            &after,
        )
    });
    let plan = plan(steps.collect());
    let (mut state, mut out) = (initialised(), Vec::new());
    let mut executor = executor(&plan, &limits(), 1, &state);
    let mut now = Time(1);
    executor.handle(now, crate::exec::ExecutorInput::Start, &mut state, &mut out);
    let mut events = 1;
    while executor.finished().is_none() {
        let calls: Vec<_> = std::mem::take(&mut out)
            .into_iter()
            .filter_map(|effect| match effect {
                crate::seam::Effect::Call { id, .. } => Some(id),
                _ => None,
            })
            .collect();
        assert!(!calls.is_empty(), "a call is in flight");
        for call in calls {
            now += Span::from_ms(1);
            events += 1;
            let outcome = Ok(quorate_model::call::Reply::Done);
            let input = crate::exec::ExecutorInput::Response { call, outcome };
            executor.handle(now, input, &mut state, &mut out);
        }
    }
    assert_eq!(events, 10_001, "one event for each call");
}

#[test]
fn settled_step_starts_after_a_failure() {
    let first = create(0, &[]);
    let skipped = create(1, &[0]);
    let mut second = create(2, &[]);
    second.settled = vec![0, 1];
    let plan = plan(vec![first, skipped, second]);
    let mut world = without_quota_for_the_first_machine();
    let summary = drive(&mut world, &plan);
    assert_eq!(
        (summary.done, summary.failed.len(), summary.skipped),
        (1, 1, 1)
    );
}

#[test]
fn elapsed_wait_makes_no_call() {
    let wait = wait_for(WaitCondition::Elapsed(Span::from_secs(60)), &[]);
    let mut after = create(1, &[]);
    after.settled = vec![0];
    let plan = plan(vec![wait, after]);
    let mut world = TestWorld::new(|_, _| success());
    let summary = drive(&mut world, &plan);
    assert_eq!(summary.done, 2);
    assert_eq!(world.count(&machine(0), Verb::Await), 0);
    assert!(world.calls[0].at.since(Time(1_000_000_000)) >= Span::from_secs(60));
}

#[test]
fn a_transfer_outlasts_the_deadline_only_while_it_makes_progress() {
    for made_progress in [true, false] {
        let mut world = TestWorld::new(move |_, nth| {
            let unfinished = ApiError {
                made_progress,
                ..ApiError::new(ErrorClass::Busy, "uploading")
            };
            match nth {
                120.. => success(),
                // More broken connections than a step has attempts.
                _ if made_progress && nth % 10 == 0 => error(ErrorClass::Unknown),
                _ => CallResponse::Error(Span::from_secs(60), unfinished),
            }
        });
        let summary = drive(&mut world, &one(Verb::Update));
        assert_eq!(summary.failed.is_empty(), made_progress, "{summary:?}");
    }
}
