//! A few faults that coincide at one moment of an operation. If they were spread over a whole run, they would rarely
//! overlap in the critical second.

use super::SwarmWorld;
use super::faults::FaultDraws;
use super::rest::can_lose_a_member;
use super::routines::Routine;
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use quorate_model::random::SeededRng;
use quorate_world::fault::{Fault, FaultCondition};
use serde_json::{Value, json};

/// The faults of a moment start within this time.
const MOMENT: Span = Span::from_secs(2);

/// How long a failing control plane node lives on: long enough to be NotReady, but less than the repair timeout.
const TIME_TO_LOSS: (Span, Span) = (Span::from_secs(60), Span::from_secs(100));

/// Draws the faults of a run, which start within `within`.
pub(super) fn faults(
    world: &SwarmWorld,
    routine: &Routine,
    within: Span,
    mut rng: SeededRng,
) -> Vec<Fault> {
    let (when, from) = match rng.below(4) {
        _ if routine.delay.is_some() => (
            Some(FaultCondition::Changing),
            rng.between(Span::ZERO, within),
        ),
        0 | 1 if routine.changes_members => (Some(FaultCondition::LearnerInFlight), Span::ZERO),
        0 | 2 if !routine.changes.is_empty() => (Some(FaultCondition::Changing), Span::ZERO),
        _ => (None, rng.between(Span::ZERO, within)),
    };
    let mut own = Vec::new();
    if rng.chance(0.5) {
        own.push(json!({"do": "orchestrator.crash"}));
    }
    if rng.chance(0.5) && can_lose_a_member(world) {
        own.extend(lost_member(routine, &mut rng));
    }
    let others = rng.below(3).max(u64::from(own.is_empty()));
    let mut faults: Vec<Fault> = own.iter().map(optional).collect();
    let mut draws = FaultDraws::new(world, rng, MOMENT);
    faults.extend((0..others).filter_map(|_| draws.fault()));
    for fault in faults.iter_mut().filter(|fault| fault.every.is_none()) {
        let at = from + fault.at.0 + Span::from_ms(draws.rng.below(MOMENT.as_ms()));
        (fault.when, fault.at) = (when, Duration(Span::from_ms(at.as_ms())));
    }
    routine.faults.iter().map(optional).chain(faults).collect()
}

/// A control plane node is lost permanently, at once or after a time in which it does not work. The delayed loss needs
/// a stable membership: an undesired member is removed as soon as it is unreachable, but could be needed later.
fn lost_member(routine: &Routine, rng: &mut SeededRng) -> Vec<Value> {
    let one = |pick: &str| json!({"role": "control-plane", "pick": pick});
    if routine.changes_members || rng.chance(0.4) {
        return vec![json!({"do": "node.destroy", "where": one("one")})];
    }
    let at = Duration(Span::from_secs(
        rng.between(TIME_TO_LOSS.0, TIME_TO_LOSS.1).as_secs(),
    ));
    vec![
        json!({"do": "process.pause", "process": "kubelet", "where": one("leader")}),
        json!({"do": "node.destroy", "where": one("leader"), "at": at}),
    ]
}

pub(super) fn optional(fault: &Value) -> Fault {
    let fault = serde_json::from_value(fault.clone()).expect("a valid fault");
    Fault {
        optional: true,
        ..fault
    }
}
