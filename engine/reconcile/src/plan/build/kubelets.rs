//! The parts of a node that are not in its resource spec: the provider ID and instance type of its Node, and its
//! kubelet's serving certificate. No fingerprint covers these parts, so the observation says which are missing.

use super::PlanBuilder;
use crate::plan::condition::MachineCondition;
use quorate_model::call::{CertificateAge, MissingIdentity};
use quorate_model::kubelet::{instance_type, requests_serving_certificates};
use quorate_model::observation::ProviderView;
use quorate_model::resource::{Kind, Resource, ResourceId, ResourceSpec};
use quorate_model::topology::Node;
use std::sync::Arc;

/// The maximum number of renewals in one plan. They run one at a time, and nothing is repaired while a plan runs.
const MAX_RENEWALS: usize = 10;

impl PlanBuilder<'_> {
    /// Adds the missing parts to the nodes that no other step affects.
    pub(super) fn complete_nodes(&mut self) {
        if !self.has_quorum() {
            return;
        }
        let topology = Arc::clone(&self.desired.topology);
        let kubernetes = topology.manifest.spec.kubernetes.as_ref();
        let renews = kubernetes.is_some_and(requests_serving_certificates);
        let mut renewals = Vec::new();
        for node in &topology.nodes {
            let Some(view) = self.index.node(&node.id) else {
                continue;
            };
            let identity = self.identity(node, view.missing);
            let renewal = self.why_renew(node).filter(|_| renews && view.ready);
            if (identity.is_none() && renewal.is_none()) || !self.is_untouched(node) {
                continue;
            }
            if let Some(identity) = identity {
                let why = "the Node lacks its provider ID or instance type label; nothing restarts";
                let id = node.id.node_identity();
                self.draft.node_upkeep(&id, Some(Arc::new(identity)), why);
            }
            renewals.extend(renewal.map(|why| (node.id.kubelet_certificate(), why)));
        }
        self.renew_serving_certificates(renewals);
    }

    /// Renews serving certificates one at a time. A renewal may restart the kubelet, so renewals stop at the first
    /// failure, and at most one node can be lost.
    fn renew_serving_certificates(&mut self, mut renewals: Vec<(ResourceId, &'static str)>) {
        let failed = &self.observed.history.failed_renewals;
        let mut machines = failed.keys().map(ResourceId::machine);
        if let Some(broken) = machines.find(|it| self.index.node(it).is_some_and(|it| !it.ready)) {
            for (id, _) in renewals {
                let why =
                    format!("{broken} is not ready since the renewal of its certificate failed");
                self.draft.postpone(id, why);
            }
            return;
        }
        // The renewals that failed most recently go last. Otherwise they would stop the other renewals in every plan.
        renewals.sort_by_key(|(id, _)| failed.get(id).copied());
        let mut last = None;
        for (at, (id, why)) in renewals.into_iter().enumerate() {
            if at >= MAX_RENEWALS {
                self.draft
                    .postpone(id, "waiting for the certificates of other kubelets");
                continue;
            }
            let step = self.draft.node_upkeep(&id, None, why);
            if let Some(last) = last.replace(step) {
                self.draft.after(step, last);
            }
        }
    }

    /// Whether a machine is reachable and prepared, and no step of this plan concerns it.
    fn is_untouched(&self, node: &Node) -> bool {
        *self.condition(&node.id) == MachineCondition::Reachable
            && self.observed.installed(&node.id, Kind::Host).is_some()
            && !self.draft.concerns(&node.id)
    }

    /// Returns the machine's resource with its actual machine type, if its Node is missing a value that is known. The
    /// type is empty if it is unknown.
    fn identity(&self, node: &Node, missing: MissingIdentity) -> Option<Resource> {
        if missing.is_nothing() {
            return None;
        }
        let mut machine = Resource::clone(self.desired.get(&node.id)?);
        machine.id = node.id.node_identity();
        let ResourceSpec::Machine {
            machine_type,
            creation,
            ..
        } = &mut machine.spec
        else {
            return None;
        };
        if let ProviderView::Listed(listed) = self.index.provider_view(&node.provider, &node.id)
            && let Some(actual) = listed.fields.get("machine_type")
        {
            machine_type.clone_from(actual);
        } else if !creation.further_types.is_empty() {
            machine_type.clear();
        }
        (missing.provider_id || instance_type(machine_type).is_some()).then_some(machine)
    }

    fn why_renew(&self, node: &Node) -> Option<&'static str> {
        let report = self.observed.machines.get(&node.id)?.as_ref().ok()?;
        match report.kubelet_certificate? {
            CertificateAge::Fresh => None,
            CertificateAge::Due => {
                Some("less than a third of the serving certificate's lifetime is left")
            }
            CertificateAge::Expired => Some("the kubelet has no valid serving certificate"),
        }
    }
}

#[cfg(test)]
mod tests;
