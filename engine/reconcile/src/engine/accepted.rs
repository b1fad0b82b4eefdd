//! Finds the last run whose manifest was accepted, that is, whose plan was allowed to start. A standby that takes over
//! uses that run's manifest.
//!
//! A one-off command records its run only after a user has approved the plan. The service (`quorate run`) records its
//! run first, and none of its plans may ever be approved. So the service's manifest is accepted only after a plan has
//! started, or after the cluster has matched the manifest.

use crate::journal::JournalEntry;

/// The state's record of one run of an engine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordedRun {
    /// The number of journal entries when the run started.
    pub journal_start: usize,
    /// Whether the run's manifest is accepted.
    pub acceptance: Acceptance,
}

/// Whether the manifest of a run is accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Acceptance {
    /// A user has approved the plan, or the cluster has matched the manifest.
    Accepted,
    /// The manifest is accepted once a plan has started. This applies to `quorate run` until it has converged.
    OncePlanStarts,
    /// The approved plan was stale, or the run is a standby, which has no manifest of its own.
    Never,
}

/// The index of the last run whose manifest was accepted.
#[must_use]
pub fn last_accepted(runs: &[RecordedRun], journal: &[JournalEntry]) -> Option<usize> {
    (0..runs.len()).rfind(|at| match runs[*at].acceptance {
        Acceptance::Accepted => true,
        Acceptance::Never => false,
        Acceptance::OncePlanStarts => {
            let end = runs
                .get(at + 1)
                .map_or(journal.len(), |next| next.journal_start);
            let mut entries = journal
                .get(runs[*at].journal_start..end)
                .into_iter()
                .flatten();
            entries.any(|entry| matches!(entry, JournalEntry::RunStarted { .. }))
        }
    })
}
