//! Signals: the first cancels a run, and the second stops it immediately.

use super::world::{
    CallBehavior, SharedProviders, assert_apply_completes, healthy_world, read_state, run_driver,
    tempdir, world,
};
use quorate_driver::{DriveError, RunEvent, StopRequest, process_signals};
use quorate_model::call::Verb;
use quorate_reconcile::engine::Mode;
use quorate_reconcile::journal::{JournalEntry, JournalState};
use quorate_reconcile::seam::EngineExit;
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use tokio::sync::mpsc::unbounded_channel;

/// Runs `apply`, and sends these stop requests while the first machine is being created.
fn apply_and_stop(
    dir: &Path,
    world: &SharedProviders,
    requests: &[StopRequest],
) -> Result<EngineExit, DriveError> {
    let (sender, signals) = unbounded_channel();
    let mut sent = false;
    let observe = |_, event: RunEvent<'_>| {
        if let RunEvent::Called(running) = event
            && running.title() == "create shop/left/1"
            && !std::mem::replace(&mut sent, true)
        {
            for request in requests {
                sender.send(*request).unwrap();
            }
        }
    };
    let ended = run_driver(dir, world, Mode::Apply, observe, Some(signals));
    ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

#[test]
fn first_signal_finishes_running_calls() {
    let dir = tempdir();
    let world = healthy_world();
    assert_eq!(
        apply_and_stop(dir.path(), &world, &[StopRequest::Interrupt]).unwrap(),
        EngineExit::Cancelled
    );
    {
        let world = world.lock().unwrap();
        let hosts = |call: &quorate_model::call::Call| call.target.as_str().ends_with("/host");
        assert!(
            !world.calls.iter().any(|(_, call)| hosts(call)),
            "the engine starts nothing more"
        );
        assert_eq!(world.dropped, 0, "the driver waits for every answer");
    }
    let journal = read_state(dir.path()).journal().unwrap();
    assert!(matches!(journal.last(), Some(JournalEntry::RunEnded { skipped, .. }) if *skipped > 0));
    assert!(
        JournalState::replay(&journal).in_flight.is_empty(),
        "every answer is recorded"
    );
    assert_apply_completes(dir.path(), &world);
}

#[test]
fn second_signal_stops_at_once_and_the_next_run_adopts() {
    let dir = tempdir();
    let world = world(|call, nth| match (call.verb, nth) {
        (Verb::Create, 1) if call.target.as_str() == "shop/left/1" => CallBehavior::DoneAndLost,
        _ => CallBehavior::Fine,
    });
    let error = apply_and_stop(dir.path(), &world, &[StopRequest::Interrupt; 2]).unwrap_err();
    let DriveError::Stopped { in_flight } = &error else {
        panic!("another error: {error}");
    };
    assert!(
        in_flight.contains(&"create shop/left/1".to_owned()),
        "{error}"
    );
    assert!(
        error.to_string().contains("run the command again"),
        "{error}"
    );
    let journal = read_state(dir.path()).journal().unwrap();
    assert!(
        !JournalState::replay(&journal).in_flight.is_empty(),
        "the call has no recorded answer"
    );
    assert_apply_completes(dir.path(), &world);
}

#[test]
fn hangup_and_restart_never_count_as_a_second_signal() {
    use StopRequest::{Hangup, Interrupt, Restart, Terminate};
    for requests in [
        [Interrupt, Hangup],
        [Hangup, Terminate],
        [Terminate, Restart],
        [Restart, Terminate],
        [Restart, Restart],
    ] {
        let (dir, world) = (tempdir(), healthy_world());
        let ending = apply_and_stop(dir.path(), &world, &requests).unwrap();
        assert_eq!(ending, EngineExit::Cancelled);
        assert_eq!(world.lock().unwrap().dropped, 0);
    }
}

#[test]
fn first_signal_after_a_restart_is_reported() {
    use StopRequest::{Interrupt, Restart};
    let (dir, world) = (tempdir(), healthy_world());
    let (sender, signals) = unbounded_channel();
    let mut reported = Vec::new();
    let observe = |_, event: RunEvent<'_>| {
        if let RunEvent::Called(running) = event
            && running.title() == "create shop/left/1"
        {
            sender.send(Restart).unwrap();
            sender.send(Interrupt).unwrap();
        }
        if let RunEvent::Signal { signal, first } = event {
            reported.push((signal, first));
        }
    };
    let ended = run_driver(dir.path(), &world, Mode::Apply, observe, Some(signals));
    let ended = ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    assert_eq!(ended.unwrap(), EngineExit::Cancelled);
    assert_eq!(reported, [(Restart, true), (Interrupt, true)]);
}

#[tokio::test]
async fn process_signals_delivers_sigint_and_sigterm() {
    let mut signals = process_signals().unwrap();
    let own = std::process::id().to_string();
    for (name, expected) in [
        ("INT", StopRequest::Interrupt),
        ("TERM", StopRequest::Terminate),
    ] {
        let sent = Command::new("kill").args(["-s", name, &own]).status();
        assert!(sent.unwrap().success());
        let wait = tokio::time::timeout(Duration::from_secs(60), signals.recv());
        assert_eq!(wait.await.unwrap(), Some(expected));
    }
}
