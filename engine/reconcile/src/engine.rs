//! The engine, a state machine without I/O: it observes, plans, checks the plan, executes it, and observes again.
//!
//! Its interface is `handle(now, event) -> effects`, under the contract of [`crate::seam`]. The same code runs in
//! simulations and against real machines. A crash loses only the engine's memory, and a new engine continues from the
//! journal.
//!
//! Reading order: `task` (the engine's job), this file (the loop), `observe` (from responses to an observation),
//! `decide` (from an observation to a plan), `rounds` (what follows a plan), `journal_updates` (journal entries derived
//! from an observation), `resolve` (the desired machines), `scale` and `surge` (pool sizes), `unreachable_machines` and
//! `life_signs` (machines that do not respond), `addon_attempts` (failing add-ons), `denials` (calls that a policy
//! denies), `tag_updates`.
//! - `adopt`, `forget` and `unreachable_providers` serve commands from the last observation, and `preview` plans for an
//!   observation made elsewhere.
//! - `fixed_settings` refuses changes of immutable settings; `first_firewalls` keeps `quorate run` from closing ports.
//! - `safeguards` guards against human error: `mismatch` (the wrong account or state), `removals` (what a manifest
//!   removes), `settling` (a file that is still being written) and `accepted` (a standby's manifest).

mod accepted;
mod addon_attempts;
mod adopt;
mod candidate;
mod decide;
mod denials;
mod earlier_manifests;
mod first_firewalls;
mod fixed_settings;
mod forget;
mod journal_updates;
mod life_signs;
mod mismatch;
mod observe;
mod preview;
mod removals;
mod renewals;
mod resolve;
mod rounds;
mod safeguards;
mod scale;
mod settling;
mod surge;
mod tag_updates;
mod task;
mod unreachable_machines;
mod unreachable_providers;

pub use accepted::{Acceptance, RecordedRun, last_accepted};
pub use earlier_manifests::earlier_states;
pub use forget::{ForgetRefusal, forget_machine};
pub use mismatch::StateMismatch;
pub use preview::Preview;
pub use removals::Removals;
pub use resolve::{quorum_policy, resolve_desired};
pub use scale::{KeptNode, ScalingStatus, WaitingPods, settled_inputs};
pub use settling::SettlingFile;
pub use task::{Mode, Safeguards, Task};

#[cfg(test)]
mod tests;

use crate::exec::{Executor, ExecutorInput};
use crate::journal::{JournalEntry, JournalState};
use crate::plan::Plan;
use crate::seam::{Effect, EngineExit, Event};
use addon_attempts::AddonAttempts;
use denials::Denials;
use observe::ObservationRun;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, CallId, Verb};
use quorate_model::graph::Desired;
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;
use resolve::ResolvedCluster;
use scale::Scaling;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tag_updates::TagUpdates;
use unreachable_machines::UnreachableMachines;

/// Brings a cluster to its desired state, and keeps it there.
#[derive(Debug, Clone)]
pub struct Engine {
    task: Task,
    journal: JournalState,
    phase: EnginePhase,
    next_call: CallId,
    unreachable: UnreachableMachines,
    scaling: Scaling,
    addons: AddonAttempts,
    denials: Denials,
    tags: TagUpdates,
    /// For each kubelet serving certificate, the number of the run (plan execution) in which its renewal last failed.
    failed_renewals: BTreeMap<ResourceId, u32>,
    /// The number of consecutive rounds (observe, plan, execute) that left work undone.
    failed_rounds: u32,
    /// The work that the last round left undone, with the errors.
    undone: Vec<(String, ApiError)>,
    /// Whether [`Event::Cancel`] was received.
    cancelled: bool,
    /// Resources that should exist at providers, as last resolved.
    expected: BTreeSet<ResourceId>,
    resolved: ResolvedCluster,
    /// The last complete observation.
    observation: Option<Observation>,
    /// The plan for the last observation if it had no steps, with the desired state that it was made for.
    idle_plan: Option<(Desired, Plan)>,
    /// The fingerprint of the last completed plan, and how many times in a row it has completed since the last
    /// convergence.
    last_plan: Option<(u64, u32)>,
    /// Whether the engine has already observed again because a created resource was missing from its provider's list,
    /// which may lag.
    list_checked_again: bool,
    /// The contradictions between the last observation and the journal.
    mismatches: Vec<StateMismatch>,
    /// The announced removals, and the time of the announcement. After a crash the notice period restarts.
    announced_removals: Option<(BTreeSet<ResourceId>, Time)>,
    /// How many surge nodes this engine has added to each pool since the last convergence.
    surge_counts: BTreeMap<String, u32>,
}

/// The engine's position in its loop. It is `Resting` between two rounds, and `Changing` while it executes a plan.
#[derive(Debug, Clone)]
enum EnginePhase {
    New,
    Resting { until: Time },
    Observing(Box<ObservationRun>),
    Changing(Box<Executor>),
    Ended,
}

