//! Certificates of control planes: renewed on one machine after the other, because each renewal
//! restarts an API server.
//!
//! No member of etcd restarts, so a renewal needs no quorum: etcd reads the files of its certificates
//! again for each connection. The planner does not know the time: an observation says how much of
//! their life is left.

use super::PlanBuilder;
use crate::plan::condition::MachineCondition;
use crate::plan::draft::StepRef;
use quorate_manifest::manifest::Role;
use quorate_model::call::{CertificateAge, Verb};
use quorate_model::resource::{Kind, ResourceId};
use std::sync::Arc;

impl PlanBuilder<'_> {
    /// Renews the certificates that are due, after the updates of control planes. Each renewal waits
    /// for the end of the one before, also if that fails: a broken machine must not let the
    /// certificates of the others end.
    pub(super) fn renew_certificates(&mut self, last_update: Option<StepRef>) {
        let topology = Arc::clone(&self.desired.topology);
        let mut last = last_update;
        for node in topology.with_role(Role::ControlPlane) {
            let Some(age) = self.certificate_age(&node.id) else {
                continue;
            };
            let why = match age {
                CertificateAge::Fresh => continue,
                CertificateAge::Due if self.cluster().is_none() => {
                    let why = "the certificates will be renewed once the cluster is reachable, or when \
                         they have expired";
                    self.draft.block(&node.id.certificates(), why);
                    continue;
                }
                CertificateAge::Due => "less than a third of the certificates' lifetime is left",
                CertificateAge::Expired => "the certificates have expired",
            };
            let renewal = self.renewal(&node.id, why);
            if let Some(last) = last.replace(renewal) {
                self.draft.after_end(renewal, last);
            }
        }
    }

    /// How much is left of the certificates on a machine that answers.
    fn certificate_age(&self, machine: &ResourceId) -> Option<CertificateAge> {
        let report = self.observed.machines.get(machine)?.as_ref().ok()?;
        let responses = *self.condition(machine) == MachineCondition::Fine;
        report
            .certificates
            .filter(|_| responses)
            .map(|certificates| certificates.age)
    }

    fn renewal(&mut self, machine: &ResourceId, why: &str) -> StepRef {
        let id = machine.certificates();
        let target = (&id, Kind::ControlPlane, "");
        let renewal = self.draft.step_without_spec(Verb::Update, target, why);
        self.after_host(renewal, &id);
        renewal
    }
}

#[cfg(test)]
mod tests;
