//! The monitor's measurements and checks for the orchestrator's notices and journal entries.

use super::{Invariant, Observer};
use crate::sometimes::Sometimes;
use crate::world::driver::unsound_text;
use quorate_model::call::ErrorClass;
use quorate_reconcile::journal::JournalEntry;
use quorate_reconcile::seam::Notice;

impl Observer<'_> {
    pub(in crate::world) fn on_notice(&mut self, notice: &Notice) {
        match notice {
            Notice::Converged => self.on_converged(),
            Notice::Planned { steps, blocked } if *steps > 0 || !blocked.is_empty() => {
                self.note_min_workers();
                self.note_desired_hosts();
                self.note_dropped_machines();
            }
            Notice::Retrying { step, error, .. }
                if error.class == ErrorClass::Refused
                    && !step.ends_with("/worker")
                    && !step.ends_with("/storage") =>
            {
                self.monitor
                    .note_reached(Sometimes::MembershipChangeRefused);
            }
            Notice::Refused { problems } => self.violate(Invariant::Plan, unsound_text(problems)),
            _ => {}
        }
    }

    /// Called when a journal entry becomes durable.
    pub(in crate::world) fn on_journal_entry(&mut self, entry: &JournalEntry) {
        self.monitor
            .note_journal_entry(self.world.shared.now(), entry);
        self.check_mesh_after(entry);
    }

    fn on_converged(&mut self) {
        self.monitor.note_converged(self.world.shared.now());
        self.check_owned();
        self.check_pool_sizes();
        self.check_former_hosts();
        self.check_storage_nodes();
        self.check_journal();
        self.check_mesh();
        self.check_processes();
    }
}
