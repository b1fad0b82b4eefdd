//! The size of a state while the cluster is idle, and with the traces of an earlier release.

use super::world::{SharedProviders, healthy_world, read_state, run, run_driver, tempdir};
use quorate_driver::{ReplayVerdict, RunEvent, StopRequest, replay};
use quorate_manifest::time::Span;
use quorate_reconcile::engine::Mode;
use quorate_reconcile::seam::Notice;
use quorate_state::StateDocument;
use rusqlite::Connection;
use std::path::Path;
use tokio::sync::mpsc::unbounded_channel;

/// Runs a service until it has found the cluster converged `rounds` times.
fn serve(dir: &Path, world: &SharedProviders, rounds: u32, mut each: impl FnMut(u32) + Send) {
    let (stop, signals) = unbounded_channel();
    let mut round = 0;
    let observer = |_, event: RunEvent<'_>| {
        if matches!(event, RunEvent::Notice(Notice::Converged)) {
            round += 1;
            each(round);
            if round == rounds {
                stop.send(StopRequest::Terminate).unwrap();
            }
        }
    };
    let interval = Span::from_secs(30);
    let ended = run_driver(dir, world, Mode::Keep { interval }, observer, Some(signals));
    ended.unwrap().unwrap();
}

fn size(dir: &Path) -> u64 {
    std::fs::metadata(dir.join("state.db")).unwrap().len()
}

#[test]
fn state_does_not_grow_at_rest() {
    let (dir, world) = (tempdir(), healthy_world());
    run(dir.path(), &world, Mode::Apply).unwrap();
    serve(dir.path(), &world, 1, drop);
    serve(dir.path(), &world, 1, drop);
    let before = size(dir.path());
    for _ in 0..5 {
        serve(dir.path(), &world, 100, drop);
    }
    assert_eq!(size(dir.path()), before);
    let runs = read_state(dir.path()).runs();
    let ids: Vec<_> = runs.unwrap().iter().map(|run| run.id).collect();
    assert_eq!(ids, [1, 8]);
}

#[test]
fn repair_after_an_idle_period_is_replayed() {
    let (dir, world) = (tempdir(), healthy_world());
    run(dir.path(), &world, Mode::Apply).unwrap();
    serve(dir.path(), &world, 102, |round| {
        if round == 100 {
            world.lock().unwrap().lose("shop/right/1");
        }
    });
    serve(dir.path(), &world, 1, drop);
    let replayed = replay(&read_state(dir.path())).unwrap();
    assert_eq!((replayed.verdict, replayed.runs), (ReplayVerdict::Same, 2));
    assert!(replayed.incomplete.is_empty());
    let of_service = replayed
        .lines
        .iter()
        .skip_while(|line| !line.starts_with("run 2"));
    let calls = of_service.filter(|line| line.contains("create shop/right/1 on b"));
    assert_eq!(calls.count(), 1);
}

#[test]
fn long_traces_of_an_earlier_release_are_dropped() {
    let (dir, world) = (tempdir(), healthy_world());
    for _ in 0..2 {
        run(dir.path(), &world, Mode::Apply).unwrap();
    }
    let aged = "UPDATE trace SET effects = hex(zeroblob(17000000)) WHERE run = 1 AND seq = 1";
    let file = Connection::open(dir.path().join("state.db")).unwrap();
    assert_eq!(file.execute(aged, []), Ok(1));
    drop(file);
    let store = read_state(dir.path());
    let exported = store.export().unwrap().to_text();
    assert!(exported.len() < 1 << 20 && exported.contains("\"run\": 2,\n      \"seq\""));
    let line = format!(
        r#""trace": [{{"run": 1, "seq": 1, "at": 1, "event": "", "chain": "", "effects": "{}"}},"#,
        "0".repeat(34_000_000)
    );
    let old = StateDocument::parse(&exported.replace("\"trace\": [", &line));
    assert!(old.unwrap() == store.export().unwrap());
    drop(store);
    run(dir.path(), &world, Mode::Apply).unwrap();
    assert!(size(dir.path()) < 1 << 20, "{}", size(dir.path()));
}
