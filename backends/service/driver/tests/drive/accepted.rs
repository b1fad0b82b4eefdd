//! Tests which run has the last accepted manifest, that is, the last one whose plan was allowed to start.

use super::world::{
    SharedProviders, healthy_world, manifest, read_state, run, run_task, task, tempdir,
};
use quorate_driver::{RunEvent, StopRequest};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use quorate_reconcile::engine::{Mode, Safeguards, Task};
use quorate_reconcile::seam::{EngineExit, Notice};
use quorate_state::LockHolder;
use std::path::Path;
use std::sync::Arc;
use tokio::sync::mpsc::unbounded_channel;

const SERVICE: &str = "quorate run";

fn changed(change: impl FnOnce(&mut Manifest)) -> Arc<Manifest> {
    let mut manifest = manifest();
    change(Arc::make_mut(&mut manifest));
    manifest
}

fn without_a_pool() -> Arc<Manifest> {
    changed(|manifest| manifest.spec.node_pools.truncate(1))
}

/// Runs a service with a notice period of five minutes, and stops it at the first event for which `stops` is true.
fn serve(
    dir: &Path,
    world: &SharedProviders,
    command: &str,
    manifest: &Arc<Manifest>,
    stops: fn(RunEvent<'_>) -> bool,
) {
    let interval = Span::from_secs(30);
    let safeguards = Safeguards {
        notice: Span::from_secs(300),
        ..Safeguards::default()
    };
    let task = Task {
        safeguards: Some(safeguards),
        ..task(Arc::clone(manifest), Mode::Keep { interval })
    };
    let (stop, signals) = unbounded_channel();
    let mut sent = false;
    let observer = |_, event: RunEvent<'_>| {
        if stops(event) && !std::mem::replace(&mut sent, true) {
            stop.send(StopRequest::Terminate).unwrap();
        }
    };
    let ended = run_task(dir, world, command, task, observer, Some(signals));
    assert_eq!(ended.unwrap().unwrap(), EngineExit::Cancelled);
}

fn at_once(_: RunEvent<'_>) -> bool {
    true
}

fn when_awaiting_approval(event: RunEvent<'_>) -> bool {
    matches!(event, RunEvent::Notice(Notice::AwaitingApproval { .. }))
}

fn when_planned(event: RunEvent<'_>) -> bool {
    matches!(event, RunEvent::Notice(Notice::Planned { .. }))
}

fn accepted(dir: &Path) -> Arc<Manifest> {
    let store = read_state(dir);
    let run = store.last_accepted_run().unwrap().unwrap();
    run.read_task().unwrap().manifest
}

#[test]
fn manifest_of_a_service_is_accepted_only_when_its_notice_has_ended() {
    let (dir, world) = (tempdir(), healthy_world());
    let (dir, smaller) = (dir.path(), without_a_pool());
    run(dir, &world, Mode::Apply).unwrap();
    serve(dir, &world, SERVICE, &smaller, when_awaiting_approval);
    assert_eq!(accepted(dir), manifest());

    // The plan of a later run does not make the reverted manifest accepted.
    world.lock().unwrap().lose("shop/right/1");
    serve(dir, &world, LockHolder::STANDBY, &manifest(), when_planned);
    assert_eq!(accepted(dir), manifest());

    serve(dir, &world, SERVICE, &smaller, when_planned);
    assert_eq!(accepted(dir), smaller);
}

#[test]
fn manifest_with_an_empty_plan_stays_accepted_when_idle_runs_are_replaced() {
    let (dir, world) = (tempdir(), healthy_world());
    let dir = dir.path();
    let paused = changed(|manifest| manifest.spec.paused = true);
    run(dir, &world, Mode::Apply).unwrap();
    serve(dir, &world, SERVICE, &paused, at_once);
    assert_eq!(accepted(dir), manifest());
    serve(dir, &world, SERVICE, &paused, when_planned);
    assert_eq!(accepted(dir), paused);
    for command in [SERVICE, LockHolder::STANDBY] {
        serve(dir, &world, command, &paused, at_once);
        assert_eq!(accepted(dir), paused, "{command}");
    }
    serve(dir, &world, LockHolder::STANDBY, &manifest(), when_planned);
    assert_eq!(accepted(dir), paused);
}

#[test]
fn manifest_of_a_stale_plan_is_not_accepted() {
    let (dir, world) = (tempdir(), healthy_world());
    let dir = dir.path();
    run(dir, &world, Mode::Apply).unwrap();
    let stale = Task {
        approved: Some(1),
        ..task(without_a_pool(), Mode::Apply)
    };
    let ended = run_task(dir, &world, "quorate apply", stale, |_, _| {}, None);
    assert!(matches!(ended, Ok(Ok(EngineExit::Stale { .. }))));
    assert_eq!(accepted(dir), manifest());
}
