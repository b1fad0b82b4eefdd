//! Corner cases of the loop. The loop as a whole is tested in the simulated world.

mod addons;
mod adopt;
mod denials;
mod existing_subnets;
mod first_firewalls;
mod forget;
mod kubelets;
mod lifecycle;
mod mismatch;
mod removals;
mod repairs;
mod tags;
mod test_cluster;
mod years;

use super::*;
use crate::exec::{QuorumRules, RunLimits};
use crate::tests::policy;
use quorate_fixtures::manifest;
use quorate_model::call::{Call, ErrorClass, Reply};
use quorate_model::etcd_version::EtcdVersion;
use quorate_model::random::Seed;

fn task(manifest: Arc<Manifest>, mode: Mode) -> Task {
    let (version, policy) = (EtcdVersion::new(3, 6, 11), policy(0));
    Task {
        manifest,
        mode,
        repair_timeout: Span::from_secs(300),
        limits: RunLimits::new(QuorumRules { version, policy }),
        seed: Seed(1),
        uid: 7,
        approved: None,
        safeguards: None,
    }
}

fn engine(mode: Mode, journal: &[JournalEntry]) -> Engine {
    let manifest = manifest(&[("cp", "a", 1, &["control-plane"])]);
    Engine::new(task(manifest, mode), journal)
}

fn handle(engine: &mut Engine, now: Time, event: Event) -> Vec<Effect> {
    let mut out = Vec::new();
    engine.handle(now, event, &mut out);
    out
}

fn is_call(effect: &Effect) -> bool {
    matches!(effect, Effect::Call { .. })
}

/// Runs an engine until it exits, with the same response to every call of a kind.
fn run(
    engine: &mut Engine,
    respond: impl Fn(&Call) -> quorate_model::call::CallResult,
) -> EngineExit {
    let mut now = Time::ZERO;
    let mut effects = handle(engine, now, Event::Start);
    for _ in 0..1_000 {
        let mut next: Option<(Time, Event)> = None;
        for effect in std::mem::take(&mut effects) {
            match effect {
                Effect::Done(exit) => return exit,
                Effect::Call { id, call, .. } => {
                    let outcome = respond(&call);
                    next = Some((now, Event::Response { call: id, outcome }));
                }
                Effect::WakeAt(at) if next.is_none() => next = Some((at, Event::Wake)),
                Effect::WakeAt(_) | Effect::Record(_) | Effect::Notify(_) => {}
            }
        }
        let (at, event) = next.expect("an engine that has not ended waits for something");
        now = now.max(at);
        effects = handle(engine, now, event);
    }
    panic!("the engine does not end");
}

#[test]
fn start_records_the_identity_before_any_call() {
    let effects = handle(&mut engine(Mode::Apply, &[]), Time::ZERO, Event::Start);
    assert_eq!(
        effects[0],
        Effect::Record(JournalEntry::Initialised { uid: 7 })
    );
    assert!(effects.iter().any(is_call));
}

#[test]
fn apply_gives_up_when_no_provider_responds() {
    let unreachable = |_: &Call| Err(ApiError::new(ErrorClass::Auth, "no such token"));
    let EngineExit::Incomplete(undone) = run(&mut engine(Mode::Apply, &[]), unreachable) else {
        panic!("nothing could be done")
    };
    let named = undone
        .iter()
        .any(|(_, error)| error.detail.contains("no such token"));
    assert!(named, "{undone:#?}");
}

/// The journal after a crash during the creation of a machine.
fn interrupted_creation() -> [JournalEntry; 3] {
    [
        JournalEntry::Initialised { uid: 7 },
        JournalEntry::RunStarted {
            run: 1,
            plan: 1,
            steps: 1,
        },
        JournalEntry::Started {
            run: 1,
            step: 0,
            resource: ResourceId::new("shop/cp/1"),
            verb: Verb::Create,
            key: JournalState::replay(&[JournalEntry::Initialised { uid: 7 }])
                .key(&ResourceId::new("shop/cp/1"), Verb::Create),
            attempt: 1,
        },
    ]
}

#[test]
fn destroy_after_a_crash_waits_for_the_slowest_provider() {
    let mut task = task(
        manifest(&[("cp", "a", 1, &["control-plane"])]),
        Mode::Destroy,
    );
    let mut slow = task.limits.provider;
    slow.settle = Span::from_secs(60);
    let provider = quorate_model::call::AdapterId::Provider("a".into());
    task.limits.adapters.insert(provider, slow);
    let mut engine = Engine::new(task, &interrupted_creation());
    let effects = handle(&mut engine, Time::ZERO, Event::Start);
    assert!(
        effects.contains(&Effect::WakeAt(Time::ZERO + slow.settle)),
        "{effects:?}"
    );
}

#[test]
fn cancel_waits_only_for_a_running_observation() {
    let mut resting = engine(Mode::Apply, &interrupted_creation());
    let begins = handle(&mut resting, Time::ZERO, Event::Start);
    assert!(
        !begins.iter().any(is_call),
        "it waits until new resources are listed"
    );
    let ends = handle(&mut resting, Time::ZERO, Event::Cancel);
    assert_eq!(ends, [Effect::Done(EngineExit::Cancelled)]);

    let mut observing = engine(Mode::Apply, &[]);
    let effects = handle(&mut observing, Time::ZERO, Event::Start);
    let call_id = effects.iter().find_map(|effect| match effect {
        Effect::Call { id, .. } => Some(*id),
        _ => None,
    });
    let waits = handle(&mut observing, Time::ZERO, Event::Cancel);
    assert!(
        !waits.contains(&Effect::Done(EngineExit::Cancelled)),
        "an answer is missing"
    );
    let response = Event::Response {
        call: call_id.unwrap(),
        outcome: Ok(Reply::List(Vec::new())),
    };
    assert!(
        handle(&mut observing, Time::ZERO, response).contains(&Effect::Done(EngineExit::Cancelled))
    );
}
