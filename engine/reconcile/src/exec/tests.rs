//! The executor against a small simulated world, which checks every effect.

mod cases;
mod data;
mod guard;
mod mesh;
mod properties;
mod world;

use crate::exec::{Executor, ExecutorSetup, QuorumRules, RunLimits};
use crate::journal::{JournalEntry, JournalState};
use crate::plan::{Plan, Reversibility, Step};
use crate::quorum::Policy;
use quorate_manifest::time::Span;
use quorate_model::call::AdapterLimits;
use quorate_model::call::{AdapterId, CallId, Verb};
use quorate_model::etcd_version::EtcdVersion;
use quorate_model::random::Seed;
use quorate_model::resource::{Kind, ResourceId};
use std::collections::BTreeMap;
use std::sync::Arc;

fn machine(number: usize) -> ResourceId {
    ResourceId::new(format!("shop/cp/{number}"))
}

fn provider(name: &str) -> AdapterId {
    AdapterId::Provider(Arc::from(name))
}

fn step(resource: ResourceId, verb: Verb, adapter: AdapterId, after: &[u32]) -> Step {
    Step {
        resource,
        kind: Kind::Machine,
        verb,
        adapter,
        desired: None,
        reason: "absent".to_owned(),
        deviation: None,
        after: after.to_vec(),
        settled: Vec::new(),
        reversible: Reversibility::Reversible,
        expected: Span::from_secs(10),
        deadline: Span::from_secs(1_800),
        change: None,
        tolerance: None,
        until: None,
        budgets: Vec::new(),
        data: None,
    }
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
        policy: Policy {
            declared: 3,
            scale_down: false,
            force: false,
        },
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
