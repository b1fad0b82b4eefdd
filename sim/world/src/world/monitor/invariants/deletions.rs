//! The invariant of deletions: Quorate deletes only a machine that an accepted manifest has dropped, that the
//! autoscaler has given up, or that has shown no sign of life for the whole repair timeout.
//!
//! A provider's own word that a machine has failed, or that it has taken back a spot machine, needs no timeout.

use crate::ids::EndpointId;
use crate::world::monitor::{Invariant, Observer};
use crate::world::shared::{ORCHESTRATOR, label};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{Call, CallResult, ErrorClass, MachineState, Verb};
use quorate_model::resource::{Kind, ResourceId};
use quorate_reconcile::engine::Mode;
use std::collections::{BTreeMap, BTreeSet};

/// What peers could see for so long, the orchestrator has to know: it asks them in each observation.
const SEEN_BY_PEERS: Span = Span::from_secs(60);

/// What the invariant has to remember.
#[derive(Debug, Clone, Default)]
pub(in crate::world::monitor) struct DeletionMemory {
    /// The last sign of life of each machine.
    alive_at: BTreeMap<ResourceId, Time>,
    /// Machines without ssh that a peer reaches, and since when.
    in_mesh_since: BTreeMap<ResourceId, Time>,
    /// Machines that were not desired under an accepted manifest. Only a world with an operator needs them.
    dropped: BTreeSet<ResourceId>,
}

impl Observer<'_> {
    /// Notes what a machine shows when the orchestrator asks it.
    pub(in crate::world) fn note_life(&mut self, call: &Call, outcome: &CallResult) {
        let (machine, now) = (&call.target, self.world.shared.now());
        if call.verb != Verb::Probe {
            return;
        }
        let has_answered = (outcome.as_ref().err()).is_none_or(|it| it.class == ErrorClass::Auth);
        let is_in_mesh = !has_answered && self.is_reached_by_a_peer(machine);
        let memory = &mut self.monitor.memory.deletions;
        if !is_in_mesh {
            memory.in_mesh_since.remove(machine);
        }
        let mut since = || *memory.in_mesh_since.entry(machine.clone()).or_insert(now);
        if has_answered || (is_in_mesh && now.since(since()) >= SEEN_BY_PEERS) {
            memory.alive_at.insert(machine.clone(), now);
        }
    }

    fn is_reached_by_a_peer(&self, machine: &ResourceId) -> bool {
        let shared = self.world.shared;
        let has_tunnel = |from, to| self.world.cloud.mesh(from).1.get(to).is_some();
        let is_up = |it: &EndpointId| shared.reaches(ORCHESTRATOR, *it);
        let Some(own) = shared.find(machine).filter(is_up) else {
            return false;
        };
        let mut peers = shared.by_machine.iter().filter(|(id, _)| *id != machine);
        peers.any(|(id, peer)| {
            shared.orchestrator_reaches(*peer)
                && shared.reaches(*peer, own)
                && has_tunnel(id, machine)
                && has_tunnel(machine, id)
        })
    }

    /// A new machine gets the name of an earlier one.
    pub(super) fn forget_life(&mut self, machine: &ResourceId) {
        self.monitor.memory.deletions.alive_at.remove(machine);
    }

    /// The orchestrator has made a plan: notes the machines that it no longer wants for a good reason.
    pub(in crate::world) fn note_dropped_machines(&mut self) {
        let (Some(engine), Some(operator)) = (self.driver.engine(), self.driver.operator()) else {
            return;
        };
        let (now, dropped) = (
            self.world.shared.now(),
            &mut self.monitor.memory.deletions.dropped,
        );
        for id in self.world.cloud.owned().map(|it| it.seen.id) {
            if engine.expected().contains(&id) {
                dropped.remove(&id);
            } else if !operator.lacks_unannounced(now, id.pool()) {
                dropped.insert(id);
            }
        }
    }

    /// The orchestrator deletes a machine.
    pub(super) fn check_reason_to_delete(&mut self, machine: &ResourceId) {
        let Some(engine) = self.driver.engine() else {
            return;
        };
        let (now, memory) = (self.world.shared.now(), &self.monitor.memory.deletions);
        if self.driver.mode() == Mode::Destroy || self.is_given_up_by_provider(machine) {
            return;
        }
        let why = if engine.expected().contains(machine) {
            let silent = memory.alive_at.get(machine).map(|at| now.since(*at));
            let silent = silent.filter(|silent| *silent < self.driver.repair_timeout());
            silent.map(|silent| format!("{silent} after a sign of life"))
        } else {
            let operator = self.driver.operator();
            let is_mistake = operator.is_some_and(|it| it.lacks_unannounced(now, machine.pool()));
            (is_mistake && !memory.dropped.contains(machine))
                .then(|| "for a manifest that was never accepted".to_owned())
        };
        if let Some(why) = why {
            let text = format!("{} is deleted {why}", label(machine));
            self.violate(Invariant::Deletion, text);
        }
    }

    /// Whether its provider has listed a machine as failed, or as stopped if it is a spot machine or still empty.
    fn is_given_up_by_provider(&self, machine: &ResourceId) -> bool {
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
