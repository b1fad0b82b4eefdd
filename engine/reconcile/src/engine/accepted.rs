//! Finds the last run whose manifest was accepted: its plan was allowed to start. Standbys continue with that manifest.
//!
//! A command records its run only after a person has agreed to the plan. A service records its run first, and may
//! then withhold every plan. So the manifest of a service counts only after a plan has started, or after the cluster
//! has matched the manifest.

use crate::journal::JournalEntry;

/// What the state knows of one engine that has run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordedRun {
    /// The number of journal entries at its start.
    pub journal: usize,
    /// Whether its manifest counts.
    pub acceptance: Acceptance,
}

/// Whether the manifest of a run counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Acceptance {
    /// A person has agreed to its plan, or the cluster has matched it.
    Accepted,
    /// It counts if a plan has started: the run is a service that has not converged.
    OncePlanStarts,
    /// The agreed plan was stale, or the run is a standby, which has no manifest of its own.
    Never,
}

/// The index of the last run whose manifest was accepted.
#[must_use]
pub fn last_accepted(runs: &[RecordedRun], journal: &[JournalEntry]) -> Option<usize> {
    (0..runs.len()).rfind(|at| match runs[*at].acceptance {
        Acceptance::Accepted => true,
        Acceptance::Never => false,
        Acceptance::OncePlanStarts => {
            let end = runs.get(at + 1).map_or(journal.len(), |next| next.journal);
            let mut entries = journal.get(runs[*at].journal..end).into_iter().flatten();
            entries.any(|entry| matches!(entry, JournalEntry::RunStarted { .. }))
        }
    })
}
