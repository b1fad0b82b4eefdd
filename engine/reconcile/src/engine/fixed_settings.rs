//! The plan for a manifest that changes an immutable setting of the cluster.

#[cfg(test)]
mod rename_tests;

use super::Engine;
use super::candidate::PlanCandidate;
use crate::plan::{BlockedResource, Plan};
use quorate_model::fixed_settings::FixedSetting;
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;
use quorate_model::topology::MeshFull;

impl Engine {
    /// Returns a plan without steps. Nothing is recorded in the journal either, because new machines would keep
    /// addresses from a refused range.
    pub(super) fn refuse(
        &self,
        refused: Vec<FixedSetting>,
        observed: &Observation,
    ) -> Result<PlanCandidate, MeshFull> {
        let cluster = ResourceId::new(&self.task.manifest.metadata.name);
        let blocked = refused.iter().map(|setting| {
            BlockedResource::new(cluster.clone(), format!("{setting}: {}", setting.fix()))
        });
        Ok(PlanCandidate {
            desired: Some(self.clone().desired(observed, &mut Vec::new())?),
            plan: Plan {
                blocked: blocked.collect(),
                ..Plan::default()
            },
            quorum: self.task.limits.guard,
            refused,
            scaling: self.scaling.status().clone(),
        })
    }
}

#[cfg(test)]
mod tests {
    use crate::engine::Preview;
    use crate::tests::{built, small_cluster};
    use quorate_fixtures::manifest;
    use quorate_manifest::manifest::{CniName, Manifest};
    use quorate_model::fixed_settings::changed_fixed_settings;
    use std::sync::Arc;

    #[test]
    fn changed_fixed_settings_are_named_with_both_values() {
        let running = manifest(&[("cp", "a", 1, &["control-plane"])]);
        let changed = |change: fn(&mut Manifest)| {
            let mut desired = Manifest::clone(&running);
            change(&mut desired);
            let found = changed_fixed_settings(&running, &desired);
            let texts = found.iter().map(ToString::to_string);
            texts.collect::<Vec<_>>().join("; ")
        };
        assert_eq!(
            changed(|m| {
                let kubernetes = m.spec.kubernetes.as_mut().unwrap();
                kubernetes.service_cidr = "10.100.0.0/16".parse().unwrap();
                kubernetes.version = "1.36.0".to_owned();
            }),
            "spec.kubernetes.serviceCidr is 10.96.0.0/12 in the running cluster and cannot be \
             changed to 10.100.0.0/16"
        );
        assert_eq!(
            changed(|m| m.spec.kubernetes.as_mut().unwrap().cni.name = CniName::Flannel),
            "spec.kubernetes.cni.name is cilium in the running cluster and cannot be changed to \
             flannel"
        );
        assert_eq!(
            changed(|m| m.spec.mesh.cidr = "10.99.0.0/16".parse().unwrap()),
            "spec.mesh.cidr is 10.88.0.0/16 in the running cluster and cannot be changed to \
             10.99.0.0/16"
        );
        // In a larger range, every node keeps its address.
        assert_eq!(
            changed(|m| m.spec.mesh.cidr = "10.88.0.0/15".parse().unwrap()),
            ""
        );
    }

    /// A cluster without a manifest of its own, as after an adoption or in a saved observation.
    #[test]
    fn plan_refuses_to_change_observed_fixed_settings() {
        let running = small_cluster(1, 1);
        let observed = built(&running);
        let refused = |change: fn(&mut Manifest)| {
            let mut desired = Manifest::clone(&running);
            desired.spec.node_pools[1].count = Some(2);
            change(&mut desired);
            let preview = Preview::of(&Arc::new(desired), &observed).unwrap();
            let fields: Vec<_> = preview.refused.iter().map(|one| one.field).collect();
            assert_eq!(preview.plan.steps.is_empty(), !fields.is_empty());
            assert_eq!(preview.plan.blocked.len(), fields.len());
            fields
        };
        assert_eq!(refused(|_| {}), [""; 0]);
        assert_eq!(
            refused(|m| {
                let kubernetes = m.spec.kubernetes.as_mut().unwrap();
                kubernetes.pod_cidr = "10.245.0.0/16".parse().unwrap();
                kubernetes.cni.name = CniName::Calico;
            }),
            ["spec.kubernetes.podCidr", "spec.kubernetes.cni.name"]
        );
        assert_eq!(
            refused(|m| m.spec.mesh.cidr = "10.99.0.0/16".parse().unwrap()),
            ["spec.mesh.cidr"]
        );
    }
}
