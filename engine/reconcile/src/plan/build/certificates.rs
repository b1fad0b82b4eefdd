//! Renews the certificates of control plane nodes, on one machine at a time, because each renewal restarts an API
//! server.
//!
//! No etcd member restarts, so a renewal needs no quorum: etcd rereads its certificate files for each connection. The
//! planner has no clock: the observation says how much of the certificates' lifetime is left.

use super::PlanBuilder;
use crate::plan::condition::MachineCondition;
use crate::plan::draft::StepRef;
use quorate_manifest::manifest::Role;
use quorate_model::call::{CertificateAge, Verb};
use quorate_model::resource::{Kind, ResourceId};
use std::sync::Arc;

impl PlanBuilder<'_> {
    /// Renews the certificates that are due, after the updates of control plane nodes. Each renewal waits for the
    /// previous one to finish, even if that fails, because a broken machine must not let the certificates of the others
    /// expire.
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
            let renewal = self.add_renewal(&node.id, why);
            if let Some(last) = last.replace(renewal) {
                self.draft.after_end(renewal, last);
            }
        }
    }

    /// The age of the certificates on a reachable machine.
    fn certificate_age(&self, machine: &ResourceId) -> Option<CertificateAge> {
        let report = self.observed.machines.get(machine)?.as_ref().ok()?;
        let is_reachable = *self.condition(machine) == MachineCondition::Reachable;
        report
            .certificates
            .filter(|_| is_reachable)
            .map(|certificates| certificates.age)
    }

    fn add_renewal(&mut self, machine: &ResourceId, why: &str) -> StepRef {
        let id = machine.certificates();
        let target = (&id, Kind::ControlPlane, "");
        let renewal = self.draft.step_without_spec(Verb::Update, target, why);
        self.after_host(renewal, &id);
        renewal
    }
}

#[cfg(test)]
mod tests;
