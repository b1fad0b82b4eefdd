//! Random calls during random faults: nothing panics, no call is answered twice or late, and the
//! same seed gives the same run.

use super::super::{ApiOutage, CloudFault, FaultScope};
use super::*;
use proptest::prelude::*;
use quorate_model::random::SeededRng;

fn random_fault(dice: &mut SeededRng) -> CloudFault {
    match dice.below(11) {
        0 => CloudFault::ControlDown(ApiOutage::Silent),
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
            by: Span::from_secs(20),
        },
        _ => CloudFault::FailedBuilds { rate: 0.5 },
    }
}

fn random_call(dice: &mut SeededRng) -> Call {
    let (provider, _) = KINDS[dice.below(KINDS.len() as u64) as usize];
    let machine = machine_at(provider, dice.below(3) as u32);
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
    let verb = verbs[dice.below(verbs.len() as u64) as usize];
    let resource = match dice.below(7) {
        0 => network_at(provider),
        1 | 2 => machine,
        3 => os(&machine),
        4 => peer(&machine),
        5 => proxy(&machine),
        _ => balancer(&machine, "edge"),
    };
    let lane = if dice.chance(0.4) { "hosts" } else { provider };
    let mut call = call(lane, verb, &resource);
    call.key = IdempotencyKey(call.key.0 + dice.below(2));
    if dice.chance(0.1) {
        call.resource = None;
    }
    call
}

fn hit_machine(world: &mut CloudFixture, dice: &mut SeededRng) {
    let (provider, _) = KINDS[dice.below(8) as usize];
    let id = &machine_at(provider, dice.below(3) as u32).id;
    let CloudFixture {
        cloud, env: sky, ..
    } = world;
    let _ = match dice.below(8) {
        0 => cloud.kill(sky, id),
        1 => cloud.stop(sky, id),
        2 | 3 => cloud.start(sky, id),
        4 => cloud.reboot(sky, id),
        5 => cloud.pause(sky, id),
        6 => cloud.resume(sky, id),
        _ => cloud.destroy(sky, id),
    };
}

/// A random run; returns its events as text.
fn run(seed: u64) -> String {
    let mut world = world(seed);
    let mut dice = Seed(seed).stream("fuzz", "dice");
    for nth in 0..3 {
        world
            .cloud
            .place_existing(&mut world.env, &own_host(nth, "box"));
    }
    for provider in ["htz", "aws", "azr", "dig", "lab"] {
        world
            .cloud
            .place_existing(&mut world.env, &network_at(provider));
        world
            .cloud
            .place_existing(&mut world.env, &machine_at(provider, 1));
    }
    let mut on = Vec::new();
    for _ in 0..150 {
        match dice.below(20) {
            0 => {
                let (provider, _) = KINDS[dice.below(KINDS.len() as u64) as usize];
                let scope = FaultScope::provider(provider);
                let scope = if dice.chance(0.5) {
                    scope
                } else {
                    scope.region("r1")
                };
                let fault = random_fault(&mut dice);
                on.push(world.cloud.inject_fault(&mut world.env, scope, fault));
            }
            1 => {
                if let Some(id) = on.pop() {
                    world.cloud.end_fault(&mut world.env, id);
                }
            }
            2 | 3 => hit_machine(&mut world, &mut dice),
            4 => {
                let dark = machine_at("htz", dice.below(3) as u32).id.clone();
                if !world.env.dark.remove(&dark) {
                    world.env.dark.insert(dark);
                }
            }
            _ => {
                let timeout = dice.between(Span::from_ms(1), Span::from_secs(200));
                world.put(random_call(&mut dice), timeout);
            }
        }
        world.pass(dice.exponential(Span::from_secs(8)));
    }
    for id in on {
        world.cloud.end_fault(&mut world.env, id);
    }
    for nth in 0..3 {
        for (provider, _) in KINDS {
            let id = &machine_at(provider, nth).id;
            world.cloud.resume(&mut world.env, id);
        }
    }
    world.pass(Span::from_secs(1_000));
    settled(&world);
    format!("{:?} {:?}", world.env.answers, world.env.changes)
}

/// Checks that every call was answered or counted as lost, and that no request is left.
fn settled(world: &CloudFixture) {
    assert_eq!(world.cloud.open_requests(), 0);
    assert_eq!(
        world.cloud.request_ends().values().sum::<u64>(),
        world.calls
    );
    let unheard =
        |ended: &super::super::CallerResult| *ended == super::super::CallerResult::Unheard;
    let tally = world.cloud.request_ends().iter();
    let silent = tally.filter(|((_, _, ended), _)| unheard(ended));
    let silent: u64 = silent.map(|(_, count)| count).sum();
    assert_eq!(silent + world.env.answers.len() as u64, world.calls);
    let mut addresses = BTreeSet::new();
    for machine in world.cloud.machines() {
        assert!(
            addresses.insert(machine.address),
            "two have {}",
            machine.address
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(150))]
    #[test]
    fn random_calls_and_faults_leave_no_call_unanswered(seed in any::<u64>()) {
        prop_assert_eq!(run(seed), run(seed));
    }
}
