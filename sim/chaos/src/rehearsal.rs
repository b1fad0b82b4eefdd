//! Rehearses a migration: the real procedure moves data and traffic to the new cluster and back in a model, once for
//! each failure at each step. The model evaluates a run by what its clients see, and shares no rule with the procedure.
//!
//! A run fails if both sides are writable, an acknowledged write is lost, writes stay paused, traffic moves before the
//! data, an unhealthy cluster keeps its share, or the migration cannot be completed after a repair. The reported write
//! pauses assume 100 ms for each command and 500 ms for a restart.

mod database;
mod fault;
mod model;
mod outline;
#[cfg(test)]
mod tests;

pub use outline::{MigrationStep, steps};

use fault::Fault;
use model::Model;
use quorate_manifest::manifest::{Manifest, Migration};
use quorate_manifest::time::Span;
use quorate_model::traffic::ClusterSide::{New, Old};
use quorate_reconcile::migration::{
    MigrationError, MigrationGoal, MigrationResult, MigrationWorld, migrate,
};
use serde::Serialize;

/// The time until a killed process runs again.
const RESTART: Span = Span::from_ms(500);
/// The cap on the migration's `interval` and `drain_timeout`. The procedure polls the load balancers during these
/// times, so longer times would only repeat the same read.
const MAX_POLLING_TIME: Span = Span::from_secs(2);

/// The record of a rehearsal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Rehearsal {
    /// All runs. The first one has no failure.
    pub runs: Vec<RehearsalRun>,
    /// The workloads that the data sets name.
    pub workloads: Vec<String>,
    /// The listeners whose traffic is shifted, as `BALANCER/LISTENER`.
    pub listeners: Vec<String>,
}

/// One move to the new cluster and back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RehearsalRun {
    /// The step at which the failure happened.
    pub step: String,
    /// The failure.
    pub failure: String,
    /// The number of writes that the databases acknowledged.
    pub acknowledged_writes: u64,
    /// The longest time for which a data set had no writer.
    pub longest_pause_ms: u64,
    /// The first guarantee that was broken.
    pub violation: Option<String>,
}

impl Rehearsal {
    /// The limits of a rehearsal, as text for reports.
    pub const LIMITS: &str = "The rehearsal runs Quorate's procedure against a model in which each command takes \
        100 ms. It does not run your commands or your applications.";

    /// Whether no run broke a guarantee.
    #[must_use]
    pub fn passed(&self) -> bool {
        self.runs.iter().all(|it| it.violation.is_none())
    }

    /// The result in one sentence.
    #[must_use]
    pub fn verdict(&self) -> String {
        let runs = self.runs.len();
        match self.runs.iter().filter(|it| it.violation.is_some()).count() {
            0 if self.runs.iter().all(|it| it.acknowledged_writes == 0) => {
                format!("The traffic shift passed all {runs} simulated runs; it has no data sets.")
            }
            0 => format!(
                "The migration passed all {runs} simulated runs, with no lost write and never two writers."
            ),
            failed => format!("The migration failed {failed} of {runs} simulated runs."),
        }
    }

    /// For each failure: its text, the numbers of runs and of failed runs, and the longest write pause in milliseconds.
    #[must_use]
    pub fn by_failure(&self) -> Vec<(&str, usize, usize, u64)> {
        let groups = self.runs.chunk_by(|a, b| a.failure == b.failure);
        groups
            .map(|runs| {
                let failed = runs.iter().filter(|it| it.violation.is_some()).count();
                let pause = runs.iter().map(|it| it.longest_pause_ms).max();
                (
                    runs[0].failure.as_str(),
                    runs.len(),
                    failed,
                    pause.unwrap_or(0),
                )
            })
            .collect()
    }
}

