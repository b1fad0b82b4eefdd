//! A plan that has been made, and has not been checked or allowed to begin yet.

use super::ScalingStatus;
use crate::check::{Problem, check};
use crate::exec::QuorumRules;
use crate::plan::Plan;
use quorate_model::fixed_settings::FixedSetting;
use quorate_model::graph::Desired;
use quorate_model::observation::Observation;

/// A plan with what its check needs.
pub(super) struct PlanCandidate {
    pub(super) desired: Option<Desired>,
    pub(super) plan: Plan,
    pub(super) guard: QuorumRules,
    pub(super) refused: Vec<FixedSetting>,
    pub(super) scaling: ScalingStatus,
}

impl PlanCandidate {
    /// The problems that the independent check finds. Destroying a cluster breaks its rules on
    /// purpose, so that is not checked.
    pub(super) fn problems(&self, observed: &Observation) -> Vec<Problem> {
        match self.desired {
            Some(_) => check(&self.plan, observed, self.guard.version, &self.guard.policy),
            None => Vec::new(),
        }
    }
}
