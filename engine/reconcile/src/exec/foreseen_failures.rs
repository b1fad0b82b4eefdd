//! Steps that cannot succeed, and therefore fail without a call or a further wait.

use super::Executor;
use crate::plan::Step;
use quorate_model::call::{ApiError, ErrorClass, Verb};
use quorate_model::resource::ResourceSpec;
use std::collections::BTreeMap;

impl Executor {
    /// Makes each of these steps fail with its error instead of making its call.
    pub fn fail_without_call(&mut self, steps: BTreeMap<u32, ApiError>) {
        self.denied = steps;
    }

    /// Returns the permanent failure of the network whose firewall this step creates, or vice versa. The plan creates
    /// both at the same time, and at some vendors one waits for the other.
    pub(super) fn failure_in_region(&self, step: u32) -> Option<ApiError> {
        let planned = self.planned(step);
        let region = network_region(planned).filter(|_| planned.verb == Verb::Create)?;
        let steps = self.plan.steps.iter();
        let titles: Vec<_> = steps
            .filter(|it| it.adapter == planned.adapter && network_region(it) == Some(region))
            .map(Step::title)
            .collect();
        let mut failed = self.summary.failed.iter();
        let (_, error) = failed.find(|(title, it)| titles.contains(title) && is_permanent(it))?;
        Some(error.clone())
    }
}

/// Returns the region of the network or firewall that a step creates or updates.
fn network_region(step: &Step) -> Option<&str> {
    match &step.desired.as_ref()?.spec {
        ResourceSpec::Network { region, .. } | ResourceSpec::Firewall { region, .. } => {
            Some(region)
        }
        _ => None,
    }
}

fn is_permanent(error: &ApiError) -> bool {
    match error.class {
        ErrorClass::Exists
        | ErrorClass::NotFound
        | ErrorClass::Quota
        | ErrorClass::Auth
        | ErrorClass::Policy
        | ErrorClass::Invalid => true,
        ErrorClass::Retryable
        | ErrorClass::Busy
        | ErrorClass::Unknown
        | ErrorClass::Capacity
        | ErrorClass::Refused => false,
    }
}
