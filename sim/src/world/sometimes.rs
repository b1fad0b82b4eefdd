//! Notices the states of `sometimes` assertions. Must not influence the world.

use super::SimWorld;
use crate::sometimes::Sometimes;
use crate::traffic::TrafficNote;
use quorate_engine::resource::{Kind, ResourceId};
use quorate_engine::seam::{Call, CallResult, ErrorClass, Verb};

impl SimWorld {
    /// States count from now on.
    pub fn forget_reached(&mut self) {
        self.monitor.reached.clear();
    }

    /// etcd has just lost the leader that a quorum followed.
    pub(super) fn leader_is_lost(&mut self) {
        let config = self.etcd.as_ref().map(|etcd| etcd.config());
        let has_learner = config.is_some_and(|config| !config.learners.is_empty());
        if has_learner
            || self
                .driver
                .open_calls()
                .any(|call| is_membership(call.verb))
        {
            self.monitor.reach(Sometimes::LeaderLostInMembershipChange);
        }
    }

    /// The orchestrator is about to die.
    pub(super) fn orchestrator_is_lost(&mut self) {
        if self.driver.open_calls().any(|call| call.verb.mutates()) {
            self.monitor
                .reach(Sometimes::OrchestratorKilledBeforeAnswer);
        }
    }

    /// A machine is about to stop.
    pub(super) fn machine_is_lost(&mut self, endpoint: u16) {
        let member = self.shared.member_at(endpoint).zip(self.etcd.as_ref());
        if member.is_some_and(|(member, etcd)| etcd.config().learners.contains(member)) {
            self.monitor.reach(Sometimes::LearnerLost);
        }
        if self.is_draining(endpoint) {
            self.monitor.reach(Sometimes::NodeLostInDrain);
        }
        if self.storage.bytes_to_copy() > 0 {
            self.monitor.reach(Sometimes::MachineLostInRebuild);
        }
    }

    /// The orchestrator is about to get an answer.
    pub(super) fn call_is_answered(&mut self, call: &Call, outcome: &CallResult) {
        let Err(error) = outcome else {
            return;
        };
        let creates_machine = call.verb == Verb::Create && call.kind == Kind::Machine;
        if error.class == ErrorClass::Unknown && call.verb.mutates() {
            self.monitor.reach(Sometimes::ChangeWithoutAnswer);
        }
        if error.class == ErrorClass::Capacity && creates_machine && self.replaces(&call.target) {
            self.monitor.reach(Sometimes::StockOutInReplacement);
        }
    }

    /// The traffic model has something to report.
    pub(super) fn traffic_is_noted(&mut self, note: &TrafficNote) {
        if matches!(note, TrafficNote::NoBackend { .. }) {
            self.monitor.reach(Sometimes::NoBackendLeft);
        }
    }

    /// Whether a machine of the same pool is lost.
    fn replaces(&self, new: &ResourceId) -> bool {
        let mut known = self.shared.by_machine.iter();
        known.any(|(machine, endpoint)| {
            pool_of(machine) == pool_of(new) && !self.shared.runs(*endpoint)
        })
    }
}

pub(super) fn pool_of(machine: &ResourceId) -> Option<&str> {
    machine.as_str().split('/').nth(1)
}

pub(super) fn is_membership(verb: Verb) -> bool {
    matches!(
        verb,
        Verb::AddLearner | Verb::Promote | Verb::MoveLeader | Verb::RemoveMember
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::mesh::tests::new_world;
    use quorate_engine::engine::Mode;
    use quorate_engine::time::{Span, Time};

    #[test]
    fn crash_between_intent_and_answer_is_noticed() {
        let mut world = new_world(1, Mode::Apply);
        let killed = Sometimes::OrchestratorKilledBeforeAnswer;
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
