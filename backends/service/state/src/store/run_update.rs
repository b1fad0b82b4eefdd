//! The data that the driver stores after an event, in one transaction.

use super::StateStore;
use super::error::StoreError;
use super::inventory::MachineObservation;
use super::runs::TraceLine;
use quorate_reconcile::journal::JournalEntry;

/// What a run has produced since its last write.
pub struct RunUpdate<'a> {
    /// The number of the run.
    pub run: u64,
    /// New entries of the journal.
    pub entries: &'a [JournalEntry],
    /// New lines of the trace.
    pub lines: &'a [TraceLine],
    /// Changes to the inventory.
    pub observations: &'a [MachineObservation],
    /// A text that replaces the stored task of the run.
    pub task: Option<&'a str>,
    /// How the run has ended, if it has.
    pub ending: Option<&'a str>,
}

impl StateStore {
    /// Stores the update durably and atomically.
    ///
    /// # Errors
    /// If it cannot be written, or another process has written since.
    pub fn update_run(&mut self, update: &RunUpdate<'_>) -> Result<(), StoreError> {
        self.write("record in", |transaction| {
            transaction.append(update.entries)?;
            for line in update.lines {
                transaction.put_line(line)?;
            }
            transaction.record_observations(update.observations)?;
            if let Some(task) = update.task {
                transaction.set_task(update.run, task)?;
            }
            update
                .ending
                .map_or(Ok(()), |ending| transaction.end_run(update.run, ending))
        })
    }
}
