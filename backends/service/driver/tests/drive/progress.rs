//! The progress that a run reports.

use super::world::{CallBehavior, run_driver, tempdir, world};
use quorate_driver::{PlanProgress, ProgressRow, RunEvent, RunObserver as _, StepProgress};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{AdapterId, ErrorClass, Verb};
use quorate_model::resource::{Kind, ResourceId};
use quorate_reconcile::engine::Mode;
use quorate_reconcile::plan::{Plan, Reversibility, Step, WaitCondition};
use quorate_reconcile::seam::{EngineExit, Notice};

/// The states of a step in all snapshots, without repetitions.
fn stages<'a>(snapshots: &'a [Vec<ProgressRow>], title: &str) -> Vec<&'a StepProgress> {
    let rows = snapshots.iter().flatten().filter(|row| row.title == title);
    let mut stages: Vec<&StepProgress> = rows.map(|row| &row.stage).collect();
    stages.dedup();
    stages
}

#[test]
fn plan_progress_shows_running_and_waiting_steps() {
    let dir = tempdir();
    let world = world(|call, nth| match (call.target.as_str(), call.verb, nth) {
        ("shop/left/1/host", Verb::Create, 1) => CallBehavior::Fault(ErrorClass::Busy),
        ("shop/right/2", Verb::Create, _) => CallBehavior::Fault(ErrorClass::Quota),
        _ => CallBehavior::Fine,
    });
    let (mut board, mut snapshots, mut remaining) =
        (PlanProgress::default(), Vec::new(), Vec::new());
    let mut longest = 0;
    let observe = |now, event: RunEvent<'_>| {
        board.notify(now, event);
        if let RunEvent::InFlight(calls) = event
            && board.plans() == 1
        {
            assert_eq!(board.calls().len(), calls.len());
            longest = longest.max(calls.len());
            snapshots.push(board.rows());
            remaining.push(board.remaining(now));
        }
    };
    let ended = run_driver(dir.path(), &world, Mode::Apply, observe, None).unwrap();
    assert!(matches!(ended.unwrap(), EngineExit::Incomplete(_)));
    assert!(longest >= 4, "steps run at the same time");

    let host = stages(&snapshots, "create shop/left/1/host");
    let waits = StepProgress::Waiting(vec!["await shop/left/1".to_owned()]);
    assert_eq!(host[0], &waits);
    let kinds: Vec<_> = host
        .iter()
        .map(|stage| std::mem::discriminant(*stage))
        .collect();
    assert!(kinds.len() >= 4, "{host:?}");
    let retried = host.iter().any(
        |stage| matches!(stage, StepProgress::Retrying { error, .. } if error.class == ErrorClass::Busy),
    );
    assert!(retried, "{host:?}");
    assert!(
        matches!(host.last(), Some(StepProgress::Done { took }) if *took >= Span::from_secs(5))
    );

    let lost = stages(&snapshots, "create shop/right/2/peer");
    let skipped = StepProgress::Skipped("create shop/right/2".to_owned());
    assert_eq!(lost.last(), Some(&&skipped));
    let failed = stages(&snapshots, "create shop/right/2");
    assert!(
        matches!(failed.last(), Some(StepProgress::Failed(error)) if error.class == ErrorClass::Quota)
    );

    assert!(remaining[0] > Span::from_secs(60), "{}", remaining[0]);
    let last = snapshots.last().unwrap();
    let open = last.iter().filter(|row| {
        matches!(
            row.stage,
            StepProgress::Waiting(_) | StepProgress::Running { .. }
        )
    });
    assert_eq!(open.count(), 0, "{last:?}");
    let left = remaining.last().unwrap();
    assert_eq!(*left, Span::ZERO, "skipped steps take no time");
}

/// A step that waits for a machine.
fn waiting(until: WaitCondition) -> Step {
    Step {
        resource: ResourceId::new("shop/w/1"),
        kind: Kind::Machine,
        verb: Verb::Await,
        adapter: AdapterId::Machines,
        desired: None,
        reason: String::new(),
        deviation: None,
        after: Vec::new(),
        settled: Vec::new(),
        reversible: Reversibility::ReadOnly,
        expected: Span::ZERO,
        deadline: Span::ZERO,
        change: None,
        tolerance: None,
        until: Some(until),
        budgets: Vec::new(),
        data: None,
    }
}

#[test]
fn plan_progress_distinguishes_steps_with_the_same_title() {
    let pause = WaitCondition::Elapsed(Span::from_secs(60));
    let plan = Plan {
        steps: vec![waiting(WaitCondition::Running), waiting(pause)],
        ..Plan::default()
    };
    let mut board = PlanProgress::default();
    board.notify(Time(0), RunEvent::Plan(&plan));
    let step = plan.steps[0].title();
    let started = Notice::Started { step, index: 0 };
    board.notify(Time(0), RunEvent::Notice(&started));
    let stages: Vec<_> = board.rows().into_iter().map(|row| row.stage).collect();
    let running = StepProgress::Running { since: Time(0) };
    assert_eq!(stages, [running, StepProgress::Waiting(Vec::new())]);

    // The steps of an observation have their own indices.
    let read = Notice::Finished {
        step: "list shop".to_owned(),
        index: 1,
        took: Span::ZERO,
    };
    board.notify(Time(0), RunEvent::Notice(&read));
    assert_eq!(board.rows()[1].stage, StepProgress::Waiting(Vec::new()));
}
