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

fn answer(call: u64) -> Event {
    Event::Answer {
        call: CallId(call),
        outcome: Ok(Reply::Done),
    }
}

fn panics<T>(check: impl FnOnce() -> T) -> bool {
    std::panic::catch_unwind(std::panic::AssertUnwindSafe(check)).is_err()
}

/// Whether effects at 10 ns keep the contract, after earlier ones.
fn keeps(earlier: &[Effect], effects: &[Effect]) -> bool {
    let mut contract = Contract::default();
    contract.before(Time(10), &Event::Start).unwrap();
    contract.after(earlier);
    !panics(|| contract.after(effects))
}

#[test]
fn after_asserts_each_rule_of_the_engine() {
    let (create, probe) = (call(1, Verb::Create, 11), call(1, Verb::Probe, 11));
    let done = Effect::Done(EngineExit::Cancelled);
    let kept: [(&[Effect], &[Effect]); 5] = [
        (&[], &[started(5), create.clone()]),
        (&[started(5)], std::slice::from_ref(&create)),
        (&[], std::slice::from_ref(&probe)),
        (&[], &[Effect::WakeAt(Time(10)), done.clone()]),
        (
            &[started(5), create.clone()],
            &[finished(), started(5), call(2, Verb::Create, 11)],
        ),
    ];
    for (earlier, effects) in kept {
        assert!(keeps(earlier, effects), "{earlier:?} {effects:?}");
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
        assert!(!keeps(earlier, effects), "{earlier:?} {effects:?}");
    }
}

#[test]
fn before_asserts_each_rule_of_the_driver() {
    let mut contract = Contract::default();
    contract.before(Time(10), &Event::Start).unwrap();
    contract.after(&[call(1, Verb::Probe, 11)]);
    assert!(panics(|| contract.before(Time(9), &Event::Wake)));
    assert!(panics(|| contract.before(Time(10), &answer(2))));
    contract.before(Time(10), &answer(1)).unwrap();
    assert!(panics(|| contract.before(Time(10), &answer(1))));
    contract.after(&[Effect::Done(EngineExit::Cancelled)]);
    assert!(panics(|| contract.before(Time(10), &Event::Wake)));
}

#[test]
fn before_refuses_events_beyond_the_budget() {
    let mut contract = Contract::with_budget(3);
    let mut wake = |at: Time| contract.before(at, &Event::Wake);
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
        contract.before(Time(7), &Event::Wake).unwrap();
        contract.after(&[Effect::Notify(Notice::Converged)]);
    }
    contract.before(Time(7), &Event::Wake).unwrap();
    assert!(contract.before(Time(7), &Event::Wake).is_err());
}

#[test]
fn assert_changes_nothing_refuses_entries_and_mutating_calls() {
    assert_changes_nothing(&[call(1, Verb::Probe, 11), Effect::WakeAt(Time(10))]);
    for effect in [started(5), call(1, Verb::Create, 11)] {
        assert!(panics(|| assert_changes_nothing(&[effect])));
    }
}
