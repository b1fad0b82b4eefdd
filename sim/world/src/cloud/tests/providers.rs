//! The rules of each provider's API, without faults.

use super::*;

const WITH_API: [&str; 7] = ["htz", "aws", "gcp", "azr", "dig", "ops", "lab"];

/// Creates a machine three times: twice with one key, and once with another key.
fn check_idempotency(provider: &str, same: Result<(), ErrorClass>, other: Result<(), ErrorClass>) {
    let mut world = world(1);
    world.network(provider);
    let machine = machine_at(provider, 1);
    let first = expect_exists(world.provider(Verb::Create, &machine));
    let mut created = 1;
    for (key, expected) in [(0, same), (1, other)] {
        let mut again = call(provider, Verb::Create, &machine);
        again.key = IdempotencyKey(again.key.0 + key);
        let outcome = world.request(again);
        match (&outcome, expected) {
            (Ok(Reply::Exists(seen)), Ok(())) => {
                created += usize::from(seen.provider_id != first.provider_id);
            }
            (Err(fault), Err(class)) => assert_eq!(fault.class, class, "{provider}"),
            (outcome, expected) => panic!("{provider}: {expected:?} became {outcome:?}"),
        }
    }
    assert_eq!(world.count(&machine), created, "{provider}");
    let expected_total = match provider {
        "dig" | "ops" => 3,
        "aws" => 2,
        _ => 1,
    };
    assert_eq!(created, expected_total, "{provider}");
    let expected = BTreeSet::from([machine.id.clone(), network_at(provider).id.clone()]);
    assert_eq!(world.cloud.orphans(&expected).len(), created - 1);
    assert_eq!(
        world.cloud.orphans(&BTreeSet::new()).len(),
        world.cloud.owned().count()
    );
}

#[test]
fn repeated_create_follows_the_idempotency_of_the_provider() {
    let taken = Err(ErrorClass::Exists);
    check_idempotency("htz", taken, taken);
    check_idempotency("lab", taken, taken);
    check_idempotency("aws", Ok(()), Ok(()));
    check_idempotency("gcp", Ok(()), taken);
    check_idempotency("azr", Ok(()), Ok(()));
    check_idempotency("dig", Ok(()), Ok(()));
    check_idempotency("ops", Ok(()), Ok(()));
}

#[test]
fn idempotency_token_is_bound_to_its_parameters() {
    let mut world = world(2);
    let machine = world.up("aws", 1);
    let mut larger = (*machine).clone();
    if let ResourceSpec::Machine { machine_type, .. } = &mut larger.spec {
        *machine_type = "large".into();
    }
    let larger = Arc::new(larger);
    assert_eq!(world.failure(Verb::Create, &larger), ErrorClass::Invalid);
    assert_eq!(world.failure(Verb::Update, &larger), ErrorClass::Invalid);
    world.delete(&machine);
    assert_eq!(
        state(world.provider(Verb::Create, &machine)),
        MachineState::Error
    );
    world.advance(Span::from_secs(200));
    assert_eq!(world.count(&machine), 0);
    let mut anew = call("aws", Verb::Create, &machine);
    anew.key = IdempotencyKey(77);
    assert_eq!(state(world.request(anew)), MachineState::Building);
}

#[test]
fn concurrent_creates_make_one_machine() {
    for provider in ["htz", "aws", "gcp", "azr", "lab"] {
        let mut world = world(3);
        world.network(provider);
        let machine = machine_at(provider, 1);
        for _ in 0..2 {
            world.send(call(provider, Verb::Create, &machine), Span::from_secs(60));
        }
        world.advance(Span::from_secs(60));
        assert_eq!(world.count(&machine), 1, "{provider}");
        assert_eq!(world.cloud.requests_in_flight(), 0);
    }
}

