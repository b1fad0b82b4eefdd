use super::*;
use crate::seam::EngineExit;
use quorate_model::call::{AdapterId, Reply};
use quorate_model::mesh::PeerTable;
use quorate_model::resource::Kind;
use std::sync::Arc;

fn call(id: u64, verb: Verb, deadline: u64) -> Effect {
    let call = Call {
        adapter: AdapterId::Machines,
        verb,
        target: ResourceId::new("shop/w/1/host"),
        kind: Kind::Host,
        resource: None,
        key: IdempotencyKey(5),
        addresses: Vec::new(),
        peers: PeerTable::default(),
        serial: None,
    };
    Effect::Call {
        id: CallId(id),
        call: Arc::new(call),
        deadline: Time(deadline),
    }
}

fn started(key: u64) -> Effect {
    Effect::Record(JournalEntry::Started {
        run: 1,
        step: 0,
        resource: ResourceId::new("shop/w/1/host"),
        verb: Verb::Create,
        key: IdempotencyKey(key),
        attempt: 1,
    })
}

fn finished() -> Effect {
    Effect::Record(JournalEntry::Finished {
        run: 1,
        step: 0,
        resource: ResourceId::new("shop/w/1/host"),
        verb: Verb::Create,
        outcome: Ok(()),
    })
}

fn response(call: u64) -> Event {
    Event::Response {
        call: CallId(call),
        outcome: Ok(Reply::Done),
    }
}

fn panics<T>(check: impl FnOnce() -> T) -> bool {
    std::panic::catch_unwind(std::panic::AssertUnwindSafe(check)).is_err()
}

/// Whether `effects`, returned at 10 ns after the `earlier` effects, satisfy the contract.
fn is_valid(earlier: &[Effect], effects: &[Effect]) -> bool {
    let mut contract = Contract::default();
    contract.check_event(Time(10), &Event::Start).unwrap();
    contract.check_effects(earlier);
    !panics(|| contract.check_effects(effects))
}

#[test]
fn check_effects_asserts_each_rule_of_the_engine() {
    let (create, probe) = (call(1, Verb::Create, 11), call(1, Verb::Probe, 11));
    let done = Effect::Done(EngineExit::Cancelled);
    let valid: [(&[Effect], &[Effect]); 5] = [
        (&[], &[started(5), create.clone()]),
        (&[started(5)], std::slice::from_ref(&create)),
        (&[], std::slice::from_ref(&probe)),
        (&[], &[Effect::WakeAt(Time(10)), done.clone()]),
        (
            &[started(5), create.clone()],
            &[finished(), started(5), call(2, Verb::Create, 11)],
        ),
    ];
    for (earlier, effects) in valid {
        assert!(is_valid(earlier, effects), "{earlier:?} {effects:?}");
    }
    let broken: [(&[Effect], &[Effect]); 9] = [
        (&[], &[create.clone(), started(5)]),
        (&[], &[started(6), create.clone()]),
        (&[started(5)], &[finished(), create.clone()]),
        (&[], &[call(1, Verb::Probe, 10)]),
        (std::slice::from_ref(&probe), &[call(1, Verb::Probe, 11)]),
        (&[], &[Effect::WakeAt(Time(9))]),
        (&[], &[done.clone(), probe.clone()]),
        (std::slice::from_ref(&probe), std::slice::from_ref(&done)),
        (std::slice::from_ref(&done), &[Effect::WakeAt(Time(11))]),
    ];
    for (earlier, effects) in broken {
        assert!(!is_valid(earlier, effects), "{earlier:?} {effects:?}");
    }
}

#[test]
fn check_event_asserts_each_rule_of_the_driver() {
    let mut contract = Contract::default();
    contract.check_event(Time(10), &Event::Start).unwrap();
    contract.check_effects(&[call(1, Verb::Probe, 11)]);
    assert!(panics(|| contract.check_event(Time(9), &Event::Wake)));
    assert!(panics(|| contract.check_event(Time(10), &response(2))));
    contract.check_event(Time(10), &response(1)).unwrap();
    assert!(panics(|| contract.check_event(Time(10), &response(1))));
    contract.check_effects(&[Effect::Done(EngineExit::Cancelled)]);
    assert!(panics(|| contract.check_event(Time(10), &Event::Wake)));
}

#[test]
fn check_event_refuses_events_beyond_the_budget() {
    let mut contract = Contract::with_budget(3);
    let mut wake = |at: Time| contract.check_event(at, &Event::Wake);
    let start = Time(7);
    for _ in 0..3 {
        wake(start).unwrap();
    }
    let stuck = wake(start + Span::from_secs(2)).unwrap_err();
    let text = "the engine makes no progress: 3 events within 2s without converging";
    assert_eq!(stuck.to_string(), text);
    wake(start + BUDGET_PERIOD).unwrap();
}

#[test]
fn converging_renews_the_budget() {
    let mut contract = Contract::with_budget(1);
    for _ in 0..5 {
        contract.check_event(Time(7), &Event::Wake).unwrap();
        contract.check_effects(&[Effect::Notify(Notice::Converged)]);
    }
    contract.check_event(Time(7), &Event::Wake).unwrap();
    assert!(contract.check_event(Time(7), &Event::Wake).is_err());
}

#[test]
fn assert_changes_nothing_refuses_entries_and_mutating_calls() {
    assert_changes_nothing(&[call(1, Verb::Probe, 11), Effect::WakeAt(Time(10))]);
    for effect in [started(5), call(1, Verb::Create, 11)] {
        assert!(panics(|| assert_changes_nothing(&[effect])));
    }
}
