//! A plan that has not yet been checked or allowed to start.

use super::ScalingStatus;
use crate::check::{Problem, check};
use crate::exec::QuorumRules;
use crate::plan::Plan;
use quorate_model::fixed_settings::FixedSetting;
use quorate_model::graph::Desired;
use quorate_model::observation::Observation;

/// A plan together with the inputs of its check.
pub(super) struct PlanCandidate {
    pub(super) desired: Option<Desired>,
    pub(super) plan: Plan,
    pub(super) quorum: QuorumRules,
    /// The immutable settings that the manifest would change.
    pub(super) refused: Vec<FixedSetting>,
    pub(super) scaling: ScalingStatus,
}

impl PlanCandidate {
    /// Runs the plan check. A plan that destroys the cluster breaks the check's rules on purpose, so it is not checked.
    pub(super) fn problems(&self, observed: &Observation) -> Vec<Problem> {
        match self.desired {
            Some(_) => check(
                &self.plan,
                observed,
                self.quorum.version,
                &self.quorum.policy,
            ),
            None => Vec::new(),
        }
    }
}
