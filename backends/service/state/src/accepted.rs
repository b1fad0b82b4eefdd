//! Reads from the state which run has the last accepted manifest. The engine has the rule.

use crate::lock::LockHolder;
use crate::store::{RunRecord, StateStore, StoreError};
use crate::task::TaskForm;
use quorate_reconcile::engine::{Acceptance, RecordedRun, last_accepted};
use quorate_reconcile::seam::EngineExit;

impl StateStore {
    /// The last run whose manifest was accepted. The runs of standbys do not count, because standbys take their
    /// manifest from this run.
    ///
    /// # Errors
    /// If the state cannot be read.
    pub fn last_accepted_run(&self) -> Result<Option<RunRecord>, StoreError> {
        let mut runs = self.runs()?;
        let recorded: Vec<_> = runs.iter().map(recorded).collect();
        let at = last_accepted(&recorded, &self.journal()?);
        Ok(at.map(|at| runs.swap_remove(at)))
    }
}

fn recorded(run: &RunRecord) -> RecordedRun {
    let ending = run.ending.as_deref().map(serde_json::from_str);
    let is_stale = matches!(ending, Some(Ok(EngineExit::Stale { .. })));
    let acceptance = if is_stale || run.command == LockHolder::STANDBY {
        Acceptance::Never
    } else if TaskForm::is_of_unconverged_service(&run.task) {
        Acceptance::OncePlanStarts
    } else {
        Acceptance::Accepted
    };
    RecordedRun {
        journal: run.journal as usize,
        acceptance,
    }
}