/// Rehearses the migration of a manifest. Returns `None` if it has neither a data set nor an old cluster.
#[must_use]
pub fn rehearse(manifest: &Manifest) -> Option<Rehearsal> {
    let settings = manifest.spec.migration.clone().unwrap_or_default();
    let listeners = outline::listeners(manifest);
    if listeners.is_empty() && settings.data_sets.is_empty() {
        return None;
    }
    let workloads = settings
        .data_sets
        .iter()
        .flat_map(|it| it.workloads.clone())
        .collect();
    let runs = all_runs(settings, &listeners, &|model, settings, goal| {
        migrate(model, settings, goal, false)
    })
    .collect();
    Some(Rehearsal {
        runs,
        workloads,
        listeners,
    })
}

/// The procedure under test.
type Procedure = dyn Fn(&mut Model, &Migration, MigrationGoal) -> MigrationResult<()>;

/// Does one run without a failure to find the steps. The other runs follow, grouped by their failure.
fn all_runs(
    mut settings: Migration,
    listeners: &[String],
    procedure: &Procedure,
) -> impl Iterator<Item = RehearsalRun> {
    for polling_time in [&mut settings.interval, &mut settings.drain_timeout] {
        polling_time.0 = polling_time.0.min(MAX_POLLING_TIME);
    }
    let (has_data, has_traffic) = (!settings.data_sets.is_empty(), !listeners.is_empty());
    let mut goals = if has_traffic {
        vec![MigrationGoal::Share(100), MigrationGoal::Share(0)]
    } else {
        vec![MigrationGoal::Data(New)]
    };
    let can_switch_back = settings
        .data_sets
        .iter()
        .all(|it| it.commands.follow.is_some());
    goals.extend(can_switch_back.then_some(MigrationGoal::Data(Old)));
    let simulate = move |fault: Option<(usize, Fault)>| {
        let mut model = Model::new(&settings, listeners, fault);
        let reverses = fault.is_some_and(|it| it.1 == Fault::KilledAndReversed);
        for goal in &goals {
            run_to_goal(&mut model, &settings, *goal, reverses, procedure);
        }
        // Commands that are still in flight take effect.
        model.sleep(settings.command_timeout.0);
        model.check_service();
        model
    };
    let steps = simulate(None).steps;
    let mut faults = vec![None];
    for fault in Fault::ALL {
        let applicable =
            (0..steps.len()).filter(|at| fault.applies_to(steps[*at].0, has_data, has_traffic));
        faults.extend(applicable.map(|at| Some((at, fault))));
    }
    faults.into_iter().map(move |fault| {
        let model = simulate(fault);
        let pauses = model.databases.values().map(|it| it.longest_pause.as_ms());
        RehearsalRun {
            step: fault.map_or_else(
                || "all steps".to_owned(),
                |(at, _)| format!("{}. {}", at + 1, steps[at].1),
            ),
            failure: fault.map_or("No failure", |it| it.1.text()).to_owned(),
            acknowledged_writes: model
                .databases
                .values()
                .map(|it| it.writes.len() as u64)
                .sum(),
            longest_pause_ms: pauses.max().unwrap_or(0),
            violation: model.violation,
        }
    })
}

/// Acts as a human operator would: runs the command and, after a failure, repairs the cause and runs it again. If
/// `reverses` is set, the operator first switches the data back after an interruption.
fn run_to_goal(
    model: &mut Model,
    settings: &Migration,
    goal: MigrationGoal,
    reverses: bool,
    procedure: &Procedure,
) {
    let mut result = procedure(model, settings, goal);
    if let Err(MigrationError::Interrupted(_)) = result {
        model.sleep(RESTART);
        if reverses && goal != MigrationGoal::Share(0) {
            let side = if goal == MigrationGoal::Data(Old) {
                New
            } else {
                Old
            };
            // The procedure refuses if the data cannot be switched back. Clients must be served in either case.
            drop(procedure(model, settings, MigrationGoal::Data(side)));
            model.check_service();
        }
        result = procedure(model, settings, goal);
    }
    model.check_service();
    // Repair only after an injected failure, because a repair would otherwise hide a defect of the procedure.
    if result.is_err() && model.planned_fault.is_some() {
        model.repair();
        result = procedure(model, settings, goal);
    }
    match result {
        Ok(()) => model.check_goal(goal),
        Err(why) => model.violate(&format!("the migration cannot be completed: {why}")),
    }
}