#[test]
fn machine_is_built_boots_and_is_deleted() {
    for provider in WITH_API {
        let mut world = world(4);
        world.network(provider);
        let machine = machine_at(provider, 1);
        let made = expect_exists(world.provider(Verb::Create, &machine));
        assert_eq!(made.state, MachineState::Building);
        assert_eq!(made.fingerprint, machine.spec.fingerprint());
        world.advance(Span::from_secs(400));
        let running = expect_exists(world.provider(Verb::Await, &machine));
        assert_eq!(running.state, MachineState::Running);
        let address = running.address.expect("it is public");
        let mut changes = world.env.changes.iter();
        let up = changes.find_map(|(at, change)| match change {
            CloudEffect::MachineUp { address: a, .. } if *a == address => Some(*at),
            _ => None,
        });
        let up = up.expect("the world was told").since(Time::ZERO).as_secs();
        let fastest = if provider == "lab" { 7 } else { 17 };
        assert!((fastest..250).contains(&up), "{provider}: up after {up} s");

        let network = network_at(provider);
        assert_eq!(world.failure(Verb::Delete, &network), ErrorClass::Busy);
        assert_eq!(world.provider(Verb::Delete, &machine), Ok(Reply::Done));
        assert!(world.cloud.machine(&machine.id).is_none());
        world.advance(Span::from_secs(400));
        assert_eq!(world.provider(Verb::Await, &machine), Ok(Reply::Absent));
        assert_eq!(world.provider(Verb::Delete, &machine), Ok(Reply::Done));
        assert_eq!(world.provider(Verb::Delete, &network), Ok(Reply::Done));
        world.advance(Span::from_secs(4));
        assert_eq!(world.list(provider), Ok(Reply::List(Vec::new())));
        assert_eq!(world.cloud.owned().count(), 0);
        let paid = world.cloud.machine_time(world.env.now())[provider].as_secs();
        assert!((400..700).contains(&paid), "{provider}: paid for {paid} s");
    }
}

#[test]
fn machine_addresses_are_unique_and_independent_of_other_machines() {
    let mut all = BTreeSet::new();
    let mut alone = world(5);
    let mut among = world(5);
    for nth in 1..2_000 {
        among.place(&machine_at("htz", nth));
    }
    for machine in among.cloud.machines() {
        let address = machine.address;
        assert!(all.insert(address), "{address} is given twice");
        assert_eq!(machine.account.name, "htz");
    }
    let last = machine_at("htz", 1);
    alone.place(&last);
    let address_in = |world: &CloudFixture| world.cloud.machine(&last.id).map(|it| it.address);
    assert_eq!(address_in(&alone), address_in(&among));
}

#[test]
fn too_many_requests_are_refused_until_the_bucket_fills() {
    let mut world = world(6);
    let cluster = machine_at("dig", 1);
    let mut ids = Vec::new();
    for _ in 0..300 {
        ids.push(world.send(call("dig", Verb::Await, &cluster), Span::from_secs(60)));
    }
    world.advance(Span::from_secs(5));
    let refused: Vec<_> = ids
        .iter()
        .filter_map(|id| world.env.responses[id].1.as_ref().err().cloned())
        .collect();
    // 250 are allowed at once, and a few more during the second in which they arrive.
    let count = refused.len();
    assert!((40..=50).contains(&count), "{count} refused");
    let longest = refused.iter().filter_map(|fault| fault.retry_after).max();
    assert!(longest > Some(Span::ZERO) && longest <= Some(Span::from_ms(240)));
    assert_eq!(world.provider(Verb::Await, &cluster), Ok(Reply::Absent));
}

#[test]
fn a_response_comes_before_its_deadline_or_not_at_all() {
    let response_time = |timeout: Span| {
        let mut world = world(6);
        let id = world.send(call("htz", Verb::Create, &network_at("htz")), timeout);
        world.advance(Span::from_secs(60));
        assert_eq!(world.count(&network_at("htz")), 1, "it is done in any case");
        world.env.responses.get(&id).map(|(at, _)| *at)
    };
    let at = response_time(Span::from_secs(60)).expect("there is time enough");
    let took = at.since(Time::ZERO);
    assert_eq!(response_time(took), None);
    assert_eq!(response_time(took + Span::from_ns(1)), Some(at));
}

#[test]
fn exceeded_limit_refuses_requests_for_the_penalty() {
    let mut world = world(6);
    let name = machine_at("cfl", 1);
    for _ in 0..1_300 {
        world.send(call("cfl", Verb::Await, &name), Span::from_secs(60));
    }
    world.advance(Span::from_secs(5));
    let error = world.provider(Verb::Await, &name).expect_err("shut");
    assert!(error.retry_after > Some(Span::from_secs(200)), "{error:?}");
    world.advance(error.retry_after.expect("it says when"));
    assert_eq!(world.provider(Verb::Await, &name), Ok(Reply::Absent));
}

