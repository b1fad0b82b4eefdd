//! The terminal frontend of `apply` and `destroy`: the plan, the confirmation prompt, the progress and the summary.

use super::progress::ProgressDisplay;
use super::{ApplyRequest, ask, mesh, summary};
use crate::live::status::data::degraded_note;
use crate::live::unfinished::command_line;
use crate::live::{result_of, unready_nodes};
use crate::{plan, terminal};
use quorate_driver::{DriveError, RunResult};
use quorate_model::observation::Observation;
use quorate_operations::OperationError;
use quorate_operations::apply::ApplyFrontend;
use quorate_operations::mesh_health::MeshStatus;
use quorate_operations::unfinished::{self, UnfinishedOperation};
use quorate_operations::world::RealWorld;
use quorate_reconcile::plan::Plan;
use quorate_reconcile::seam::EngineExit;
use quorate_run::waiting_note;
use quorate_state::StateStore;
use std::time::Duration;

impl ApplyFrontend for ApplyRequest<'_> {
    type Progress = ProgressDisplay;

    fn command_line(&self, subcommand: &str) -> String {
        match self.cluster_args {
            Some(args) => command_line(args, subcommand),
            None => format!("quorate {subcommand} MANIFEST --state DIR"),
        }
    }

    fn show_plan(&self, world: &RealWorld, plan: &Plan, observed: &Observation) {
        if !self.json && self.failed_steps.is_none() {
            let (manifest, former) = (&world.manifest, &world.former_manifests);
            let text = plan::plan_text(manifest, former, plan.clone(), observed, self.full);
            terminal::eprint(&text);
        }
        self.warnings.print();
    }

    async fn confirm(&self, deletes: bool) -> bool {
        ask::confirm(deletes).await
    }

    fn start_progress(&self) -> ProgressDisplay {
        ProgressDisplay::new(self.show_progress && !self.json)
    }

    fn stop_progress(&self, progress: &mut ProgressDisplay) {
        progress.end();
    }

    fn summarize(
        &self,
        result: Result<RunResult, DriveError>,
        elapsed: Duration,
        store: &StateStore,
        progress: &ProgressDisplay,
        mesh: &[MeshStatus],
    ) -> Result<(), OperationError> {
        if let (Some(failed_steps), Ok(result)) = (self.failed_steps, &result) {
            if let EngineExit::Incomplete(steps) = &result.exit {
                let lines = steps.iter().map(|(step, error)| format!("{step}: {error}"));
                failed_steps.replace(lines.collect());
            }
            return result_of(summary::exit_of(&result.exit));
        }
        let converged = result.as_ref().ok();
        let converged = converged.filter(|it| it.exit == EngineExit::Converged);
        let observation = converged.and_then(|it| it.engine.observation());
        let notes = observation
            .map(|observation| unready_nodes::text(observation) + &degraded_note(observation));
        let exit = summary::print_summary(self, result, elapsed, store, &progress.counts, mesh);
        if !self.json {
            terminal::eprint(&mesh::warnings(mesh, self.manifest.spec.mesh.port));
            terminal::eprint(&notes.unwrap_or_default());
        }
        terminal::eprint(&waiting_note(store));
        result_of(exit)
    }
}

impl ApplyRequest<'_> {
    pub(super) fn recorded_operations(&self, store: &StateStore) -> Vec<UnfinishedOperation> {
        unfinished::recorded(store, &self.manifest, &|it| self.command_line(it))
    }

    pub(super) fn observed_operations(&self, observed: &Observation) -> Vec<UnfinishedOperation> {
        unfinished::observed(observed, &self.manifest, &|it| self.command_line(it))
    }
}
