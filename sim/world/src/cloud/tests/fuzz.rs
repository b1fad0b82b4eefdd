//! Random calls during random faults: nothing panics, no response is duplicated or late, and the same seed gives the
//! same run.

use super::super::{ApiOutage, CallerResult, CloudFault, FaultScope};
use super::*;
use proptest::prelude::*;
use quorate_model::random::SeededRng;

fn random_fault(rng: &mut SeededRng) -> CloudFault {
    match rng.below(11) {
        0 => CloudFault::ControlDown(ApiOutage::Unreachable),
        1 => CloudFault::ControlDown(ApiOutage::Unavailable),
        2 => CloudFault::DataDown,
        3 => CloudFault::Throttle { divisor: 500 },
        4 => CloudFault::Errors { rate: 0.3 },
        5 => CloudFault::LostReplies { rate: 0.3 },
        6 => CloudFault::Quota { machines: 2 },
        7 => CloudFault::StockOut,
        8 => CloudFault::Rate {
            burst: 2,
            interval: Span::from_secs(5),
        },
        9 => CloudFault::LateReplies {
            delay: Span::from_secs(20),
        },
        _ => CloudFault::FailedBuilds { rate: 0.5 },
    }
}

fn random_call(rng: &mut SeededRng) -> Call {
    let (provider, _) = KINDS[rng.below(KINDS.len() as u64) as usize];
    let machine = machine_at(provider, rng.below(3) as u32);
    let verbs = [
        Verb::List,
        Verb::Await,
        Verb::Create,
        Verb::Create,
        Verb::Update,
        Verb::Delete,
        Verb::Probe,
        Verb::Drain,
    ];
    let verb = verbs[rng.below(verbs.len() as u64) as usize];
    let resource = match rng.below(7) {
        0 => network_at(provider),
        1 | 2 => machine,
        3 => os(&machine),
        4 => peer(&machine),
        5 => proxy(&machine),
        _ => balancer(&machine, "edge"),
    };
    let adapter = if rng.chance(0.4) { "hosts" } else { provider };
    let mut call = call(adapter, verb, &resource);
    call.key = IdempotencyKey(call.key.0 + rng.below(2));
    if rng.chance(0.1) {
        call.resource = None;
    }
    call
}

fn hit_machine(world: &mut CloudFixture, rng: &mut SeededRng) {
    let (provider, _) = KINDS[rng.below(8) as usize];
    let id = &machine_at(provider, rng.below(3) as u32).id;
    let CloudFixture { cloud, env, .. } = world;
    let _ = match rng.below(8) {
        0 => cloud.kill(env, id),
        1 => cloud.stop(env, id),
        2 | 3 => cloud.start(env, id),
        4 => cloud.reboot(env, id),
        5 => cloud.pause(env, id),
        6 => cloud.resume(env, id),
        _ => cloud.destroy(env, id),
    };
}

/// A random run; returns its events as text.
fn run(seed: u64) -> String {
    let mut world = world(seed);
    let mut rng = Seed(seed).stream("fuzz", "dice");
    for nth in 0..3 {
        world.place(&static_host(nth, "box"));
    }
    for provider in ["htz", "aws", "azr", "dig", "lab"] {
        world.place(&network_at(provider));
        world.place(&machine_at(provider, 1));
    }
    let mut active_faults = Vec::new();
    for _ in 0..150 {
        match rng.below(20) {
            0 => {
                let (provider, _) = KINDS[rng.below(KINDS.len() as u64) as usize];
                let scope = FaultScope::provider(provider);
                let scope = if rng.chance(0.5) {
                    scope
                } else {
                    scope.region("r1")
                };
                let fault = random_fault(&mut rng);
                active_faults.push(world.cloud.inject_fault(&mut world.env, scope, fault));
            }
            1 => {
                if let Some(id) = active_faults.pop() {
                    world.cloud.end_fault(&mut world.env, id);
                }
            }
            2 | 3 => hit_machine(&mut world, &mut rng),
            4 => {
                let machine = machine_at("htz", rng.below(3) as u32).id.clone();
                if !world.env.unreachable.remove(&machine) {
                    world.env.unreachable.insert(machine);
                }
            }
            _ => {
                let timeout = rng.between(Span::from_ms(1), Span::from_secs(200));
                world.send(random_call(&mut rng), timeout);
            }
        }
        world.advance(rng.exponential(Span::from_secs(8)));
    }
    for id in active_faults {
        world.cloud.end_fault(&mut world.env, id);
    }
    for nth in 0..3 {
        for (provider, _) in KINDS {
            let id = &machine_at(provider, nth).id;
            world.cloud.resume(&mut world.env, id);
        }
    }
    world.advance(Span::from_secs(1_000));
    assert_settled(&world);
    format!("{:?} {:?}", world.env.responses, world.env.changes)
}

/// Checks that every call got a response or was counted as lost, and that no request is left.
fn assert_settled(world: &CloudFixture) {
    assert_eq!(world.cloud.requests_in_flight(), 0);
    let results = world.cloud.request_results();
    assert_eq!(results.values().sum::<u64>(), world.calls);
    let results = results.iter();
    let lost = results.filter(|((_, _, result), _)| *result == CallerResult::NoResponse);
    let lost: u64 = lost.map(|(_, count)| count).sum();
    assert_eq!(lost + world.env.responses.len() as u64, world.calls);
    let mut addresses = BTreeSet::new();
    for address in world.cloud.machines().map(|it| it.address) {
        assert!(addresses.insert(address), "two have {address}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(150))]
    #[test]
    fn random_calls_and_faults_leave_no_call_unanswered(seed in any::<u64>()) {
        prop_assert_eq!(run(seed), run(seed));
    }
}
