//! Invariants of the mesh.

use crate::ids::EndpointId;
use crate::world::monitor::{Invariant, Observer};
use quorate_reconcile::engine::Mode;
use quorate_reconcile::journal::JournalEntry;

impl Observer<'_> {
    /// Checks that all tunnels exist after a successful plan without blocked resources. Otherwise nodes could not join
    /// before the next plan.
    pub(in crate::world) fn check_mesh_after(&mut self, entry: &JournalEntry) {
        let is_done = matches!(
            entry,
            JournalEntry::RunEnded {
                failed: 0,
                skipped: 0,
                ..
            }
        );
        if is_done && !self.driver.is_plan_partial() && self.driver.mode() != Mode::Destroy {
            self.check_mesh();
        }
    }

    /// Checks that all running, reachable machines have tunnels to each other, as they must in a converged world.
    pub(in crate::world) fn check_mesh(&mut self) {
        let Some(engine) = self.driver.engine() else {
            return;
        };
        // Static hosts that were reset are no longer part of the cluster.
        let prepared = &engine.journal_state().prepared;
        let machines = self.world.shared.by_machine.iter();
        let endpoints: Vec<EndpointId> = machines
            .filter(|(machine, _)| prepared.contains(*machine))
            .map(|(_, endpoint)| *endpoint)
            .filter(|endpoint| self.world.shared.orchestrator_reaches(*endpoint))
            .collect();
        for (a, b) in self.world.shared.pairs_without_tunnel(&endpoints) {
            let [a, b] = [a, b].map(|endpoint| self.world.shared.label(endpoint));
            let text = format!("{a} and {b} have no tunnel");
            self.monitor
                .add_violation(Invariant::Mesh, self.world.shared.now(), text);
        }
    }
}
