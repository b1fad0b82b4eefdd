//! Calls that fail or never respond, and how the driver exits.

use super::world::{
    CallBehavior, adapters, assert_apply_completes, assert_complete, healthy_world, observe_world,
    read_state, run, run_driver, task, tempdir, world,
};
use quorate_driver::{DriveError, NoopObserver, RunEvent, drive};
use quorate_model::call::{ErrorClass, Verb};
use quorate_model::resource::Kind;
use quorate_reconcile::engine::Mode;
use quorate_reconcile::journal::JournalEntry;
use quorate_reconcile::seam::EngineExit;
use quorate_state::{PinSource, StateStore};
use std::time::Duration;

#[test]
fn apply_creates_once_and_destroy_leaves_nothing() {
    let dir = tempdir();
    let world = healthy_world();
    world.lock().unwrap().announced = Some(dir.path().join("state.db"));
    assert_apply_completes(dir.path(), &world);
    let calls = world.lock().unwrap().calls.len();
    assert_apply_completes(dir.path(), &world);
    let again: Vec<_> = world.lock().unwrap().calls.split_off(calls);
    assert!(!again.is_empty(), "it observes");
    assert!(
        again.iter().all(|(_, call)| !call.verb.mutates()),
        "the second run only observes"
    );
    {
        let store = read_state(dir.path());
        let inventory = store.inventory().unwrap();
        assert_eq!(inventory.len(), 4);
        for (id, machine) in &inventory {
            let pin = machine.pin.as_ref().expect("a host key was delivered");
            assert_eq!(pin.source, PinSource::Provider);
            assert!(
                machine.public.is_some() && machine.private.is_some(),
                "{id}"
            );
            assert!(machine.mesh_key.is_some(), "{id} has answered");
        }
        let runs = store.runs().unwrap();
        let ended: Vec<_> = runs.iter().map(|run| run.ending.as_deref()).collect();
        assert_eq!(ended, [Some("\"Converged\""); 2]);
    }
    let destroyed = run(dir.path(), &world, Mode::Destroy);
    assert_eq!(destroyed.unwrap(), EngineExit::Converged);
    assert!(
        world.lock().unwrap().creation_counts().is_empty(),
        "all resources are deleted"
    );
    let store = read_state(dir.path());
    assert!(
        store.inventory().unwrap().is_empty(),
        "the inventory is empty"
    );
}

#[test]
fn apply_converges_despite_failing_calls() {
    let outcomes = |call: &quorate_model::call::Call, nth: u32| match (call.kind, call.verb, nth) {
        (Kind::Network, Verb::Create, 1) => CallBehavior::DoneAndLost,
        (Kind::Firewall, Verb::Create, 1) => CallBehavior::Hangs,
        (Kind::Machine, Verb::Create, 1) => CallBehavior::Fault(ErrorClass::Retryable),
        (Kind::Machine, Verb::Create, 2) => CallBehavior::DoneAndLost,
        (Kind::Host, Verb::Create, 1 | 2) => CallBehavior::Fault(ErrorClass::Busy),
        (Kind::Host, Verb::Create, 3) => CallBehavior::DoneAndLost,
        (Kind::Peer, Verb::Create, 1) => CallBehavior::Hangs,
        (_, Verb::List, 1) => CallBehavior::Fault(ErrorClass::Retryable),
        _ => CallBehavior::Fine,
    };
    let dir = tempdir();
    let world = world(outcomes);
    let (mut unknown, mut dropped) = (0, 0);
    let watched = std::sync::Arc::clone(&world);
    let mut oldest = Duration::ZERO;
    let observe = |_, event: RunEvent<'_>| match event {
        RunEvent::Responded(running, Err(error)) if error.class == ErrorClass::Unknown => {
            assert_eq!(error.detail, "the call timed out");
            let waited = running.deadline.since(running.since);
            oldest = oldest.max(Duration::from_nanos(waited.0));
            unknown += 1;
        }
        // Counted while the driver runs, because all futures are dropped when it exits.
        RunEvent::InFlight(_) => dropped = watched.lock().unwrap().dropped,
        _ => {}
    };
    let ending = run_driver(dir.path(), &world, Mode::Apply, observe, None).unwrap();
    assert_eq!(ending.unwrap(), EngineExit::Converged);
    assert_complete(&world);
    assert_eq!(
        unknown,
        2 + 2 + 4 + 4 + 4,
        "each call expires at its deadline"
    );
    assert!(
        oldest >= Duration::from_secs(60),
        "and not earlier: {oldest:?}"
    );
    assert_eq!(dropped, unknown, "the futures of expired calls are dropped");
}

#[test]
fn apply_reports_a_failed_branch_and_finishes_the_others() {
    let dir = tempdir();
    let world = world(|call, _| match (call.target.as_str(), call.verb) {
        ("shop/right/2", Verb::Create) => CallBehavior::Fault(ErrorClass::Quota),
        _ => CallBehavior::Fine,
    });
    let EngineExit::Incomplete(undone) = run(dir.path(), &world, Mode::Apply).unwrap() else {
        panic!("one machine cannot be created");
    };
    let titles: Vec<_> = undone.iter().map(|(title, _)| title.as_str()).collect();
    assert_eq!(titles, ["create shop/right/2"]);
    let world = world.lock().unwrap();
    assert_eq!(world.creation_counts().len(), 7);
    assert_eq!(world.installed(), 9, "three machines are complete");
}

