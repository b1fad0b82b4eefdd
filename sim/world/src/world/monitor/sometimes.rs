//! Detects the rare states that `sometimes` assertions require some run to reach. The detection never influences the
//! world.

use super::Observer;
use crate::ids::EndpointId;
use crate::sometimes::Sometimes;
use crate::traffic::TrafficNote;
use quorate_model::call::{Call, CallResult, ErrorClass, Verb};
use quorate_model::resource::{Kind, ResourceId};

impl Observer<'_> {
    /// Called when etcd has just lost the leader that a quorum followed.
    pub(in crate::world) fn on_leader_lost(&mut self) {
        let config = self.world.etcd.map(|etcd| etcd.config());
        let has_learner = config.is_some_and(|config| !config.learners.is_empty());
        if has_learner
            || self
                .driver
                .open_calls()
                .any(|call| changes_membership(call.verb))
        {
            self.monitor
                .note_reached(Sometimes::LeaderLostInMembershipChange);
        }
    }

    /// Called just before the orchestrator dies.
    pub(in crate::world) fn on_orchestrator_lost(&mut self) {
        if self.driver.open_calls().any(|call| call.verb.mutates()) {
            self.monitor
                .note_reached(Sometimes::OrchestratorKilledBeforeResponse);
        }
    }

    /// Called just before a machine stops. `is_draining` is whether the orchestrator is draining it.
    pub(in crate::world) fn on_machine_lost(&mut self, endpoint: EndpointId, is_draining: bool) {
        let member = self.world.shared.member_at(endpoint).zip(self.world.etcd);
        if member.is_some_and(|(member, etcd)| etcd.config().learners.contains(member)) {
            self.monitor.note_reached(Sometimes::LearnerLost);
        }
        if is_draining {
            self.monitor.note_reached(Sometimes::NodeLostInDrain);
        }
        if self.world.storage.bytes_to_copy() > 0 {
            self.monitor.note_reached(Sometimes::MachineLostInRebuild);
        }
    }

    /// Called just before the orchestrator gets a response.
    pub(in crate::world) fn on_response(&mut self, call: &Call, outcome: &CallResult) {
        let Err(error) = outcome else {
            return;
        };
        let creates_machine = call.verb == Verb::Create && call.kind == Kind::Machine;
        if error.class == ErrorClass::Unknown && call.verb.mutates() {
            self.monitor.note_reached(Sometimes::ChangeWithoutResponse);
        }
        if error.class == ErrorClass::Capacity
            && creates_machine
            && self.is_replacement(&call.target)
        {
            self.monitor.note_reached(Sometimes::StockOutInReplacement);
        }
    }

    pub(in crate::world) fn on_traffic_note(&mut self, note: &TrafficNote) {
        if matches!(note, TrafficNote::NoBackend { .. }) {
            self.monitor.note_reached(Sometimes::NoBackendLeft);
        }
    }

    /// Whether `new` counts as a replacement, because a machine of its pool is lost.
    fn is_replacement(&self, new: &ResourceId) -> bool {
        let mut machines = self.world.shared.by_machine.iter();
        machines.any(|(machine, endpoint)| {
            machine.pool() == new.pool() && !self.world.shared.runs(*endpoint)
        })
    }
}

pub(super) fn changes_membership(verb: Verb) -> bool {
    matches!(
        verb,
        Verb::AddLearner | Verb::Promote | Verb::MoveLeader | Verb::RemoveMember
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::SimWorld;
    use crate::world::shared::mesh::tests::new_world;
    use quorate_manifest::time::{Span, Time};
    use quorate_reconcile::engine::Mode;

    #[test]
    fn crash_between_intent_and_response_is_detected() {
        let mut world = new_world(1, Mode::Apply);
        let killed = Sometimes::OrchestratorKilledBeforeResponse;
        world.start_orchestrator();
        let is_changing =
            |world: &SimWorld| world.driver.open_calls().any(|call| call.verb.mutates());
        world.run_until(Time::ZERO + Span::from_secs(600), is_changing);
        assert!(is_changing(&world) && !world.monitor().reached().contains(&killed));
        world.crash_orchestrator();
        assert!(world.monitor().reached().contains(&killed));
        world.forget_reached();
        assert!(world.monitor().reached().is_empty());
    }
}