#[test]
fn reads_lag_behind_writes_by_a_bounded_time() {
    let (mut behind, tries) = (0, 40);
    for seed in 0..tries {
        let mut world = world(seed);
        let network = network_at("aws");
        expect_exists(world.provider(Verb::Create, &network));
        behind += usize::from(world.provider(Verb::Await, &network) == Ok(Reply::Absent));
        world.advance(Span::from_secs(3));
        expect_exists(world.provider(Verb::Await, &network));
        assert_ne!(world.list("aws"), Ok(Reply::List(Vec::new())));
    }
    assert!(
        behind > tries as usize / 2,
        "{behind} of {tries} were behind"
    );
    let mut world = world(0);
    expect_exists(world.provider(Verb::Create, &network_at("htz")));
    expect_exists(world.provider(Verb::Await, &network_at("htz")));
}

#[test]
fn a_machine_needs_its_network() {
    let mut world = world(7);
    let machine = machine_at("htz", 1);
    assert_eq!(world.failure(Verb::Create, &machine), ErrorClass::NotFound);
    expect_exists(world.provider(Verb::Create, &machine_at("lab", 1)));
}

#[test]
fn static_hosts_exist_and_cannot_be_deleted() {
    let mut world = world(8);
    let named = static_host(2, "box.example.com");
    world.place(&static_host(1, "192.0.2.7"));
    world.place(&named);
    let host = static_host(1, "192.0.2.7");
    let shown = expect_exists(world.provider(Verb::Await, &host));
    assert_eq!(shown.state, MachineState::Running);
    assert_eq!(shown.address, Some([192, 0, 2, 7].into()));
    let resolved = expect_exists(world.provider(Verb::Await, &named));
    assert!(resolved.address.is_some());
    assert_eq!(world.failure(Verb::Create, &host), ErrorClass::Invalid);
    assert_eq!(world.failure(Verb::Delete, &host), ErrorClass::Invalid);
    assert_eq!(world.cloud.owned().count(), 0);
    assert!(!world.cloud.destroy(&mut world.env, &host.id));
    assert!(world.is_up(&host));
    assert!(world.cloud.machine_time(world.env.now()).is_empty());
}

#[test]
fn published_records_are_those_of_the_last_version() {
    let mut world = world(9);
    let hosts = [static_host(1, "192.0.2.1"), static_host(2, "192.0.2.2")];
    let spec = |machines: Vec<ResourceId>| ResourceSpec::RecordSet {
        zone: "example.com".into(),
        name: "api.example.com".into(),
        ttl_s: 60,
        machines,
        check: None,
    };
    let one = resource("shop/dns/api", "cfl", spec(vec![hosts[0].id.clone()]));
    let both = hosts.each_ref().map(|host| host.id.clone()).to_vec();
    let both = resource("shop/dns/api", "cfl", spec(both));
    let addresses = vec![
        (hosts[0].id.clone(), [192, 0, 2, 1].into()),
        (hosts[1].id.clone(), [192, 0, 2, 2].into()),
    ];
    for (verb, set) in [(Verb::Create, &one), (Verb::Update, &both)] {
        let mut call = call("cfl", verb, set);
        call.addresses.clone_from(&addresses);
        world.request(call).expect("accepted");
    }
    world.advance(Span::from_secs(30));
    let changes = |world: &CloudFixture| -> Vec<CloudEffect> {
        let all = world.env.changes.iter().map(|(_, change)| change.clone());
        all.collect()
    };
    let expected = CloudEffect::Records {
        resource: Arc::clone(&both),
        addresses,
    };
    assert_eq!(changes(&world).last(), Some(&expected));
    let CloudEffect::Records { addresses, .. } = &expected else {
        unreachable!("just made")
    };
    let fingerprint = expect_exists(world.provider(Verb::Await, &both)).fingerprint;
    assert_eq!(
        fingerprint,
        both.spec.fingerprint_with(addresses),
        "the label knows the addresses"
    );
    assert_ne!(fingerprint, both.spec.fingerprint_with(&[]));
    assert_eq!(world.failure(Verb::Create, &one), ErrorClass::Exists);
    for (nth, at) in [(1, "192.0.2.1"), (2, "192.0.2.2")] {
        world.place(&static_host(nth, at));
    }
    let placed = resource("shop/dns/www", "cfl", both.spec.clone());
    world.place(&placed);
    let shown = expect_exists(world.provider(Verb::Await, &placed));
    assert_eq!(shown.fingerprint, fingerprint);
    world.delete(&one);
    let gone = CloudEffect::RecordsGone { id: one.id.clone() };
    assert_eq!(changes(&world).last(), Some(&gone));
}
