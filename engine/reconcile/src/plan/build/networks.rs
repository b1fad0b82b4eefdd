//! Networks and firewalls: created before the first machine in them, removed after the last one.

use super::PlanBuilder;
use crate::plan::draft::Milestone;
use crate::plan::index::unreachable_provider;
use crate::plan::reasons::Deviation;
use quorate_model::call::{ProviderResource, Verb};
use quorate_model::drift::{drift, is_stricter_than_spec, ports_to_close};
use quorate_model::graph::{machines_in, provider_network};
use quorate_model::observation::ProviderView;
use quorate_model::resource::{Kind, Resource, ResourceId, ResourceSpec};
use std::sync::Arc;

impl PlanBuilder<'_> {
    /// Creates and updates networks and firewalls.
    pub(super) fn plan_networks(&mut self) {
        for resource in self.desired.resources() {
            if let ResourceSpec::Network { .. } | ResourceSpec::Firewall { .. } = resource.spec {
                self.plan_network(resource);
            }
        }
    }

    fn plan_network(&mut self, resource: &Arc<Resource>) {
        match self.index.provider_view(&resource.provider, &resource.id) {
            ProviderView::Unreachable(error) => {
                let reason = unreachable_provider(&resource.provider, error);
                self.draft.block(&resource.id, reason);
            }
            ProviderView::Absent => {
                self.draft
                    .correction(Verb::Create, resource, Deviation::Absent(None));
            }
            ProviderView::Listed(listed) => {
                let resource = self.interim_firewall(resource, listed);
                self.update_network(&resource, listed);
            }
        }
    }

    fn update_network(&mut self, resource: &Arc<Resource>, listed: &ProviderResource) {
        let reason = self.range_mismatch(resource, listed);
        if let Some(reason) = reason.or_else(|| self.lockout_risk(resource, listed)) {
            self.draft.block(&resource.id, reason);
            return;
        }
        let drift = drift(&resource.spec, listed);
        let fields: Vec<_> = drift.iter().map(ToString::to_string).collect();
        let fields = fields.join("; ");
        let is_firewall = matches!(resource.spec, ResourceSpec::Firewall { .. });
        if listed.fingerprint != resource.spec.fingerprint() {
            // For a firewall, the reason says which ports open and which close.
            let fields = (is_firewall && !drift.is_empty()).then_some(fields);
            self.draft
                .correction(Verb::Update, resource, Deviation::Differs(fields));
        } else if is_stricter_than_spec(&resource.spec, listed) {
            self.draft.record_stricter_firewall(&resource.id, fields);
        } else if !drift.is_empty() {
            let why = format!("changed outside Quorate: {fields}");
            self.draft.step(Verb::Update, resource, &why);
        }
    }

    /// Removes networks and firewalls that are no longer desired, after all machines that this plan
    /// removes from the same provider.
    pub(super) fn remove_unused_networks(&mut self) {
        let unused: Vec<(String, ProviderResource)> = self
            .observed
            .listed()
            .filter(|(_, listed)| {
                let network = matches!(listed.kind, Kind::Network | Kind::Firewall);
                network && self.desired.get(&listed.id).is_none()
            })
            .map(|(provider, listed)| (provider.to_owned(), listed.clone()))
            .collect();
        for (provider, resource) in &unused {
            if let Some(machine) = self.machine_that_stays(provider) {
                let why = format!("is kept while {machine} may use it");
                self.draft.block(&resource.id, why);
                continue;
            }
            let target = (&resource.id, resource.kind, provider.as_str());
            let why = "not in the manifest";
            let delete = self.draft.step_without_spec(Verb::Delete, target, why);
            let listed = self.observed.providers.get(provider);
            for machine in listed.into_iter().flatten().flatten() {
                let gone = Milestone::Gone(machine.id.clone());
                if let Some(gone) = self.draft.step_reaching(&gone) {
                    self.draft.after(delete, gone);
                }
            }
        }
    }

    /// Finds a machine at a provider that is not desired, but that this plan does not delete.
    fn machine_that_stays(&self, provider: &str) -> Option<ResourceId> {
        let mut undesired = self.machines_to_delete().into_iter();
        let is_deleted = |id: &ResourceId| {
            self.draft
                .step_reaching(&Milestone::Gone(id.clone()))
                .is_some()
        };
        undesired.find_map(|(owner, id)| (owner == provider && !is_deleted(&id)).then_some(id))
    }

    /// Why a firewall is blocked if its update would close a port while its machines are unreachable: their SSH server
    /// may listen only on that port.
    fn lockout_risk(&self, resource: &Resource, listed: &ProviderResource) -> Option<String> {
        let port = ports_to_close(&resource.spec, listed).into_iter().next()?;
        let (provider, ssh) = (&resource.provider, &self.desired.topology.manifest.spec.ssh);
        self.observed.is_all_unreachable_at(provider).then(|| {
            format!(
                "the change would close {port}, and no machine at {provider} responds on port \
                 {}: Quorate does not change the port of sshd, so set spec.ssh.port back, or \
                 keep both ports open with spec.firewall.ports",
                ssh.port
            )
        })
    }

    /// Why a network is blocked if its range differs from the desired one: no provider can change the range of an
    /// existing network. `None` if the range is correct, or the provider does not report it.
    fn range_mismatch(&self, resource: &Resource, listed: &ProviderResource) -> Option<String> {
        let ResourceSpec::Network { region, cidr } = &resource.spec else {
            return None;
        };
        let range = listed.range().filter(|range| *range != cidr.trunc())?;
        let supernet = provider_network(&self.desired.topology.manifest, &resource.provider);
        if !supernet.contains(&range) {
            return Some(format!(
                "the network has the range {range}, which cannot be changed to {cidr}: give the \
                 provider its old `networkCidr`, or add a second provider with the new range and \
                 move the node pools there"
            ));
        }
        Some(format!(
            "the network's range {range} is enough for {} machines and cannot be extended: move \
             node pools of {region} to another region or to a second provider",
            machines_in(range)
        ))
    }
}

#[cfg(test)]
mod tests {
    use crate::plan::plan;
    use crate::tests::{assert_contains, built, desired, resources_at, small_cluster, titles};
    use quorate_fixtures::manifest;
    use quorate_manifest::manifest::Manifest;

    #[test]
    fn existing_network_keeps_its_range() {
        let old = manifest(&[("cp", "a", 1, &["control-plane"])]);
        let mut new = Manifest::clone(&old);
        new.spec.providers[0].network_cidr = Some("10.77.0.0/16".parse().unwrap());
        let new = desired(&new);
        let mut observed = built(&old);
        let blocked = plan(&new, &observed);
        assert_eq!(blocked.steps, []);
        assert_eq!(blocked.blocked.len(), 1);
        assert_eq!(blocked.blocked[0].resource.as_str(), "shop/network.a/fsn1");
        let reason = &blocked.blocked[0].reason;
        assert!(reason.contains("10.0.0.0/24") && reason.contains("10.77.0.0/24"));

        // The network also keeps its range if the region has more machines than addresses.
        let large = small_cluster(1, 251);
        let blocked = plan(&desired(&large), &observed).blocked;
        assert_eq!(blocked.len(), 1);
        assert_contains(&blocked[0].reason, "for 251 machines");

        // If only remnants of a deleted network are left, it is created again.
        let list = resources_at(&mut observed, "a");
        list.iter_mut().for_each(|listed| listed.fields.clear());
        let again = plan(&new, &observed);
        assert_eq!(titles(&again), ["update shop/network.a/fsn1"]);
    }
}