impl Engine {
    /// Creates an engine that continues from a journal. The journal of a new cluster is empty.
    #[must_use]
    pub fn new(task: Task, journal: &[JournalEntry]) -> Self {
        Self {
            task,
            journal: JournalState::replay(journal),
            phase: EnginePhase::New,
            next_call: CallId(1),
            unreachable: UnreachableMachines::default(),
            scaling: Scaling::default(),
            addons: AddonAttempts::default(),
            denials: Denials::default(),
            tags: TagUpdates::default(),
            failed_renewals: BTreeMap::new(),
            failed_rounds: 0,
            undone: Vec::new(),
            cancelled: false,
            expected: BTreeSet::new(),
            resolved: ResolvedCluster::default(),
            observation: None,
            idle_plan: None,
            last_plan: None,
            list_checked_again: false,
            mismatches: Vec::new(),
            announced_removals: None,
            surge_counts: BTreeMap::new(),
        }
    }

    /// Replaces the manifest, with effect from the next observation.
    pub fn set_manifest(&mut self, manifest: Arc<Manifest>) {
        self.scaling.manifest_changed();
        if manifest != self.task.manifest {
            // The new manifest may satisfy the policies.
            self.denials = Denials::default();
            self.tags.forget_failures();
        }
        self.task.manifest = manifest;
    }

    /// The state of the journal.
    #[must_use]
    pub fn journal_state(&self) -> &JournalState {
        &self.journal
    }

    /// Resources that should exist at providers, as last resolved.
    #[must_use]
    pub fn expected(&self) -> &BTreeSet<ResourceId> {
        &self.expected
    }

    /// The last complete observation, if there is one.
    #[must_use]
    pub fn observation(&self) -> Option<&Observation> {
        self.observation.as_ref()
    }

    /// Whether a plan is being executed.
    #[must_use]
    pub fn is_changing(&self) -> bool {
        matches!(self.phase, EnginePhase::Changing(_))
    }

    /// Handles one event, and appends its effects to `out`. The driver must execute them in order.
    ///
    /// # Panics
    /// If the driver breaks the contract of [`crate::seam`].
    pub fn handle(&mut self, now: Time, event: Event, out: &mut Vec<Effect>) {
        match event {
            Event::Start => self.start(now, out),
            Event::Cancel => self.cancel(now, out),
            Event::Wake => self.handle_input(now, ExecutorInput::Wake, out),
            Event::Response { call, outcome } => {
                self.handle_input(now, ExecutorInput::Response { call, outcome }, out);
            }
        }
    }

    fn start(&mut self, now: Time, out: &mut Vec<Effect>) {
        assert!(
            matches!(self.phase, EnginePhase::New),
            "an engine starts once"
        );
        match (self.journal.uid, self.task.mode) {
            (Some(_), _) => {}
            // An engine that only observes must not write to the journal.
            (None, Mode::Observe) => self.journal.uid = Some(self.task.uid),
            (None, Mode::Apply | Mode::Keep { .. } | Mode::Destroy) => {
                self.record(JournalEntry::Initialised { uid: self.task.uid }, out);
            }
        }
        // A resource that was created just before a crash may not be in its provider's list yet, so wait first.
        let was_creating = self
            .journal
            .in_flight
            .values()
            .any(|verb| *verb == Verb::Create);
        let delay = if was_creating {
            self.task.limits.longest_settle()
        } else {
            Span::ZERO
        };
        self.rest(now + delay, out);
        self.handle_input(now, ExecutorInput::Wake, out);
    }

    fn cancel(&mut self, now: Time, out: &mut Vec<Effect>) {
        self.cancelled = true;
        match self.phase {
            EnginePhase::New | EnginePhase::Resting { .. } => {
                self.finish(EngineExit::Cancelled, out)
            }
            EnginePhase::Observing(_) | EnginePhase::Changing(_) => {
                self.handle_input(now, ExecutorInput::Cancel, out)
            }
            EnginePhase::Ended => {}
        }
    }

    /// Passes an input to the running executor, and moves to the next phase when the executor has finished.
    fn handle_input(&mut self, now: Time, input: ExecutorInput, out: &mut Vec<Effect>) {
        match &mut self.phase {
            EnginePhase::New => panic!("an engine starts before it gets other events"),
            EnginePhase::Ended => {}
            EnginePhase::Resting { until } => {
                if *until <= now {
                    self.observe(now, out);
                }
            }
            EnginePhase::Observing(run) => {
                run.executor.handle(now, input, &mut self.journal, out);
                if run.executor.finished().is_some() {
                    self.advance_observation(now, out);
                }
            }
            EnginePhase::Changing(executor) => {
                let start = out.len();
                executor.handle(now, input, &mut self.journal, out);
                if self.task.safeguards.is_some() {
                    mismatch::add_serial(&mut out[start..], &self.journal);
                }
                if executor.finished().is_some() {
                    self.plan_ended(now, out);
                }
            }
        }
    }

    fn record(&mut self, entry: JournalEntry, out: &mut Vec<Effect>) {
        self.journal.apply(&entry);
        out.push(Effect::Record(entry));
    }

    fn rest(&mut self, until: Time, out: &mut Vec<Effect>) {
        self.phase = EnginePhase::Resting { until };
        out.push(Effect::WakeAt(until));
    }

    fn finish(&mut self, exit: EngineExit, out: &mut Vec<Effect>) {
        self.phase = EnginePhase::Ended;
        out.push(Effect::Done(exit));
    }
}
