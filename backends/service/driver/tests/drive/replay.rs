//! Replays of real runs: the same effects in the same order, or the first difference.

use super::world::{CallBehavior, read_state, run, run_driver, tempdir, world};
use quorate_driver::{ReplayResult, ReplayVerdict, StopRequest, replay};
use quorate_model::call::{ErrorClass, Verb};
use quorate_model::resource::Kind;
use quorate_reconcile::engine::Mode;
use rusqlite::Connection;
use std::path::Path;
use tokio::sync::mpsc::unbounded_channel;

fn replayed(dir: &Path) -> ReplayResult {
    replay(&read_state(dir)).unwrap()
}

/// Creates a state with failed calls, a cancelled run, a lost machine and a destroyed cluster.
fn eventful(dir: &Path) {
    let world = world(|call, nth| match (call.kind, call.verb, nth) {
        (Kind::Machine, Verb::Create, 1) => CallBehavior::DoneAndLost,
        (Kind::Host, Verb::Create, 1) => CallBehavior::Fault(ErrorClass::Busy),
        (Kind::Peer, Verb::Create, 1) => CallBehavior::Fault(ErrorClass::Unknown),
        _ => CallBehavior::Fine,
    });
    let (sender, signals) = unbounded_channel();
    sender.send(StopRequest::Terminate).unwrap();
    run_driver(dir, &world, Mode::Apply, |_, _| {}, Some(signals))
        .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        .unwrap();
    run(dir, &world, Mode::Apply).unwrap();
    world.lock().unwrap().lose("shop/right/1");
    run(dir, &world, Mode::Apply).unwrap();
    run(dir, &world, Mode::Destroy).unwrap();
}

#[test]
fn replay_repeats_every_decision() {
    let dir = tempdir();
    eventful(dir.path());
    let replayed = replayed(dir.path());
    assert_eq!(replayed.verdict, ReplayVerdict::Same);
    assert_eq!(replayed.runs, 4);
    assert!(replayed.events > 100, "{} events", replayed.events);
    let transcript = replayed.lines.join("\n");
    let parts = [
        "\"cancel\"",
        "the call timed out",
        "create shop/right/1 on b",
        "\"entry\":\"destroyed\"",
        "done \"Converged\"",
        "done \"Cancelled\"",
    ];
    for part in parts {
        assert!(transcript.contains(part), "{part} in {transcript}");
    }
}

/// Modifies the state file with `sql`, replays it, and restores the file.
fn tampered(dir: &Path, sql: &str) -> quorate_driver::ReplayDifference {
    let file = dir.join("state.db");
    let before = std::fs::read(&file).unwrap();
    let changed = Connection::open(&file).unwrap().execute(sql, []).unwrap();
    assert_eq!(changed, 1, "{sql}");
    let verdict = replayed(dir).verdict;
    std::fs::write(&file, before).unwrap();
    match verdict {
        ReplayVerdict::Different(difference) => *difference,
        ReplayVerdict::Same => panic!("unnoticed: {sql}"),
    }
}

#[test]
fn replay_reports_a_changed_trace() {
    let dir = tempdir();
    eventful(dir.path());
    let first = |like: &str| {
        format!(
            "run * 1000000 + seq = (SELECT run * 1000000 + min(seq) FROM trace WHERE run = 2 AND {like})"
        )
    };
    let host = first("event LIKE '%busy%'");
    let updated = |change: &str, row: &str| {
        let sql = format!("UPDATE trace SET {change} WHERE {row}");
        tampered(dir.path(), &sql)
    };
    let another = updated("event = replace(event, 'busy', 'quota')", &host);
    assert!(
        another.recorded != another.replayed && another.run == 2,
        "{another}"
    );
    assert!(another.to_string().contains("quota"), "{another}");
    assert!(
        another.recorded.contains("busy") && another.replayed.contains("quota"),
        "{another}"
    );

    // A change that affects no decision.
    let words = updated("event = replace(event, 'says so', 'says no')", &host);
    assert!(words.recorded != words.replayed, "{words}");

    let response = first("event LIKE '%\"Seen\"%'");
    let list = "json_set(event, '$.answer.outcome', json('{\"Ok\":{\"List\":[]}}'))";
    let wrong = updated(&format!("event = {list}"), &response);
    assert!(
        wrong.replayed.contains("panic") && wrong.replayed.contains("List"),
        "an assertion of the engine: {wrong}"
    );

    let effect = first("effects LIKE '%call 1 %'");
    let call = updated("effects = replace(effects, 'call 1 ', 'call 9 ')", &effect);
    assert!(call.recorded.starts_with("call 9 "), "{call}");
    assert!(call.replayed.starts_with("call 1 "), "{call}");

    let missing = tampered(dir.path(), &format!("DELETE FROM trace WHERE {host}"));
    assert!(missing.recorded.starts_with("event "), "{missing}");
    let early = updated("at = 1", &host);
    assert!(early.replayed.contains("never goes back"), "{early}");
    let task = "UPDATE runs SET task = replace(task, '\"seed\":11', '\"seed\":12') WHERE id = 2";
    let seed = tampered(dir.path(), task);
    assert_eq!(seed.run, 2);
    assert_eq!(
        replayed(dir.path()).verdict,
        ReplayVerdict::Same,
        "the file is restored"
    );
}

#[test]
fn run_of_another_release_is_no_difference() {
    let dir = tempdir();
    eventful(dir.path());
    let file = Connection::open(dir.path().join("state.db")).unwrap();
    let earlier = "UPDATE runs SET program = '0.1.0' WHERE id <= 2;
                   UPDATE trace SET effects = 'wake at 1' WHERE run = 2 AND seq = 3";
    file.execute_batch(earlier).unwrap();
    let found = replayed(dir.path());
    assert_eq!(found.from_other_releases, [(2, "0.1.0".to_owned())]);
    assert_eq!((found.verdict, found.runs), (ReplayVerdict::Same, 3));
    let later = "UPDATE trace SET effects = 'wake at 1' WHERE run = 3 AND seq = 3";
    assert_eq!(tampered(dir.path(), later).run, 3);
}

#[test]
fn replay_names_a_trace_that_ends_early() {
    let dir = tempdir();
    eventful(dir.path());
    assert!(replayed(dir.path()).incomplete.is_empty());
    let file = Connection::open(dir.path().join("state.db")).unwrap();
    file.execute_batch("DELETE FROM trace WHERE run = 2 AND seq > 3")
        .unwrap();
    assert_eq!(replayed(dir.path()).incomplete, [2]);
}

#[test]
fn state_of_release_0_1_replays() {
    let dir = tempfile::tempdir().unwrap();
    let sql = include_str!("../../../state/tests/store/version-2.sql");
    let file = rusqlite::Connection::open(dir.path().join("state.db"));
    file.unwrap().execute_batch(sql).unwrap();
    let replayed = replayed(dir.path());
    assert_eq!(replayed.verdict, ReplayVerdict::Same);
    assert_eq!((replayed.runs, replayed.events), (4, 46));
}
