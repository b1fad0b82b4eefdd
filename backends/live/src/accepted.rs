//! Finds the last run whose manifest was accepted: its plan was allowed to start.
//!
//! A command records its run only after a person has agreed to the plan. A service records its run first, and may
//! then withhold every plan. So the manifest of a service counts only after a plan has started, or after the cluster
//! has matched the manifest.

use crate::lock::LockHolder;
use crate::store::{RunRecord, StateStore, StoreError};
use crate::trace::TaskForm;
use quorate_engine::journal::JournalEntry;
use quorate_engine::seam::EngineExit;

impl StateStore {
    /// The last run whose manifest was accepted. The runs of standbys do not count, because standbys take their
    /// manifest from this run.
    ///
    /// # Errors
    /// If the state cannot be read.
    pub fn last_accepted_run(&self) -> Result<Option<RunRecord>, StoreError> {
        let journal = self.journal()?;
        let mut end = journal.len();
        for run in self.runs()?.into_iter().rev() {
            let begin = run.journal as usize;
            let entries = journal.get(begin..end).unwrap_or_default();
            if run.command != LockHolder::STANDBY && is_accepted(&run, entries) {
                return Ok(Some(run));
            }
            end = begin;
        }
        Ok(None)
    }
}

/// `entries` are those that the journal got between this run's start and the next one's.
fn is_accepted(run: &RunRecord, entries: &[JournalEntry]) -> bool {
    if TaskForm::is_of_unconverged_service(&run.task) {
        return entries
            .iter()
            .any(|entry| matches!(entry, JournalEntry::RunStarted { .. }));
    }
    let ending = run
        .ending
        .as_deref()
        .map(serde_json::from_str::<EngineExit>);
    !matches!(ending, Some(Ok(EngineExit::Stale { .. })))
}
