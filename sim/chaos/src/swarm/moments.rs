//! A few faults that coincide at one moment of an operation. If they were spread over a whole run, they would rarely
//! overlap in the critical second.

use super::SwarmWorld;
use super::faults::FaultDraws;
use super::rest::can_lose_a_member;
use super::routines::Routine;
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use quorate_model::random::SeededRng;
use quorate_world::fault::{Fault, FaultCondition, FaultProcess, FaultVerb};
use serde_json::{Value, json};

/// The faults of a moment start within this time.
const MOMENT_LENGTH: Span = Span::from_secs(2);

/// The shortest and longest time from a hung kubelet until its control plane node is destroyed. By then the node is
/// NotReady, but the repair timeout has not expired.
const TIME_TO_LOSS: (Span, Span) = (Span::from_secs(60), Span::from_secs(100));

/// Draws the faults of a run, whose moment lies within `window` after the start of the operation.
pub(super) fn faults(
    world: &SwarmWorld,
    routine: &Routine,
    window: Span,
    mut rng: SeededRng,
) -> Vec<Fault> {
    let (when, from) = match rng.below(4) {
        _ if routine.delay.is_some() => (
            Some(FaultCondition::Changing),
            rng.between(Span::ZERO, window),
        ),
        0 | 1 if routine.changes_members => (Some(FaultCondition::LearnerInFlight), Span::ZERO),
        0 | 2 if !routine.changes.is_empty() => (Some(FaultCondition::Changing), Span::ZERO),
        _ => (None, rng.between(Span::ZERO, window)),
    };
    let mut main_faults = Vec::new();
    if rng.chance(0.5) {
        main_faults.push(json!({"do": "orchestrator.crash"}));
    }
    if rng.chance(0.5) && can_lose_a_member(world) {
        main_faults.extend(lost_member(routine, &mut rng));
    }
    let other_count = rng.below(3).max(u64::from(main_faults.is_empty()));
    let mut faults: Vec<Fault> = main_faults.iter().map(optional).collect();
    let mut draws = FaultDraws::new(world, rng, MOMENT_LENGTH);
    faults.extend((0..other_count).filter_map(|_| draws.fault()));
    if routine.changes_members && faults.iter().any(|it| it.verb == FaultVerb::NodeDestroy) {
        // A member that the manifest drops is removed while it crashes, so the two faults would take a majority.
        faults.retain(|it| it.every.is_none() || it.process != Some(FaultProcess::Etcd));
    }
    for fault in faults.iter_mut().filter(|fault| fault.every.is_none()) {
        let at = from + fault.at.0 + Span::from_ms(draws.rng.below(MOMENT_LENGTH.as_ms()));
        (fault.when, fault.at) = (when, Duration(Span::from_ms(at.as_ms())));
    }
    routine.faults.iter().map(optional).chain(faults).collect()
}

/// Draws faults that destroy a control plane node, at once or after its kubelet has hung. The delayed loss is drawn
/// only if the operation keeps the etcd members: a member that the manifest drops is removed as soon as it is
/// unreachable, but could be needed later.
fn lost_member(routine: &Routine, rng: &mut SeededRng) -> Vec<Value> {
    let target = |pick: &str| json!({"role": "control-plane", "pick": pick});
    if routine.changes_members || rng.chance(0.4) {
        return vec![json!({"do": "node.destroy", "where": target("one")})];
    }
    let at = Duration(Span::from_secs(
        rng.between(TIME_TO_LOSS.0, TIME_TO_LOSS.1).as_secs(),
    ));
    vec![
        json!({"do": "process.pause", "process": "kubelet", "where": target("leader")}),
        json!({"do": "node.destroy", "where": target("leader"), "at": at}),
    ]
}

/// Decodes a fault, and marks it as optional: a run stays valid if the fault is never injected.
pub(super) fn optional(fault: &Value) -> Fault {
    let fault = serde_json::from_value(fault.clone()).expect("a valid fault");
    Fault {
        optional: true,
        ..fault
    }
}
