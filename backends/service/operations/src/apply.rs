//! The sequence of `apply` and `destroy`: lock the state, confirm the plan, execute it, test the mesh
//! and back up etcd.

mod confirmation;

use crate::context::ClusterContext;
use crate::error::{OperationError, require_none};
use crate::mesh_health::{self, MeshStatus};
use crate::unfinished::{self, WritableData};
use crate::world::RealWorld;
use crate::{backup, recover, runtime, state};
use quorate_adapter_contract::PreflightProblem;
use quorate_cluster::ClusterCas;
use quorate_driver::{DriveError, RunObserver, RunResult, drive};
use quorate_model::observation::Observation;
use quorate_reconcile::engine::Mode;
use quorate_reconcile::plan::Plan;
use quorate_reconcile::seam::EngineExit;
use quorate_state::StateStore;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The options of an operation, including the approvals that the user has given in advance.
#[derive(Default)]
pub struct ApplyOptions {
    /// The fingerprint of a saved plan. No other plan is executed.
    pub saved_plan: Option<u64>,
    /// Whether to continue without a prompt.
    pub yes: bool,
    /// The code that allows protected removals.
    pub confirmation_code: Option<u64>,
    /// The providers whose resources the user has declared lost.
    pub lost_providers: Vec<String>,
    /// Whether a refused login aborts the operation. Emergency commands instead continue at the other providers.
    pub needs_logins: bool,
    /// Whether to continue despite the quorum guard and an unfinished restore.
    pub force: bool,
    /// The CAs of a lost cluster. If set, the operation finishes as soon as the first control plane node has them.
    pub recovered_cas: Option<Arc<ClusterCas>>,
    /// Whether the cluster exists only for a test, and so needs no mesh test, backup or cleanup of unfinished restores.
    pub is_temporary: bool,
}

/// Shows an operation to the user, and asks for confirmation.
pub trait ApplyFrontend {
    /// Observes the engine's run.
    type Progress: RunObserver;

    /// The command line that runs this subcommand for the cluster, for use in a message.
    fn command_line(&self, subcommand: &str) -> String;

    /// Shows the plan.
    fn show_plan(&self, world: &RealWorld, plan: &Plan, observed: &Observation);

    /// Asks whether to continue. `deletes_data` is true if the plan deletes data.
    fn confirm(&self, deletes_data: bool) -> impl Future<Output = bool>;

    /// Starts to show the progress of the run.
    fn start_progress(&self) -> Self::Progress;

    /// Stops showing the progress.
    fn stop_progress(&self, progress: &mut Self::Progress);

    /// Shows how the run has finished. The return value becomes the result of the operation.
    fn summarize(
        &self,
        result: Result<RunResult, DriveError>,
        took: Duration,
        store: &StateStore,
        progress: &Self::Progress,
        mesh: &[MeshStatus],
    ) -> Result<(), OperationError>;
}

/// Applies or destroys a cluster.
pub struct ApplyOperation<'a, F> {
    /// Describes this process to other processes that try to lock the state.
    pub command: &'a str,
    /// The cluster.
    pub context: ClusterContext,
    /// Whether the cluster is applied or destroyed.
    pub mode: Mode,
    /// The user's options.
    pub options: ApplyOptions,
    /// Shows the operation to the user.
    pub frontend: &'a F,
}

