//! Applies the human operator's actions to the orchestrator: one process stops, and the next one starts.

use crate::timeline::TimelineTrack;
use crate::world::SimWorld;
use crate::world::driver::SimOperator;
use quorate_manifest::time::Span;
use quorate_model::call::{AdapterId, ApiError, Call, CallResult, ErrorClass, Reply, Verb};
use quorate_reconcile::engine::Safeguards;
use quorate_reconcile::seam::Event;

impl SimWorld {
    /// Gives the orchestrator its real safeguards, and a human operator who can make mistakes. Call this before the
    /// first start. `notice` is how long `quorate run` announces a removal before it executes it.
    pub fn add_operator(&mut self, notice: Span) {
        self.driver.set_safeguards(Safeguards {
            notice,
            ..Safeguards::default()
        });
        self.driver.add_operator(notice);
    }

    /// Runs an action of the operator. Returns false if the world has no operator.
    pub(in crate::world) fn operate(&mut self, act: impl FnOnce(&mut SimOperator)) -> bool {
        let Some(operator) = self.driver.operator_mut() else {
            return false;
        };
        act(operator);
        if self.driver.follow_operator(&mut self.shared) {
            self.send_to_engine(Event::Cancel);
        }
        true
    }

    /// Kills a process whose running steps have used up their grace period.
    pub(super) fn force_handover(&mut self) {
        self.observer().on_orchestrator_lost();
        self.stop_orchestrator();
        self.driver.schedule_restart(&mut self.shared);
    }

    /// Runs `quorate adopt`, as Quorate advises when machines belong to two copies of a state.
    pub(super) fn adopt_cluster(&mut self) {
        self.shared.note(TimelineTrack::Engine, "quorate adopt");
        self.restart_without_journal();
        self.driver.schedule_restart(&mut self.shared);
    }

    /// The response to a call that goes to the wrong, empty account.
    pub(super) fn wrong_account_response(&self, call: &Call) -> Option<CallResult> {
        let (AdapterId::Provider(name), Some(operator)) = (&call.adapter, self.driver.operator())
        else {
            return None;
        };
        operator.is_in_wrong_account(name).then(|| match call.verb {
            Verb::List => Ok(Reply::List(Vec::new())),
            Verb::Await => Ok(Reply::Absent),
            _ => Err(ApiError::new(ErrorClass::Invalid, "it is another account")),
        })
    }
}
