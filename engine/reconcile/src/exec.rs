//! The executor runs one plan. It is a state machine with the interface `handle(now, input) -> effects`.
//!
//! It starts each step as soon as its dependencies allow, keeps every adapter within its limits, retries by error
//! class, consults the guards before each membership change and before it takes a machine down, and records each change
//! before it makes the call. It does not decide what should be done, and does not depend on any specific provider.
//!
//! Reading order: `stage` (the stages of a step), `schedule` (when a step starts), `launch` (from the queue to a call),
//! `response` (from a response to the next stage) with `retry`, `confirm` and `data`, and `finish` (how steps and the
//! plan finish).

mod adapter_queue;
mod addons;
mod addresses;
mod confirm;
mod data;
mod finish;
mod foreseen_failures;
mod launch;
mod limits;
mod mesh;
mod response;
mod retry;
mod schedule;
mod stage;
mod summary;

#[cfg(test)]
mod tests;

pub use limits::{QuorumRules, RunLimits};
pub use summary::PlanSummary;

use crate::journal::{JournalEntry, JournalState};
use crate::plan::{Plan, Step};
use crate::seam::{Effect, Notice};
use adapter_queue::{AdapterQueue, AdapterQueues, QueuePosition};
use addresses::AddressBook;
use data::DisruptedMachines;
use quorate_manifest::time::Time;
use quorate_model::call::{AdapterId, ApiError, CallId, CallResult, Reply};
use quorate_model::mesh::MachineAddresses;
use quorate_model::random::Seed;
use quorate_model::resource::{Kind, ResourceId};
use stage::{StepStage, StepState};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The inputs for a new executor.
#[derive(Debug, Clone)]
pub struct ExecutorSetup {
    /// The plan to execute.
    pub plan: Arc<Plan>,
    /// Limits and retries.
    pub limits: RunLimits,
    /// Addresses of machines, as last observed.
    pub addresses: BTreeMap<ResourceId, MachineAddresses>,
    /// The seed for the jitter of retries.
    pub seed: Seed,
    /// The number of the run, one above [`JournalState::runs`]. A read-only plan is not recorded, so the next plan has
    /// the same number.
    pub run: u32,
    /// The id of the first call. Ids continue from one executor to the next: see
    /// [`Executor::next_call`].
    pub first_call: CallId,
}

/// An input from the engine to an executor.
#[derive(Debug, Clone)]
#[expect(clippy::large_enum_variant, reason = "most values are responses")]
pub enum ExecutorInput {
    /// Start the plan. Sent exactly once.
    Start,
    /// A call has returned.
    Response {
        /// The ID of the call.
        call: CallId,
        /// The call's result.
        outcome: CallResult,
    },
    /// A requested wake-up is due. Spurious wake-ups are harmless.
    Wake,
    /// Start no more calls, and finish after the last response.
    Cancel,
}

/// Executes one plan. Steps are identified by their index in the plan.
#[derive(Debug, Clone)]
pub struct Executor {
    plan: Arc<Plan>,
    limits: RunLimits,
    seed: Seed,
    run: u32,
    next_call: CallId,
    addresses: AddressBook,
    started: bool,
    cancelled: bool,
    /// Whether the start of the run is in the journal.
    recorded: bool,
    /// The fingerprint of the mesh when the plan started. Links that the plan leaves unchanged were made from it.
    initial_mesh: Option<u64>,
    steps: Vec<StepState>,
    /// The indices of the steps for mesh links, in order, and the subset that is done.
    link_steps: Vec<u32>,
    done_link_steps: BTreeSet<u32>,
    adapters: Vec<AdapterQueue>,
    /// Index of the adapter through which the guards read the cluster.
    cluster_adapter: u32,
    /// The step of each call that awaits its response.
    in_flight: BTreeMap<CallId, u32>,
    /// The pending timers, each with its due time and its step.
    timers: BTreeSet<(Time, u32, StepTimer)>,
    /// The step that holds the membership slot: the lock that lets one step at a time change etcd's membership.
    slot_holder: Option<u32>,
    /// The steps that wait for the membership slot.
    slot_queue: BTreeSet<QueuePosition>,
    disrupted: DisruptedMachines,
    /// Whether a wait for data ends early while a machine is broken, so that the next plan can repair the machine.
    yields_to_repairs: bool,
    /// Machines that the plan does not wait for if their provider is out of capacity.
    optional_machines: BTreeSet<ResourceId>,
    /// Steps that fail without a call, because a policy has recently denied that call.
    denied: BTreeMap<u32, ApiError>,
    /// When a step of the cluster adapter first timed out. Later steps of that adapter then give up sooner.
    stale_since: Option<Time>,
    /// The next wake-up that was requested.
    next_wake: Option<Time>,
    /// The number of steps that have not finished.
    unfinished: u32,
    /// The replies to read-only steps, by step index.
    replies: BTreeMap<u32, Reply>,
    summary: PlanSummary,
    is_finished: bool,
}

/// Why a step has a timer. If both are due at the same time, `Resume` fires before `Deadline`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum StepTimer {
    Resume,
    Deadline,
}

/// What the executor needs from its caller while it handles one input.
struct EventContext<'a> {
    now: Time,
    journal: &'a mut JournalState,
    out: &'a mut Vec<Effect>,
}

