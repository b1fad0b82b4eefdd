//! Finds the last run whose manifest was accepted, which means that its plan was allowed to start.

use crate::lock::LockHolder;
use crate::store::{RunRecord, StateStore, StoreError};
use crate::task::StoredTask;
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
        let recorded: Vec<_> = runs.iter().map(to_recorded_run).collect();
        let index = last_accepted(&recorded, &self.journal()?);
        Ok(index.map(|index| runs.swap_remove(index)))
    }
}

fn to_recorded_run(run: &RunRecord) -> RecordedRun {
    let ending = run.ending.as_deref().map(serde_json::from_str);
    let is_stale = matches!(ending, Some(Ok(EngineExit::Stale { .. })));
    let acceptance = if is_stale || run.command == LockHolder::STANDBY {
        Acceptance::Never
    } else if StoredTask::is_unconverged_service(&run.task) {
        Acceptance::OncePlanStarts
    } else {
        Acceptance::Accepted
    };
    RecordedRun {
        journal_start: run.journal as usize,
        acceptance,
    }
}