#[test]
fn panicking_adapter_stops_the_run_and_the_next_continues() {
    let dir = tempdir();
    let world = world(|call, nth| match (call.target.as_str(), call.verb, nth) {
        ("shop/left/2/host", Verb::Create, 1) => CallBehavior::Panics,
        _ => CallBehavior::Fine,
    });
    let panic = run_driver(dir.path(), &world, Mode::Apply, |_, _| {}, None).unwrap_err();
    let text = panic.downcast_ref::<String>().expect("a text");
    assert_eq!(text, "a bug over create shop/left/2/host");
    {
        let store = read_state(dir.path());
        let ending = store.runs().unwrap()[0].ending.clone().unwrap();
        assert_eq!(
            ending,
            "bug in Quorate: the adapter panicked during `create shop/left/2/host`"
        );
    }
    assert_apply_completes(dir.path(), &world);
}

#[tokio::test(start_paused = true)]
async fn missing_adapter_is_reported_before_any_call() {
    let dir = tempdir();
    let world = world(|_, _| panic!("there is no call"));
    let mut store = StateStore::open(dir.path(), "shop", "quorate test").unwrap();
    let serial = store.serial();
    let mut adapters = adapters(&world);
    adapters.providers.remove("b");
    let mut signals = tokio::sync::mpsc::unbounded_channel().1;
    let task = task(super::world::manifest(), Mode::Apply);
    let ended = drive(task, &mut store, &adapters, &mut NoopObserver, &mut signals).await;
    let error = ended.unwrap_err();
    assert!(matches!(error, DriveError::NoAdapter { .. }), "{error}");
    assert!(error.to_string().contains("no adapter for b"), "{error}");
    assert_eq!(store.serial(), serial);
}

#[test]
fn unwritable_state_stops_the_run_before_the_call() {
    let dir = tempdir();
    let world = healthy_world();
    let mut announced = 0;
    // `unlock --force` takes the lock during the run.
    let observe = |_, event: RunEvent<'_>| {
        if let RunEvent::Recorded(_) = event {
            announced += 1;
            if announced == 9 {
                quorate_state::unlock(dir.path(), true).unwrap();
            }
        }
    };
    let ended = run_driver(dir.path(), &world, Mode::Apply, observe, None).unwrap();
    let error = ended.unwrap_err();
    assert!(matches!(error, DriveError::Store(_)), "{error}");
    assert!(error.to_string().contains("took over"), "{error}");
    let journal = read_state(dir.path()).journal().unwrap();
    let is_start = |entry: &&JournalEntry| matches!(entry, JournalEntry::Started { .. });
    let announced = journal.iter().filter(is_start).count();
    let calls = &world.lock().unwrap().calls;
    let made = calls.iter().filter(|(_, call)| call.verb.mutates()).count();
    assert!(made <= announced, "{made} calls, {announced} announced");
}

#[test]
fn advice_after_a_lost_lock_helps() {
    let dir = tempdir();
    let world = healthy_world();
    let open = || StateStore::open(dir.path(), "shop", "quorate apply");
    let (mut recorded, mut other) = (0, None);
    let observe = |_, event: RunEvent<'_>| {
        recorded += u32::from(matches!(event, RunEvent::Recorded(_)));
        if recorded == 9 && other.is_none() {
            quorate_state::unlock(dir.path(), true).unwrap();
            other = Some(open().unwrap());
        }
    };
    let ended = run_driver(dir.path(), &world, Mode::Apply, observe, None).unwrap();
    let error = ended.unwrap_err().to_string();
    assert!(
        error.ends_with("wait for the other process, then run this command again"),
        "{error}"
    );
    let error = open().unwrap_err().to_string();
    assert!(error.contains("wait until it ends"), "{error}");
    drop(other);
    assert_apply_completes(dir.path(), &world);
}

#[test]
fn observe_reads_and_writes_nothing() {
    let dir = tempdir();
    let world = healthy_world();
    run(dir.path(), &world, Mode::Apply).unwrap();
    world.lock().unwrap().lose("shop/right/1");
    let file = dir.path().join("state.db");
    let before = std::fs::read(&file).unwrap();
    // Another process has the lock.
    let _other = StateStore::open(dir.path(), "shop", "quorate apply").unwrap();
    let journal = read_state(dir.path()).journal().unwrap();
    let ended = observe_world(&world, &journal);
    assert_eq!(ended.exit, EngineExit::Converged);
    let preview = ended.engine.preview(Mode::Apply).unwrap();
    let titles: Vec<_> = preview.plan.steps.iter().map(|step| step.title()).collect();
    assert!(
        titles.contains(&"create shop/right/1".to_owned()),
        "{titles:?}"
    );
    assert!(std::fs::read(&file).unwrap() == before);
}

#[test]
fn drive_future_is_send() {
    fn moves<T: Send>(_: T) {}
    let dir = tempdir();
    let world = healthy_world();
    let mut store = StateStore::open(dir.path(), "shop", "quorate test").unwrap();
    let mut signals = tokio::sync::mpsc::unbounded_channel().1;
    let (adapters, mut quiet) = (adapters(&world), NoopObserver);
    let task = task(super::world::manifest(), Mode::Apply);
    moves(drive(task, &mut store, &adapters, &mut quiet, &mut signals));
}