impl EventContext<'_> {
    /// Records an entry, and applies it to the journal's state at once.
    fn record(&mut self, entry: JournalEntry) {
        self.journal.apply(&entry);
        self.out.push(Effect::Record(entry));
    }

    fn notify(&mut self, notice: Notice) {
        self.out.push(Effect::Notify(notice));
    }
}

impl Executor {
    /// Creates an executor that has not started.
    ///
    /// # Panics
    /// If the plan is invalid: a step depends on a later step, or has a deadline of zero.
    #[must_use]
    pub fn new(setup: ExecutorSetup) -> Self {
        let mut adapters = AdapterQueues::default();
        let cluster_adapter = adapters.index(&AdapterId::Cluster, &setup.limits);
        let mut steps: Vec<StepState> = Vec::with_capacity(setup.plan.steps.len());
        for (index, step) in setup.plan.steps.iter().enumerate() {
            let dep_count = (step.after.len() + step.settled.len()) as u32;
            assert!(step.deadline.0 > 0, "a step has time: {}", step.title());
            let adapter = adapters.index(&step.adapter, &setup.limits);
            steps.push(StepState::new(dep_count, adapter));
            link_dependencies(&mut steps, index, step);
        }
        compute_remaining_times(&mut steps, &setup.plan);
        let indices = 0..steps.len() as u32;
        let is_link_step = |step: &u32| setup.plan.steps[*step as usize].kind == Kind::Links;
        Self {
            link_steps: indices.filter(is_link_step).collect(),
            done_link_steps: BTreeSet::new(),
            unfinished: steps.len() as u32,
            plan: setup.plan,
            limits: setup.limits,
            seed: setup.seed,
            run: setup.run,
            next_call: setup.first_call,
            addresses: AddressBook(setup.addresses),
            started: false,
            cancelled: false,
            recorded: false,
            initial_mesh: None,
            steps,
            adapters: adapters.into_list(),
            cluster_adapter,
            in_flight: BTreeMap::new(),
            timers: BTreeSet::new(),
            slot_holder: None,
            slot_queue: BTreeSet::new(),
            disrupted: DisruptedMachines::default(),
            yields_to_repairs: false,
            optional_machines: BTreeSet::new(),
            denied: BTreeMap::new(),
            stale_since: None,
            next_wake: None,
            replies: BTreeMap::new(),
            summary: PlanSummary::default(),
            is_finished: false,
        }
    }

    /// Handles one input, and appends its effects to `out`. The caller must execute them in order.
    ///
    /// # Panics
    /// If a response is for an unknown call, or the executor is started twice.
    pub fn handle(
        &mut self,
        now: Time,
        input: ExecutorInput,
        journal: &mut JournalState,
        out: &mut Vec<Effect>,
    ) {
        let mut context = EventContext { now, journal, out };
        match input {
            ExecutorInput::Start => self.start(&mut context),
            ExecutorInput::Response { call, outcome } => {
                let step = self.in_flight.remove(&call);
                let step = step.unwrap_or_else(|| panic!("call {} is in flight", call.0));
                self.handle_response(step, outcome, &mut context);
            }
            ExecutorInput::Wake => {
                if self.next_wake.is_some_and(|wake| wake <= now) {
                    self.next_wake = None;
                }
            }
            ExecutorInput::Cancel => self.cancel(&mut context),
        }
        if self.started {
            self.fire_timers(&mut context);
            self.start_calls(&mut context);
            self.finish_or_wake(&mut context);
        }
    }

    /// The plan that is being executed.
    #[must_use]
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// The result, once every step has finished.
    #[must_use]
    pub fn finished(&self) -> Option<&PlanSummary> {
        self.is_finished.then_some(&self.summary)
    }

    /// The id for the first call of the next executor.
    #[must_use]
    pub fn next_call(&self) -> CallId {
        self.next_call
    }

    /// Returns the plan's entry for the step with this index.
    fn planned(&self, step: u32) -> &Step {
        &self.plan.steps[step as usize]
    }

    /// Whether a step reads the cluster and consults a guard before its own call.
    fn is_guarded(&self, step: &Step) -> bool {
        step.change.is_some() || self.needs_data_guard(step)
    }

    fn stage(&self, step: u32) -> StepStage {
        self.steps[step as usize].stage()
    }

    fn set_stage(&mut self, step: u32, next: StepStage) {
        self.steps[step as usize].set_stage(next);
    }
}

/// Registers a step with each of the earlier steps that it waits for.
fn link_dependencies(steps: &mut [StepState], index: usize, step: &Step) {
    let mut seen = BTreeSet::new();
    for (nth, dependency) in step.after.iter().chain(&step.settled).enumerate() {
        let earlier = (*dependency as usize) < index;
        assert!(
            earlier && seen.insert(*dependency),
            "a step depends on earlier ones, each once: {}",
            step.title()
        );
        let dependency = &mut steps[*dependency as usize];
        let list = if nth < step.after.len() {
            &mut dependency.dependants
        } else {
            &mut dependency.followers
        };
        list.push(index as u32);
    }
}

/// Computes for each step the longest expected time from its start to the end of the plan.
fn compute_remaining_times(steps: &mut [StepState], plan: &Plan) {
    for (index, step) in plan.steps.iter().enumerate().rev() {
        let state = &steps[index];
        let next = state.dependants.iter().chain(&state.followers);
        let longest = next.map(|next| steps[*next as usize].remaining).max();
        steps[index].remaining = step.expected + longest.unwrap_or_default();
    }
}
