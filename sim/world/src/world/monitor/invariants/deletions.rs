//! The deletion invariant: Quorate deletes a machine only if an accepted manifest has dropped it, the autoscaler has
//! removed it, or it has shown no sign of life for the whole repair timeout.
//!
//! No timeout applies if the provider itself reports a failed machine or a reclaimed spot machine.

use crate::ids::EndpointId;
use crate::world::monitor::{Invariant, Observer};
use crate::world::shared::{ORCHESTRATOR, label};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{Call, CallResult, ErrorClass, MachineState, Verb};
use quorate_model::resource::{Kind, ResourceId};
use quorate_reconcile::engine::Mode;
use std::collections::{BTreeMap, BTreeSet};

/// Once peers have reached a machine for this long, the orchestrator is expected to know that the machine is alive,
/// because each observation queries the peers.
const SEEN_BY_PEERS: Span = Span::from_secs(60);

#[derive(Debug, Clone, Default)]
pub(in crate::world::monitor) struct DeletionMemory {
    /// The time of each machine's last sign of life.
    alive_at: BTreeMap<ResourceId, Time>,
    /// Machines that are unreachable over SSH but reachable from a peer, and since when.
    in_mesh_since: BTreeMap<ResourceId, Time>,
    /// Machines that were not desired under an accepted manifest. Only needed if a human operator is simulated.
    dropped: BTreeSet<ResourceId>,
}

impl Observer<'_> {
    /// Records any sign of life when the orchestrator probes a machine.
    pub(in crate::world) fn record_liveness(&mut self, call: &Call, outcome: &CallResult) {
        let (machine, now) = (&call.target, self.world.shared.now());
        if call.verb != Verb::Probe {
            return;
        }
        let has_responded = (outcome.as_ref().err()).is_none_or(|it| it.class == ErrorClass::Auth);
        let is_in_mesh = !has_responded && self.is_reached_by_a_peer(machine);
        let memory = &mut self.monitor.memory.deletions;
        if !is_in_mesh {
            memory.in_mesh_since.remove(machine);
        }
        let mut since = || *memory.in_mesh_since.entry(machine.clone()).or_insert(now);
        if has_responded || (is_in_mesh && now.since(since()) >= SEEN_BY_PEERS) {
            memory.alive_at.insert(machine.clone(), now);
        }
    }

    fn is_reached_by_a_peer(&self, machine: &ResourceId) -> bool {
        let shared = self.world.shared;
        let has_tunnel = |from, to| self.world.cloud.mesh(from).1.get(to).is_some();
        let is_up = |it: &EndpointId| shared.reaches(ORCHESTRATOR, *it);
        let Some(endpoint) = shared.find(machine).filter(is_up) else {
            return false;
        };
        let mut peers = shared.by_machine.iter().filter(|(id, _)| *id != machine);
        peers.any(|(id, peer)| {
            shared.orchestrator_reaches(*peer)
                && shared.reaches(*peer, endpoint)
                && has_tunnel(id, machine)
                && has_tunnel(machine, id)
        })
    }

    /// Forgets a machine's last sign of life, because a new machine reuses its name.
    pub(super) fn forget_liveness(&mut self, machine: &ResourceId) {
        self.monitor.memory.deletions.alive_at.remove(machine);
    }

    /// After each plan, records the machines that are no longer desired for a legitimate reason.
    pub(in crate::world) fn note_dropped_machines(&mut self) {
        let (Some(engine), Some(operator)) = (self.driver.engine(), self.driver.operator()) else {
            return;
        };
        let (now, dropped) = (
            self.world.shared.now(),
            &mut self.monitor.memory.deletions.dropped,
        );
        for id in self.world.cloud.owned().map(|it| it.view.id) {
            if engine.expected().contains(&id) {
                dropped.remove(&id);
            } else if !operator.drops_unannounced(now, id.pool()) {
                dropped.insert(id);
            }
        }
    }

    /// Checks that the orchestrator has a valid reason to delete a machine.
    pub(super) fn check_reason_to_delete(&mut self, machine: &ResourceId) {
        let Some(engine) = self.driver.engine() else {
            return;
        };
        let (now, memory) = (self.world.shared.now(), &self.monitor.memory.deletions);
        if self.driver.mode() == Mode::Destroy || self.is_reported_as_failed(machine) {
            return;
        }
        let why = if engine.expected().contains(machine) {
            let unreachable_for = memory.alive_at.get(machine).map(|at| now.since(*at));
            let unreachable_for = unreachable_for
                .filter(|unreachable_for| *unreachable_for < self.driver.repair_timeout());
            unreachable_for.map(|unreachable_for| format!("{unreachable_for} after a sign of life"))
        } else {
            let operator = self.driver.operator();
            let is_mistake = operator.is_some_and(|it| it.drops_unannounced(now, machine.pool()));
            (is_mistake && !memory.dropped.contains(machine))
                .then(|| "for a manifest that was never accepted".to_owned())
        };
        if let Some(why) = why {
            let text = format!("{} is deleted {why}", label(machine));
            self.violate(Invariant::Deletion, text);
        }
    }

    /// Whether the provider lists a machine as failed, or as stopped if it is a spot machine or has no components yet.
    fn is_reported_as_failed(&self, machine: &ResourceId) -> bool {
        let observed = self.driver.engine().and_then(|it| it.observation());
        let mut listed = observed.into_iter().flat_map(|it| it.listed());
        let mut pools = self.driver.manifest_of_plan().spec.node_pools.iter();
        let mut installed = self.world.cloud.installed(machine);
        match listed
            .find(|(_, it)| it.id == *machine)
            .map(|it| it.1.state)
        {
            Some(MachineState::Error) => true,
            Some(MachineState::Stopped) => {
                pools.any(|pool| pool.spot && pool.name == machine.pool())
                    || installed.all(|it| it.spec.kind() == Kind::Host)
            }
            Some(MachineState::Building | MachineState::Running) | None => false,
        }
    }
}
