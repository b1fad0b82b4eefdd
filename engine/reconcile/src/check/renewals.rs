//! Checks certificate renewals, each of which restarts an API server.

use super::PlanCheck;
use crate::plan::Step;
use quorate_model::call::{CertificateAge, Verb};

impl PlanCheck<'_> {
    /// Certificates are renewed on one machine at a time. While the cluster is unreachable, only expired certificates
    /// are renewed, because their expiry may be why it is unreachable.
    pub(super) fn renewal(&mut self, at: usize, step: &Step) {
        if !is_renewal(step) {
            return;
        }
        let title = step.title();
        let report = self.observed.machines.get(&step.resource.machine());
        let certificates = report.and_then(|report| report.as_ref().ok()?.certificates);
        let expired = certificates.is_some_and(|report| report.age == CertificateAge::Expired);
        if self.observed.cluster().is_none() && !expired {
            let text = format!(
                "{title} replaces certificates that still work while the cluster is unreachable"
            );
            self.report(at, text);
        }
        let earlier = self.plan.steps[..at].iter().rposition(is_renewal);
        let waits = |earlier: usize| {
            let mut deps = step.after.iter().chain(&step.settled);
            deps.any(|dep| *dep as usize == earlier)
        };
        if let Some(earlier) = earlier.filter(|earlier| !waits(*earlier)) {
            let text = format!("{title} may run at the same time as step {}", earlier + 1);
            self.report(at, text);
        }
    }
}

fn is_renewal(step: &Step) -> bool {
    step.verb == Verb::Update && step.resource.is_certificates()
}
