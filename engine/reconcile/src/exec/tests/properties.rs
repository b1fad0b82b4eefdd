//! Random plans with random errors and crashes.

use super::world::{CallResponse, TestWorld};
use super::{executor, initialised, limits, machine, plan, provider, step};
use crate::exec::PlanSummary;
use crate::journal::{JournalEntry, JournalState};
use crate::plan::{Plan, Step};
use crate::seam::Notice;
use proptest::prelude::*;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{AdapterId, ApiError, Call, ErrorClass, Verb};
use quorate_model::random::Seed;
use std::sync::Arc;

/// A plan of creations. Each step has an adapter and a bit mask: the lower half selects the earlier steps that must
/// succeed, and the upper half those that only have to finish.
fn graph(shape: &[(u8, u32)]) -> Arc<Plan> {
    let steps = shape.iter().enumerate().map(|(index, (adapter, bits))| {
        let adapter = match adapter % 3 {
            0 => provider("htz"),
            1 => provider("aws"),
            _ => AdapterId::Machines,
        };
        let after: Vec<u32> = (0..index as u32).filter(|b| bits >> b & 1 == 1).collect();
        let waits = |b: &u32| bits >> (b + 16) & 1 == 1 && bits >> b & 1 == 0;
        let mut step = step(machine(index), Verb::Create, adapter, &after);
        step.settled = (0..index as u32).filter(waits).collect();
        step.expected = Span::from_secs(u64::from(bits % 60));
        step
    });
    plan(steps.collect())
}

/// Random responses with a percentage of errors. If `hard` is set, some of the errors are permanent.
pub(super) fn random_responses(
    seed: u64,
    errors_percent: u64,
    hard: bool,
) -> impl FnMut(&Call, usize) -> CallResponse {
    move |call, nth| {
        let entity = call.target.stable_hash() ^ nth as u64;
        let mut rng = Seed(seed).stream_of(entity, &call.verb.to_string());
        let span = rng.between(Span::from_ms(20), Span::from_secs(4));
        if rng.below(100) >= errors_percent {
            return CallResponse::Done(span);
        }
        let classes = [
            ErrorClass::Retryable,
            ErrorClass::Retryable,
            ErrorClass::Busy,
            ErrorClass::Capacity,
            ErrorClass::Quota,
            ErrorClass::Invalid,
        ];
        let choices = if hard { 8 } else { 6 };
        match rng.below(choices) {
            0 => CallResponse::Lost,
            1 => CallResponse::DoneAndLost(span),
            choice => {
                let mut error = ApiError::new(classes[choice as usize - 2], "random");
                if rng.chance(0.3) {
                    error.retry_after = Some(rng.between(Span::from_ms(1), Span::from_secs(20)));
                }
                CallResponse::Error(span, error)
            }
        }
    }
}

/// Asserts that every step finished once, and was skipped if and only if a dependency failed.
fn check_outcomes(
    plan: &Plan,
    world: &TestWorld,
    summary: &PlanSummary,
) -> Result<(), TestCaseError> {
    let finished = |title: &str| {
        let hit = |n: &&Notice| matches!(n, Notice::Finished { step, .. } if step == title);
        world.notices.iter().filter(hit).count()
    };
    let failed = |title: &str| summary.failed.iter().filter(|(t, _)| t == title).count();
    let mut good: Vec<bool> = Vec::new();
    let mut skipped = 0;
    for step in &plan.steps {
        let title = step.title();
        let (done, bad) = (finished(&title), failed(&title));
        prop_assert!(done + bad <= 1, "{} ended twice", title);
        let free = step.after.iter().all(|before| good[*before as usize]);
        if !summary.cancelled {
            prop_assert_eq!(
                done + bad == 1,
                free,
                "{} skipped exactly if blocked",
                title
            );
        }
        if done + bad == 0 {
            skipped += 1;
            prop_assert_eq!(
                world.count(&step.resource, Verb::Create),
                0,
                "skipped: {}",
                title
            );
        }
        good.push(done == 1);
    }
    let in_flight = JournalState::replay(&world.journal).in_flight;
    for (step, good) in plan.steps.iter().zip(&good) {
        let is_unknown = in_flight.contains_key(&step.resource);
        prop_assert!(
            !(*good && is_unknown),
            "{} is done without a certain result",
            step.resource
        );
    }
    prop_assert_eq!(summary.skipped, skipped);
    prop_assert_eq!(
        summary.done as usize,
        good.iter().filter(|good| **good).count()
    );
    let total = summary.done as usize + summary.failed.len() + summary.skipped as usize;
    prop_assert_eq!(total, plan.steps.len());
    Ok(())
}