impl<F: ApplyFrontend> ApplyOperation<'_, F> {
    /// Runs the operation. Errors are written before the state is released, which can be slow.
    pub fn run(&self) -> Result<(), OperationError> {
        let report = |error: OperationError| error.report(self.context.messages);
        let mut store = self.context.lock_state(self.command)?;
        // A recovered cluster keeps the identity of the lost one.
        if self.options.recovered_cas.is_none() {
            self.prepare_state(&mut store).map_err(report)?;
        }
        let world = self.open_world(&store).map_err(report)?;
        runtime::block_on(async { self.execute(&world, &mut store).await.map_err(report) })
    }

    /// Lists the unfinished operations, and fails if one of them blocks this operation. A cluster that is applied after
    /// a destroy gets a new identity.
    fn prepare_state(&self, store: &mut StateStore) -> Result<(), OperationError> {
        let command_line = |it: &str| self.frontend.command_line(it);
        let operations = unfinished::recorded(store, &self.context.manifest, &command_line);
        self.context
            .messages
            .write(&unfinished::render(&operations));
        if self.mode == Mode::Apply {
            let alternative = "; if the restore cannot be finished, `quorate apply --force-quorum` continues without it";
            let blocking_problem = unfinished::blocking_problem(&operations, alternative);
            require_none(Vec::from_iter(
                blocking_problem.filter(|_| !self.options.force),
            ))?;
            state::renew_identity(store)?;
        }
        Ok(())
    }

    fn open_world(&self, store: &StateStore) -> Result<RealWorld, OperationError> {
        let mut world = self.context.open_world(Some(store))?;
        world.safeguards.confirmed = self.options.confirmation_code;
        world.safeguards.lost_providers = self.options.lost_providers.iter().cloned().collect();
        for provider in &self.options.lost_providers {
            world.logins.allow_any_account(provider);
        }
        if self.mode == Mode::Apply && !world.refusals.is_empty() {
            return Err(OperationError::Problems(world.refusals));
        }
        Ok(world)
    }

    async fn execute(
        &self,
        world: &RealWorld,
        store: &mut StateStore,
    ) -> Result<(), OperationError> {
        let (options, frontend, messages) = (&self.options, self.frontend, self.context.messages);
        let signals = &mut runtime::signals()?;
        let confirmation = self.confirm_plan(world, self.writable_data(store));
        let fingerprint = runtime::unless_stopped(messages, signals, confirmation).await??;
        store.save_accounts(&world.logins.accounts())?;

        let started = Instant::now();
        let mut progress = frontend.start_progress();
        let task = world.task(self.mode, fingerprint, options.force);
        let (run_result, is_interrupted) = if let Some(cas) = &options.recovered_cas {
            recover::drive_until_initialized(task, cas, world, store, &mut progress, signals).await
        } else {
            let adapters = &world.driver_adapters;
            (
                drive(task, store, adapters, &mut progress, signals).await,
                false,
            )
        };
        frontend.stop_progress(&mut progress);
        if options.recovered_cas.is_some() && !is_interrupted && recover::is_initialized(store) {
            return Ok(());
        }
        let took = started.elapsed();

        let converged_run = run_result.as_ref().ok();
        let converged_run = converged_run.filter(|it| it.exit == EngineExit::Converged);
        let Some(RunResult { engine, .. }) = converged_run.filter(|_| !options.is_temporary) else {
            return frontend.summarize(run_result, took, store, &progress, &[]);
        };
        if self.mode == Mode::Destroy {
            unfinished::discard_restores(store, messages);
            return frontend.summarize(run_result, took, store, &progress, &[]);
        }
        let mesh = mesh_health::after_apply(world, engine, signals, messages).await;
        let result = frontend.summarize(run_result, took, store, &progress, &mesh);
        backup::after_apply(world, store, messages).await;
        result
    }

    /// The data that a migration has moved into the cluster, if this operation would delete it.
    fn writable_data(&self, store: &StateStore) -> Option<WritableData> {
        if self.mode != Mode::Destroy {
            return None;
        }
        let command_line = |it: &str| self.frontend.command_line(it);
        WritableData::find(store, &self.context.manifest, &command_line)
    }
}

/// The problem to report if the plan's fingerprint has changed since the plan was shown.
pub fn stale_plan(shown: u64, current: u64) -> PreflightProblem {
    PreflightProblem {
        what: format!(
            "the plan is stale: the manifest or the cluster has changed since it was shown (plan \
             {shown:016x}, now {current:016x}); nothing was changed"
        ),
        fix: "review the new plan and confirm it".to_owned(),
    }
}
