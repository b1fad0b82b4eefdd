//! The executor against a small simulated world, which checks every effect.

mod cases;
mod data;
mod guard;
mod mesh;
mod properties;
mod world;

use crate::exec::{Executor, ExecutorSetup, PlanSummary, QuorumRules, RunLimits};
use crate::journal::{JournalEntry, JournalState};
use crate::plan::{Plan, Step, WaitCondition};
use crate::tests::{policy, step};
use quorate_manifest::time::Span;
use quorate_model::call::AdapterLimits;
use quorate_model::call::{AdapterId, CallId, Verb};
use quorate_model::etcd_version::EtcdVersion;
use quorate_model::random::Seed;
use quorate_model::resource::ResourceId;
use std::collections::BTreeMap;
use std::sync::Arc;
use world::TestWorld;

fn machine(number: usize) -> ResourceId {
    ResourceId::new(format!("shop/cp/{number}"))
}

fn provider(name: &str) -> AdapterId {
    AdapterId::Provider(Arc::from(name))
}

/// A step that creates a machine at the provider `htz`.
fn create(number: usize, after: &[u32]) -> Step {
    step(machine(number), Verb::Create, provider("htz"), after)
}

/// A step that waits for a condition of the first machine.
fn wait_for(condition: WaitCondition, after: &[u32]) -> Step {
    let mut wait = step(machine(0), Verb::Await, provider("htz"), after);
    wait.until = Some(condition);
    wait
}

fn plan(steps: Vec<Step>) -> Arc<Plan> {
    Arc::new(Plan {
        steps,
        ..Plan::default()
    })
}

fn limits() -> RunLimits {
    let mut limits = RunLimits::new(QuorumRules {
        version: EtcdVersion::new(3, 5, 24),
        policy: policy(3),
    });
    limits.provider = AdapterLimits {
        in_flight: 3,
        burst: 4,
        refill: Span::from_ms(700),
        settle: Span::from_secs(10),
        poll: None,
    };
    limits.machines.in_flight = 2;
    limits
}

fn initialised() -> JournalState {
    JournalState::replay(&[JournalEntry::Initialised { uid: 42 }])
}

fn executor(plan: &Arc<Plan>, limits: &RunLimits, seed: u64, state: &JournalState) -> Executor {
    Executor::new(ExecutorSetup {
        plan: Arc::clone(plan),
        limits: limits.clone(),
        addresses: BTreeMap::new(),
        seed: Seed(seed),
        run: state.runs + 1,
        first_call: CallId(1),
    })
}

/// Executes a plan to its end.
fn drive(world: &mut TestWorld, plan: &Arc<Plan>) -> PlanSummary {
    drive_with(world, plan, &limits())
}

fn drive_with(world: &mut TestWorld, plan: &Arc<Plan>, limits: &RunLimits) -> PlanSummary {
    let mut executor = executor(plan, limits, 1, &initialised());
    assert!(world.drive(&mut executor, plan, limits, None));
    executor.finished().expect("driven to its end").clone()
}