fn shapes() -> impl Strategy<Value = Vec<(u8, u32)>> {
    prop::collection::vec((any::<u8>(), any::<u32>()), 1..14)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn every_step_ends_once_and_in_order(
        shape in shapes(),
        seed: u64,
        errors_percent in 0u64..70,
        cancel in prop::option::of(0u64..60),
    ) {
        let (plan, limits) = (graph(&shape), limits());
        let mut world = TestWorld::new(random_responses(seed, errors_percent, true));
        world.cancel_at = cancel.map(|secs| Time(1_000_000_000) + Span::from_secs(secs));
        let mut executor = executor(&plan, &limits, seed, &initialised());
        prop_assert!(world.drive(&mut executor, &plan, &limits, None));
        let summary = executor.finished().expect("driven to its end");
        check_outcomes(&plan, &world, summary)?;
        for step in &plan.steps {
            let instances = world.instances.get(&step.resource).map_or(0, Vec::len);
            prop_assert!(instances <= 1, "{} copies of {}", instances, step.resource);
        }
        let ended = matches!(
            world.journal.last(),
            Some(JournalEntry::RunEnded { done, .. }) if *done == summary.done
        );
        prop_assert!(ended, "the run's end is recorded");
    }

    #[test]
    fn equal_inputs_give_equal_effects(shape in shapes(), seed: u64, errors_percent in 0u64..70) {
        let (plan, limits) = (graph(&shape), limits());
        let run = || {
            let mut world = TestWorld::new(random_responses(seed, errors_percent, true));
            let mut executor = executor(&plan, &limits, seed, &initialised());
            world.drive(&mut executor, &plan, &limits, None);
            world.effects
        };
        prop_assert!(run() == run());
    }

    /// No error is permanent, so a later run can always complete the work. Without idempotency keys (`keyed` is false),
    /// only the existence check before a retry prevents duplicates.
    #[test]
    fn crash_at_any_entry_creates_no_duplicates(
        shape in prop::collection::vec((any::<u8>(), any::<u32>()), 1..7),
        seed: u64,
        errors_percent in 0u64..40,
        keyed: bool,
    ) {
        let (whole, limits) = (graph(&shape), limits());
        let length = {
            let mut world = TestWorld::new(random_responses(seed, errors_percent, false));
            let mut executor = executor(&whole, &limits, seed, &initialised());
            world.drive(&mut executor, &whole, &limits, None);
            world.journal.len()
        };
        for crash in 2..=length {
            let mut world = TestWorld::new(random_responses(seed, errors_percent, false));
            world.keyed = keyed;
            world.lag = Span::from_secs(5);
            let mut crash = Some(crash);
            let mut plan = Arc::clone(&whole);
            for _ in 0..20 {
                let state = JournalState::replay(&world.journal);
                let mut executor = executor(&plan, &limits, seed, &state);
                world.drive(&mut executor, &plan, &limits, crash.take());
                recover(&mut world);
                plan = remaining_steps(&whole, &world);
                if plan.is_empty() {
                    break;
                }
            }
            prop_assert!(plan.is_empty(), "all work is done");
            for step in &whole.steps {
                let instances = world.instances.get(&step.resource).map_or(0, Vec::len);
                prop_assert_eq!(instances, 1, "copies of {} after {:?}", &step.resource, crash);
            }
        }
    }
}

/// Confirms the resources that exist, as an engine does first after a crash.
fn recover(world: &mut TestWorld) {
    let state = JournalState::replay(&world.journal);
    let entries = state.confirmations(|id| world.is_visible(id));
    world.journal.extend(entries);
}

/// The steps whose resources do not exist yet.
fn remaining_steps(whole: &Plan, world: &TestWorld) -> Arc<Plan> {
    let mut new_index: Vec<Option<u32>> = Vec::new();
    let mut steps: Vec<Step> = Vec::new();
    for step in &whole.steps {
        if world.is_visible(&step.resource) {
            new_index.push(None);
            continue;
        }
        new_index.push(Some(steps.len() as u32));
        let mut step = step.clone();
        for list in [&mut step.after, &mut step.settled] {
            *list = list.iter().filter_map(|b| new_index[*b as usize]).collect();
        }
        steps.push(step);
    }
    plan(steps)
}
