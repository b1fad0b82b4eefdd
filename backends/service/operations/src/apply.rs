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
use quorate_cluster::ClusterAuthorities;
use quorate_driver::{DriveError, RunObserver, RunResult, drive};
use quorate_model::observation::Observation;
use quorate_reconcile::engine::Mode;
use quorate_reconcile::plan::Plan;
use quorate_reconcile::seam::EngineExit;
use quorate_state::StateStore;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// What the user has asked for, and agreed to in advance.
#[derive(Default)]
pub struct ApplyOptions {
    /// The fingerprint of a saved plan. No other plan is executed.
    pub saved_plan: Option<u64>,
    /// Whether to continue without a question.
    pub yes: bool,
    /// The code that allows protected removals.
    pub confirmation_code: Option<u64>,
    /// The providers whose resources the user has given up.
    pub lost_providers: Vec<String>,
    /// Whether a refused login ends the operation. Commands for emergencies continue at the other providers.
    pub needs_logins: bool,
    /// Whether to continue despite the quorum guard and an unfinished restore.
    pub force: bool,
    /// The CAs of a lost cluster. The operation then ends when the first control plane node has them.
    pub recovered_cas: Option<Arc<ClusterAuthorities>>,
    /// Whether the cluster exists only for a test, and so needs no mesh test, backup or cleanup of its records.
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

    /// Asks whether to continue. `deletes` is true if the plan deletes data.
    fn confirm(&self, deletes: bool) -> impl Future<Output = bool>;

    /// Starts to show the progress of the run.
    fn start_progress(&self) -> Self::Progress;

    /// Stops showing it.
    fn end_progress(&self, progress: &mut Self::Progress);

    /// Shows how the run has ended. Its result is that of the operation.
    fn summarize(
        &self,
        ended: Result<RunResult, DriveError>,
        took: Duration,
        store: &StateStore,
        progress: &Self::Progress,
        mesh: &[MeshStatus],
    ) -> Result<(), OperationError>;
}

/// Applies or destroys a cluster.
pub struct ApplyOperation<'a, F> {
    /// Describes this process to others that want the state.
    pub command: &'a str,
    /// The cluster.
    pub context: ClusterContext,
    /// Whether the cluster is applied or destroyed.
    pub mode: Mode,
    /// What the user has asked for.
    pub options: ApplyOptions,
    /// Shows the operation to the user.
    pub frontend: &'a F,
}

impl<F: ApplyFrontend> ApplyOperation<'_, F> {
    /// Runs the operation. Errors are written before the state is released, which can be slow.
    pub fn run(&self) -> Result<(), OperationError> {
        let report = |error: OperationError| error.report(self.context.messages);
        let mut store = self.context.lock_state(self.command)?;
        // A recovered cluster continues the lost one.
        if self.options.recovered_cas.is_none() {
            self.prepare_state(&mut store).map_err(report)?;
        }
        let world = self.open_world(&store).map_err(report)?;
        runtime::block_on(async { self.execute(&world, &mut store).await.map_err(report) })
    }

    /// Lists the unfinished operations, and fails if one of them forbids this one. A cluster that follows a
    /// destroyed one gets a new identity.
    fn prepare_state(&self, store: &mut StateStore) -> Result<(), OperationError> {
        let command_line = |it: &str| self.frontend.command_line(it);
        let operations = unfinished::recorded(store, &self.context.manifest, &command_line);
        self.context.messages.write(&unfinished::text(&operations));
        if self.mode == Mode::Apply {
            let alternative = "; if the restore cannot be finished, `quorate apply --force-quorum` continues without it";
            let obstacle = unfinished::obstacle(&operations, alternative);
            require_none(Vec::from_iter(obstacle.filter(|_| !self.options.force)))?;
            state::renew_identity(store)?;
        }
        Ok(())
    }

    fn open_world(&self, store: &StateStore) -> Result<RealWorld, OperationError> {
        let mut world = self.context.open_world(Some(store))?;
        world.safeguards.confirmed = self.options.confirmation_code;
        world.safeguards.lost_providers = self.options.lost_providers.iter().cloned().collect();
        for provider in &self.options.lost_providers {
            world.logins.give_up(provider);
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
        store.remember_accounts(&world.logins.accounts())?;

        let begun = Instant::now();
        let mut progress = frontend.start_progress();
        let task = world.task(self.mode, fingerprint, options.force);
        let ended = if let Some(cas) = &options.recovered_cas {
            recover::drive_until_initialized(task, cas, world, store, &mut progress, signals).await
        } else {
            drive(task, store, &world.ports, &mut progress, signals).await
        };
        frontend.end_progress(&mut progress);
        if options.recovered_cas.is_some() && recover::is_initialized(store) {
            return Ok(());
        }
        let took = begun.elapsed();

        let converged = ended.as_ref().ok();
        let converged = converged.filter(|it| it.ending == EngineExit::Converged);
        let Some(RunResult { engine, .. }) = converged.filter(|_| !options.is_temporary) else {
            return frontend.summarize(ended, took, store, &progress, &[]);
        };
        if self.mode == Mode::Destroy {
            unfinished::discard_restores(store, messages);
            return frontend.summarize(ended, took, store, &progress, &[]);
        }
        let mesh = mesh_health::after_apply(world, engine, signals, messages).await;
        let result = frontend.summarize(ended, took, store, &progress, &mesh);
        backup::after_apply(world, store, messages).await;
        result
    }

    /// The migrated data that this operation would delete.
    fn writable_data(&self, store: &StateStore) -> Option<WritableData> {
        if self.mode != Mode::Destroy {
            return None;
        }
        let command_line = |it: &str| self.frontend.command_line(it);
        WritableData::of(store, &self.context.manifest, &command_line)
    }
}

/// Says that something has changed since the plan was shown.
pub fn stale_plan(shown: u64, found: u64) -> PreflightProblem {
    PreflightProblem {
        what: format!(
            "the plan is stale: the manifest or the cluster has changed since it was shown (plan \
             {shown:016x}, now {found:016x}); nothing was changed"
        ),
        fix: "review the new plan and confirm it".to_owned(),
    }
}
